package undelete

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/metadata/undeletestate"
	"github.com/gregor-kafka/gregor/internal/storage/logdir"
	"github.com/gregor-kafka/gregor/internal/support/periodic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

const (
	// checkInterval is how often the clock and the disks are checked while anything is in its grace period.
	checkInterval = 500 * time.Millisecond
	// changeTimeout limits one request to the controller.
	changeTimeout = 10 * time.Second
	// headroomMax limits the free space that deleted topics must leave above the disk reserve. It is otherwise a tenth of the disk.
	headroomMax = 1 << 30
)

// Run asks the controller to end the grace periods that are over, and those whose space this broker needs. It also deletes
// the released records. It does no work while nothing is in its grace period, and returns when ctx ends.
func (k *Keeper) Run(ctx context.Context) {
	failing := false
	for ctx.Err() == nil {
		img := k.applied.Load()
		if img == nil || !k.KeepsAnything(img) && len(k.releasing) == 0 {
			select {
			case <-k.wake:
			case <-ctx.Done():
			}
			continue
		}
		err := errors.Join(
			k.deleteReleased(ctx, k.former.view.Load()),
			k.shorten(ctx, k.o.Holds.Permit(hold.Purge, hold.AnyTopic), k.listOf(img).topics),
		)
		if err != nil && !failing && ctx.Err() == nil {
			k.o.Logger.Warn("cannot end the grace period of deleted topics or records, so their data stays; retrying", "err", err)
		}
		failing = err != nil
		periodic.Wait(ctx, checkInterval)
	}
}

func (k *Keeper) shorten(ctx context.Context, permit hold.Permit, topics []*undeletestate.Topic) error {
	if permit.Check(hold.Purge) != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	now := k.o.Now()
	v := k.former.view.Load()
	isDue := func(t *undeletestate.Topic) bool { return t.Expires <= now.UnixMilli() }
	if slices.ContainsFunc(topics, isDue) || v.hasDueRecords(now) {
		before := k.applied.Load().Offset
		result, err := k.change(ctx, undeletestate.Change{Kind: undeletestate.Expire})
		if err != nil || result.Offset > before { // the next check sees the space that this has freed
			return err
		}
	}
	if k.o.Logs.RemovingKept() {
		return nil
	}
	for _, space := range k.o.Logs.Spaces() {
		if shortfall(space) <= 0 || k.isFreeing(v, space.Path) {
			continue
		}
		if chosen := chooseToPurge(topics, keptBytes(k.o.Logs.KeptLogs(), space.Path), shortfall(space)); len(chosen) > 0 {
			return k.giveWay(ctx, chosen, space) // other directories may share the disk, so they are measured again
		}
		if t := k.oldestHidden(v, space.Path); t != nil {
			return k.giveWayRecords(ctx, t, space)
		}
	}
	return nil
}

// shortfall returns how many bytes a disk lacks. Deleted topics give way well before producers are rejected.
func shortfall(s logdir.Space) int64 { return s.Reserve + min(s.Total/10, headroomMax) - s.Free }

// keptBytes returns the size of each deleted topic in a log directory.
func keptBytes(logs []*logdir.KeptLog, logDir string) map[uuid.UUID]int64 {
	sizes := map[uuid.UUID]int64{}
	for _, log := range logs {
		if path, _ := log.LogDir(); path == logDir {
			sizes[log.TopicID] += log.Size
		}
	}
	return sizes
}

// chooseToPurge returns the earliest deleted topics that free the wanted bytes, or all that free any.
func chooseToPurge(topics []*undeletestate.Topic, sizes map[uuid.UUID]int64, wanted int64) (chosen []*undeletestate.Topic) {
	for _, t := range topics {
		if wanted > 0 && sizes[t.ID] > 0 {
			chosen, wanted = append(chosen, t), wanted-sizes[t.ID]
		}
	}
	return chosen
}

// giveWay purges topics on all brokers, and waits until this one has begun to remove them.
func (k *Keeper) giveWay(ctx context.Context, topics []*undeletestate.Topic, space logdir.Space) error {
	var offset int64
	for _, t := range topics {
		result, err := k.change(ctx, undeletestate.Change{Kind: undeletestate.Purge, ID: t.ID, Deletion: t.Deletion})
		if err != nil {
			return err
		}
		offset = result.Offset
		if !result.Unlisted {
			k.o.Logger.Warn("purged a deleted topic before the end of its grace period, because disk space is short; it cannot be undeleted",
				"topic", t.Name, "id", t.ID, "dir", space.Path, "free", space.Free)
		}
	}
	_, err := k.awaitApplied(ctx, offset)
	return err
}
