package share

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gregor-kafka/gregor/internal/coordinator/sharestate"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/testkit/testsize"
)

// A modelRecord is the state of one offset, as KIP-932 describes it.
type modelRecord struct {
	state   sharestate.RecordState
	count   int16
	holder  string
	expires time.Time
	missing bool // no batch has the offset, or it is before the log start offset
	durable bool // its acceptance or rejection was confirmed
	inDoubt bool // an acknowledgement has failed, but may have been stored
}

// isFinished reports whether a record is not delivered again. The model does not wait for dead letters.
func isFinished(s sharestate.RecordState) bool { return isTerminal(s) || s == archiving }

// A model keeps one entry for each offset, and predicts what the share partition does.
type model struct {
	*harness
	rng       *rand.Rand
	records   []modelRecord
	consumers []*consumer
	accepted  map[int64]bool // the offsets whose acceptance may have been stored
	failing   bool
	ambiguous bool // the failing writes are stored nevertheless
	unstored  bool // a write may have failed since the last one that succeeded
}

// Random fetches, acknowledgements, timeouts, failed writes, lost responses, reconnects, deletions, config changes and
// leader changes have the same effect on a share partition as on the model, and what the coordinator stores matches both.
// No fetch fails, and a valid acknowledgement fails only with a retriable error.
func TestModel(t *testing.T) {
	for seed := range testsize.Of[uint64](40, 2000) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			run(t, func(h *harness) {
				m := &model{harness: h, rng: rand.New(rand.NewPCG(seed, 0)), accepted: map[int64]bool{}}
				if seed%2 == 0 {
					h.enableCompaction()
				}
				if seed%3 == 0 {
					h.configure(func(s *Settings) { s.DeadLetterTopic = "dlq" })
				}
				h.configure(func(s *Settings) { s.DeliveryCountLimit, s.MaxRecordLocks = 2+int(seed%5), 24 })
				for i := range 3 {
					m.consumers = append(m.consumers, h.join(fmt.Sprint("m", i)))
					m.consumers[i].gets("")
				}
				for range 200 {
					m.step()
					synctest.Wait()
					m.compare()
				}
				m.drain()
				m.checkLetters()
			})
		})
	}
}

func (m *model) step() {
	i := m.rng.IntN(len(m.consumers))
	switch c, n := m.consumers[i], m.rng.IntN(110); {
	case n < 15:
		m.append()
	case n < 45:
		m.fetch(c)
	case n < 82:
		m.acknowledge(c, m.randomAcks(c))
	case n < 90:
		m.pass(time.Duration(m.rng.IntN(25_000)) * time.Millisecond)
	case n < 94:
		m.setFailing(!m.failing)
	case n < 98:
		c.disconnect()
		m.unlock(func(r *modelRecord) bool { return r.holder == c.member.ID })
		m.consumers[i] = m.join(c.member.ID)
	case n < 100:
		m.failOver()
	case n < 103: // the broker notices the end of the old connection only after the new session is open
		m.consumers[i] = m.join(c.member.ID)
		c.disconnect()
	case n < 105:
		m.lead(m.source.epoch.Load() + 1) // the leader stays
	case n < 107:
		m.configure(func(s *Settings) { s.DeliveryCountLimit = 2 + m.rng.IntN(5) })
	case n < 109:
		m.deleteRecords()
	default:
		m.restartAll()
	}
}

func (m *model) deleteRecords() {
	start := min(m.window().start+m.rng.Int64N(10), m.end())
	m.must(m.source.log.IncrementLogStart(start))
	for o := range start {
		m.records[o].missing = true
	}
}

// restartAll closes all sessions, which unloads the share partition.
func (m *model) restartAll() {
	m.setFailing(false)
	for _, c := range m.consumers {
		c.disconnect()
	}
	m.unlock(func(*modelRecord) bool { return true })
	for i, c := range m.consumers {
		m.consumers[i] = m.join(c.member.ID)
	}
	m.reload()
}

func (m *model) setFailing(failing bool) {
	m.failing, m.unstored = failing, m.unstored || failing
	m.ambiguous = failing && m.rng.IntN(2) == 0
	m.store.with(func() {
		m.store.err, m.store.lateErr = nil, nil
		switch {
		case m.ambiguous:
			m.store.lateErr = sharestate.ErrCoordinatorNotAvailable
		case failing:
			m.store.err = sharestate.ErrCoordinatorNotAvailable
		}
	})
}

func (m *model) append() {
	if m.source.log.Config().Compact && len(m.records) > 0 && m.rng.IntN(8) == 0 {
		m.records = append(m.records, slices.Repeat([]modelRecord{{missing: true}}, 1+m.rng.IntN(5))...)
	}
	n := 1 + m.rng.IntN(8)
	m.write(m.batch(record.BuilderOptions{BaseOffset: int64(len(m.records))}, n))
	m.records = append(m.records, make([]modelRecord, n)...)
}

