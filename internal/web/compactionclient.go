package web

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/cleaner"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/web/explain"
)

// Explain returns the compaction report of a topic.
func (c *Client) Explain(ctx context.Context, topicName string) (*explain.Report, error) {
	var r explain.Report
	if err := c.Get(ctx, explainPath+url.PathEscape(topicName), &r); err != nil {
		return nil, err
	}
	return &r, nil
}

// ExplainPartition returns the compaction state of a partition.
func (c *Client) ExplainPartition(ctx context.Context, p topic.Partition) (explain.Partition, error) {
	r, err := c.Explain(ctx, p.Topic)
	if err != nil {
		return explain.Partition{}, err
	}
	for _, state := range r.Partitions {
		if state.Partition == p.Partition {
			return state, nil
		}
	}
	return explain.Partition{}, statusErrorf(http.StatusNotFound, "%v: %w", p, cleaner.ErrUnknownPartition)
}

// ExplainTarget resolves a name to a topic and at least one of its partitions: all partitions of the topic with that name
// or, if there is no such topic, the single partition TOPIC-NUMBER.
func (c *Client) ExplainTarget(ctx context.Context, name string) (topicName string, _ []explain.Partition, _ error) {
	r, err := c.Explain(ctx, name)
	if s, ok := errors.AsType[*StatusError](err); ok && s.Status == http.StatusNotFound {
		if p, parseErr := topic.ParsePartition(name); parseErr == nil {
			state, err := c.ExplainPartition(ctx, p)
			return p.Topic, []explain.Partition{state}, about(name, err)
		}
	}
	if err != nil {
		return "", nil, err
	}
	if len(r.Partitions) == 0 {
		return "", nil, about(name, cleaner.ErrUnknownPartition)
	}
	return name, r.Partitions, nil
}

// about prefixes an error with the name of its topic or partition, unless the broker has done so.
func about(name string, err error) error {
	if err == nil || strings.HasPrefix(err.Error(), name+":") {
		return err
	}
	return fmt.Errorf("%s: %w", name, err)
}

// progressInterval is how often Clean polls the progress of a forced compaction.
const progressInterval = 500 * time.Millisecond

// Clean compacts a partition now and returns when that has finished. With roll, the active segment is compacted too. If
// progress is not nil, it is called periodically, always from the same goroutine.
func (c *Client) Clean(ctx context.Context, p topic.Partition, roll bool, progress func(explain.Progress)) (*explain.Outcome, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if progress != nil {
		watching := make(chan struct{})
		go func() {
			defer close(watching)
			c.watch(ctx, p, progress)
		}()
		defer func() { cancel(); <-watching }()
	}
	var out explain.Outcome
	if err := c.Post(ctx, cleanPath, CleanRequest{p.String(), roll}, &out); err != nil {
		return nil, about(p.String(), err)
	}
	return &out, nil
}

// watch polls the progress of a compaction until ctx is done. It ignores failed polls.
func (c *Client) watch(ctx context.Context, p topic.Partition, progress func(explain.Progress)) {
	ticker := time.NewTicker(progressInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		if state, err := c.ExplainPartition(ctx, p); err == nil && state.Progress != nil {
			progress(*state.Progress)
		}
	}
}
