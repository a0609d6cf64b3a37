package txn

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/testsize"
)

// TestModel runs a producer that follows the protocol through random faults. Its properties are:
//
//   - A request fails only if its transaction has timed out, its ID has expired or the log has lost records.
//   - The producer can always continue after that, because InitProducerId and an abort of version 2 do not fail.
//   - No request of a replaced producer succeeds.
//   - All partitions of a transaction get one outcome, which is the one that the producer was told.
//
// The last property is not checked after a power loss, because it then depends on the leaders (see Inquiry).
func TestModel(t *testing.T) {
	for seed := range testsize.Of[uint64](200, 10_000) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			withHarness(t, func(h *harness) {
				m := newModel(h, seed)
				for range 12 {
					m.transact()
				}
				m.audit()
			})
		})
	}
}

// A model is a producer, its earlier instances, the network and the partitions.
type model struct {
	*harness
	rng        *rand.Rand
	history    []string
	losesPower bool

	p       Producer
	version int16 // the transaction version that the producer speaks
	excuses []error

	zombies []request // each kind of request of the replaced instances
	delayed []request // copies of the producer's requests that are still in the network
	deposed *harness  // an earlier coordinator that has not noticed its replacement, or nil

	transactions []*modelTransaction
	open         map[topic.Partition][]*modelTransaction // guarded by harness.mu
	lastMarkers  map[topic.Partition]coordinator.Marker  // likewise
}

// A modelTransaction is a transaction as its producer and its partitions see it.
type modelTransaction struct {
	producer  Producer
	mayCommit bool                 // the producer has sent a commit
	committed bool                 // and it has succeeded
	want      *coordinator.Marker  // set if only the producer's EndTxn can have ended it
	markers   []coordinator.Marker // one for each write that has ended
}

// A request can be sent any number of times, to any coordinator.
type request struct {
	name     string
	producer Producer
	version  int16
	send     func(*harness) any
}

func initRequest(p Producer) request {
	return request{"init", p, 2, func(h *harness) any { return h.init(p) }}
}

func addRequest(p Producer, version int16, to topic.Partition, verifyOnly bool) request {
	r := &AddRequest{ID: "x", Producer: p, Partitions: []topic.Partition{to}, VerifyOnly: verifyOnly, Version: version}
	name := map[bool]string{false: "add ", true: "verify "}[verifyOnly] + to.String()
	return request{name, p, version, func(h *harness) any { return h.Add(h.t.Context(), r)[0] }}
}

func endRequest(p Producer, version int16, commit bool) request {
	name := map[bool]string{false: "abort", true: "commit"}[commit]
	return request{name, p, version, func(h *harness) any { return h.end(p, commit, version) }}
}

func newModel(h *harness, seed uint64) *model {
	m := &model{harness: h, rng: rand.New(rand.NewPCG(seed, 0))}
	m.open = map[topic.Partition][]*modelTransaction{}
	m.lastMarkers = map[topic.Partition]coordinator.Marker{}
	if m.oneIn(2) {
		h.faults = rand.New(rand.NewPCG(seed, 1))
	}
	if m.oneIn(2) {
		h.idFaults = rand.New(rand.NewPCG(seed, 2))
	}
	h.level = int16(m.rng.IntN(3))
	h.onMarker = m.mark
	m.losesPower = m.oneIn(3)
	m.version = m.anyVersion()
	m.p = h.begin(maxProducerEpoch - int16(m.rng.IntN(16)))
	h.mu.Lock()
	defer h.mu.Unlock()
	h.synced = len(h.batches)
	return m
}

func (m *model) oneIn(n int) bool  { return m.rng.IntN(n) == 0 }
func (m *model) anyVersion() int16 { return int16(2 * m.rng.IntN(2)) }

func pick[T any](m *model, list []T) T { return list[m.rng.IntN(len(list))] }

func (m *model) record(format string, args ...any) {
	m.history = append(m.history, fmt.Sprintf(format, args...))
}

func (m *model) fail(format string, args ...any) {
	m.t.Helper()
	m.t.Fatalf("%s, after:\n%s", fmt.Sprintf(format, args...), strings.Join(m.history, "\n"))
}

