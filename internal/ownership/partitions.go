package ownership

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/undeletestate"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/discard"
	"github.com/gregor-kafka/gregor/internal/storage/logdir"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// The number of stray partitions that one startup tolerates is a fifth of all partitions, but at least five. The same
// limit applies to unknown partitions.
const (
	toleratedDivisor = 5
	toleratedMin     = 5
)

// UnknownTopics returns the ids in partition.metadata files that no topic of the image has.
func UnknownTopics(img *metadata.Image, dirs []logdir.FoundDir) map[uuid.UUID]bool {
	unknown := make(map[uuid.UUID]bool)
	for _, d := range dirs {
		for _, at := range d.Partitions {
			if !at.TopicID.IsZero() && img.TopicByID(at.TopicID) == nil {
				unknown[at.TopicID] = true
			}
		}
	}
	return unknown
}

// partitions holds the state from which the decision for each partition directory is made.
type partitions struct {
	node          int32
	image         *metadata.Image
	removed       map[uuid.UUID]bool
	held          map[uuid.UUID]bool
	renameUnknown bool // rename unknown partitions to -stray instead of skipping them
	caughtUp      bool // image has everything that a quorum of other nodes has committed
	trimmed       bool // see Inputs.Trimmed

	byName map[topic.Partition]int  // number of directories for each topic name and partition
	byID   map[partitionID]dirCount // the directories for each topic id and partition
}

// A dirCount is a number of directories and the path of the first one.
type dirCount struct {
	count int
	first string
}

type partitionID struct {
	id        uuid.UUID
	partition int32
}

func newPartitions(e *Inputs, renameUnknown bool) *partitions {
	p := &partitions{
		node: e.Logs.NodeID, image: e.Image, removed: e.Removed, held: e.Held, renameUnknown: renameUnknown,
		caughtUp: e.Mode.Shared() && e.CaughtUp, trimmed: e.Trimmed,
		byName: make(map[topic.Partition]int), byID: make(map[partitionID]dirCount),
	}
	for _, d := range e.Logs.Dirs {
		for _, at := range d.Partitions {
			p.byName[at.Partition]++
			c := partitionID{at.TopicID, at.Partition.Partition}
			if p.byID[c].count == 0 {
				p.byID[c] = dirCount{1, at.Path}
				continue
			}
			p.byID[c] = dirCount{p.byID[c].count + 1, p.byID[c].first}
		}
	}
	return p
}

// Offline returns the decisions that a node makes about its partition directories before it has reached a quorum.
func Offline(image *metadata.Image, node int32, dirs []logdir.FoundDir) func(logdir.FoundPartition) logdir.Decision {
	e := Inputs{Image: image}
	e.Logs.NodeID, e.Logs.Dirs = node, dirs
	return newPartitions(&e, false).decide
}

// decide returns the decision for one partition directory.
func (p *partitions) decide(at logdir.FoundPartition) logdir.Decision {
	d := p.byMetadata(at)
	if d.Action == logdir.Skip && p.renameUnknown {
		d.Action = logdir.RenameToStray
	}
	return d
}

// byMetadata returns the decision for a partition directory, without regard to the operator's permissions.
func (p *partitions) byMetadata(at logdir.FoundPartition) logdir.Decision {
	if undeletestate.MissedDeletion(p.image, at.TopicID, at.Partition.Topic) {
		return logdir.Decision{Action: logdir.Keep} // for an undelete; see logdir.LoadOptions.MissedDeletion
	}
	d := p.cautious(at)
	if p.caughtUp {
		return p.inCluster(at, d)
	}
	return d
}

// cautious decides for a node that may have the only copy of both the metadata and the partition.
func (p *partitions) cautious(at logdir.FoundPartition) logdir.Decision {
	t := p.image.Topic(at.Partition.Topic)
	missing, corrupt := errors.Is(at.IDErr, fs.ErrNotExist), errors.Is(at.IDErr, checkpoint.ErrCorrupt)
	switch {
	case at.IDErr != nil && !missing && !corrupt:
		return logdir.Decision{Action: logdir.Keep} // loading hits the same I/O error and handles it
	case p.removed[at.TopicID] && p.held[at.TopicID]:
		return stray(discard.TopicDeleted, "its topic (id %s) was deleted while this node was down", at.TopicID)
	case p.removed[at.TopicID]:
		return Deleted(at)
	case t == nil:
		return p.unknownName(at)
	case int(at.Partition.Partition) >= len(t.Partitions):
		return decision(logdir.Skip, "topic %s has only %d partitions", t.Name, len(t.Partitions))
	case !slices.Contains(t.Partitions[at.Partition.Partition].Replicas, p.node):
		if at.TopicID == t.ID || missing {
			return stray(discard.Reassigned, "the partition is assigned to nodes %s, not to node %d", ids(t.Partitions[at.Partition.Partition].Replicas), p.node)
		}
		return decision(logdir.Skip, "its topic id does not match the topic's, and the partition is not assigned to this node")
	case missing && at.Accepted && at.HasRecords:
		return decision(logdir.Skip, "it has no topic id and was skipped before, so it may belong to an earlier topic of the same name; "+
			"to serve it, stop the node and write the topic id %s to its %s", t.ID, checkpoint.PartitionMetadataFile)
	case at.TopicID == t.ID, missing:
		return logdir.Decision{Action: logdir.Keep}
	}
	return p.otherID(at, t, corrupt)
}

