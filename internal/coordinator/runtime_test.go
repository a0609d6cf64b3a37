package coordinator

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// errSlow makes the wait for a batch fail instead of its append.
var errSlow = errors.New("slow")

// memLog keeps batches in memory.
type memLog struct {
	mu      sync.Mutex
	batches map[int32][][]byte
	end     map[int32]int64
	delay   time.Duration // until a batch is committed
	fail    error         // returned by the next append
	failing error         // returned by every replay
	gate    chan struct{} // if not nil, replays block until it is closed

	committed map[int32]chan error // if a partition has a channel, AwaitCommitted returns the error received from it
}

func newMemLog() *memLog {
	return &memLog{batches: make(map[int32][][]byte), end: make(map[int32]int64)}
}

func (l *memLog) Append(ctx context.Context, p topic.Partition, epoch int32, batch []byte, _ AppendOptions) (Appended, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	fail := l.fail
	l.fail = nil
	if fail != nil && fail != errSlow {
		return Appended{}, fail
	}
	b := record.Batch(slices.Clone(batch))
	b.SetBaseOffset(l.end[p.Partition])
	b.SetLeaderEpoch(epoch)
	if err := b.Verify(); err != nil {
		return Appended{}, err
	}
	l.batches[p.Partition] = append(l.batches[p.Partition], b)
	l.end[p.Partition] = b.NextOffset()
	committed := time.After(l.delay)
	return Appended{First: b.BaseOffset(), Wait: func() error {
		select {
		case <-committed:
			return fail
		case <-ctx.Done():
			return ctx.Err()
		}
	}}, nil
}

func (l *memLog) AwaitCommitted(ctx context.Context, p topic.Partition) error {
	c := l.committed[p.Partition]
	if c == nil {
		return nil
	}
	select {
	case err := <-c:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (l *memLog) Replay(_ context.Context, p topic.Partition, visit func(record.Batch) error) error {
	if l.gate != nil {
		<-l.gate
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.failing != nil {
		return l.failing
	}
	for _, b := range l.batches[p.Partition] {
		if err := visit(b); err != nil {
			return err
		}
	}
	return nil
}

func (l *memLog) countBatches(p int32) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.batches[p])
}

// valueList is a state machine that keeps the values of its records in order.
type valueList struct {
	values  []string
	pending map[int64][]string
	alarm   time.Time // when Tick writes the value "alarm"
	waiting []func(string)
}

func newValueList(int32) *valueList { return &valueList{pending: make(map[int64][]string)} }

func (n *valueList) Replay(r Replayed) error {
	v := string(r.Value)
	switch {
	case v == "bad":
		return errors.New("invalid value")
	case r.ProducerID >= 0:
		n.pending[r.ProducerID] = append(n.pending[r.ProducerID], v)
	default:
		n.values = append(n.values, v)
	}
	return nil
}

func (n *valueList) EndTransaction(producerID int64, commit bool) {
	if commit {
		n.values = append(n.values, n.pending[producerID]...)
	}
	delete(n.pending, producerID)
}

func (n *valueList) Loaded(*Step) {}

func (n *valueList) Deadline() (time.Time, bool) { return n.alarm, !n.alarm.IsZero() }

func (n *valueList) Tick(step *Step) {
	n.alarm = time.Time{}
	n.write(step, "alarm", func(string) {})
}

func (n *valueList) Stop(err error) {
	for _, reply := range n.waiting {
		reply("stopped: " + err.Error())
	}
}

// write appends a value and replies with "value@offset".
func (n *valueList) write(step *Step, value string, reply func(string)) {
	step.Write([]Record{{Key: []byte("k"), Value: []byte(value)}}, func(_ *Step, first int64, err error) {
		if err != nil {
			reply(err.Error())
			return
		}
		n.values = append(n.values, value)
		reply(fmt.Sprintf("%s@%d", value, first))
	})
}

func newRuntime(t *testing.T, log Log) *Runtime[*valueList] {
	t.Helper()
	r := New(Options[*valueList]{Topic: "t", Log: log, New: newValueList, MaxBatch: func() int { return 4096 }})
	t.Cleanup(r.Close)
	return r
}

func write(ctx context.Context, r *Runtime[*valueList], p int32, value string) (string, error) {
	return Call(ctx, r, p, Shared, func(n *valueList, step *Step, reply func(string)) { n.write(step, value, reply) })
}

func values(t *testing.T, r *Runtime[*valueList], p int32) string {
	t.Helper()
	v, err := Call(t.Context(), r, p, Shared, func(n *valueList, _ *Step, reply func(string)) {
		reply(strings.Join(n.values, " "))
	})
	if err != nil {
		t.Fatal(err)
	}
	return v
}

func mustWrite(t *testing.T, r *Runtime[*valueList], p int32, value, want string) {
	t.Helper()
	got, err := write(t.Context(), r, p, value)
	if err != nil || got != want {
		t.Errorf("write %s: got %q, %v, want %q", value, got, err, want)
	}
}

func TestRuntimeWritesAndLoads(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		log := newMemLog()
		r := newRuntime(t, log)
		if _, err := write(t.Context(), r, 0, "x"); err != ErrNotCoordinator {
			t.Errorf("before Lead: got %v, want %v", err, ErrNotCoordinator)
		}
		r.Lead(0, 5)
		synctest.Wait()
		mustWrite(t, r, 0, "a", "a@0")
		mustWrite(t, r, 0, "b", "b@1")
		mustWrite(t, r, 0, "bad", "bad@2")
		r.Lead(0, 5) // same epoch: no effect
		if got := values(t, r, 0); got != "a b bad" {
			t.Errorf("got %q", got)
		}
		r.Lead(0, 6)
		synctest.Wait()
		if got := values(t, r, 0); got != "a b" { // the bad record is skipped
			t.Errorf("after reload: got %q", got)
		}
		r.Resign(0, 5) // stale epoch: no effect
		mustWrite(t, r, 0, "c", "c@3")
		r.Resign(0, 6)
		if _, err := write(t.Context(), r, 0, "x"); err != ErrNotCoordinator {
			t.Errorf("after Resign: got %v, want %v", err, ErrNotCoordinator)
		}
	})
}

