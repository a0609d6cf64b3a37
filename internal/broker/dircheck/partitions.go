package dircheck

import (
	"errors"
	"slices"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/undeletestate"
	"github.com/gregor-kafka/gregor/internal/ownership"
	"github.com/gregor-kafka/gregor/internal/storage/discard"
	"github.com/gregor-kafka/gregor/internal/storage/logdir"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// Decide returns what to do with a partition's directory during loading. If its topic ID has changed since the
// ownership check, the metadata log is searched for the removal of that topic.
func (k *Checker) Decide(at logdir.FoundPartition) logdir.Decision {
	d := k.Result.Decide(at)
	if !at.Changed || d.Action != logdir.Skip {
		return d
	}
	removed, err := k.quorum.RemovedTopics(map[uuid.UUID]bool{at.TopicID: true})
	if err != nil {
		k.Logger.Warn("cannot search the metadata log for a deleted topic", "id", at.TopicID, "err", err)
	}
	if removed[at.TopicID] {
		return ownership.Deleted(at)
	}
	return d
}

// DeleteStaleLogs removes the logs that the cluster has removed from this broker while they were being loaded. The
// ownership check used an earlier image, and the replica manager knows only img, its first image, and later ones. Calls
// for later images do nothing.
func (k *Checker) DeleteStaleLogs(logs *logdir.Manager, img *metadata.Image) {
	checked, node := k.Result.Image, logs.NodeID()
	if checked == nil {
		return
	}
	k.Result.Image = nil
	var deleted []topic.Partition
	var kept []logdir.Deletion
	var errs []error
	for p, log := range logs.Logs() {
		switch {
		case undeletestate.MissedDeletion(img, log.TopicID(), p.Topic):
			kept = append(kept, logdir.Deletion{Partition: p, ClosedIn: -1})
		case !Belongs(checked, node, p):
		case img.TopicByID(checked.Topic(p.Topic).ID) == nil:
			deleted = append(deleted, p)
		case !Belongs(img, node, p):
			errs = append(errs, logs.SetAside(p, discard.Reassigned, "the partition was reassigned during startup"))
		}
	}
	if err := errors.Join(append(errs, logs.Delete(deleted...), logs.KeepDeleted(kept))...); err != nil {
		k.Logger.Error("cannot delete partitions that were removed during startup", "err", err)
	}
}

// Belongs reports whether the metadata assigns a replica of the partition to the node.
func Belongs(img *metadata.Image, nodeID int32, p topic.Partition) bool {
	t := img.Topic(p.Topic)
	return t != nil && int(p.Partition) < len(t.Partitions) && slices.Contains(t.Partitions[p.Partition].Replicas, nodeID)
}
