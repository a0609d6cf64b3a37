package loadgen

import (
	"context"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/support/backoff"
)

const (
	// graceTime limits the wait for outstanding records after an interrupt or an error.
	graceTime = 3 * time.Second

	// overrunMax is how long after the end of a Schedule a producer still sends the records that were due before it.
	overrunMax = 100 * time.Millisecond
)

// A Schedule says when records are due. The times do not depend on the cluster's responses, so a producer that was held up
// sends the overdue records at once.
type Schedule struct {
	Start   time.Time
	End     time.Time // zero for no limit
	Rate    float64   // records per second; with 0, each record is due as soon as the previous one was sent
	Records int64
}

// await waits until a record is due, and returns that time. ok is false if the schedule or ctx has ended.
func (s Schedule) await(ctx context.Context, index int64) (due time.Time, ok bool) {
	now := time.Now()
	due = now
	if s.Rate > 0 {
		due = s.Start.Add(timeFor(index, s.Rate))
	}
	if index >= s.Records || !s.End.IsZero() && (!due.Before(s.End) || now.Sub(s.End) > overrunMax) {
		return due, false
	}
	if due.After(now) {
		_ = backoff.Sleep(ctx, due.Sub(now)) // ctx is checked below
	}
	return due, ctx.Err() == nil
}

// timeFor returns how long it takes to send a number of records at a rate.
func timeFor(records int64, rate float64) time.Duration {
	return time.Duration(min(math.Round(float64(records)/rate*float64(time.Second)), math.MaxInt64/2))
}

// A Delivery is the outcome of one record.
type Delivery struct {
	Record *kgo.Record
	Index  int64
	Due    time.Time // when the schedule wanted the record to be sent
	Sent   time.Time // when it was passed to the client
	Done   time.Time // when it was acknowledged or failed
	Err    error
}

// A Producer sends the records of a Schedule.
type Producer struct {
	Schedule
	Client *kgo.Client

	// TransactionTime, if positive, is the age at which a transaction is committed. Client must have a transactional ID.
	TransactionTime time.Duration

	// Next returns a record that is due, or nil to stop. It may block until ctx ends.
	Next func(ctx context.Context, index int64, due time.Time) *kgo.Record

	// Done is called for each record, on another goroutine and for one record at a time. It must not block.
	Done func(Delivery)

	failure atomic.Pointer[error] // of the first record that has failed
}

// Run sends records until the schedule or ctx ends, and closes the client. It returns after the last call of Done. Records
// that are still outstanding a few seconds after the end of ctx fail. The error is that of a transaction.
func (p *Producer) Run(ctx context.Context) error {
	var outstanding sync.WaitGroup
	defer outstanding.Wait()
	defer p.Client.Close() // fails the records that remain
	life, cancel := Outlive(ctx, graceTime)
	defer cancel()

	var began time.Time // of the open transaction
	for index := int64(0); ; index++ {
		due, ok := p.await(ctx, index)
		if !ok {
			break
		}
		record := p.Next(ctx, index, due)
		if record == nil {
			break
		}
		if p.TransactionTime > 0 && began.IsZero() {
			if err := p.Client.BeginTransaction(); err != nil {
				return err
			}
			began = time.Now()
		}
		sent := time.Now()
		record.Timestamp = sent
		outstanding.Add(1)
		p.Client.Produce(life, record, func(r *kgo.Record, err error) {
			if err != nil {
				p.failure.CompareAndSwap(nil, new(err))
			}
			p.Done(Delivery{Record: r, Index: index, Due: due, Sent: sent, Done: time.Now(), Err: err})
			outstanding.Done()
		})
		if !began.IsZero() && sent.Sub(began) >= p.TransactionTime {
			if err := p.commit(life); err != nil {
				return err
			}
			began = time.Time{}
		}
	}
	if !began.IsZero() {
		return p.commit(life)
	}
	_ = p.Client.Flush(life) // Done reports each record that fails
	return nil
}

// commit ends the open transaction. If a record has failed, it aborts the transaction and returns that record's error.
func (p *Producer) commit(ctx context.Context) error {
	if err := p.Client.Flush(ctx); err != nil {
		return err
	}
	if failure := p.failure.Load(); failure != nil {
		_ = p.Client.EndTransaction(ctx, kgo.TryAbort) // otherwise the coordinator aborts it after its timeout
		return *failure
	}
	return p.Client.EndTransaction(ctx, kgo.TryCommit)
}

// Outlive returns a context that ends some time after ctx does, for the work that remains after an interrupt.
func Outlive(ctx context.Context, by time.Duration) (context.Context, context.CancelFunc) {
	later, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() {
		_ = backoff.Sleep(later, by) // fails if the work is done
		cancel()
	})
	return later, func() {
		stop()
		cancel()
	}
}
