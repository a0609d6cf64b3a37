package inspect

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension/logview"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/storage/cleaner"
	"github.com/gregor-kafka/gregor/internal/storage/logdir"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/tier"
	"github.com/gregor-kafka/gregor/internal/tier/reader"
)

const (
	concurrentMax = 2 // limits the CPU and the disk bandwidth that all clients together can use
	queryBytesMax = 1024
)

// Options are the parts of a broker that an Inspector reads.
type Options struct {
	Replicas    *replica.Manager
	Logs        *logdir.Manager
	Cleaner     *cleaner.Manager
	Tier        *tier.Manager        // nil without tiered storage
	RemoteReads func() reader.Health // must be set with Tier
	Now         func() time.Time
	Random      io.Reader // source of hash keys; must not fail, and must be safe for concurrent use
	Logger      *slog.Logger
}

// An Inspector describes the partitions that a broker leads. It is safe for concurrent use.
type Inspector struct {
	o     Options
	turns chan struct{}
}

// New returns an Inspector. It starts no goroutine.
func New(o Options) *Inspector { return &Inspector{o, make(chan struct{}, concurrentMax)} }

// ErrNeedsConfigs means that the response to a query would reveal the topic's configs.
var ErrNeedsConfigs = errors.New("explaining a record needs the permission DescribeConfigs on the topic, in addition to Read")

// Respond takes a logview.Query and returns a logview.Response, both as JSON. The caller must have checked that the client
// may read the topic. withConfigs says whether the client may also describe the topic's configs. The only error is
// ErrNeedsConfigs; other failures are in the Response.
func (n *Inspector) Respond(ctx context.Context, id topic.Partition, query []byte, withConfigs bool) ([]byte, error) {
	var q logview.Query
	if len(query) > queryBytesMax || json.Unmarshal(query, &q) != nil || q.Offset != nil && *q.Offset < 0 {
		return failure("invalid query: want a JSON object with an optional offset that is not negative"), nil
	}
	if q.Offset != nil && !withConfigs {
		return nil, ErrNeedsConfigs
	}
	view, err := n.respond(ctx, id, q, withConfigs)
	switch {
	case err == nil:
		return view, nil
	case errors.Is(err, replica.ErrNotLeaderOrFollower), ctx.Err() != nil:
		return failure("the broker no longer leads the partition; try again"), nil
	}
	n.o.Logger.Warn("cannot describe a partition", "partition", id, "err", err)
	return failure("the leader cannot read the partition's files; its log has the error"), nil // err may have a path
}

func (n *Inspector) respond(ctx context.Context, id topic.Partition, q logview.Query, withConfigs bool) ([]byte, error) {
	select {
	case n.turns <- struct{}{}:
		defer func() { <-n.turns }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	s, err := n.snapshot(id, withConfigs)
	if err != nil {
		return nil, err
	}
	if q.Offset == nil {
		return json.Marshal(logview.Response{Log: &s.view})
	}
	facts, err := s.facts(ctx, *q.Offset)
	if err != nil {
		return nil, err
	}
	e := logview.Explain(facts)
	e.Topic, e.Partition = id.Topic, id.Partition
	return json.Marshal(logview.Response{Explanation: e})
}

func failure(text string) []byte {
	data, _ := json.Marshal(logview.Response{Error: text}) // a string cannot fail
	return data
}
