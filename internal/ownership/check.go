package ownership

import (
	"errors"

	"github.com/gregor-kafka/gregor/internal/config/mode"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/storage/logdir"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// ErrRejected matches the errors with which Check rejects a startup.
var ErrRejected = errors.New("startup rejected")

// Inputs are the facts from the configuration and the log directories that Check decides on.
type Inputs struct {
	Roles            []string // process.roles
	QuorumVoters     []string // controller.quorum.voters, id@host:port
	BootstrapServers []string // controller.quorum.bootstrap.servers

	Tiering bool // the broker has tiered storage

	// Mode is the part that this node plays in the quorum.
	Mode mode.Mode
	// CaughtUp is set once a node that shares the metadata has everything that the quorum has committed. Until then its
	// partitions are not checked.
	CaughtUp bool
	// Votes is set if the newest voter set that this node knows includes it.
	Votes bool
	// Trimmed is set if the metadata log no longer starts at offset 0, so that Removed may lack deleted topics.
	Trimmed bool

	// Former is nil unless the node runs as a service that has run before.
	Former *Former

	Logs     logdir.Inspection
	Metadata metalog.Inspection
	Image    *metadata.Image // the result of applying the metadata log

	// Removed holds those of UnknownTopics for which the metadata log has a RemoveTopicRecord.
	Removed map[uuid.UUID]bool
	// Held has the topics that this node's copy of the metadata knew before it caught up. The value is false if that copy
	// already had the RemoveTopicRecord, which may have been trimmed since. It is set with CaughtUp.
	Held map[uuid.UUID]bool
	// OtherMetadata lists the metadata logs in directories other than metadata.log.dir.
	OtherMetadata []string
	// Checkpointed lists offset checkpoint files that have entries. It is filled only if the metadata log is empty.
	Checkpointed []Checkpointed
	// RemoteIndexCache is the path of the cache that Kafka creates when it runs with tiered storage, or empty.
	RemoteIndexCache string
	// StartsBelowSegments lists the partitions of tiered topics whose checkpointed log start offset is below their
	// first local segment.
	StartsBelowSegments []topic.Partition
}

// partial reports whether Image may lack committed records.
func (e *Inputs) partial() bool { return e.Mode.Shared() && !e.CaughtUp }

// Checkpointed is an offset checkpoint file and one of the partitions in it.
type Checkpointed struct {
	Path      string
	Partition topic.Partition
}

// Permissions are the checks that the operator has overridden for this startup.
type Permissions struct {
	TakeOver     bool // become the only voter although the files or the configuration name others
	AcceptLoss   bool // continue with incomplete metadata
	RenameStrays bool // rename every partition that the metadata does not know to -stray, however many there are
	LocalOnly    bool // serve tiered topics without their remote records
}

// The flags and keys that set the Permissions, as the error messages name them.
const (
	takeOverFlag     = "--take-over-as-only-voter (gregor.take.over.as.only.voter=true)"
	acceptLossFlag   = "--accept-metadata-loss (gregor.accept.metadata.loss=true)"
	renameStraysFlag = "--rename-strays (gregor.put.aside.strays=true)"
	localOnlyFlag    = "gregor.accept.remote.log.loss=true"
)

// A Result says whether the startup may continue, and what the broker must do first.
type Result struct {
	Errors     []error // the startup must stop if there are any
	TakeOver   bool    // this node must replace the other voters, which the operator has permitted
	AcceptLoss bool    // metadata is missing, and the startup may continue without it
	// Refetches is set with AcceptLoss if the other nodes are expected to have the missing metadata. A controller must then
	// neither vote nor stand for election until it has that metadata, or controllers that all lack a disk would form an empty cluster.
	Refetches bool
	Warnings  []string
	Image     *metadata.Image // the image on which Decide is based

	partitions *partitions
}

// Err returns Errors as one error, or nil.
func (v *Result) Err() error { return errors.Join(v.Errors...) }

// Decide returns what to do with a partition directory. It may be called concurrently.
func (v *Result) Decide(at logdir.FoundPartition) logdir.Decision { return v.partitions.decide(at) }

// Check runs all startup checks.
func Check(e Inputs, may Permissions) Result {
	v := Result{Image: e.Image}
	reject := func(allowed bool, used *bool, errs []error) {
		switch {
		case len(errs) == 0:
		case allowed:
			*used = true
		default:
			v.Errors = append(v.Errors, errs...)
		}
	}
	reject(may.TakeOver, &v.TakeOver, voterErrors(&e, may.TakeOver))
	if awaitsRemoval(&e) && !e.CaughtUp {
		v.Warnings = append(v.Warnings, "this node is configured without a vote, but its metadata log lists it as a voter; it starts only if the controllers have removed its vote since")
	}
	losses := lossErrors(&e)
	v.Refetches = len(losses) > 0 && refetches(&e, may)
	if v.Refetches {
		v.Warnings = append(v.Warnings, "the local copy of the metadata log, "+e.Metadata.Dir+", is missing or incomplete; fetching it again from the controllers")
	}
	reject(may.AcceptLoss || v.Refetches, &v.AcceptLoss, losses)
	v.Errors = append(v.Errors, formerErrors(&e)...)
	v.Errors = append(v.Errors, featureErrors(&e)...)
	v.checkZooKeeper(&e, may)
	v.checkTiered(&e, may.LocalOnly)
	if !e.Metadata.Empty && len(e.OtherMetadata) > 0 {
		v.Warnings = append(v.Warnings, "ignoring a second metadata log, "+e.OtherMetadata[0]+"; the metadata log in use is "+e.Metadata.Dir)
	}
	v.partitions = newPartitions(&e, may.RenameStrays)
	if e.partial() {
		return v
	}
	count := v.partitions.count(&e)
	reject(may.AcceptLoss || may.RenameStrays, &v.AcceptLoss, count.unknownErrors(&e))
	reject(may.RenameStrays, new(bool), count.strayErrors())
	return v
}
