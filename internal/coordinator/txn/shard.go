package txn

import (
	"context"
	"math"
	"time"

	"github.com/gregor-kafka/gregor/internal/coordinator"
)

// A shard is the state of one partition of __transaction_state. (coordinator.Machine)
type shard struct {
	o      *Options
	times  *Times
	ids    map[string]*entry
	timers coordinator.Timers[string]
}

// An entry is a transaction as it is committed, and what is under way for it.
type entry struct {
	Transaction
	writing bool
	marked  bool          // it is prepared, and all markers are written
	changed chan struct{} // closed at the end of the next write; nil while nobody waits
}

// An answer is what a step says. With ErrConcurrent, wait is closed when it is worth asking again.
type answer struct {
	Transaction
	err  error
	wait <-chan struct{}
}

// A rule says what becomes of a transaction, and whether that has to be written.
type rule func(x Transaction, nowMs int64) (next Transaction, write bool, err error)

// retryAfter is the pause behind a write of the shard's own that failed.
const retryAfter = time.Second

func (c *Coordinator) newShard(int32) *shard {
	return &shard{o: &c.o, times: &c.Times, ids: map[string]*entry{}}
}

func (s *shard) Replay(r coordinator.Replayed) error {
	x, err := parse(r.Record)
	switch {
	case err != nil:
		return err
	case x.State == Dead:
		delete(s.ids, x.ID)
	default:
		s.ids[x.ID] = &entry{Transaction: x}
	}
	return nil
}

// EndTransaction has nothing to do: no transaction writes to this topic.
func (s *shard) EndTransaction(int64, bool) {}

func (s *shard) Loaded(t *coordinator.Turn) {
	for _, e := range s.ids {
		s.follow(t, e, s.o.Grace)
	}
}

func (s *shard) Deadline() (time.Time, bool) { return s.timers.Next() }

func (s *shard) Tick(t *coordinator.Turn) {
	for id, ok := s.timers.PopDue(t.Now); ok; id, ok = s.timers.PopDue(t.Now) {
		e := s.ids[id]
		next := unknown(id)
		switch {
		case e.isPrepared():
			next = e.completed()
		case e.State == Ongoing:
			s.o.Logger.Info("transaction has timed out and is aborted", "id", id, "producer", e.Producer.ID, "timeout_ms", e.TimeoutMs)
			next = e.fenced(s.o.Level())
		}
		s.write(t, e, next, func(answer) {})
	}
}

func (s *shard) Stop(error) {
	for _, e := range s.ids {
		e.wake()
	}
}

func (e *entry) wake() {
	if e.changed != nil {
		close(e.changed)
		e.changed = nil
	}
}

// find returns the entry of an id; a Dead one that the shard does not hold if there is none.
func (s *shard) find(id string) *entry {
	if e := s.ids[id]; e != nil {
		return e
	}
	return &entry{Transaction: unknown(id)}
}

// apply is the step of a request.
func (s *shard) apply(t *coordinator.Turn, id string, r rule, reply func(answer)) {
	e := s.find(id)
	next, write, err := r(e.Transaction, t.NowMs())
	switch {
	case e.writing || err == ErrConcurrent:
		if e.changed == nil {
			e.changed = make(chan struct{})
		}
		reply(answer{err: ErrConcurrent, wait: e.changed})
	case err != nil || !write:
		reply(answer{Transaction: next, err: err})
	default:
		s.write(t, e, next, reply)
	}
}

func (s *shard) write(t *coordinator.Turn, e *entry, next Transaction, reply func(answer)) {
	s.ids[e.ID], e.writing, next.updatedMs = e, true, t.NowMs()
	s.timers.Cancel(e.ID)
	t.Write([]coordinator.Record{next.record(s.o.Level(), s.o.ReadsTags())}, func(t *coordinator.Turn, _ int64, err error) {
		e.writing = false
		if err == nil {
			e.Transaction, e.marked = next, false
		} else {
			err = &AppendError{e.ID, err}
		}
		s.follow(t, e, retryAfter)
		e.wake()
		reply(answer{Transaction: next, err: err})
	})
}

// follow sets going what the state of a transaction asks for. What is overdue is done after a pause.
func (s *shard) follow(t *coordinator.Turn, e *entry, pause time.Duration) {
	var due time.Time
	switch {
	case e.State == Dead:
		delete(s.ids, e.ID)
		return
	case e.marked:
	case e.isPrepared():
		s.mark(t, e)
		return
	case e.State == Ongoing && e.TimeoutMs == math.MaxInt32: // in two phases (KIP-939), begun under Kafka
		return
	case e.State == Ongoing:
		due = time.UnixMilli(e.StartMs + int64(e.TimeoutMs))
	default:
		due = time.UnixMilli(e.updatedMs).Add(s.o.Expiration)
	}
	if !due.After(t.Now) {
		due = t.Now.Add(pause)
	}
	s.timers.Set(e.ID, due)
}

// mark has the markers of a prepared transaction written, and completes it then.
//
// If the coordinator used up the last epoch to abort, the transaction completes with a new producer id, as in Kafka. The id is
// allocated after the markers, so that an abort never waits for the controller. If none is available, the next request gets one.
func (s *shard) mark(t *coordinator.Turn, e *entry) {
	m := coordinator.Marker{ProducerID: e.Producer.ID, ProducerEpoch: e.Producer.Epoch, Commit: e.State == PrepareCommit, TransactionVersion: e.version}
	partitions, next := e.Partitions, e.completed()
	t.Go(func(ctx context.Context, epoch int32) {
		m.CoordinatorEpoch = epoch
		s.o.Mark(ctx, m, partitions)
		if ctx.Err() == nil && next.version >= 2 && next.Producer.isExhausted() {
			if fresh, err := s.o.NewID(ctx); err == nil {
				next = next.rotated(fresh)
			}
		}
	}, func(t *coordinator.Turn) {
		if took := t.Now.Sub(time.UnixMilli(e.StartMs)); m.Commit {
			s.times.Committed.Observe(took)
		} else if len(partitions) > 0 {
			s.times.Aborted.Observe(took)
		}
		e.marked = true
		s.write(t, e, next, func(answer) {})
	})
}
