package txn

import (
	"errors"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gregor-kafka/gregor/internal/coordinator"
)

const pastTimeout = 70 * time.Second

// failover loads the state from the log again.
func (w *world) failover() {
	synctest.Wait()
	w.leaderEpoch++
	w.Lead(0, w.leaderEpoch)
}

// A client is a transactional producer whose responses get lost and whose coordinator moves.
type client struct {
	*world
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
		if _, failed := errors.AsType[*AppendError](err); failed || err == ErrConcurrent || err == coordinator.ErrNotCoordinator || err == errNoController {
			continue
		}
		if p, ok := got.(Producer); ok && p.isExhausted() && c.version == 2 {
			c.t.Fatalf("seed %d: the client was given %v", c.seed, p)
		}
		if lost != nil && got != lost {
			c.t.Fatalf("seed %d: a request returned %v and its retry %v", c.seed, lost, got)
		}
		if lost = got; c.rng.IntN(3) > 0 {
			return got
		}
	}
	c.t.Fatalf("seed %d: a request does not finish", c.seed)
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
		c.p, ok = c.init(Nobody).(Producer)
	}
	for _, request := range []func() any{
		func() any { return c.add(zombie) }, func() any { return c.end(zombie, true, c.version) }, func() any { return c.init(zombie) },
	} {
		if got := c.call(request); got != ErrFenced && got != ErrOtherProducer || c.p.isExhausted() {
			c.t.Fatalf("seed %d: %v was replaced by %v and gets %v", c.seed, zombie, c.p, got)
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

// Transactions time out, producers are replaced, responses are lost, appends fail and the coordinator moves while the epochs run
// out. Some histories start from the epoch 32767 that earlier versions gave to clients.
func TestEndOfEpochs(t *testing.T) {
	for seed := range uint64(600) {
		inWorld(t, func(w *world) {
			c := &client{world: w, seed: seed, rng: rand.New(rand.NewPCG(seed, 1))}
			w.level = int16(min(seed%4, 2))
			if seed%4 == 3 || c.rng.IntN(4) == 0 && w.level == 2 {
				c.version = 2
			}
			if c.rng.IntN(2) == 0 {
				w.faults = rand.New(rand.NewPCG(seed, 0))
			}
			if c.rng.IntN(2) == 0 {
				w.idFaults = rand.New(rand.NewPCG(seed, 2))
			}
			c.p = w.begin(math.MaxInt16 - int16(c.rng.IntN(4)))
			for range 5 {
				c.transact()
			}
		})
	}
}

// Earlier versions stored an abort in the last epoch without a next producer id, and let a transaction begin in epoch 32767.
func TestStoredExhaustedEpoch(t *testing.T) {
	last, exhausted := Producer{100, epochLast}, Producer{100, math.MaxInt16}
	for _, c := range []struct {
		state  State
		holder Producer
	}{{PrepareAbort, last}, {CompleteAbort, last}, {CompleteAbort, exhausted}, {Ongoing, exhausted}} {
		inWorld(t, func(w *world) {
			x := unknown("x").with(partitions, 2, time.Now().UnixMilli())
			x.Producer, x.State = exhausted, c.state
			w.load(x)
			time.Sleep(time.Second)
			w.want([]any{w.add(c.holder), w.end(c.holder, true, 2), w.end(c.holder, true, 0)}, slices.Repeat([]any{ErrFenced}, 3))
			w.want(w.end(c.holder, false, 2), Producer{1, 0})
			w.failover()
			w.want([]any{w.end(c.holder, false, 2), w.add(Producer{1, 0})}, []any{Producer{1, 0}, nil})
		})
	}
}

// The coordinator replaces the producer id by itself, so DescribeTransactions and a Kafka that takes over see a usable epoch.
func TestTimeoutRotatesProducerID(t *testing.T) {
	inWorld(t, func(w *world) {
		w.want(w.add(w.begin(epochLast)), nil)
		w.want(w.marked(pastTimeout), []coordinator.Marker{{ProducerID: 100, ProducerEpoch: math.MaxInt16, TransactionVersion: 2}})
		x, err := w.Describe(w.t.Context(), "x")
		w.want(either(x.Producer, err), Producer{1, 0})
	})
}

// At transaction.version 0, a record has tagged fields only if it needs them and all brokers can read them.
func TestRecordVersion(t *testing.T) {
	x := unknown("x")
	x.Producer, x.State = Producer{100, 5}, Empty
	bumped := x
	bumped.lastEpoch = 4
	got := []byte{x.record(0, true).Value[1], bumped.record(0, false).Value[1], bumped.record(0, true).Value[1]}
	if want := []byte{0, 0, 1}; !slices.Equal(got, want) {
		t.Errorf("versions %v, want %v", got, want)
	}
}
