package tier

import (
	"cmp"
	"iter"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
)

// recoverEpochs gives a log that has lost leader-epoch-checkpoint the epochs of its remote records. Without them, the
// remote segments look like those of another lineage. It stops at offsets that no segment has, because a guess about
// their epochs could exclude their segments after a rebuild. acrossGaps says that the bucket has no such segments.
func (m *Manager) recoverEpochs(p *partition, log *commitlog.Log, acrossGaps bool) error {
	if !log.LacksRemoteEpochs() {
		return nil
	}
	view, err := m.o.Catalog.Partition(p.id)
	if err != nil {
		return err
	}
	epoch, leads := p.replica.LeaderEpoch()
	waits, _ := p.replica.AwaitsTier()
	known := checkpoint.EpochEntry{Epoch: epoch, StartOffset: log.Offsets().LocalStart()}
	if own := log.Epochs(); len(own) > 0 {
		known = own[0]
	} else if !leads || waits && !acrossGaps {
		return nil // the log may still have to restart, for its producer state
	}
	segments := finishedSegments(view.All())
	if !acrossGaps {
		segments = adjoining(segments, known.StartOffset)
	}
	if earlier := epochsBefore(known, segments); len(earlier) > 0 {
		return log.AddRemoteEpochs(earlier)
	}
	return nil
}

func finishedSegments(all iter.Seq[remote.Segment]) []remote.Segment {
	return slices.DeleteFunc(slices.Collect(all), func(seg remote.Segment) bool { return seg.State != remote.CopyFinished })
}

// adjoining returns the segments that reach an offset without a gap. They must be ordered by start offset.
func adjoining(segments []remote.Segment, offset int64) (run []remote.Segment) {
	for _, seg := range slices.Backward(segments) {
		if seg.End+1 >= offset {
			run, offset = append(run, seg), min(offset, seg.Start)
		}
	}
	return run
}

// epochsBefore returns the leader epochs of the offsets before a known entry, as far as finished segments have them. If
// segments disagree about an offset, the highest possible epoch wins, because its leader has replaced the others' records.
func epochsBefore(known checkpoint.EpochEntry, segments []remote.Segment) (list []checkpoint.EpochEntry) {
	var all []checkpoint.EpochEntry
	for _, seg := range segments {
		if seg.State == remote.CopyFinished {
			all = append(all, seg.Epochs...)
		}
	}
	slices.SortFunc(all, func(a, b checkpoint.EpochEntry) int { // highest epoch first, and in it the lowest offset
		return cmp.Or(cmp.Compare(b.Epoch, a.Epoch), cmp.Compare(a.StartOffset, b.StartOffset))
	})
	for _, e := range all {
		if e.Epoch <= known.Epoch && e.StartOffset < known.StartOffset {
			list, known = append(list, e), e
		}
	}
	slices.Reverse(list)
	return list
}
