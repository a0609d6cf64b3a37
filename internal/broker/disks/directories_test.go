package disks

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

// A flakyController fails every request until restore is called.
type flakyController struct {
	mu       sync.Mutex // guards the rest
	hears    bool
	assigned []controller.DirectoryAssignment
	offline  []uuid.UUID
	cordoned []uuid.UUID
	failed   error // the error with which the broker was failed
}

func (d *flakyController) fail(err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.failed = err
}

func (d *flakyController) failure() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.failed
}

func (d *flakyController) restore() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.hears = true
}

var errUnavailable = errors.New("no quorum")

func (d *flakyController) AssignDirectories(_ context.Context, _ int32, epoch int64, list []controller.DirectoryAssignment) ([]error, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.hears || epoch != 5 {
		return nil, errUnavailable
	}
	d.assigned = append(d.assigned, list...)
	return make([]error, len(list)), nil
}

func (d *flakyController) DirectoriesOffline(_ context.Context, _ int32, _ int64, dirs []uuid.UUID) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.hears {
		return errUnavailable
	}
	d.offline = append(d.offline, dirs...)
	return nil
}

func (d *flakyController) CordonDirectories(_ context.Context, _ int32, _ int64, dirs []uuid.UUID) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.hears {
		return errUnavailable
	}
	d.cordoned = dirs
	return nil
}

// pass advances virtual time and waits until all goroutines are idle.
func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func TestDirectoryReports(t *testing.T) {
	f := func(name string, test func(t *testing.T, r *DirectoryReports, c *flakyController)) {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := &flakyController{}
				r := StartReports(ReportOptions{Controller: c, Broker: 1, Epoch: 5, Timeout: 30 * time.Second, Logger: slog.New(slog.DiscardHandler), Fail: c.fail})
				test(t, r, c)
				if err := r.Close(t.Context()); err != nil {
					t.Error(err)
				}
			})
		})
	}
	p := topic.Partition{Topic: "orders"}
	topicID, dir, other := uuid.New(), uuid.New(), uuid.New()
	f("a failure in time", func(t *testing.T, r *DirectoryReports, c *flakyController) {
		r.Failed(dir)
		pass(29 * time.Second)
		c.restore()
		pass(time.Hour)
		if c.failure() != nil || !slices.Equal(c.offline, []uuid.UUID{dir}) {
			t.Errorf("got %v, reported %v", c.failure(), c.offline)
		}
	})
	f("a failure too late", func(t *testing.T, r *DirectoryReports, c *flakyController) {
		r.Failed(dir)
		pass(20 * time.Second)
		r.Failed(other)
		pass(9 * time.Second)
		if c.failure() != nil {
			t.Errorf("got %v before the timeout", c.failure())
		}
		pass(2 * time.Second)
		if !errors.Is(c.failure(), errUnavailable) {
			t.Errorf("got %v, want %v", c.failure(), errUnavailable)
		}
	})
	f("a cordon", func(t *testing.T, r *DirectoryReports, c *flakyController) {
		r.Cordon([]uuid.UUID{dir})
		pass(time.Hour)
		r.Cordon([]uuid.UUID{dir, other})
		c.restore()
		pass(time.Minute)
		if c.failure() != nil || !slices.Equal(c.cordoned, []uuid.UUID{dir, other}) {
			t.Errorf("got %v, reported %v", c.failure(), c.cordoned)
		}
		r.Cordon(nil)
		pass(time.Minute)
		if len(c.cordoned) > 0 {
			t.Errorf("reported %v, want none", c.cordoned)
		}
	})
	f("an assignment", func(t *testing.T, r *DirectoryReports, c *flakyController) {
		r.Assigned(p, topicID, dir)
		pass(time.Hour)
		r.Assigned(p, topicID, other)
		c.restore()
		pass(time.Minute)
		want := []controller.DirectoryAssignment{{TopicID: topicID, Directory: other}}
		if c.failure() != nil || !slices.Equal(c.assigned, want) {
			t.Errorf("got %v, reported %v, want %v", c.failure(), c.assigned, want)
		}
	})
}

func TestFailedReportIsLoggedOncePerOutage(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var logged strings.Builder
		c := &flakyController{}
		r := StartReports(ReportOptions{Controller: c, Logger: slog.New(slog.NewTextHandler(&logged, nil))})
		for range 2 {
			c.mu.Lock()
			c.hears = false
			c.mu.Unlock()
			r.Cordon(nil)
			pass(time.Minute)
			c.restore()
			pass(time.Minute)
		}
		if err := r.Close(t.Context()); err != nil {
			t.Error(err)
		}
		if got := strings.Count(logged.String(), "cannot report"); got != 2 {
			t.Errorf("got %d warnings in two outages, want 2", got)
		}
	})
}
