package replica

import (
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/undeletestate"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// deleteOrKeep disposes of the logs of the partitions whose topics a delta deletes. It must run before the delta's new
// partitions get their logs.
func (m *Manager) deleteOrKeep(d *metadata.Delta, gone []*Partition) error {
	if m.o.KeepDeleted == nil {
		return m.deleteLogs(gone)
	}
	inGracePeriod := func(p *Partition) bool { return undeletestate.Keeps(d.After, p.TopicID()) }
	err := m.deleteLogs(slices.DeleteFunc(gone, inGracePeriod))
	m.o.KeepDeleted(d)
	return err
}

// setUndeleted records the transactions that the leaders of an undeleted topic must end.
func (t *Topic) setUndeleted(img *metadata.Image) {
	u := undeletestate.UndeletedOf(img, t.ID)
	if u != nil && u.Outcomes.Len() == 0 {
		u = nil // so that writeMissedMarkers need not list the producers
	}
	t.undeleted.Store(u)
}

// writeMissedMarkers appends the markers that the log has missed while its topic was deleted. Otherwise the producer's
// next marker would decide those records. The caller must hold p.mu for writing, so that no other append comes first.
func (p *Partition) writeMissedMarkers() {
	if p.topic.undeleted.Load() == nil {
		return
	}
	log, s, err := p.online()
	if err != nil || !s.Leading {
		return
	}
	for _, producer := range log.ProducersInTransaction() {
		committed, missed := p.missedMarker(log, producer)
		if !missed {
			continue
		}
		marker := record.EndTxn{
			Type:             record.ControlAbort,
			ProducerID:       producer.ProducerID,
			ProducerEpoch:    producer.ProducerEpoch,
			CoordinatorEpoch: max(producer.CoordinatorEpoch, 0), // -1 if the producer has had no marker
			Timestamp:        time.Now().UnixMilli(),
		}
		if committed {
			marker.Type = record.ControlCommit
		}
		o := commitlog.AppendOptions{
			Origin:     record.Coordinator,
			Commits:    s.Commits(log.MinInsyncReplicas()),
			Replicated: s.leadership != nil,
		}
		_, err := log.AppendAsLeader(record.EndTxnMarker(marker), s.LeaderEpoch, o)
		if err != nil {
			p.topic.manager.o.Logger.Error(
				"cannot end a transaction of an undeleted topic; the next change of the partition retries",
				"partition", p.ID(),
				"producer", producer.ProducerID,
				"committed", committed,
				"err", err)
		}
	}
}

// missedMarker reports whether an open transaction has ended while its topic was deleted, and how.
func (p *Partition) missedMarker(log *commitlog.Log, open commitlog.ProducerInfo) (committed, missed bool) {
	u := p.topic.undeleted.Load()
	if u == nil {
		return false, false
	}
	committed, known := u.Outcomes.Of(open.ProducerID)
	// The outcome applies only to a transaction from before the undelete. The same producer may have begun another
	// since.
	return committed, known && open.TxnStartOffset < endBefore(log.Epochs(), u.Epoch, log.Offsets().End)
}

// endBefore returns the offset after the records from before a leader epoch, or -1 if the log has none.
func endBefore(epochs []checkpoint.EpochEntry, epoch int32, logEnd int64) int64 {
	switch i := slices.IndexFunc(epochs, func(e checkpoint.EpochEntry) bool { return e.Epoch >= epoch }); {
	case i > 0: // with i == 0, the log has no earlier epoch
		return epochs[i].StartOffset
	case i < 0 && len(epochs) > 0: // all epochs are earlier
		return logEnd
	}
	return -1
}
