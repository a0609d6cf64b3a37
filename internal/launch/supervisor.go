package launch

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/broker"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/periodic"
	"github.com/gregor-kafka/gregor/internal/web"
)

const (
	notifyInterval   = time.Second
	notifyTimeout    = 100 * time.Millisecond // limits a write to a socket whose queue is full
	startupExtension = 5 * time.Minute        // the time that a startup may take without progress
	stopExtension    = broker.StopTimeoutMax + 5*time.Second
	statusBytesMax   = 1000 // systemd drops datagrams of more than 4096 bytes
)

// A Supervisor reports the state of this process's nodes to systemd, by the protocol of sd_notify(3). All messages are
// sent by one goroutine, so neither a missing nor a full socket delays a node. A nil Supervisor does nothing.
type Supervisor struct {
	send   func(message string) error
	logger *slog.Logger
	wake   chan struct{}
	ended  chan struct{}

	mu struct {
		sync.Mutex
		nodes   []func() broker.Status
		ready   bool
		closed  bool
		failure error
	}
}

// Supervise starts a Supervisor if NOTIFY_SOCKET is set. It sets p.Observe, to watch the nodes that are started with p.
// The end of ctx is reported as the beginning of the shutdown.
func Supervise(ctx context.Context, p *broker.Process, getenv func(string) string, logger *slog.Logger) *Supervisor {
	socket := getenv("NOTIFY_SOCKET")
	if socket == "" {
		return nil
	}
	s := newSupervisor(ctx, func(message string) error { return sendDatagram(socket, message) }, watchdogTimeout(getenv), logger)
	p.Observe = s.watch
	return s
}

func newSupervisor(ctx context.Context, send func(string) error, watchdog time.Duration, logger *slog.Logger) *Supervisor {
	s := &Supervisor{send: send, logger: logger, wake: make(chan struct{}, 1), ended: make(chan struct{})}
	go s.run(ctx, watchdog)
	return s
}

// watchdogTimeout returns the time after which systemd kills this process unless it has sent WATCHDOG=1, or 0.
func watchdogTimeout(getenv func(string) string) time.Duration {
	if pid := getenv("WATCHDOG_PID"); pid != "" && pid != strconv.Itoa(os.Getpid()) {
		return 0
	}
	microseconds, err := strconv.ParseUint(getenv("WATCHDOG_USEC"), 10, 53) // 53 bits of microseconds fit a Duration
	if err != nil {
		return 0
	}
	return time.Duration(microseconds) * time.Microsecond
}

// sendDatagram connects for each message, because systemd may have recreated its socket. A name that begins with @ is in
// Linux's abstract namespace.
func sendDatagram(socket, message string) error {
	c, err := net.DialUnix("unixgram", nil, &net.UnixAddr{Name: socket, Net: "unixgram"})
	if err != nil {
		return err
	}
	defer c.Close()
	if err := c.SetWriteDeadline(time.Now().Add(notifyTimeout)); err != nil {
		return err
	}
	_, err = c.Write([]byte(message))
	return err
}

func (s *Supervisor) watch(status func() broker.Status) {
	s.update(func() { s.mu.nodes = append(s.mu.nodes, status) })
}

// Ready reports that all nodes serve.
func (s *Supervisor) Ready() { s.update(func() { s.mu.ready = true }) }

// Close sends the last message, which shows failure if it is not nil. It waits at most a second for a node that hangs.
func (s *Supervisor) Close(failure error) {
	if s == nil {
		return
	}
	s.update(func() { s.mu.closed, s.mu.failure = true, failure })
	select {
	case <-s.ended:
	case <-time.After(time.Second):
	}
}

// update calls change with the lock held, and has the result reported.
func (s *Supervisor) update(change func()) {
	if s == nil {
		return
	}
	s.mu.Lock()
	change()
	s.mu.Unlock()
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// run sends what has changed since the last message that was delivered, so a lost READY=1 is repeated. It reads the
// nodes' status before each message, so the watchdog's messages end if a node's health check hangs.
func (s *Supervisor) run(ctx context.Context, watchdog time.Duration) {
	defer close(s.ended)
	interval := notifyInterval
	if watchdog > 0 {
		interval = min(interval, max(watchdog/4, time.Millisecond))
	}
	var delivered serviceState
	for interrupt, warned := ctx.Done(), false; ; {
		select {
		case <-time.After(periodic.Delay(interval)):
		case <-s.wake:
		case <-interrupt:
			interrupt = nil
		}
		now, last := s.state(ctx.Err() != nil)
		if message := now.message(delivered, watchdog > 0); message != "" {
			if err := s.send(message); err == nil {
				delivered = now
			} else if !warned {
				warned = true
				s.logger.Warn("cannot notify the service manager through NOTIFY_SOCKET; the node keeps running and tries again", "err", err)
			}
		}
		if last {
			return
		}
	}
}

// A serviceState is the state of all nodes of the process, in systemd's terms.
type serviceState struct {
	ready, stopping bool
	status          string
	work            int64
	waitsForPeers   bool
}

// state returns the current state, and whether Close has been called.
func (s *Supervisor) state(interrupted bool) (now serviceState, closed bool) {
	s.mu.Lock()
	nodes, closed, failure := s.mu.nodes, s.mu.closed, s.mu.failure
	now.ready = s.mu.ready
	s.mu.Unlock()
	now.stopping = interrupted
	var reasons []string
	for _, status := range nodes {
		node := status()
		now.work += node.Work
		now.waitsForPeers = now.waitsForPeers || node.WaitsForPeers
		now.stopping = now.stopping || node.State == web.ShuttingDown
		for _, reason := range slices.Concat(node.Reasons(), node.Progress) {
			if !slices.Contains(reasons, reason) {
				reasons = append(reasons, reason)
			}
		}
	}
	switch {
	case failure != nil && !errors.Is(failure, context.Canceled):
		now.status, reasons = "failed", []string{failure.Error()}
	case closed:
		now.status, reasons = "stopped", nil
	case now.stopping:
		now.status = "shutting down"
	case !now.ready:
		now.status = "starting"
	case len(reasons) > 0:
		now.status = "running, but not ready"
	default:
		now.status = "ready"
	}
	if len(reasons) > 0 {
		now.status += ": " + strings.Join(reasons, "; ")
	}
	now.status = human.Printable(now.status) // a line break would begin another assignment
	now.status = strings.ToValidUTF8(now.status[:min(len(now.status), statusBytesMax)], "")
	return now, closed
}

// message returns the assignments that bring systemd from the state before to this one, or "" if there are none.
func (now serviceState) message(before serviceState, watchdog bool) string {
	var m strings.Builder
	if now.ready && !before.ready {
		m.WriteString("READY=1\n")
	}
	switch {
	case now.stopping && !before.stopping:
		fmt.Fprintf(&m, "STOPPING=1\nEXTEND_TIMEOUT_USEC=%d\n", stopExtension.Microseconds())
	case now.stopping, now.ready:
	case now.waitsForPeers || now.work != before.work:
		fmt.Fprintf(&m, "EXTEND_TIMEOUT_USEC=%d\n", startupExtension.Microseconds())
	}
	if now.status != before.status {
		fmt.Fprintf(&m, "STATUS=%s\n", now.status)
	}
	if watchdog {
		m.WriteString("WATCHDOG=1\n")
	}
	return m.String()
}