// Deleted returns the decision for a partition of a deleted topic.
func Deleted(at logdir.FoundPartition) logdir.Decision {
	return stray(discard.TopicAbsent, "its topic (id %s) was deleted", at.TopicID)
}

// unknownName decides about a directory whose name matches no topic.
func (p *partitions) unknownName(at logdir.FoundPartition) logdir.Decision {
	if other := p.image.TopicByID(at.TopicID); other != nil {
		return decision(logdir.RenameToStray, "its topic id %s belongs to topic %s", at.TopicID, other.Name)
	}
	return decision(logdir.Skip, "the metadata has neither a topic named %s nor the topic id %s", at.Partition.Topic, at.TopicID)
}

// otherID decides about a directory that has the name of a local replica, but whose partition.metadata is corrupt or
// has another topic id.
func (p *partitions) otherID(at logdir.FoundPartition, t *metadata.Topic, corrupt bool) logdir.Decision {
	other := p.image.TopicByID(at.TopicID)
	others := p.byID[partitionID{t.ID, at.Partition.Partition}]
	noOtherHasID := others.count == 0 || others.count == 1 && others.first == at.Path // or it had the id at the last shutdown
	alone := p.byName[at.Partition] <= 1 && noOtherHasID
	rewrite := func(reason string) logdir.Decision {
		return logdir.Decision{Action: logdir.RewriteTopicID, TopicID: t.ID, Reason: reason}
	}
	switch {
	case !alone:
		return decision(logdir.Skip, "its topic id is %s instead of %s, and another directory has the same partition", at.TopicID, t.ID)
	case corrupt:
		return rewrite("partition.metadata is corrupt, and no other directory has this partition")
	case nearlyEqual(at.TopicID, t.ID):
		return rewrite("the topic id differs in only a few characters, and no other directory has this partition")
	case other != nil:
		return rewrite("the topic id belongs to topic " + other.Name + ", and no other directory has this partition")
	}
	return decision(logdir.Skip, "its topic id is %s instead of %s; it may belong to an earlier topic of the same name, or to a later one whose metadata was lost", at.TopicID, t.ID)
}

func decision(action logdir.Action, reason string, args ...any) logdir.Decision {
	return logdir.Decision{Action: action, Reason: fmt.Sprintf(reason, args...)}
}

func stray(kind discard.Reason, reason string, args ...any) logdir.Decision {
	return logdir.Decision{Action: logdir.RenameToStray, Kind: kind, Reason: fmt.Sprintf(reason, args...)}
}

// nearlyEqual reports whether one id is a corrupt copy of the other: more than half of their characters are equal. For
// independently generated ids the chance of that is one in 10^14.
func nearlyEqual(a, b uuid.UUID) bool {
	x, y := a.String(), b.String()
	same := 0
	for i := range x {
		if x[i] == y[i] {
			same++
		}
	}
	return 2*same > len(x)
}

// A count is the number of stray and unknown partitions, with an example of each.
type count struct {
	all, unknown, stray      int
	firstUnknown, firstStray string
}

// count counts the partitions. Those of deleted topics do not count as strays, because a crash between the deletion and
// the renaming of their directories is normal, however many they are. No stray counts on a node that has caught up,
// because the cluster may have reassigned all of its replicas while it was offline.
func (p *partitions) count(e *Inputs) (c count) {
	for _, d := range e.Logs.Dirs {
		for _, at := range d.Partitions {
			c.all++
			switch got := p.byMetadata(at); {
			case got.Action == logdir.RenameToStray && !p.removed[at.TopicID] && !p.caughtUp:
				c.stray++
				if c.stray == 1 {
					c.firstStray = at.Path + ": " + got.Reason
				}
			case got.Action == logdir.Skip && !at.Accepted && !errors.Is(at.IDErr, fs.ErrNotExist):
				c.unknown++
				if c.unknown == 1 {
					c.firstUnknown = at.Path + ": " + got.Reason
				}
			}
		}
	}
	return c
}

func (c count) tooMany(n int) bool { return n > max(toleratedMin, c.all/toleratedDivisor) }

// unknownErrors rejects a startup with many partitions that the metadata does not know, which suggests that metadata
// was lost. Such partitions are expected in the directory of a ZooKeeper-mode broker.
func (c count) unknownErrors(e *Inputs) []error {
	if _, zooKeeper := versions(e); !c.tooMany(c.unknown) || zooKeeper {
		return nil
	}
	return []error{fmt.Errorf("%w: %d of %d partitions are not in the metadata, which suggests that metadata was lost (for example %s). "+
		"To start without loading them, use %s. To rename their directories to -stray, use %s",
		ErrRejected, c.unknown, c.all, c.firstUnknown, acceptLossFlag, renameStraysFlag)}
}

func (c count) strayErrors() []error {
	if !c.tooMany(c.stray) {
		return nil
	}
	return []error{fmt.Errorf("%w: %d of %d partition directories would be renamed to -stray, which is more than a fifth (for example %s). "+
		"Check that node.id and log.dirs are correct. To rename them anyway, use %s",
		ErrRejected, c.stray, c.all, c.firstStray, renameStraysFlag)}
}
