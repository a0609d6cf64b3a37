package txn

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gregor-kafka/gregor/internal/coordinator"
)

const pastTimeout = 70 * time.Second

// failover makes the coordinator reload its state from the log in a new leader epoch.
func (h *harness) failover() {
	synctest.Wait()
	h.leaderEpoch++
	h.Lead(0, h.leaderEpoch)
}

// A client is a transactional producer whose responses get lost and whose coordinator moves.
type client struct {
	*harness
	seed    uint64
	rng     *rand.Rand
	version int16
	p       Producer
}

// call retries a request like a client library. It discards some responses, and checks that the retry gets the same one.
func (c *client) call(request func() any) any {
	var lost any
	for range 300 {
		if c.rng.IntN(4) == 0 {
			c.failover()
		}
		synctest.Wait()
		got := request()
		err, _ := got.(error)
		if isRetriable(err) {
			continue
		}
		if p, ok := got.(Producer); ok && p.isExhausted() && c.version == 2 {
			c.t.Fatalf("seed %d: the client received the exhausted epoch %v", c.seed, p)
		}
		if lost != nil && got != lost {
			c.t.Fatalf("seed %d: a request returned %v and its retry %v", c.seed, lost, got)
		}
		lost = got
		if c.rng.IntN(3) > 0 {
			return got
		}
	}
	c.t.Fatalf("seed %d: a request still fails after 300 retries", c.seed)
	return nil
}

// recover ends a failed transaction, with an abort or with InitProducerId. Neither may fail.
func (c *client) recover() {
	request := func() any { return c.init(c.p) }
	if c.version == 2 && c.rng.IntN(2) == 0 {
		request = func() any { return c.end(c.p, false, 2) }
	}
	got := c.call(request)
	p, ok := got.(Producer)
	if !ok || p.isExhausted() {
		c.t.Fatalf("seed %d: %v cannot recover: %v", c.seed, c.p, got)
	}
	c.p = p
}

// replace starts another instance of the producer, and checks that the old one is fenced.
func (c *client) replace() {
	zombie, ok := c.p, false
	for !ok {
		c.p, ok = c.init(NoProducer).(Producer)
	}
	for _, request := range []func() any{
		func() any { return c.add(zombie) }, func() any { return c.end(zombie, true, c.version) }, func() any { return c.init(zombie) },
	} {
		if got := c.call(request); got != ErrFenced && got != ErrOtherProducer || c.p.isExhausted() {
			c.t.Fatalf("seed %d: %v was replaced by %v and got %v, want it to be fenced", c.seed, zombie, c.p, got)
		}
	}
}

// transact writes twice and commits. The transaction may time out after either write; then every further step must be fenced.
func (c *client) transact() {
	write, timedOut := func() any { return c.add(c.p) }, false
	for i, request := range []func() any{write, write, func() any { return c.end(c.p, true, c.version) }} {
		got := c.call(request)
		err, _ := got.(error)
		switch fenced := timedOut || c.p.isExhausted(); {
		case fenced && err != ErrFenced, !fenced && err != nil:
			c.t.Fatalf("seed %d: step %d of %v, timed out: %t: %v", c.seed, i, c.p, timedOut, got)
		case fenced && (i == 2 || c.rng.IntN(2) == 0):
			c.recover()
			return
		case i == 2:
			c.p = got.(Producer)
		case c.rng.IntN(10) == 0:
			c.replace()
			return
		case c.rng.IntN(2) == 0:
			timedOut = true
			time.Sleep(pastTimeout + time.Minute)
		}
	}
}

// Transactions time out, producers are replaced, responses are lost, appends fail and the coordinator moves while the
// epochs run out. Some runs start from epoch 32767, which earlier versions gave to clients.
func TestEndOfEpochs(t *testing.T) {
	for seed := range uint64(600) {
		withHarness(t, func(h *harness) {
			c := &client{harness: h, seed: seed, rng: rand.New(rand.NewPCG(seed, 1))}
			h.level = int16(min(seed%4, 2))
			if seed%4 == 3 || c.rng.IntN(4) == 0 && h.level == 2 {
				c.version = 2
			}
			if c.rng.IntN(2) == 0 {
				h.faults = rand.New(rand.NewPCG(seed, 0))
			}
			if c.rng.IntN(2) == 0 {
				h.idFaults = rand.New(rand.NewPCG(seed, 2))
			}
			c.p = h.begin(math.MaxInt16 - int16(c.rng.IntN(4)))
			for range 5 {
				c.transact()
			}
		})
	}
}

