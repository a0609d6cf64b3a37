package ownership

import (
	"fmt"
	"slices"

	"github.com/gregor-kafka/gregor/internal/config/mode"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/logdir"
)

// CheckZooKeeper runs the checks that reject directories which still depend on ZooKeeper. They are part of Check, and
// do not need the lists of partitions before the node has caught up.
func CheckZooKeeper(e Inputs, may Permissions) (v Result) {
	v.checkZooKeeper(&e, may)
	return v
}

func (v *Result) checkZooKeeper(e *Inputs, may Permissions) {
	switch dir := unmigratedDir(e); {
	case dir == "":
	case may.AcceptLoss:
		v.AcceptLoss = true
	default:
		v.Errors = append(v.Errors, fmt.Errorf("%w: %s belongs to a broker in ZooKeeper mode, and its topics are defined in ZooKeeper, which gregor cannot read. "+
			"Kafka can still use the directory. Migrate the cluster to KRaft with Apache Kafka 3.9 first (docs/migration.md), or use an empty directory. "+
			"To convert the directory and leave its partitions unloaded, use %s", ErrRejected, dir, acceptLossFlag))
	}
	if !e.latestFeatures().MigratesFromZooKeeper() {
		return
	}
	// A KRaft broker does not depend on ZooKeeper while Kafka's controllers migrate. A quorum that gregor has already led
	// has nothing left to protect.
	problem := "the metadata log " + e.Metadata.Dir + " has an unfinished migration from ZooKeeper"
	switch {
	case !e.Mode.Shared(), e.Mode == mode.Voter && e.Metadata.LedByKafka && !e.CaughtUp:
		v.Errors = append(v.Errors, fmt.Errorf("%w: %s. Finalize the migration with Apache Kafka 3.9 first", ErrRejected, problem))
	case e.CaughtUp:
		v.Warnings = append(v.Warnings, problem+". Only Kafka's controllers can finalize it, and serve brokers in ZooKeeper mode")
	}
}

// unmigratedDir returns a log directory whose topics only ZooKeeper knows, or "".
func unmigratedDir(e *Inputs) string {
	for _, d := range e.Logs.Dirs {
		if fromZooKeeper(d) && !mayBeMigrated(e, d) {
			return d.Path
		}
	}
	// Kafka 0.8 writes neither meta.properties nor topic ids.
	later := slices.ContainsFunc(e.Logs.Dirs, func(d logdir.FoundDir) bool {
		return d.HasMeta || slices.ContainsFunc(d.Partitions, func(at logdir.FoundPartition) bool { return !at.TopicID.IsZero() })
	})
	noMetadata := e.Metadata.Empty && len(e.OtherMetadata) == 0
	if noMetadata && !later && len(e.Checkpointed) > 0 {
		return e.Checkpointed[0].Path
	}
	return ""
}

// fromZooKeeper reports whether a broker in ZooKeeper mode has written a directory's meta.properties.
func fromZooKeeper(d logdir.FoundDir) bool {
	return d.HasMeta && d.Meta.Version == 0 && d.Meta.NodeID != checkpoint.NoNode
}

// mayBeMigrated reports whether a metadata log may list the topics of a directory from ZooKeeper mode. The version of
// meta.properties does not tell, because it can outlast a migration. A broker without a vote knows only once it has
// caught up.
func mayBeMigrated(e *Inputs, d logdir.FoundDir) bool {
	switch {
	case d.Meta.ClusterID == "":
		return false
	case e.Mode != mode.Observer:
		return !e.Metadata.Empty
	case e.latestFeatures().MigratesFromZooKeeper():
		return false
	}
	return e.partial() || len(d.Partitions) == 0 ||
		slices.ContainsFunc(d.Partitions, func(at logdir.FoundPartition) bool { return e.Image.Partition(at.Partition) != nil })
}