func (m *model) pass(d time.Duration) {
	sleep(d)
	m.unlock(func(r *modelRecord) bool { return !r.expires.After(time.Now()) })
}

func (m *model) unlock(match func(*modelRecord) bool) {
	for i := range m.records {
		if r := &m.records[i]; r.state == acquired && match(r) {
			m.release(r)
		}
	}
}

func (m *model) release(r *modelRecord) {
	r.state = available
	if int(r.count) >= m.settings.Load().DeliveryCountLimit {
		r.state = archived
	}
}

// window returns a copy of the share partition's window.
func (m *model) window() window {
	p, err := m.consumers[0].loaded(testID)
	m.must(err)
	p.mu.Lock()
	defer p.mu.Unlock()
	w := p.window
	w.spans = slices.Clone(w.spans)
	return w
}

// fetch checks that the lowest available records are acquired, within the limits, and returns how many there were.
func (m *model) fetch(c *consumer) (n int) {
	f := Fetch{MaxRecords: 1 + m.rng.IntN(12), RecordLimit: m.rng.IntN(2) == 0, BatchSize: m.rng.IntN(6), MaxWait: -1}
	before, s := m.window(), m.settings.Load()
	isGone := func(r modelRecord) bool { return isTerminal(r.state) || r.missing && r.state == available }
	for before.start < before.end && isGone(m.records[before.start]) { // the fetch archives these first
		before.start++
	}
	ranges, err := c.try(f)
	m.must(err)
	next := func() int64 {
		return int64(slices.IndexFunc(m.records, func(r modelRecord) bool { return r.state == available && !r.missing }))
	}
	fresh, lastDelivery := int64(0), false
	for _, r := range ranges {
		for o := r.First; o <= r.Last; o++ {
			if want := next(); o != want || r.DeliveryCount != m.records[o].count+1 {
				m.t.Fatalf("acquired %s, but the next record is %d and offset %d is %+v", format(ranges), want, o, m.records[o])
			}
			m.records[o] = modelRecord{
				state: acquired, count: r.DeliveryCount, holder: c.member.ID, expires: time.Now().Add(lockDuration), inDoubt: m.records[o].inDoubt,
			}
			n++
			if o >= before.end {
				fresh++
			}
			lastDelivery = lastDelivery || s.DeliveryCountLimit > 2 && int(r.DeliveryCount) == s.DeliveryCountLimit
		}
	}
	slack, room := 7, int64(s.MaxRecordLocks)-(before.end-before.start) // a batch has up to 8 records
	if f.RecordLimit {
		slack = 0
	}
	after := m.window()
	switch o := next(); {
	case n > f.MaxRecords+slack, fresh > 0 && (room <= 0 || fresh > room+int64(slack)), lastDelivery && n > 1:
		m.t.Fatalf("acquired %s with %+v and room for %d", format(ranges), f, room)
	case n == 0 && o >= 0 && (o < after.end || after.end-after.start < int64(s.MaxRecordLocks)):
		m.t.Fatalf("acquired nothing, but offset %d is available in %+v", o, after)
	}
	return n
}

// randomAcks mostly acknowledges records that c holds.
func (m *model) randomAcks(c *consumer) (acks []Ack) {
	holds := func(o int) bool {
		return o < len(m.records) && m.records[o].state == acquired && m.records[o].holder == c.member.ID
	}
	kind := func() byte { return []byte{Accept, Accept, Release, Release, Reject, Renew, Gap}[m.rng.IntN(7)] }
	stray := m.rng.IntN(8*len(m.records) + 1)
	for o := 0; o < len(m.records); o++ {
		if o != stray && (!holds(o) || m.rng.IntN(4) == 0) {
			continue
		}
		a, each := ack(int64(o), int64(o), kind()), m.rng.IntN(2) == 0
		for ; holds(o+1) && m.rng.IntN(4) > 0; o++ {
			a.Last++
			if each {
				a.Types = append(a.Types, kind())
			}
		}
		acks = append(acks, a)
	}
	return acks
}

