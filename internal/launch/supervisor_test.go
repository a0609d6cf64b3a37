package launch

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
	"unicode/utf8"

	"github.com/gregor-kafka/gregor/internal/broker"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/web"
)

// A fakeService is a node and its service manager.
type fakeService struct {
	t *testing.T
	*Supervisor

	lock     sync.Mutex
	status   broker.Status
	hang     chan struct{} // if set, the health check blocks until it is closed
	full     bool
	received string
}

func newFakeService(ctx context.Context, t *testing.T, watchdog time.Duration) *fakeService {
	f := &fakeService{t: t, status: broker.Status{Health: web.Health{State: web.Starting}}}
	f.Supervisor = newSupervisor(ctx, func(message string) error {
		f.lock.Lock()
		defer f.lock.Unlock()
		if f.full {
			return os.ErrDeadlineExceeded
		}
		f.received += message
		return nil
	}, watchdog, slog.New(slog.DiscardHandler))
	f.watch(func() broker.Status {
		f.lock.Lock()
		status, hang := f.status, f.hang
		f.lock.Unlock()
		if hang != nil {
			<-hang
		}
		return status
	})
	synctest.Wait()
	return f
}

// after makes a change, lets one interval pass, and compares the assignments that were sent meanwhile.
func (f *fakeService) after(change func(), want ...string) {
	f.t.Helper()
	f.lock.Lock()
	f.received = ""
	change()
	f.lock.Unlock()
	time.Sleep(notifyInterval)
	synctest.Wait()
	f.lock.Lock()
	defer f.lock.Unlock()
	if got := strings.TrimSuffix(f.received, "\n"); got != strings.Join(want, "\n") {
		f.t.Errorf("got %q, want %q", got, want)
	}
}

func statusOf(state web.State, work int64, waits bool, reasons ...string) broker.Status {
	return broker.Status{State: state, Progress: reasons, Work: work, WaitsForPeers: waits}
}

func TestSupervisorFollowsLifecycle(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const extend = "EXTEND_TIMEOUT_USEC=300000000"
		ctx, interrupt := context.WithCancel(t.Context())
		f := newFakeService(ctx, t, 0)
		f.after(func() {})
		f.after(func() { f.status = statusOf(web.Starting, 0, true, "no quorum") }, extend, "STATUS=starting: no quorum")
		f.after(func() {}, extend)
		f.after(func() { f.status = statusOf(web.Recovery, 1, false, "1 of 9") }, extend, "STATUS=starting: 1 of 9")
		f.after(func() { f.status.Work++ }, extend)
		f.after(func() {}) // a recovery without progress runs into the timeout
		f.after(func() { f.status, f.full = statusOf(web.Running, 0, false), true; f.Ready() })
		f.after(func() { f.full = false }, "READY=1", "STATUS=ready")
		f.after(func() { f.status.Add(problem.DiskFull.New("a\nMAINPID=1", "b")) }, `STATUS=running, but not ready: a\nMAINPID=1; b`)
		f.after(func() { f.status.Problems = nil; interrupt() }, "STOPPING=1", "EXTEND_TIMEOUT_USEC=30000000", "STATUS=shutting down")
		f.after(func() {})
		f.Close(errors.New("x" + strings.Repeat("é", 4000)))
		if !strings.HasPrefix(f.received, "STATUS=failed: xé") || len(f.received) > 1100 || !utf8.ValidString(f.received) {
			t.Errorf("got %q", f.received)
		}
	})
}

func TestWatchdogFollowsLiveness(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newFakeService(t.Context(), t, time.Minute)
		f.Ready()
		synctest.Wait()
		f.after(func() { f.status = statusOf(web.Running, 0, false, "no quorum") }, "STATUS=running, but not ready: no quorum", "WATCHDOG=1")
		f.after(func() {}, "WATCHDOG=1")
		f.after(func() { f.hang = make(chan struct{}) })
		f.after(func() {})
		f.Close(nil) // returns although the node hangs
		close(f.hang)
		<-f.ended
	})
}

func TestWatchdogTimeout(t *testing.T) {
	f := func(usec, pid string, want time.Duration) {
		t.Helper()
		variables := map[string]string{"WATCHDOG_USEC": usec, "WATCHDOG_PID": pid}
		if got := watchdogTimeout(func(name string) string { return variables[name] }); got != want {
			t.Errorf("%v: got %v, want %v", variables, got, want)
		}
	}
	f("2000000", "", 2*time.Second)
	f("2000000", strconv.Itoa(os.Getpid()), 2*time.Second)
	f("2000000", strconv.Itoa(os.Getpid()+1), 0)
	f("", "", 0)
	f("-1", "", 0)
	f("18446744073709551615", "", 0) // systemd's infinity
}
