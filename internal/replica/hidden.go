package replica

import (
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/undeletestate"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
)

// The records that only a changed setting has deleted stay in the log for a grace period, and clients get a log start
// offset after them. Followers and mirrors get the log's own, so they keep their copies.

// applyHidden gives the hosted topics their hidden records. It must run before a delta's new topics are created.
func (m *Manager) applyHidden(d *metadata.Delta) {
	if m.applied && !undeletestate.Changed(d) {
		return
	}
	before := m.hidden
	m.hidden = before.At(d.After)
	for _, list := range []undeletestate.HiddenList{before, m.hidden} {
		for id := range list.Topics {
			if t := m.topics.findID(id); t != nil {
				t.setHidden(m.hidden.Topics[id])
			}
		}
	}
}

func (t *Topic) setHidden(next undeletestate.HiddenPartitions) {
	var before undeletestate.HiddenPartitions
	if stored := t.hidden.Load(); stored != nil {
		before = *stored
	}
	if next == nil {
		t.hidden.Store(nil)
	} else {
		t.hidden.Store(&next)
	}
	for p := range t.Partitions {
		if before[p.index] != next[p.index] {
			p.wakeFetches()
		}
	}
}

// HiddenBelow returns the offset below which clients may not read, or 0. It costs a topic without hidden records one
// load.
func (p *Partition) HiddenBelow() int64 {
	partitions := p.topic.hidden.Load()
	if partitions == nil {
		return 0
	}
	h := (*partitions)[p.index]
	log := p.log.Load()
	if h == nil || log == nil {
		return 0
	}
	return min(h.Start(), EndOfHidden(log, h), log.Offsets().HighWatermark)
}

// EndOfHidden returns the offset after the records of a log to which an entry can apply. After an unclean election,
// records of a later leader epoch can have the offsets of hidden ones.
func EndOfHidden(log *commitlog.Log, h *undeletestate.Hidden) int64 {
	end := log.Offsets().End
	epochs := log.Epochs()
	if len(epochs) == 0 { // the old message formats have no epochs
		return end
	}
	return max(endBefore(epochs, h.Epoch+1, end), 0)
}

// hiddenFrom returns the offset at which a lookup begins, or 0. Brokers and mirrors see the log's own start offset, so
// that it never goes back for them.
func (p *Partition) hiddenFrom(q Lookup) int64 {
	if q.Isolation == commitlog.ReadLogEnd || q.Mirror {
		return 0
	}
	return p.HiddenBelow()
}