// transact runs one transaction, and leaves the producer ready for the next.
func (m *model) transact() {
	x := &modelTransaction{producer: m.p}
	m.transactions = append(m.transactions, x)
	writes := m.rng.IntN(4)
	ok := true
	for i := 0; i < writes && ok; i++ {
		ok = m.write(x, pick(m, partitions))
	}
	mayAbort := writes > 0 || m.version >= 2 // version 2 cannot know whether a partition was added
	switch {
	case m.oneIn(8):
		m.restart()
	case m.oneIn(8) || !mayAbort:
		m.bump()
	case !m.finish(x, ok && writes > 0 && !m.oneIn(3)):
		m.bump()
	case m.oneIn(8): // the producer learns of another level of transaction.version
		m.version = 2 - m.version
		if m.version >= 2 {
			m.bump()
		}
	}
	m.excuses = nil
}

// write adds a partition to the transaction and writes to it. It reports whether that has succeeded.
func (m *model) write(x *modelTransaction, to topic.Partition) bool {
	if m.call(addRequest(m.p, m.version, to, false), true) != nil {
		return false
	}
	if m.version < 2 && m.call(addRequest(m.p, m.version, to, true), true) != nil {
		return false
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if marker := m.lastMarkers[to]; marker.ProducerID == m.p.ID && marker.ProducerEpoch > m.p.Epoch {
		return false // a deposed coordinator does not know that the transaction has timed out, but the partition does
	}
	m.open[to] = append(m.open[to], x)
	return true
}

// mark ends the writes that a marker covers. The caller holds harness.mu.
func (m *model) mark(marker coordinator.Marker, partitions []topic.Partition) {
	marker.CoordinatorEpoch = 0
	for _, p := range partitions {
		m.lastMarkers[p] = marker
		m.open[p] = slices.DeleteFunc(m.open[p], func(x *modelTransaction) bool {
			covers := x.producer.ID == marker.ProducerID && x.producer.Epoch <= marker.ProducerEpoch
			if covers {
				x.markers = append(x.markers, marker)
			}
			return covers
		})
	}
}

// finish commits or aborts the transaction, and reports whether that has succeeded.
func (m *model) finish(x *modelTransaction, commit bool) bool {
	x.mayCommit = commit
	hasExpired := func() bool { return slices.Contains(m.excuses, ErrOtherProducer) }
	got := m.call(endRequest(m.p, m.version, commit), true)
	next, ok := got.(Producer)
	if !ok && !commit && m.version >= 2 && !hasExpired() {
		m.fail("an abort of version 2 fails")
	}
	if !ok {
		return false
	}
	x.committed = commit
	if len(m.excuses) == 0 {
		x.want = &coordinator.Marker{
			ProducerID:         m.p.ID,
			ProducerEpoch:      m.p.Epoch + m.version/2,
			Commit:             commit,
			TransactionVersion: m.version,
		}
	}
	if m.version >= 2 {
		m.adopt(next)
	}
	return true
}

// bump gets the producer a new epoch.
func (m *model) bump() { m.adopt(m.call(initRequest(m.p), false).(Producer)) }

// restart replaces the producer with another instance, which may use another client library.
func (m *model) restart() {
	old, oldVersion := m.p, m.version
	m.version = m.anyVersion()
	m.adopt(m.call(initRequest(NoProducer), false).(Producer))
	m.zombies = append(m.zombies,
		initRequest(old),
		addRequest(old, oldVersion, partitions[0], false),
		endRequest(old, oldVersion, true),
		endRequest(old, oldVersion, false))
}

func (m *model) adopt(next Producer) {
	if next.isExhausted() || next.ID == m.p.ID && next.Epoch <= m.p.Epoch {
		m.fail("%v cannot continue as %v", m.p, next)
	}
	m.p = next
}

// call repeats a request until the producer receives a final response. It may be an error only if mayFail is set and a
// fault explains it.
func (m *model) call(r request, mayFail bool) any {
	for range 300 {
		m.disturb()
		to, note := m.harness, ""
		// A leader verifies with the coordinator of its own metadata, which does not go back.
		if m.deposed != nil && !strings.HasPrefix(r.name, "verify") && m.oneIn(6) {
			to, note = m.deposed, "to a deposed coordinator: "
		}
		got := m.deliver(r, to, note)
		err, _ := got.(error)
		switch {
		case isRetriable(err):
		case err != nil && !(mayFail && slices.Contains(m.excuses, err)):
			m.fail("the producer gets a fatal error")
		case m.oneIn(4):
			m.record("the response is lost")
			m.delayed = append(m.delayed, r)
		default:
			return got
		}
	}
	m.fail("a request still fails after 300 retries")
	return nil
}

func (m *model) deliver(r request, to *harness, note string) any {
	synctest.Wait()
	got := r.send(to)
	m.record("%s%s by %v in version %d: %v", note, r.name, r.producer, r.version, got)
	return got
}

// disturb injects faults until chance ends them.
func (m *model) disturb() {
	for m.oneIn(2) {
		synctest.Wait()
		switch n := m.rng.IntN(100); {
		case n < 15:
			m.depose()
		case n < 20:
			m.mu.Lock()
			m.level = int16(m.rng.IntN(3))
			m.mu.Unlock()
			m.record("transaction.version is %d", m.level)
		case n < 45:
			m.deliverLate()
		case n < 60 && len(m.zombies) > 0:
			m.deliverZombie()
		case n < 90:
			time.Sleep(2 * markerDelay)
		case n < 94:
			m.record("the producer stalls for longer than its timeout")
			m.excuses = append(m.excuses, ErrFenced)
			time.Sleep(pastTimeout + time.Minute)
		case n < 95:
			m.expire()
		case m.losesPower:
			m.cutPower()
		}
	}
}

// depose moves the coordinator. The earlier one keeps its state, but cannot commit a write.
func (m *model) depose() {
	m.record("the coordinator moves")
	m.stopDeposed()
	m.deposed = newHarness(m.t)
	m.deposed.isDeposed = true
	m.deposed.lastID = 1000 // its block of producer IDs
	m.deposed.batches = slices.Clone(m.batches)
	m.deposed.Lead(0, 0)
	m.failover()
}

// deliverLate delivers a copy of an earlier request. It omits the copies that the protocol cannot tell from new requests:
// the InitProducerId of a new instance, and those of the current epoch before version 2.
func (m *model) deliverLate() {
	if len(m.delayed) == 0 {
		return
	}
	r := pick(m, m.delayed[max(len(m.delayed)-4, 0):])
	looksNew := r.producer == NoProducer || r.version < 2 && r.producer == m.p
	if !looksNew {
		m.deliver(r, m.harness, "late: ")
	}
}

func (m *model) deliverZombie() {
	got := m.deliver(pick(m, m.zombies[len(m.zombies)-4:]), m.harness, "replaced producer: ")
	if _, failed := got.(error); !failed {
		m.fail("a replaced producer is not fenced")
	}
}

// expire stalls the producer until its ID has expired. No earlier process or request lives that long.
func (m *model) expire() {
	m.record("the ID expires")
	m.excuses = append(m.excuses, ErrOtherProducer)
	m.zombies = nil
	m.delayed = nil
	m.stopDeposed()
	time.Sleep(m.o.Expiration + time.Hour)
}

// cutPower takes some of the records that are not synced, and all requests that are in the network.
func (m *model) cutPower() {
	m.leaderEpoch++
	m.Resign(0, m.leaderEpoch)
	synctest.Wait()
	kept := m.synced + m.rng.IntN(len(m.batches)-m.synced+1)
	m.record("a power loss takes %d batches", len(m.batches)-kept)
	m.batches = m.batches[:kept]
	m.synced = kept
	m.tail.RecoveredEnd = int64(len(m.logged()))
	if m.oneIn(2) {
		m.tail.GapEnd = m.tail.RecoveredEnd
	}
	m.excuses = append(m.excuses, ErrFenced, ErrInvalidState, ErrNotAdded)
	m.delayed = nil
	m.stopDeposed()
	m.failover()
}

func (m *model) stopDeposed() {
	if m.deposed != nil {
		m.deposed.Close()
		m.deposed = nil
	}
}

// audit checks the outcome of each transaction, once all markers are written.
func (m *model) audit() {
	m.stopDeposed()
	time.Sleep(time.Minute - time.Second) // a transaction that is still open does not time out
	synctest.Wait()
	if m.losesPower {
		return
	}
	for p, open := range m.open {
		if len(open) > 0 {
			m.fail("a transaction of %v stays open in %v", open[0].producer, p)
		}
	}
	for i, x := range m.transactions {
		for _, marker := range x.markers {
			isAtomic := marker == x.markers[0]
			isAllowed := marker.Commit && x.mayCommit || !marker.Commit && !x.committed
			isExact := x.want == nil || marker == *x.want
			if !isAtomic || !isAllowed || !isExact {
				m.fail("transaction %d is %+v", i, *x)
			}
		}
	}
}

// isRetriable reports whether a client repeats its request after an error.
func isRetriable(err error) bool {
	_, appendFailed := errors.AsType[*AppendError](err)
	return appendFailed || err == ErrConcurrent || err == coordinator.ErrNotCoordinator || err == errNoController
}
