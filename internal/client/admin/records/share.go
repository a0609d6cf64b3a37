package records

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// An Ack says what becomes of a record that a share consumer has acquired. The values are those of the protocol.
type Ack int8

// The acknowledgements.
const (
	ackGap  Ack = iota // the offset has no record
	Accept             // the record is done
	Release            // the record is delivered again, up to share.delivery.count.limit
	Reject             // the record is archived, or goes to the dead letter queue
	ackRenew
)

// ShareOptions describe a member of a share group.
type ShareOptions struct {
	Brokers admin.Brokers
	Group   string
	Topics  []string
	From    *admin.Position // optional; the start of the partitions in which the group has no start offset yet
	Count   int64           // stop after this many records; 0 for no limit
	Ack     Ack             // for the records that were delivered

	Timeout     time.Duration // limits connecting; 0 for no limit
	IdleTimeout time.Duration // stop when no record has arrived for this long; 0 for no limit

	OnStart func(admin.ShareStart) // optional; called before the member joins
	Notify  func(string)           // optional; called on any goroutine with a line about a wait
}

type deliveryCountKey struct{}

// DeliveryCount returns how often a share group has delivered a record, including this time. It returns 0 for a record that
// does not come from ConsumeShare.
func DeliveryCount(r *kgo.Record) int {
	if r.Context == nil {
		return 0
	}
	n, _ := r.Context.Value(deliveryCountKey{}).(int)
	return n
}

// releaseWait is how long a member that has released records waits for those of other brokers.
const releaseWait = 2 * fetchWaitMax

// errDone stops a member that has reached a limit in its options.
var errDone = errors.New("limit reached")

