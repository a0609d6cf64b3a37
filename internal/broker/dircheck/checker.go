package dircheck

import (
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/ownership"
	"github.com/gregor-kafka/gregor/internal/quorum"
	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/logdir"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/vfs"
)

// A Checker checks the log directories of one node. The startup owns it until the first metadata change is applied.
type Checker struct {
	FS     vfs.FS
	Logger *slog.Logger
	Former *ownership.Former // nil unless the node runs as a service that has run before

	Result ownership.Result // of the last check

	quorum *quorum.Quorum

	// If other nodes share the metadata, these are set from Prepare until CheckCaughtUp.
	found logdir.Inspection
	held  map[uuid.UUID]bool // see ownership.Inputs.Held
	used  []uuid.UUID        // the directory IDs that the startup has found
}

// Prepare collects the inputs for a check against the metadata log that q has read.
func (k *Checker) Prepare(c *config.Broker, found logdir.Inspection, q *quorum.Quorum) (ownership.Inputs, error) {
	k.quorum, k.used = q, nil
	for _, d := range found.Dirs {
		k.used = append(k.used, d.Meta.DirectoryID)
	}
	e, err := k.inputs(c, found, q)
	if err == nil && q.Mode().Shared() {
		k.found = found
		k.held, err = k.heldTopics(found.Dirs)
	}
	return e, err
}

// WasUsed reports whether a log directory had its ID before this startup.
func (k *Checker) WasUsed(dir uuid.UUID) bool { return slices.Contains(k.used, dir) }

// Check runs ownership.Check, stores the result and logs its warnings.
func (k *Checker) Check(c *config.Broker, e ownership.Inputs, may ownership.Permissions) error {
	if err := rejectUnusableTier(c, e.Image); err != nil {
		return err
	}
	k.Result = ownership.Check(e, may)
	for _, w := range k.Result.Warnings {
		k.Logger.Warn(w)
	}
	return k.Result.Err()
}

// CheckCaughtUp repeats the check once the node has the cluster's current metadata.
func (k *Checker) CheckCaughtUp(c *config.Broker, may ownership.Permissions) error {
	e, err := k.inputs(c, k.found, k.quorum)
	if err != nil {
		return err
	}
	e.CaughtUp, k.found = true, logdir.Inspection{}
	return k.Check(c, e, may)
}

// rejectUnusableTier rejects a broker whose wrong settings have turned tiered storage off, if any topic needs it.
func rejectUnusableTier(c *config.Broker, image *metadata.Image) error {
	if c.TierError() == nil || Permissions(c).LocalOnly {
		return nil
	}
	for t := range image.Topics() {
		if ownership.IsTiered(image, t.Name) {
			return fmt.Errorf("topic %s needs tiered storage: %w", t.Name, c.TierError())
		}
	}
	return nil
}

// TakeOverKey is the key of --take-over-as-only-voter.
const TakeOverKey = "gregor.take.over.as.only.voter"

// Permissions returns the ownership checks that the operator has overridden.
func Permissions(c *config.Broker) ownership.Permissions {
	return ownership.Permissions{
		TakeOver: c.Bool(TakeOverKey), AcceptLoss: c.Bool("gregor.accept.metadata.loss"), RenameStrays: c.Bool("gregor.put.aside.strays"),
		LocalOnly: c.Bool("gregor.accept.remote.log.loss"),
	}
}

// ConfigInputs returns the inputs of ownership.Check that come from the configuration.
func ConfigInputs(c *config.Broker) ownership.Inputs {
	return ownership.Inputs{
		Roles: c.List("process.roles"), QuorumVoters: c.List("controller.quorum.voters"), BootstrapServers: c.List("controller.quorum.bootstrap.servers"),
		Tiering: c.Tier() != nil,
	}
}

// inputs collects the inputs of ownership.Check.
func (k *Checker) inputs(c *config.Broker, found logdir.Inspection, q *quorum.Quorum) (ownership.Inputs, error) {
	e := ConfigInputs(c)
	e.Held, k.held = k.held, nil
	e.Former = k.Former
	e.Mode, e.Logs, e.Metadata, e.Image = q.Mode(), found, q.Inspection(), q.Image()
	for _, d := range found.Dirs {
		if path, ok := metalog.Dir(k.FS, d.Path); ok && path != e.Metadata.Dir {
			e.OtherMetadata = append(e.OtherMetadata, path)
		}
	}
	if e.Metadata.Empty {
		e.Checkpointed = k.checkpointed(found.Dirs)
	}
	if !e.Tiering {
		k.gatherTiered(&e)
	}
	var err error
	e.Removed, err = q.RemovedTopics(ownership.UnknownTopics(e.Image, found.Dirs))
	_, e.Votes = q.VoterInfo(found.NodeID)
	e.Trimmed = q.Trimmed() // last, because the log may be trimmed at any moment
	return e, err
}

// gatherTiered looks for signs that the directories have been used with tiered storage.
func (k *Checker) gatherTiered(e *ownership.Inputs) {
	for _, d := range e.Logs.Dirs {
		cache := filepath.Join(d.Path, checkpoint.RemoteIndexCache)
		if _, err := k.FS.Stat(cache); err == nil {
			e.RemoteIndexCache = cache
		}
		var starts map[topic.Partition]int64
		for _, at := range d.Partitions {
			if !ownership.IsTiered(e.Image, at.Partition.Topic) {
				continue
			}
			if starts == nil { // loading reports a file that cannot be read
				starts, _ = checkpoint.ReadOffsets(k.FS, filepath.Join(d.Path, checkpoint.LogStartOffsets))
			}
			start, listed := starts[at.Partition]
			if base, _ := checkpoint.FirstSegment(k.FS, at.Path); listed && start < base {
				e.StartsBelowSegments = append(e.StartsBelowSegments, at.Partition)
			}
		}
	}
}

// checkpointed returns the checkpoint files that have entries, including corrupt files.
func (k *Checker) checkpointed(dirs []logdir.FoundDir) (list []ownership.Checkpointed) {
	for _, d := range dirs {
		for _, name := range []string{checkpoint.HighWatermarks, checkpoint.RecoveryPoints, checkpoint.LogStartOffsets} {
			path := filepath.Join(d.Path, name)
			entries, err := checkpoint.ReadOffsets(k.FS, path)
			if err != nil && !errors.Is(err, checkpoint.ErrCorrupt) {
				continue
			}
			for p := range entries {
				list = append(list, ownership.Checkpointed{Path: path, Partition: p})
				break
			}
		}
	}
	return list
}

// heldTopics returns the topics in the log directories that this node's own copy of the metadata knows; see
// ownership.Inputs.Held. It must be called before the node catches up.
func (k *Checker) heldTopics(dirs []logdir.FoundDir) (map[uuid.UUID]bool, error) {
	held := map[uuid.UUID]bool{}
	for _, d := range dirs {
		for _, at := range d.Partitions {
			held[at.TopicID] = true
		}
	}
	inLog, err := k.quorum.LoggedTopics(held)
	for id := range held {
		removed, listed := inLog[id]
		if listed || k.quorum.Image().TopicByID(id) != nil {
			held[id] = !removed
		} else {
			delete(held, id)
		}
	}
	return held, err
}
