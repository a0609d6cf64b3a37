package faultdir

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/broker"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/vfs"
)

// A server is a broker on an in-memory file system.
type server struct {
	fs     *vfs.Mem
	dirs   []string
	broker *broker.Broker
	log    *warnings
}

// errHangs means that a step has timed out.
var errHangs = errors.New("hangs")

// settings keep a broker from changing its directories in the background.
var settings = []string{
	"listeners=PLAINTEXT://127.0.0.1:0", "advertised.listeners=PLAINTEXT://127.0.0.1:9092", "log.retention.ms=-1", "log.cleaner.enable=false",
	"offsets.retention.minutes=2147483647", "producer.id.expiration.ms=2147483647", "group.initial.rebalance.delay.ms=0",
	"auto.create.topics.enable=false", "transaction.abort.timed.out.transaction.cleanup.interval.ms=2147483647",
}

// start starts a broker. If that takes longer than limit, it returns errHangs with the stacks of all goroutines.
func start(fs *vfs.Mem, dirs, set []string, limit time.Duration) (*server, error) {
	all := append([]string{"log.dirs=" + strings.Join(dirs, ",")}, settings...)
	c, _, err := config.Parse(nil, "", append(all, set...))
	if err != nil {
		return nil, err
	}
	s := &server{fs: fs, dirs: dirs, log: &warnings{}}
	err = within(limit, func(ctx context.Context) (err error) {
		s.broker, err = broker.Start(ctx, broker.Options{Config: c, Logger: slog.New(slog.NewTextHandler(s.log, &slog.HandlerOptions{Level: slog.LevelWarn})), Env: broker.Env{FS: fs}})
		return err
	})
	if err != nil {
		return nil, err
	}
	s.awaitTransactions()
	return s, nil
}

// confirmTimeout limits the wait for open transactions to be confirmed. They never are if their coordinator is offline.
const confirmTimeout = 10 * time.Second

// awaitTransactions waits until the broker has confirmed or aborted its open transactions, so that the logs stay as they are.
func (s *server) awaitTransactions() {
	replicas := s.broker.API().Replicas
	pending := func() bool {
		if len(replicas.UnconfirmedTransactions()) > 0 {
			return true
		}
		for _, log := range s.broker.API().Logs.Logs() { // consumers see an ABORT marker only after its sync
			if _, due := log.FlushDue(log.Offsets().End); due || log.Offsets().HighWatermark < log.SyncedEnd() {
				return true
			}
		}
		return false
	}
	for until := time.Now().Add(confirmTimeout); pending() && time.Now().Before(until); {
		time.Sleep(time.Millisecond)
	}
}

// within runs f, and returns errHangs if f has not returned shortly after limit.
func within(limit time.Duration, f func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	done := make(chan error, 1)
	go func() { done <- f(ctx) }()
	select {
	case err := <-done:
		return err
	case <-time.After(limit + time.Second):
		stacks := make([]byte, 256<<10)
		return fmt.Errorf("%w: %s", errHangs, stacks[:runtime.Stack(stacks, true)])
	}
}

// stop stops the broker.
func (s *server) stop(limit time.Duration) error { return within(limit, s.broker.Close) }

// tree returns the files that a kill at this moment would leave.
func (s *server) tree() (*Tree, error) { return ReadTree(s.fs, s.dirs...) }

// connect returns a client whose connection times out after limit.
func (s *server) connect(limit time.Duration) (*client, error) {
	return dial(s.broker.Addr(), time.Now().Add(limit))
}