// Steps that are queued while an append is in flight share the next batch.
func TestRuntimeGroupsWrites(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		log := newMemLog()
		log.delay = time.Second
		r := newRuntime(t, log)
		r.Lead(0, 0)
		synctest.Wait()
		var wg sync.WaitGroup
		for i := range 10 {
			wg.Go(func() {
				if _, err := write(t.Context(), r, 0, fmt.Sprint(i)); err != nil {
					t.Error(err)
				}
			})
		}
		start := time.Now()
		wg.Wait()
		if n, d := log.countBatches(0), time.Since(start); n > 2 || d > 2*time.Second {
			t.Errorf("ten writes took %d appends and %v, want two", n, d)
		}
	})
}

// Writes are split into batches within the size limit. A write that is too large by itself fails without affecting the
// others.
func TestRuntimeLimitsBatchSize(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		log := newMemLog()
		r := newRuntime(t, log)
		r.Lead(0, 0)
		synctest.Wait()
		got, err := Call(t.Context(), r, 0, Shared, func(n *valueList, step *Step, reply func(string)) {
			var results []string
			collect := func(s string) {
				results = append(results, s)
				if len(results) == 4 {
					reply(strings.Join(results, " "))
				}
			}
			n.write(step, "a", collect)
			n.write(step, strings.Repeat("x", 5000), func(s string) { collect(strings.TrimLeft(s, "x: ")) })
			n.write(step, strings.Repeat("y", 3000), func(s string) { collect(s[len(s)-2:]) })
			n.write(step, strings.Repeat("z", 3000), func(s string) { collect(s[len(s)-2:]) })
		})
		if want := "a@0 records do not fit in a batch of 4096 bytes: raise max.message.bytes of topic t @1 @2"; err != nil || got != want {
			t.Errorf("got %q, %v, want %q", got, err, want)
		}
		if n := log.countBatches(0); n != 3 {
			t.Errorf("got %d batches, want 3", n)
		}
	})
}

