package check

import (
	"cmp"
	"context"
	"math"
	"path"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/ownership"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/tier/backup"
	"github.com/gregor-kafka/gregor/internal/tier/owner"
)

// backupDelay is the time within which a running cluster stores a deletion in its backup.
const backupDelay = 5 * time.Second

// A backupState is what the backups in a bucket say.
type backupState struct {
	positions map[remote.Partition]backup.Position // of the tiered partitions
	skipped   []error
}

// readBackups reads the copies of the cluster's state that gregor tier restore would use.
func readBackups(ctx context.Context, storage *remote.Storage) (*backupState, error) {
	all, err := owner.FindBackups(ctx, storage)
	state := &backupState{positions: map[remote.Partition]backup.Position{}}
	current := backup.Current(all)
	for _, b := range all {
		if err := b.Load(ctx); err != nil {
			return nil, err
		}
		state.skipped = append(state.skipped, b.Skipped...)
		if b.Image == nil || !slices.Contains(current, b) {
			continue
		}
		for id, at := range b.Positions.Latest() {
			t := b.Image.TopicByID(id.TopicID)
			if t != nil && ownership.IsTiered(b.Image, t.Name) {
				state.positions[remote.Partition{Topic: t.Name, TopicID: t.ID, Index: id.Index}] = at
			}
		}
	}
	return state, err
}

// A span is the range of offsets from the first to the last segment of a partition. It excludes end.
type span struct{ start, end int64 }

// span returns the zero span if the partition has no segment.
func (p *remotePartition) span() (s span) {
	for _, l := range p.listed {
		r := p.results[l.Segment.ID]
		if !l.Committed() {
			continue
		}
		if s.end == 0 {
			s.start = l.Segment.Start
		}
		endIsKnown := r != nil && r.described && r.endIsExact()
		switch {
		case !endIsKnown:
			s.end = math.MaxInt64 // so that no offsets after it count as missing
		case s.end == math.MaxInt64:
			s.end = r.end + 1
		default:
			s.end = max(s.end, r.end+1)
		}
	}
	return s
}

// lacks returns the ranges before and after s that were uploaded according to a backup.
func (s span) lacks(at backup.Position) []span {
	ends := []span{{at.LogStart, s.start}, {max(s.end, at.LogStart), at.Uploaded}}
	return slices.DeleteFunc(ends, func(missing span) bool { return missing.start >= missing.end })
}

// checkEnds reports the partitions that lack their first, last or all segments. before was read before the listing, so
// the listing has its uploads. The log start offsets are read again, because they are stored after a deletion.
func (b *bucketRun) checkEnds(
	ctx context.Context, before *backupState, spans map[remote.Partition]span, args []string, found *collector,
) error {
	var suspects []remote.Partition
	for id, at := range before.positions {
		s, hasSpan := spans[id]
		// A partition that has lost all its segments is in no listing, so only args show whether it is selected.
		isSelected := hasSpan || len(args) == 0 || slices.Contains(args, id.Topic)
		if isSelected && len(s.lacks(at)) > 0 {
			suspects = append(suspects, id)
		}
	}
	if suspects == nil {
		return nil
	}
	if err := backoff.Sleep(ctx, backupDelay); err != nil {
		return err
	}
	after, err := readBackups(ctx, b.storage)
	if err != nil {
		return err
	}
	slices.SortFunc(suspects, func(a, b remote.Partition) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Index, b.Index))
	})
	for _, id := range suspects {
		at, exists := after.positions[id]
		if !exists { // the topic has been deleted, or is no longer tiered
			continue
		}
		at.Uploaded = before.positions[id].Uploaded // later uploads are not in the listing
		for _, missing := range spans[id].lacks(at) {
			found.damage(path.Dir(b.storage.Object(&remote.Segment{Partition: id}))+"/", -1, missing.start,
				"offsets %d-%d of %v are missing, although the backup shows that they were uploaded; "+
					"they are lost unless they expired after the last backup",
				missing.start, missing.end-1, id)
		}
	}
	return nil
}
