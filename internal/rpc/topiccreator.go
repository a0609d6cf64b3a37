package rpc

import (
	"context"
	"log/slog"
	"maps"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/controller"
)

const (
	creationInterval = 250 * time.Millisecond // between two attempts to create one topic
	creationLogGap   = time.Minute            // between two warnings about one topic
)

// A TopicController creates topics. ClusterController implements it.
type TopicController interface {
	CreateTopics(ctx context.Context, topics []controller.NewTopic, validateOnly bool) ([]controller.CreatedTopic, error)
}

// A TopicCreator creates the topics that the broker itself needs. Many callers can find the same topic missing and retry,
// so it lets them share one attempt. Its methods may be called concurrently.
type TopicCreator struct {
	controller TopicController
	timeout    time.Duration
	logger     *slog.Logger

	mu struct {
		sync.Mutex
		latest map[string]*creation // by topic name
	}
}

// A creation is one attempt to create a topic. err and ended are set before done is closed.
type creation struct {
	done   chan struct{}
	err    error
	ended  time.Time // guarded by TopicCreator.mu; zero while in progress
	logged time.Time // when a failure of this or an earlier attempt was logged
}

// NewTopicCreator returns a TopicCreator whose attempts wait up to timeout for the controller.
func NewTopicCreator(c TopicController, timeout time.Duration, logger *slog.Logger) *TopicCreator {
	t := &TopicCreator{controller: c, timeout: timeout, logger: logger}
	t.mu.latest = map[string]*creation{}
	return t
}

// Create makes one attempt to create a topic, or returns the outcome of a current or very recent attempt. It is not an
// error if the topic exists. The topic may appear in this broker's metadata only after Create has returned.
func (t *TopicCreator) Create(ctx context.Context, name string, settings func() controller.NewTopic) error {
	c, isNew := t.join(name)
	if !isNew {
		select {
		case <-c.done:
			return c.err
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	defer close(c.done)
	limited, cancel := context.WithTimeout(ctx, t.timeout)
	defer cancel()
	results, err := t.controller.CreateTopics(limited, []controller.NewTopic{settings()}, false)
	if err == nil && len(results) == 1 && controller.KindOf(results[0].Err) != controller.TopicAlreadyExists {
		err = results[0].Err
	}
	if err != nil && ctx.Err() == nil && !controller.IsUnavailable(err) && time.Since(c.logged) >= creationLogGap {
		t.logger.Warn("topic could not be created automatically", "topic", name, "err", err)
		c.logged = time.Now()
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	c.err, c.ended = err, time.Now()
	return err
}

// join returns the attempt that the caller shares, or a new one that the caller must make.
func (t *TopicCreator) join(name string) (c *creation, isNew bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	previous := t.mu.latest[name]
	if previous != nil && (previous.ended.IsZero() || time.Since(previous.ended) < creationInterval) {
		return previous, false
	}
	maps.DeleteFunc(t.mu.latest, func(_ string, c *creation) bool { return !c.ended.IsZero() && time.Since(c.ended) >= creationLogGap })
	c = &creation{done: make(chan struct{})}
	if previous != nil {
		c.logged = previous.logged
	}
	t.mu.latest[name] = c
	return c, true
}
