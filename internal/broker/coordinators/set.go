package coordinators

import (
	"context"
	"log/slog"

	"github.com/gregor-kafka/gregor/internal/broker/budget"
	"github.com/gregor-kafka/gregor/internal/broker/component"
	"github.com/gregor-kafka/gregor/internal/broker/hostenv"
	"github.com/gregor-kafka/gregor/internal/broker/settings"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/config/mode"
	"github.com/gregor-kafka/gregor/internal/coordinator/group"
	"github.com/gregor-kafka/gregor/internal/coordinator/marker"
	"github.com/gregor-kafka/gregor/internal/coordinator/share"
	"github.com/gregor-kafka/gregor/internal/coordinator/share/deadletter"
	"github.com/gregor-kafka/gregor/internal/coordinator/sharestate"
	"github.com/gregor-kafka/gregor/internal/coordinator/txn"
	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/rpc"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/undelete"
)

// Options are the parts of a broker that the coordinators use.
type Options struct {
	NodeID       int32
	Mode         mode.Mode
	Env          hostenv.Env
	Settings     *settings.Settings
	Quorum       *quorum.Quorum
	Image        func() *metadata.Image // the metadata that clients are served with
	Replicas     *replica.Manager
	Deleted      *undelete.Keeper
	Peers        *rpc.Peers
	Leaders      *rpc.EndOffsets
	TopicCreator *rpc.TopicCreator
	ProducerIDs  rpc.ProducerIDSource
	Pools        *budget.Pools
	Logger       *slog.Logger
	Started      *component.Stack
	ReadOnly     bool // no transaction is ended
	Holds        hold.Gate

	AppendValidated rpc.AppendFunc // appends dead letters
}

// A Set is the coordinators of one broker. Its fields are read-only after New.
type Set struct {
	Groups *group.Coordinator

	Transactions *txn.Coordinator
	Markers      *marker.Writer
	ProducerIDs  *rpc.ProducerIDAllocator

	ShareCoordinator *sharestate.Coordinator
	ShareStates      *rpc.ShareStates
	Shares           *share.Manager
	DeadLetters      *deadletter.Writer

	opts    Options
	byTopic map[string]shardLeader
}

// New creates the coordinators, which have no shards until PartitionChanged is called.
func New(c *config.Broker, o Options) *Set {
	cs := &Set{opts: o}
	cs.makeShareStates(c)
	cs.makeDeadLetters(c)
	cs.Groups = group.New(cs.groupOptions())
	o.Started.OnStop("group coordinator", func(context.Context) error {
		cs.Groups.Close()
		return nil
	})
	cs.makeTransactions(c)
	cs.makeShares(c)
	cs.byTopic = map[string]shardLeader{
		topic.ConsumerOffsets: cs.Groups, topic.TransactionState: cs.Transactions, topic.ShareGroupState: cs.ShareCoordinator,
	}
	return cs
}

// Owns reports whether a topic holds the state of a coordinator.
func (cs *Set) Owns(topicName string) bool { return cs.byTopic[topicName] != nil }

// Apply passes a metadata change to the coordinators. The replicas must have applied it.
func (cs *Set) Apply(d *metadata.Delta) {
	cs.limitForFailover(d)
	cs.Groups.Apply(d)
	cs.ShareCoordinator.Apply(d)
}

// PartitionChanged starts or stops a shard if p is a partition of a coordinator. The leader of another partition resumes
// its dead letters.
func (cs *Set) PartitionChanged(p topic.Partition, s *replica.PartitionState) {
	switch c := cs.byTopic[p.Topic]; {
	case c == nil && s.Leading:
		cs.checkLetters(p)
	case c == nil:
	case s.Leading:
		c.Lead(p.Partition, s.LeaderEpoch)
	default:
		c.Resign(p.Partition, s.LeaderEpoch)
	}
}

// A shardLeader is a coordinator, which runs a shard for each partition of its topic that this broker leads.
type shardLeader interface {
	Lead(partition, epoch int32)
	Resign(partition, epoch int32)
}