func TestRuntimeAppendFails(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		log := newMemLog()
		r := newRuntime(t, log)
		r.Lead(0, 0)
		synctest.Wait()
		mustWrite(t, r, 0, "a", "a@0")
		log.fail = errors.New("disk full")
		mustWrite(t, r, 0, "b", "disk full")
		mustWrite(t, r, 0, "c", "c@1")
		if got := values(t, r, 0); got != "a c" {
			t.Errorf("got %q", got)
		}
		// After an append with an unknown outcome, the shard reloads its state from the log.
		log.fail = errSlow
		mustWrite(t, r, 0, "d", "the outcome of the append is unknown\nslow")
		synctest.Wait()
		if got := values(t, r, 0); got != "a c d" {
			t.Errorf("after reload: got %q", got)
		}
	})
}

func TestRuntimeReplaysTransactions(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		log := newMemLog()
		add := func(o record.BuilderOptions, key, value []byte) {
			b := record.NewBuilder(o)
			if err := b.Append(record.Record{Key: key, Value: value}); err != nil {
				t.Fatal(err)
			}
			if _, err := log.Append(t.Context(), topic.Partition{}, 0, b.Build(), AppendOptions{}); err != nil {
				t.Fatal(err)
			}
		}
		txn := func(id int64) record.BuilderOptions {
			return record.BuilderOptions{Transactional: true, Producer: &record.Producer{ID: id}}
		}
		marker := func(id int64, c record.ControlType) {
			o := txn(id)
			o.Control = true
			add(o, record.ControlKey(c), []byte{0, 0, 0, 0, 0, 0})
		}
		add(txn(1), nil, []byte("committed"))
		add(txn(2), nil, []byte("aborted"))
		add(txn(3), nil, []byte("open"))
		add(record.BuilderOptions{}, nil, []byte("plain"))
		marker(1, record.ControlCommit)
		marker(2, record.ControlAbort)
		r := newRuntime(t, log)
		r.Lead(0, 0)
		synctest.Wait()
		if got, want := values(t, r, 0), "plain committed"; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

// A shard loads only once its whole log is committed, and does not delay other shards while it waits.
func TestRuntimeLoadsWhatIsCommitted(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		log := newMemLog()
		log.committed = map[int32]chan error{0: make(chan error), 1: make(chan error), 2: make(chan error)}
		r := New(Options[*valueList]{Topic: "t", Log: log, New: newValueList, MaxBatch: func() int { return 4096 }, Loaders: 1})
		defer r.Close()
		for p := range int32(4) {
			r.Lead(p, 0)
		}
		synctest.Wait()
		mustWrite(t, r, 3, "a", "a@0")
		if _, err := write(t.Context(), r, 0, "x"); err != ErrLoading {
			t.Errorf("got %v, want %v", err, ErrLoading)
		}
		log.committed[0] <- nil
		synctest.Wait()
		mustWrite(t, r, 0, "b", "b@0")
		log.committed[1] <- errors.New("not the leader")
		synctest.Wait()
		if _, err := write(t.Context(), r, 1, "x"); err != ErrNotCoordinator {
			t.Errorf("got %v, want %v", err, ErrNotCoordinator)
		}
	}) // partition 2 is still waiting when the runtime is closed
}

func TestRuntimeLoading(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		log := newMemLog()
		log.gate = make(chan struct{})
		r := newRuntime(t, log)
		r.Lead(0, 0)
		if _, err := write(t.Context(), r, 0, "x"); err != ErrLoading {
			t.Errorf("got %v, want %v", err, ErrLoading)
		}
		// A QueueWhileLoading event waits for the load, and so does a Call that arrives shortly before the load ends.
		err := r.Submit(0, Event[*valueList]{QueueWhileLoading: true, Run: func(n *valueList, step *Step) {
			n.write(step, "queued", func(string) {})
		}})
		if err != nil {
			t.Fatal(err)
		}
		time.AfterFunc(loadWait/2, func() { close(log.gate) })
		mustWrite(t, r, 0, "a", "a@1")
		if got := values(t, r, 0); got != "queued a" {
			t.Errorf("got %q", got)
		}
	})
}

