package rolelog

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/broker/component"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// roleLogInterval is the shortest time between two lines about partition roles.
const roleLogInterval = time.Second

// A roleLog logs how the roles of this broker's replicas change, and which brokers come and go. It sums up the changes
// of partitions, so that a failover or the creation of many topics takes one line per roleLogInterval.
type roleLog struct {
	node    int32
	logger  *slog.Logger
	changed chan struct{} // capacity 1

	mu      sync.Mutex
	pending roleChanges
}

// roleChanges counts the partitions whose role on this broker has changed.
type roleChanges struct {
	leader, follower, removed int
	first                     topic.Partition
	after                     *metadata.Image // nil if nothing has changed
}

// Start logs the role changes from the current metadata on.
func Start(q *quorum.Quorum, node int32, logger *slog.Logger, started *component.Stack) {
	l := &roleLog{node: node, logger: logger, changed: make(chan struct{}, 1)}
	initial := true
	q.Subscribe(func(_ *metadata.Image, d *metadata.Delta) {
		if !initial {
			l.record(d)
		}
		initial = false
	})
	started.Background("role log", l.run)
}

func (l *roleLog) run(ctx context.Context) {
	defer l.flush()
	for {
		select {
		case <-ctx.Done():
			return
		case <-l.changed:
		}
		l.flush()
		if backoff.Sleep(ctx, roleLogInterval) != nil {
			return
		}
	}
}

func (l *roleLog) record(d *metadata.Delta) {
	for _, id := range d.Brokers {
		l.logBroker(id, d.Before.Broker(id), d.After.Broker(id))
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	count := func(name string, number int32, old, now *metadata.Partition) {
		switch role := l.roleIn(now); {
		case role == l.roleIn(old):
			return
		case role == roleLeader:
			l.pending.leader++
		case role == roleFollower:
			l.pending.follower++
		default:
			l.pending.removed++
		}
		if l.pending.after == nil {
			l.pending.first = topic.Partition{Topic: name, Partition: number}
		}
		l.pending.after = d.After
	}
	for _, t := range d.DeletedTopics {
		for i, p := range t.Partitions {
			count(t.Name, int32(i), p, nil)
		}
	}
	for _, t := range d.ChangedTopics {
		for i, p := range t.Partitions() {
			count(t.New.Name, i, p.Old, p.New)
		}
	}
	if l.pending.after != nil {
		component.Signal(l.changed)
	}
}

// A replicaRole is the part that a broker plays in a partition.
type replicaRole int8

const (
	roleNone replicaRole = iota
	roleFollower
	roleLeader
)

func (l *roleLog) roleIn(p *metadata.Partition) replicaRole {
	switch {
	case p == nil || !slices.Contains(p.Replicas, l.node):
		return roleNone
	case p.Leader == l.node:
		return roleLeader
	}
	return roleFollower
}

// logBroker logs that another broker was unfenced or fenced. The active controller adds a warning if the cause is an
// expired session.
func (l *roleLog) logBroker(id int32, old, now *metadata.Broker) {
	online := func(b *metadata.Broker) bool { return b != nil && !b.Fenced }
	switch {
	case online(old) == online(now):
	case online(now):
		l.logger.Info("broker is online (unfenced)", "broker", id)
	default:
		l.logger.Info("broker is offline (fenced)", "broker", id)
	}
}

func (l *roleLog) flush() {
	l.mu.Lock()
	c := l.pending
	l.pending = roleChanges{}
	l.mu.Unlock()
	if c.after == nil || !l.logger.Enabled(context.Background(), slog.LevelInfo) {
		return
	}
	n := c.after.ReplicaCounts(l.node)
	l.logger.Info("partition roles changed", "becameLeader", c.leader, "becameFollower", c.follower, "removed", c.removed,
		"first", c.first.String(), "replicas", n.Replicas, "leaders", n.Leaders)
}
