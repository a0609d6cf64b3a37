package ownership

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/gregor-kafka/gregor/internal/config/mode"
	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
)

// lossErrors reports signs that metadata has been lost.
func lossErrors(e *Inputs) []error {
	switch {
	case e.Metadata.Empty:
		return missingLogErrors(e)
	case len(e.Metadata.EndOffsets) > 0:
		return []error{truncatedLogError(&e.Metadata)}
	case !e.Logs.ClusterKnown && len(e.Image.Brokers()) > 0:
		return []error{fmt.Errorf("%w: the cluster id is unknown: the metadata log %s belongs to an existing cluster, but no meta.properties has its id. "+
			"Restore meta.properties, or continue under a new cluster id with %s", ErrRejected, e.Metadata.Dir, acceptLossFlag)}
	}
	return nil
}

// missingLogErrors reports signs that an empty or missing metadata log once had content. Partitions without topic ids
// and the directories of a ZooKeeper-mode broker are no such sign, because they never had a metadata log.
func missingLogErrors(e *Inputs) []error {
	if len(e.OtherMetadata) > 0 {
		return []error{fmt.Errorf("%w: the metadata log is %s, but the configuration expects it at %s (metadata.log.dir, which defaults to the first of log.dirs). "+
			"To use the existing log, move it there, or set metadata.log.dir to the log directory that contains it. To start an empty cluster instead, use %s",
			ErrRejected, e.OtherMetadata[0], e.Metadata.Dir, acceptLossFlag)}
	}
	if len(e.Metadata.EndOffsets) > 0 {
		return []error{truncatedLogError(&e.Metadata)}
	}
	kraft, zooKeeper := versions(e)
	const remedy = "Add the directory that contains the metadata log to log.dirs or metadata.log.dir. If this was a broker-only node, " +
		"configure its controllers instead. To start an empty cluster and leave the existing partitions unloaded, use " + acceptLossFlag
	for _, d := range e.Logs.Dirs {
		for _, at := range d.Partitions {
			if hasID := !at.TopicID.IsZero() || errors.Is(at.IDErr, checkpoint.ErrCorrupt); hasID && !zooKeeper {
				return []error{fmt.Errorf("%w: the metadata log %s is missing or empty, but %s has a topic id, so a metadata log once existed. %s", ErrRejected, e.Metadata.Dir, at.Path, remedy)}
			}
		}
	}
	if len(e.Checkpointed) > 0 && kraft {
		c := e.Checkpointed[0]
		return []error{fmt.Errorf("%w: the metadata log %s is missing or empty, but %s has an entry for %v, so a metadata log once existed. %s", ErrRejected, e.Metadata.Dir, c.Path, c.Partition, remedy)}
	}
	return formerLogErrors(e)
}

// versions reports whether any meta.properties belongs to a KRaft node, and otherwise whether any belongs to a
// ZooKeeper-mode broker.
func versions(e *Inputs) (kraft, zooKeeper bool) {
	for _, d := range e.Logs.Dirs {
		kraft = kraft || d.HasMeta && d.Meta.Version > 0
		zooKeeper = zooKeeper || fromZooKeeper(d)
	}
	return kraft, zooKeeper && !kraft
}

// truncatedLogError reports a truncated metadata log. It names the file that records the highest end offset.
func truncatedLogError(m *metalog.Inspection) error {
	most := slices.MaxFunc(m.EndOffsets, func(a, b metalog.RecordedEnd) int { return cmp.Compare(a.End, b.End) })
	torn := ""
	if m.Torn > 0 {
		torn = fmt.Sprintf(", followed by %d unreadable bytes", m.Torn)
	}
	return fmt.Errorf("%w: the metadata log %s is truncated: it ends at offset %d%s, but another file shows that it was longer (%s: %s). "+
		"Restore the missing files, or accept the loss of the later metadata changes with %s",
		ErrRejected, m.Dir, m.End, torn, most.Path, most.Detail, acceptLossFlag)
}

// refetches reports whether missing metadata is harmless because it can be fetched again. A log in the wrong directory and
// an unknown cluster id are still errors.
func refetches(e *Inputs, may Permissions) bool {
	if !e.Logs.ClusterKnown || len(e.OtherMetadata) > 0 {
		return false
	}
	if e.Mode == mode.Observer {
		return true // no other node relies on an observer's copy
	}
	// A controller without any trace of a log is on a new disk, and waits for a leader (see Result.Refetches). The remains of a
	// log show a damaged disk instead, whose entries the other voters may have counted on.
	newDisk := e.Metadata.Empty && len(e.Metadata.EndOffsets) == 0
	return e.Mode == mode.Voter && newDisk && !may.TakeOver
}
