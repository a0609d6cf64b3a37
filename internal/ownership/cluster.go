package ownership

import (
	"errors"
	"io/fs"
	"slices"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/discard"
	"github.com/gregor-kafka/gregor/internal/storage/logdir"
)

// inCluster revises the cautious decision about a partition for a node that has caught up with the quorum. Its image is
// complete, but the files may be older than the image by any number of changes.
func (p *partitions) inCluster(at logdir.FoundPartition, cautious logdir.Decision) logdir.Decision {
	t := p.image.Topic(at.Partition.Topic)
	data := p.image.Partition(at.Partition)
	_, known := p.held[at.TopicID]
	deletionTrimmed := func() bool { return p.trimmed && p.wasDeleted(at, t) && known }
	switch {
	case cautious.Action == logdir.RenameToStray || p.matches(at, t, cautious):
		return cautious
	case cautious.Action == logdir.Skip && deletionTrimmed():
		return stray(discard.TopicAbsent, "its topic id %s has left the cluster metadata", at.TopicID)
	case data != nil && p.othersServe(data):
		return decision(logdir.RenameToStray, "the directory cannot be matched to topic id %s, and the leader, node %d, does not depend on this replica", t.ID, data.Leader)
	case cautious.Action == logdir.Skip && p.trimmed && p.wasDeleted(at, t):
		return decision(logdir.RenameToStray, "its topic id %s is no longer in the cluster metadata", at.TopicID)
	}
	return cautious
}

// matches reports whether a directory that would be loaded is known to belong to the topic, or holds no records that
// could belong to an earlier topic of the same name.
func (p *partitions) matches(at logdir.FoundPartition, t *metadata.Topic, cautious logdir.Decision) bool {
	switch {
	case cautious.Action == logdir.Skip:
		return false
	case cautious.Action == logdir.Keep && (!errors.Is(at.IDErr, fs.ErrNotExist) || !at.HasRecords):
		return true
	}
	return at.IDErr == nil && nearlyEqual(at.TopicID, t.ID) || p.hadID(at, t)
}

// hadID reports whether the directory had the topic's id at the last clean shutdown.
func (p *partitions) hadID(at logdir.FoundPartition, t *metadata.Topic) bool {
	return p.byID[partitionID{t.ID, at.Partition.Partition}].first == at.Path
}

// othersServe reports whether another node leads a partition and this node is in neither its ISR nor its ELR. An empty
// replica here is then refilled from the leader, and cannot be elected before that.
func (p *partitions) othersServe(data *metadata.Partition) bool {
	return data.Leader != metadata.NoLeader && !slices.Contains(data.ISR, p.node) && !slices.Contains(data.ELR, p.node)
}

// wasDeleted reports whether a directory has an intact topic id that the image does not have. t is the topic that has
// the directory's name now, or nil. The id shows a deletion only if the metadata log is trimmed. A complete log without
// a RemoveTopicRecord has never had the topic, which means that the controllers have lost their metadata.
func (p *partitions) wasDeleted(at logdir.FoundPartition, t *metadata.Topic) bool {
	if at.IDErr != nil || p.image.TopicByID(at.TopicID) != nil {
		return false
	}
	return t == nil || !nearlyEqual(at.TopicID, t.ID) && !p.hadID(at, t)
}
