package broker

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/backoff"
	"github.com/gregor-kafka/gregor/internal/buildinfo"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/topic"
)

// This file logs the events in the life of a node: startup, role changes and shutdown. The number of lines does not
// depend on the number of partitions.

// logStartup logs that the node is serving, and from then on logs its role changes.
func (b *Broker) logStartup(c *config.Broker, took time.Duration) {
	roles := "broker,controller"
	if b.mode.Clustered() {
		roles = strings.Join(c.List("process.roles"), ",")
	}
	args := []any{
		"version", buildinfo.Read().Version, "nodeId", b.NodeID(), "clusterId", b.ClusterID(), "roles", roles,
		"listeners", b.describeListeners(), "dirs", strings.Join(b.DataDirs(), ","),
	}
	if b.http != nil {
		args = append(args, "http", b.HTTPURL())
	}
	if c.IsBroker() {
		n := b.quorum.Image().ReplicaCounts(b.NodeID())
		args = append(args, "replicas", n.Replicas, "leaders", n.Leaders)
	}
	b.logger.Info("node started", append(args, "took", took.Round(time.Millisecond))...)
	if c.IsBroker() {
		b.logDisabledFeatures()
	}
}

// describeListeners returns the bound listeners in the syntax of the listeners key.
func (b *Broker) describeListeners() string {
	all := b.listeners
	if b.api != nil && b.member != nil {
		all = slices.Concat(all, b.member.sockets)
	}
	var list []string
	for _, l := range all {
		list = append(list, l.name+"://"+l.socket.Addr().String())
	}
	return strings.Join(list, ",")
}

// logDisabledFeatures names a feature that clients need and that a cluster from an older release lacks.
func (b *Broker) logDisabledFeatures() {
	if b.quorum.Image().Feature(metadata.GroupVersion) < 1 {
		b.logger.Info("the consumer rebalance protocol is disabled in this cluster, so consumers with group.protocol=consumer are rejected",
			"remedy", "gregor features upgrade group.version=1")
	}
}

// logShutdown logs the result of Close. failure is the reason why the node could not continue, if any.
func (b *Broker) logShutdown(took time.Duration, failure, err error) {
	args := []any{"nodeId", b.NodeID(), "took", took.Round(time.Millisecond)}
	switch {
	case failure != nil:
		b.logger.Error("node stopped because of a failure", append(args, "err", failure)...)
	case err != nil:
		b.logger.Error("node stopped without a clean shutdown; the next startup recovers the logs", append(args, "err", err)...)
	default:
		b.logger.Info("node stopped after a clean shutdown", args...)
	}
}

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

// startRoleLog logs the role changes from the current metadata on.
func (b *Broker) startRoleLog() {
	l := &roleLog{node: b.NodeID(), logger: b.logger, changed: make(chan struct{}, 1)}
	initial := true
	b.quorum.Subscribe(func(_ *metadata.Image, d *metadata.Delta) {
		if !initial {
			l.record(d)
		}
		initial = false
	})
	b.background("role log", l.run)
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
		signal(l.changed)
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
