package records

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

const (
	// noticeDelay is how long a wait lasts before the user is told about it.
	noticeDelay = 2 * time.Second

	// tick is the interval at which waits are compared with their limits.
	tick = 250 * time.Millisecond

	// farewellMax limits each request that is still sent after an interrupt, such as the last commit.
	farewellMax = 2 * time.Second

	// frameSizeMax limits requests and responses. It leaves room for a record of recordSizeMax bytes.
	frameSizeMax = 2 * recordSizeMax
)

// A timeoutError says what a command was waiting for when its time ran out.
type timeoutError struct {
	limit time.Duration
	what  string
}

func (e timeoutError) Error() string {
	return fmt.Sprintf("timed out after %v while waiting for %s; --timeout sets the limit", e.limit, e.what)
}

func (timeoutError) Unwrap() error { return context.DeadlineExceeded }

// A session is the connection of one command to a cluster. The client library retries silently and without limit, so the
// session limits the waits, and tells the user about them and about brokers that fail.
type session struct {
	brokers admin.Brokers
	timeout time.Duration // 0 for no limit

	life context.Context // of all clients; outlasts an interrupt, so that they can commit and flush
	end  context.CancelFunc

	mu           sync.Mutex // held while notify runs
	notify       func(string)
	clients      []*kgo.Client
	unreachable  map[int32]bool            // by broker ID; each was reported once
	leaders      map[topic.Partition]int32 // of the selected partitions, in the latest metadata
	lastResponse time.Time
}

// newSession returns a session that the caller must close. notify may be nil.
func newSession(ctx context.Context, brokers admin.Brokers, timeout time.Duration, notify func(string)) *session {
	s := &session{brokers: brokers, timeout: timeout, notify: notify, unreachable: map[int32]bool{}}
	s.life, s.end = context.WithCancel(context.WithoutCancel(ctx))
	return s
}

// open returns a client that lasts until the session is closed.
func (s *session) open(ctx context.Context, opts ...kgo.Opt) (*kgo.Client, error) {
	opts = append(opts, kgo.WithContext(s.life), kgo.WithHooks(s), kgo.DisableClientMetrics(),
		kgo.BrokerMaxReadBytes(frameSizeMax), kgo.BrokerMaxWriteBytes(frameSizeMax), kgo.MetadataMinAge(tick))
	client, err := await(ctx, s, "a response from "+strings.Join(s.brokers.Addresses, ", "), func(ctx context.Context) (*kgo.Client, error) {
		return s.brokers.Open(ctx, opts...)
	})
	if err == nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.clients = append(s.clients, client)
	}
	return client, err
}

// close closes all clients without waiting for any broker. No notice follows it.
func (s *session) close() {
	s.mu.Lock()
	clients := s.clients
	s.notify, s.clients = nil, nil
	s.mu.Unlock()
	s.end()
	for _, client := range clients {
		client.Close()
	}
}

// say passes a notice to the user.
func (s *session) say(format string, args ...any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.notify != nil {
		s.notify(fmt.Sprintf(format, args...))
	}
}

// OnBrokerConnect implements kgo.HookBrokerConnect.
func (s *session) OnBrokerConnect(broker kgo.BrokerMetadata, _ time.Duration, _ net.Conn, err error) {
	if err != nil && !errors.Is(err, context.Canceled) {
		s.observe(broker, err)
	}
}

// OnBrokerE2E implements kgo.HookBrokerE2E. A closed connection is no failure by itself, because the client reconnects.
func (s *session) OnBrokerE2E(broker kgo.BrokerMetadata, _ int16, e2e kgo.BrokerE2E) {
	if err := e2e.Err(); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		s.observe(broker, err)
	}
}

// observe reports that a broker has become unreachable or reachable. It ignores bootstrap addresses, which have no ID.
func (s *session) observe(broker kgo.BrokerMetadata, err error) {
	s.mu.Lock()
	if err == nil {
		s.lastResponse = time.Now()
	}
	changed := broker.NodeID >= 0 && s.unreachable[broker.NodeID] != (err != nil)
	if changed {
		s.unreachable[broker.NodeID] = err != nil
	}
	s.mu.Unlock()
	if !changed {
		return
	}
	address := net.JoinHostPort(broker.Host, strconv.Itoa(int(broker.Port)))
	if err != nil {
		s.say("cannot reach broker %d at %s, retrying: %v", broker.NodeID, address, err)
	} else {
		s.say("broker %d at %s responds again", broker.NodeID, address)
	}
}

func (s *session) setLeaders(leaders map[topic.Partition]int32) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.leaders = leaders
}

// withUnavailable adds to a timeout the partitions that have no reachable leader. It returns other errors unchanged.
func (s *session) withUnavailable(err error) error {
	const namesMax = 10
	s.mu.Lock()
	defer s.mu.Unlock()
	var names []string
	for _, p := range slices.SortedFunc(maps.Keys(s.leaders), topic.Partition.Compare) {
		switch leader := s.leaders[p]; {
		case leader < 0:
			names = append(names, fmt.Sprintf("%v (no leader)", p))
		case s.unreachable[leader]:
			names = append(names, fmt.Sprintf("%v (leader %d is unreachable)", p, leader))
		}
	}
	if len(names) == 0 || !errors.As(err, new(timeoutError)) {
		return err
	}
	if more := len(names) - namesMax; more > 0 {
		names = append(names[:namesMax], fmt.Sprintf("and %d more", more))
	}
	return errors.Join(err, explained{"unavailable partitions: " + strings.Join(names, ", "), kerr.LeaderNotAvailable})
}

// silence returns the time since any broker last responded.
func (s *session) silence() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Since(s.lastResponse)
}

// await runs work within the session's timeout. If that takes long, it tells the user that it is waiting for what.
func await[T any](ctx context.Context, s *session, what string, work func(context.Context) (T, error)) (T, error) {
	notice := time.AfterFunc(noticeDelay, func() { s.say("waiting for %s", what) })
	defer notice.Stop()
	result, err := within(ctx, s.timeout, work)
	if err == errExpired {
		err = timeoutError{s.timeout, what}
	}
	return result, err
}

// retry repeats work until ctx ends, while its error may go away when a broker returns or a leader is elected.
func retry[T any](ctx context.Context, work func() (T, error)) (T, error) {
	for {
		result, err := work()
		if err == nil || !admin.Recoverable(err) {
			return result, err
		}
		_ = backoff.Sleep(ctx, tick)
		if ctx.Err() != nil {
			return result, err
		}
	}
}

var errExpired = errors.New("no response in time")

// within runs work, and returns errExpired when the limit has passed, unless it is 0. It does not wait for work after
// that or after ctx has ended, because the client library ignores the context while it sets up a connection. Therefore
// work must not change anything that the caller uses.
func within[T any](ctx context.Context, limit time.Duration, work func(context.Context) (T, error)) (none T, _ error) {
	if limit > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, limit, errExpired)
		defer cancel()
	}
	var result T
	done := make(chan error, 1)
	go func() {
		var err error
		result, err = work(ctx)
		done <- err
	}()
	select {
	case err := <-done:
		if err == nil || ctx.Err() == nil {
			return result, err
		}
	case <-ctx.Done():
	}
	return none, context.Cause(ctx)
}
