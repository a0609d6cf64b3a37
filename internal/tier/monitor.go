package tier

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

const (
	probeTimeout     = 30 * time.Second
	probeIntervalMin = 250 * time.Millisecond
	probeIntervalMax = 15 * time.Second

	// reportInterval is the least time between two log lines about the same kind of failure.
	reportInterval = 5 * time.Minute
)

// A monitor decides whether the store is failing. After a failed request it writes, reads and deletes a small object
// until that succeeds. Uploads wait meanwhile, so an outage costs one request at a time and no records in the metadata
// topic, however many partitions there are.
type monitor struct {
	store     *Store
	url, key  string
	logger    *slog.Logger
	now       func() time.Time
	recovered func()

	suspicion chan struct{} // has room for one signal

	mu         sync.Mutex // guards the fields below
	err        error      // of the last probe
	unwritable bool       // the last probe could not write
	since      time.Time  // when the first of the failed probes began
}

// suspect starts a probe, unless one is about to start.
func (m *monitor) suspect() {
	select {
	case m.suspicion <- struct{}{}:
	default:
	}
}

// run probes the store whenever it is suspected or a request has failed, until ctx is done.
func (m *monitor) run(ctx context.Context) {
	failed := m.store.failed
	var resume <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-failed:
			m.probeUntilHealthy(ctx)
			failed, resume = nil, time.After(probeIntervalMax) // some requests may keep failing in a store that works
		case <-resume:
			failed = m.store.failed
		case <-m.suspicion:
			m.probeUntilHealthy(ctx)
		}
	}
}

func (m *monitor) probeUntilHealthy(ctx context.Context) {
	began, failed := m.now(), false
	var reports limiter
	err := backoff.Retry(ctx, backoff.Exponential(probeIntervalMin, probeIntervalMax), func() bool {
		written, err := m.probe(ctx)
		if ctx.Err() != nil {
			return false
		}
		m.mu.Lock()
		wasUnwritable := m.unwritable
		m.err, m.unwritable, m.since = err, !written, began
		m.mu.Unlock()
		if written && (wasUnwritable || failed && err == nil) {
			m.recovered()
		}
		if err == nil {
			return true
		}
		failed = true
		if _, ok := reports.allow(); ok {
			m.logger.Error("object store is failing; segments stay on the local disk until it recovers, and remote reads may fail", "store", m.url, "err", err)
		}
		return false
	})
	if err == nil && failed {
		m.logger.Info("object store has recovered", "store", m.url, "after", m.now().Sub(began).Round(time.Second))
	}
}

func (m *monitor) probe(ctx context.Context) (written bool, _ error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	content := []byte("gregor writes this object to check that the store works.\n")
	if err := m.store.Put(ctx, m.key, bytes.NewReader(content), int64(len(content))); err != nil {
		return false, err
	}
	body, err := m.store.Get(ctx, m.key, 0, -1)
	if err == nil {
		got := make([]byte, len(content))
		_, err = io.ReadFull(body, got)
		if err == nil && !bytes.Equal(got, content) {
			err = fmt.Errorf("get %s: the response is not the object that was written", m.key)
		}
		err = errors.Join(err, body.Close())
	}
	_ = m.store.Delete(ctx, m.key) // the next probe reuses the key, and partitions report their own failed deletions
	return true, err
}

// reachable reports whether the store responds to a read. Unlike a probe, it may run concurrently.
func (m *monitor) reachable(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	body, err := m.store.Get(ctx, m.key, 0, -1)
	if err == nil {
		body.Close()
	}
	return err == nil || errors.Is(err, objectstore.ErrNotFound)
}

// failure returns the error of the last probe, and whether it could not write.
func (m *monitor) failure() (unwritable bool, _ error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.unwritable, m.err
}

// describe returns the store's failure and its effect, or "".
func (m *monitor) describe() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.err == nil {
		return ""
	}
	effect := "remote segments cannot be read"
	if m.unwritable {
		effect = "segments stay on the local disk until it recovers"
	}
	return fmt.Sprintf("object store %s has been failing for %s: %s; %s",
		m.url, human.Duration(m.now().Sub(m.since)), human.ErrorLine(m.err), effect)
}

// A limiter allows one log line per reportInterval. The zero value is ready, and it is safe for concurrent use.
type limiter struct {
	mu         sync.Mutex
	next       time.Time
	suppressed int
}

// allow reports whether a line may be logged now, and how many were suppressed since the last one.
func (l *limiter) allow() (suppressed int, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	if now.Before(l.next) {
		l.suppressed++
		return 0, false
	}
	suppressed, l.suppressed, l.next = l.suppressed, 0, now.Add(reportInterval)
	return suppressed, true
}
