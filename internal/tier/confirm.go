package tier

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/tier/catalog"
	"github.com/gregor-kafka/gregor/internal/tier/owner"
)

const (
	concurrentConfirmations = 8
	confirmTimeout          = time.Minute
)

// A confirmation says how much of a replica's local log this broker has itself written to the tier or found there.
// Local retention deletes no more, because the catalog shows only that some broker has uploaded a segment to some
// place.
type confirmation struct {
	mu    sync.Mutex // is not held while other locks are taken
	state confirmed
}

type confirmed struct {
	place  int   // see Gate.Place
	end    int64 // the offset after the confirmed records
	wanted int64 // local retention is waiting for the records below this offset
	err    error // why the segment at end is unreadable
}

// update changes the state for a place, unless change is nil, and returns it.
func (c *confirmation) update(place int, change func(*confirmed)) confirmed {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.state.place != place {
		c.state = confirmed{place: place} // what another place had says nothing about this one
	}
	if change != nil {
		change(&c.state)
	}
	return c.state
}

// deletableEnd is the partition's limit for commitlog.Log.LimitLocalRetention.
func (m *Manager) deletableEnd(p *partition, wanted int64) int64 {
	c := p.confirmed.update(m.o.Gate.Place(), func(c *confirmed) { c.wanted = wanted })
	if m.o.Gate.Permits(owner.Upload) != nil {
		return 0
	}
	if c.end < wanted {
		m.confirmations.wake(p)
	}
	return c.end
}

// confirmUpload records a segment that this broker has uploaded to a place.
func (m *Manager) confirmUpload(p *partition, place int, seg remote.Segment, localStart int64) {
	p.confirmed.update(place, func(c *confirmed) {
		// The segment confirms nothing about local records before it.
		if seg.Start <= max(c.end, localStart) {
			c.end = max(c.end, seg.End+1)
		}
	})
	seg.EventTimestamp = m.o.Now().UnixMilli()
	m.o.Gate.Uploaded(seg)
}

// confirmNext is the job that confirms one remote segment, and then queues itself again. A segment from before the
// startup waits until local retention needs it, so that a restart does not read the whole tier.
func (m *Manager) confirmNext(p *partition) error {
	log, err := p.replica.Log()
	if err != nil || m.o.Gate.Permits(owner.Upload) != nil {
		return nil // the next survey tries again
	}
	view, err := m.o.Catalog.Partition(p.id)
	if err != nil {
		return nil
	}
	o := log.Offsets()
	place := m.o.Gate.Place()
	before := p.confirmed.update(place, nil)
	h := catalog.LogEpochs{Epochs: log.Epochs(), End: o.End}
	next := max(before.end, o.LocalStart())
	seg, found := segmentAt(view, h, next)
	isNeeded := next < before.wanted
	isNew := seg.EventTimestamp >= m.created.UnixMilli()
	isDue := isNeeded || isNew
	if !found || !isDue {
		p.confirmed.update(place, func(c *confirmed) { c.err = nil })
		return nil
	}
	ctx, cancel := context.WithTimeout(m.ctx, confirmTimeout)
	defer cancel()
	_, err = m.o.Storage.Confirm(ctx, &seg)
	p.confirmed.update(place, func(c *confirmed) {
		// If the end has moved during the reads, the segment may no longer be the next one.
		if err == nil && c.end == before.end {
			c.end = h.SharedEnd(&seg) + 1
		}
		if err == nil || errors.Is(err, remote.ErrNoKey) || isCorrupt(err) {
			c.err = err // the monitor and the Gate report the other errors
		}
	})
	if err == nil {
		m.confirmations.wake(p)
	}
	return err
}

// segmentAt returns the finished segment that has an offset of a log.
func segmentAt(view *catalog.View, h catalog.LogEpochs, offset int64) (remote.Segment, bool) {
	for seg := range view.Lineage(h, offset) {
		return seg, seg.Start <= offset
	}
	return remote.Segment{}, false
}

func (m *Manager) confirmationProblems(partitions []*partition) []problem.Problem {
	n := 0
	first := ""
	for _, p := range partitions {
		err := p.confirmed.update(m.o.Gate.Place(), nil).err
		if err == nil {
			continue
		}
		n++
		if n == 1 {
			first = fmt.Sprintf("%v: %s", p.id, human.ErrorLine(err))
		}
	}
	if n == 0 {
		return nil
	}
	return []problem.Problem{problem.TierUploadsUnreadable.New(
		fmt.Sprintf("tiered storage has unreadable uploads: this broker keeps its local copies of them; "+
			"partitions: %d, the first is %s", n, first),
		"give all brokers the same tier and key pairs, and put the objects back or delete those records")}
}