// Earlier versions stored an abort in the last epoch without a next producer ID, and let a transaction begin in epoch
// 32767.
func TestStoredExhaustedEpoch(t *testing.T) {
	last, exhausted := Producer{100, maxProducerEpoch}, Producer{100, math.MaxInt16}
	for _, c := range []struct {
		state  State
		holder Producer
	}{{PrepareAbort, last}, {CompleteAbort, last}, {CompleteAbort, exhausted}, {Ongoing, exhausted}} {
		withHarness(t, func(h *harness) {
			x := deadTransaction("x").withPartitions(partitions, 2, time.Now().UnixMilli())
			x.Producer, x.State = exhausted, c.state
			x.lastEpoch = x.impliedLastEpoch()
			h.load(x)
			time.Sleep(time.Second)
			h.want([]any{h.add(c.holder), h.end(c.holder, true, 2), h.end(c.holder, true, 0)}, slices.Repeat([]any{ErrFenced}, 3))
			h.want(h.end(c.holder, false, 2), Producer{1, 0})
			h.failover()
			h.want([]any{h.end(c.holder, false, 2), h.add(Producer{1, 0})}, []any{Producer{1, 0}, nil})
		})
	}
}

// After a timeout in the last epoch, the coordinator rotates the producer ID without a request, so that
// DescribeTransactions and a Kafka broker that takes over see a usable epoch.
func TestTimeoutRotatesProducerID(t *testing.T) {
	withHarness(t, func(h *harness) {
		h.want(h.add(h.begin(maxProducerEpoch)), nil)
		h.want(h.markersAfter(pastTimeout), []coordinator.Marker{{ProducerID: 100, ProducerEpoch: math.MaxInt16, TransactionVersion: 2}})
		x, err := h.Describe(h.t.Context(), "x")
		h.want(valueOrError(x.Producer, err), Producer{1, 0})
	})
}

// At transaction.version 0, a record has tagged fields only if it needs them and all brokers can read them.
func TestRecordVersion(t *testing.T) {
	x := deadTransaction("x")
	x.Producer, x.State = Producer{100, 5}, Empty
	bumped := x
	bumped.lastEpoch = 4
	got := []byte{x.record(0, true).Value[1], bumped.record(0, false).Value[1], bumped.record(0, true).Value[1]}
	if want := []byte{0, 0, 1}; !slices.Equal(got, want) {
		t.Errorf("versions %v, want %v", got, want)
	}
}

// Once a producer has begun a transaction, requests with the epoch before its own are no retries. They are late copies,
// or come from the instance that it has replaced.
func TestRetriesEndWithTheNextTransaction(t *testing.T) {
	for _, epoch := range []int16{5, maxProducerEpoch} {
		for _, commit := range []bool{true, false} {
			withHarness(t, func(h *harness) {
				old := h.begin(epoch)
				p := h.init(old).(Producer)
				h.want([]any{h.add(p), h.end(p, commit, 0), h.end(p, commit, 0)}, []any{nil, p, p})
				for range 2 {
					h.want([]any{h.init(old), h.end(old, commit, 2), h.end(p, commit, 0)}, []any{ErrFenced, ErrFenced, p})
					h.failover()
				}
			})
		}
	}
}

// A producer also gets a new producer ID after a loss and after its ID has expired. It may miss that response too.
func TestRetryGetsTheSameNewProducerID(t *testing.T) {
	old := Producer{100, 9}
	f := func(prepare func(*harness), request func(*harness) any) {
		t.Helper()
		withHarness(t, func(h *harness) {
			prepare(h)
			h.want([]any{request(h), request(h)}, []any{Producer{1, 0}, Producer{1, 0}})
			h.failover()
			h.want([]any{request(h), h.init(Producer{100, 8})}, []any{Producer{1, 0}, ErrFenced})
		})
	}
	lose := func(h *harness) { h.loadState(afterCrash, CompleteCommit, 2) }
	f(lose, func(h *harness) any { return h.init(old) })
	f(lose, func(h *harness) any { return h.end(old, false, 2) })
	f(func(h *harness) { h.Lead(0, 0) }, func(h *harness) any { return h.init(old) })
}