// ConsumeShare joins a share group and passes records to deliver, one at a time, until it reaches a limit in the options or ctx
// ends. Neither is an error. It acknowledges a record only after deliver has returned nil, renews the locks while deliver
// blocks, and releases the records that it has not delivered. After an interrupt it does not wait for a blocked deliver.
//
// Every acquisition counts toward a record's delivery count limit, so a member that acquired more than Count records each time
// it ran would get the others archived unseen. franz-go's share consumer can neither lower its record limit nor rule out one
// more fetch, so this one sends the requests itself. For the same reason, a member whose Ack is Release takes the records of only
// one response from each broker, and then stops.
func ConsumeShare(ctx context.Context, o ShareOptions, deliver func(*kgo.Record) error) error {
	s := newSession(ctx, o.Brokers, o.Timeout, o.Notify)
	defer s.close()
	m := newShareMember(s, o, deliver)
	err := m.prepare(ctx)
	if err == nil {
		return m.run(ctx)
	}
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// A shareMember is one member of a share group. Its main goroutine sends heartbeats, and one shareFetcher for each leader
// acquires and acknowledges records.
type shareMember struct {
	*session
	membership
	o       ShareOptions
	subject string
	client  *kgo.Client
	deliver func(*kgo.Record) error
	output  chan struct{} // held while deliver runs
	budget  budget

	stop     context.CancelCauseFunc // stops all fetchers
	requests context.Context         // outlasts a stop by farewellMax, for the last acknowledgements
	fetchers sync.WaitGroup

	shared struct {
		sync.Mutex
		leaders    map[int32][]sharePartition // has an entry for each broker with a fetcher
		responded  map[int32]time.Time        // when each leader last had no records
		stale      bool                       // a leader may have moved
		troubles   map[string]*trouble        // by source
		busy       int                        // the number of fetchers that hold records
		idleSince  time.Time
		delivered  int64
		lost       error // of the last acknowledgements
		unreadable error // a storage error since the last record; empty responses do not clear it, because a remote read may be pending
	}
}

// A trouble is a series of retriable errors from one source.
type trouble struct {
	since time.Time
	told  bool
	last  error
}

func newShareMember(s *session, o ShareOptions, deliver func(*kgo.Record) error) *shareMember {
	m := &shareMember{session: s, o: o, subject: ConsumeOptions{Topics: o.Topics}.subject(), deliver: deliver,
		output: make(chan struct{}, 1), budget: newBudget(o.Count)}
	m.shared.leaders, m.shared.troubles = map[int32][]sharePartition{}, map[string]*trouble{}
	m.shared.responded = map[int32]time.Time{}
	return m
}

// prepare connects, checks the topics and the group, and applies From.
func (m *shareMember) prepare(ctx context.Context) (err error) {
	if m.client, err = m.open(ctx); err != nil {
		return err
	}
	start, err := await(ctx, m.session, "the offsets of share group "+m.o.Group, m.findStart)
	if err == nil && m.o.OnStart != nil {
		m.o.OnStart(start)
	}
	return err
}

func (m *shareMember) run(parent context.Context) error {
	ctx, stop := context.WithCancelCause(parent)
	requests, cancel := context.WithCancel(m.life)
	defer cancel()
	m.stop, m.requests = stop, requests
	m.shared.idleSince = time.Now()
	for told := false; ctx.Err() == nil; {
		next, err := m.maintain(ctx)
		if err == nil {
			err = m.checkIdle(&told)
		}
		if err != nil {
			stop(err)
		}
		_ = backoff.Sleep(ctx, min(next, tick))
	}
	defer time.AfterFunc(farewellMax, cancel).Stop()
	m.fetchers.Wait()
	m.leave()
	err := context.Cause(ctx)
	if err == errDone || parent.Err() != nil && errors.Is(err, context.Cause(parent)) {
		err = nil
	}
	return errors.Join(err, m.shared.lost)
}

// checkIdle tells the user once what the member waits for, and returns an error when IdleTimeout has passed. That is errDone
// only if the records that were asked for have arrived, and the leaders still respond.
func (m *shareMember) checkIdle(told *bool) error {
	m.shared.Lock()
	idle, delivered, healthy := time.Since(m.shared.idleSince), m.shared.delivered, len(m.shared.troubles) == 0
	for id, partitions := range m.shared.leaders {
		if since := time.Since(m.shared.responded[id]); len(partitions) > 0 && since > min(idle, silenceMax) {
			healthy = false
		}
	}
	cause := m.shared.unreadable
	if len(m.shared.troubles) > 0 {
		source := slices.Min(slices.Collect(maps.Keys(m.shared.troubles)))
		cause = fmt.Errorf("%s: %w", source, m.shared.troubles[source].last)
	}
	if m.shared.busy > 0 {
		idle = 0
	}
	m.shared.Unlock()
	if m.o.Ack == Release && delivered > 0 && idle >= releaseWait {
		m.say("stopping after %s, because the group delivers released records before all others", human.Count(delivered, "record"))
		return errDone
	}
	what, limit := "new records in "+m.subject, m.o.IdleTimeout
	if len(m.assigned) == 0 {
		what, limit = "an assignment from share group "+m.o.Group, max(limit, silenceMax)
	}
	switch {
	case m.o.IdleTimeout == 0 || idle < limit:
		if idle >= noticeDelay && delivered == 0 && !*told {
			m.say("waiting for %s", what)
			*told = true
		}
		return nil
	case len(m.assigned) == 0:
	case !healthy && idle < limit+fetchWaitMax+noticeDelay: // a fetch may take longer than a short limit
		return nil
	case !healthy:
		what = "a response from the brokers of " + m.subject
	case cause != nil:
	case m.o.Count > 0:
		what = fmt.Sprintf("record %d of %d", delivered+1, m.o.Count)
	default:
		m.say("no record has arrived for %v; stopping after %s", limit, human.Count(delivered, "record"))
		return errDone
	}
	if cause != nil {
		return fmt.Errorf("%w; the last error was: %v", timeoutError{limit, what}, cause)
	}
	return timeoutError{limit, what}
}

// report records the result of a request to a source. It tells the user once if errors persist, and returns for how long they
// have.
func (m *shareMember) report(source string, err error) time.Duration {
	m.shared.Lock()
	defer m.shared.Unlock()
	if err == nil {
		delete(m.shared.troubles, source)
		return 0
	}
	t := m.shared.troubles[source]
	if t == nil {
		t = &trouble{since: time.Now()}
		m.shared.troubles[source] = t
	}
	t.last = err
	if errors.Is(err, kerr.KafkaStorageError) {
		if m.shared.unreadable == nil && !t.told {
			m.say("retrying: %s: %v", source, err)
		}
		m.shared.unreadable, t.told = err, true
	}
	m.shared.stale = true
	if time.Since(t.since) >= noticeDelay && !t.told && !unknownTopic(err) {
		m.say("retrying: %s: %v", source, err)
		t.told = true
	}
	return time.Since(t.since)
}

// A budget is the number of records that a member may still acquire. Its fetchers take turns when it runs low. A nil budget has
// no limit.
type budget chan int64

func newBudget(count int64) budget {
	if count == 0 {
		return nil
	}
	b := make(budget, 1)
	b <- count
	return b
}

// take waits for the right to acquire up to limit records. It returns 0 if ctx ends first.
func (b budget) take(ctx context.Context, limit int64) int64 {
	if b == nil {
		return limit
	}
	select {
	case n := <-b:
		b.giveBack(n - limit)
		return min(n, limit)
	case <-ctx.Done():
		return 0
	}
}

func (b budget) giveBack(n int64) {
	for b != nil && n > 0 {
		select {
		case b <- n:
			return
		case more := <-b:
			n += more
		}
	}
}