func (m *model) acknowledge(c *consumer, acks []Ack) {
	before, start := slices.Clone(m.records), m.window().start
	renewed, accepted, valid, writes := slices.Clone(m.records), map[int64]bool{}, true, false
	for _, a := range acks {
		for o := max(a.First, start); o <= a.Last; o++ {
			r, kind := &m.records[o], a.Types[int(o-a.First)%len(a.Types)]
			valid, writes = valid && r.state == acquired && r.holder == c.member.ID, writes || kind != Renew
			renewed[o].inDoubt = r.inDoubt || m.ambiguous && kind != Renew
			switch kind {
			case Renew:
				r.expires = time.Now().Add(lockDuration)
				renewed[o] = *r
			case Release:
				m.release(r)
			default:
				r.state, r.durable = archived, true
				if kind != Reject {
					accepted[o] = true
				}
			}
		}
	}
	if valid && (!m.failing || m.ambiguous) {
		maps.Copy(m.accepted, accepted)
	}
	switch err := c.acknowledge(acks...); {
	case !valid && (errors.Is(err, ErrInvalidRecordState) || errors.Is(err, ErrInvalidRequest)):
		m.records = before
	case valid && writes && m.failing && errors.Is(err, sharestate.ErrCoordinatorNotAvailable):
		m.records = renewed
	case valid && !(writes && m.failing) && err == nil:
		m.unstored = m.unstored && !writes
	default:
		m.t.Fatalf("acknowledging %v returned %v; valid=%t failing=%t", acks, err, valid, m.failing)
	}
}

// stored returns what the coordinator has for an offset.
func (m *model) stored(o int) (r modelRecord) {
	m.store.with(func() {
		b := m.store.records[int64(o)]
		r.state, r.count = b.State, b.DeliveryCount
		if int64(o) < m.store.start || isFinished(b.State) {
			r.state = archived
		}
	})
	return r
}

func (m *model) failOver() {
	m.setFailing(false)
	m.lead(m.source.epoch.Load() + 2)
	m.reload()
}

// reload continues with the stored state. Unless a write has failed, that is the model's state without its locks.
func (m *model) reload() {
	for o := range m.records {
		old := m.records[o]
		m.records[o] = m.stored(o)
		if !m.unstored && !old.inDoubt && !old.missing && isTerminal(old.state) != isTerminal(m.records[o].state) {
			m.t.Fatalf("offset %d is stored as %+v, but was %+v", o, m.records[o], old)
		}
		m.records[o].missing, m.records[o].durable = old.missing, old.durable
	}
	m.unstored = false
	_, err := m.consumers[0].load(testID)
	m.must(err)
}

func (m *model) compare() {
	w := m.window()
	at := w.start
	for i, s := range w.spans {
		if s.first != at || s.last < s.first || s.changing || i == 0 && isTerminal(s.state) || i > 0 && s.delivery == w.spans[i-1].delivery {
			m.t.Fatalf("span %d is invalid: %+v", i, w)
		}
		at = s.last + 1
	}
	if at != w.end {
		m.t.Fatalf("the spans end at %d: %+v", at, w)
	}
	for o, want := range m.records {
		var got delivery
		if int64(o) < w.start {
			got.state = archived
		} else if int64(o) < w.end {
			got = w.spans[w.find(int64(o))].delivery
		}
		stored, wantStored := m.stored(o), modelRecord{state: want.state, count: want.count}
		if want.state == acquired {
			wantStored = modelRecord{count: want.count - 1}
		}
		switch {
		case want.missing && (got.state == available || got.state == archived):
		case isTerminal(want.state) != isFinished(got.state),
			!isTerminal(want.state) && (got.state != want.state || got.count != want.count),
			want.state == acquired && got.holder.ID != want.holder:
			m.t.Fatalf("offset %d is %+v, want %+v", o, got, want)
		case want.durable && stored.state != archived,
			!m.unstored && !want.inDoubt && (stored.state != wantStored.state || stored.state == available && stored.count != wantStored.count):
			m.t.Fatalf("offset %d is stored as %+v, but is %+v", o, stored, want)
		}
	}
}

// drain checks that one consumer can finish all records.
func (m *model) drain() {
	m.setFailing(false)
	m.pass(lockDuration)
	m.append()
	for c := m.consumers[0]; m.fetch(c) > 0; {
		var acks []Ack
		for o, r := range m.records {
			if r.state == acquired {
				acks = append(acks, ack(int64(o), int64(o), Accept))
			}
		}
		m.acknowledge(c, acks)
	}
	m.wantStart(m.end())
}

// checkLetters checks that each record of a drained partition was accepted, was deleted, or has a dead letter.
func (m *model) checkLetters() {
	if m.settings.Load().DeadLetterTopic == "" {
		return
	}
	hasLetter := map[int64]bool{}
	for _, text := range m.store.letters {
		var first, last int64
		_, err := fmt.Sscanf(text, "%d-%d", &first, &last)
		m.must(err)
		for o := first; o <= last; o++ {
			hasLetter[o] = true
		}
	}
	for o, r := range m.records {
		if !r.missing && !m.accepted[int64(o)] && !hasLetter[int64(o)] {
			m.t.Fatalf("offset %d was given up without a dead letter", o)
		}
	}
}