func TestRuntimeLoadFails(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		log := newMemLog()
		log.gate, log.failing = make(chan struct{}), errors.New("disk failure")
		r := newRuntime(t, log)
		r.Lead(0, 0)
		var failed error
		err := r.Submit(0, Event[*valueList]{QueueWhileLoading: true, Fail: func(err error) { failed = err }})
		if err != nil {
			t.Fatal(err)
		}
		close(log.gate)
		if _, err := write(t.Context(), r, 0, "x"); err != ErrNotCoordinator {
			t.Errorf("got %v, want %v", err, ErrNotCoordinator)
		}
		if failed != ErrNotCoordinator {
			t.Errorf("queued event: got %v, want %v", failed, ErrNotCoordinator)
		}
		if got := r.Partitions(); len(got) != 0 {
			t.Errorf("partitions %v, want none", got)
		}
		log.failing = nil
		r.Lead(0, 1)
		mustWrite(t, r, 0, "a", "a@0")
	})
}

func TestRuntimeTimer(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRuntime(t, newMemLog())
		r.Lead(0, 0)
		synctest.Wait()
		set := func(d time.Duration) {
			_, err := Call(t.Context(), r, 0, Shared, func(n *valueList, step *Step, reply func(struct{})) {
				n.alarm = step.Now.Add(d)
				reply(struct{}{})
			})
			if err != nil {
				t.Fatal(err)
			}
		}
		set(time.Minute)
		synctest.Wait()
		time.Sleep(59 * time.Second)
		if got := values(t, r, 0); got != "" {
			t.Errorf("the timer fired before its deadline: got %q", got)
		}
		time.Sleep(time.Second)
		synctest.Wait()
		if got := values(t, r, 0); got != "alarm" {
			t.Errorf("got %q", got)
		}
		set(0)
		synctest.Wait()
		if got := values(t, r, 0); got != "alarm alarm" {
			t.Errorf("got %q", got)
		}
	})
}

// When a shard stops, both the requests waiting in the state machine and the queued requests fail.
func TestRuntimeStopFailsAllRequests(t *testing.T) {
	f := func(stop func(r *Runtime[*valueList]), want string, wantErr error) {
		t.Helper()
		bubble.Test(t, func(t *testing.T) {
			log := newMemLog()
			log.delay = time.Hour
			r := newRuntime(t, log)
			r.Lead(0, 0)
			synctest.Wait()
			held := make(chan string, 1)
			_, err := Call(t.Context(), r, 0, Shared, func(n *valueList, _ *Step, reply func(struct{})) {
				n.waiting = append(n.waiting, func(s string) { held <- s })
				reply(struct{}{})
			})
			if err != nil {
				t.Fatal(err)
			}
			go func() { _, _ = write(t.Context(), r, 0, "in flight") }()
			synctest.Wait()
			queued := make(chan error, 1)
			go func() {
				_, err := write(t.Context(), r, 0, "queued")
				queued <- err
			}()
			synctest.Wait()
			stop(r)
			if got := <-held; got != want {
				t.Errorf("held request: got %q, want %q", got, want)
			}
			if err := <-queued; err != wantErr {
				t.Errorf("queued request: got %v, want %v", err, wantErr)
			}
		})
	}
	f(func(r *Runtime[*valueList]) { r.Close() }, "stopped: "+ErrClosed.Error(), ErrClosed)
	f(func(r *Runtime[*valueList]) { r.Resign(0, 0) }, "stopped: "+ErrNotCoordinator.Error(), ErrNotCoordinator)
	f(func(r *Runtime[*valueList]) { r.Lead(0, 1) }, "stopped: "+ErrNotCoordinator.Error(), ErrNotCoordinator)
}

func TestRuntimeCallCanceled(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		log := newMemLog()
		log.delay = time.Second
		r := newRuntime(t, log)
		r.Lead(0, 0)
		synctest.Wait()
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		go func() { // a caller that finds the shard idle waits for its append despite the deadline
			if got, err := write(ctx, r, 0, "a"); got != "a@0" {
				t.Errorf("first write: got %q, %v, want a@0", got, err)
			}
		}()
		synctest.Wait()
		if _, err := write(ctx, r, 0, "b"); err != context.DeadlineExceeded {
			t.Errorf("got %v, want %v", err, context.DeadlineExceeded)
		}
		time.Sleep(3 * time.Second)
		if got := values(t, r, 0); got != "a b" {
			t.Errorf("got %q, want both", got)
		}
	})
}

// An exclusive event sees all earlier writes, and the next event sees its write.
func TestRuntimeExclusiveEvent(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRuntime(t, newMemLog())
		r.Lead(0, 0)
		synctest.Wait()
		var seen []string
		done := make(chan struct{})
		_, err := Call(t.Context(), r, 0, Shared, func(n *valueList, _ *Step, reply func(struct{})) {
			// Queue four events at once, from within the shard.
			submit := func(exclusive bool) {
				err := r.Submit(0, Event[*valueList]{Exclusive: exclusive, Run: func(n *valueList, step *Step) {
					seen = append(seen, strings.Join(n.values, " "))
					n.write(step, fmt.Sprint(len(seen)), func(string) {
						if len(n.values) == 4 {
							close(done)
						}
					})
				}})
				if err != nil {
					t.Error(err)
				}
			}
			submit(false)
			submit(false)
			submit(true)
			submit(false)
			reply(struct{}{})
		})
		if err != nil {
			t.Fatal(err)
		}
		<-done
		if want := []string{"", "", "1 2", "1 2 3"}; !slices.Equal(seen, want) {
			t.Errorf("got %q, want %q", seen, want)
		}
	})
}

// TestRuntimeConcurrent runs many clients, partitions and leadership changes concurrently for the race detector.
func TestRuntimeConcurrent(t *testing.T) {
	log := newMemLog()
	r := newRuntime(t, log)
	var wg sync.WaitGroup
	for p := range int32(4) {
		r.Lead(p, 0)
		wg.Go(func() {
			for epoch := range int32(20) {
				r.Lead(p, epoch)
				r.Partitions()
			}
		})
		for range 4 {
			wg.Go(func() {
				for i := range 50 {
					_, err := write(t.Context(), r, p, fmt.Sprint(i))
					if err != nil && err != ErrLoading && err != ErrNotCoordinator {
						t.Error(err)
					}
				}
			})
		}
	}
	wg.Wait()
}

// When a write with an Undo fails, the writes queued after it fail too, even those of later batches. A step that
// requires exclusive access runs after the rollback.
func TestRollBack(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		log := newMemLog()
		log.gate, log.fail = make(chan struct{}), errors.New("rejected")
		r := newRuntime(t, log)
		r.Lead(0, 0)
		var events []string
		submit := func(run func(*valueList, *Step)) {
			if err := r.Submit(0, Event[*valueList]{Run: run, QueueWhileLoading: true}); err != nil {
				t.Fatal(err)
			}
		}
		for _, name := range []string{"a", "b", "exclusive"} {
			submit(func(_ *valueList, step *Step) {
				if name == "exclusive" && !step.RequireExclusive() {
					return
				}
				events = append(events, name)
				step.Writes = []Write{{
					Records: []Record{{Value: make([]byte, 3000)}}, Undo: func() { events = append(events, "undo "+name) },
					Done: func(_ *Step, _ int64, err error) { events = append(events, fmt.Sprint(name, " ", err)) },
				}}
			})
		}
		close(log.gate)
		synctest.Wait()
		if got, want := strings.Join(events, ", "), "a, b, undo b, undo a, a rejected, b rejected, exclusive, exclusive <nil>"; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	})
}

// Writes that need a batch each are committed with one round trip. If the first one's outcome is unknown, so is the others'.
func TestBatchesShareARoundTrip(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		log := newMemLog()
		log.delay = time.Second
		r := newRuntime(t, log)
		r.Lead(0, 1)
		f := func(want error) {
			t.Helper()
			synctest.Wait()
			began, before := time.Now(), log.countBatches(0)
			errs, err := Call(t.Context(), r, 0, Shared, func(_ *valueList, step *Step, reply func([]error)) {
				var errs []error
				for id := range int64(5) {
					step.Writes = append(step.Writes, Write{Marker: &Marker{ProducerID: id}, Done: func(_ *Step, _ int64, err error) {
						if errs = append(errs, err); len(errs) == 5 {
							reply(errs)
						}
					}})
				}
			})
			if err != nil || slices.ContainsFunc(errs, func(err error) bool { return !errors.Is(err, want) }) {
				t.Errorf("got %v and %v, want %v for each write", err, errs, want)
			}
			if took, batches := time.Since(began), log.countBatches(0)-before; took != log.delay || batches != 5 {
				t.Errorf("%d batches took %v, want 5 in %v", batches, took, log.delay)
			}
		}
		f(nil)
		log.fail = errSlow
		f(ErrUncertain)
	})
}
