package coordinators

import (
	"context"
	"time"

	"github.com/gregor-kafka/gregor/internal/broker/budget"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/coordinator/marker"
	"github.com/gregor-kafka/gregor/internal/coordinator/txn"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/rpc"
	"github.com/gregor-kafka/gregor/internal/support/statebudget"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// makeTransactions creates the transaction coordinator, after the parts through which it writes markers and allocates
// producer IDs.
func (cs *Set) makeTransactions(c *config.Broker) {
	cs.Markers = marker.NewWriter(cs.opts.Replicas, cs.Groups, cs.opts.Env.Now, c.Milliseconds("request.timeout.ms"))
	cs.ProducerIDs = &rpc.ProducerIDAllocator{
		NodeID: cs.opts.NodeID, Controller: cs.opts.ProducerIDs, Metadata: cs.opts.Image, Timeout: rpc.ControllerWait(cs.opts.Mode.Clustered()), Logger: cs.opts.Logger,
	}
	sender := rpc.NewMarkerSender(rpc.MarkerOptions{
		NodeID: cs.opts.NodeID, Local: cs.Markers, Remote: cs.opts.Peers, Metadata: cs.opts.Quorum.Image, Changed: cs.opts.Peers.Changed, Logger: cs.opts.Logger,
		RecordOutcome: cs.opts.Deleted.RecordOutcome,
	})
	log := transactionLog{&coordinatorLog{
		replicas: cs.opts.Replicas,
		timeout:  func() time.Duration { return c.Milliseconds("request.timeout.ms") },
		loadBuffer: func() int {
			return budget.LoadBufferBytes(c, "transaction.state.log.load.buffer.size", cs.opts.Pools.Heap())
		},
		loads: &cs.opts.Pools.CoordinatorLoads,
	}}
	cs.Transactions = txn.New(txn.Options{
		Log:            log,
		Sync:           log.sync,
		Tail:           log.tail,
		HasPartition:   func(p topic.Partition) bool { return cs.opts.Quorum.Image().Partition(p) != nil },
		Partitions:     cs.partitionCount(topic.TransactionState),
		Level:          func() int16 { return cs.opts.Quorum.Image().Feature(metadata.TransactionVersion) },
		ReadsTags:      func() bool { return cs.opts.Quorum.Image().Feature(metadata.MetadataVersion) >= metadata.Level3_5IV2 },
		NewProducerID:  cs.ProducerIDs.Next,
		WriteMarkers:   sender.Send,
		MaxTimeout:     c.Milliseconds("transaction.max.timeout.ms"),
		Expiration:     c.Milliseconds("transactional.id.expiration.ms"),
		AbortGrace:     c.Milliseconds("transaction.abort.timed.out.transaction.cleanup.interval.ms") / 2,
		OverdueDelay:   c.Milliseconds("transaction.abort.timed.out.transaction.cleanup.interval.ms") / 10,
		ConcurrentWait: c.Milliseconds("add.partitions.to.txn.retry.backoff.max.ms"),
		MaxBatch:       cs.maxMessageBytes(topic.TransactionState),
		Frozen:         cs.opts.ReadOnly,
		Memory:         cs.opts.Pools.State.Account(statebudget.TransactionalIDs),
		Holds:          cs.opts.Holds,
		Logger:         cs.opts.Logger,
	})
	cs.opts.Started.OnStop("transaction coordinator", func(context.Context) error {
		cs.Transactions.Close()
		sender.Close()
		return nil
	})
	resolver := &marker.Resolver{Writer: cs.Markers, Metadata: cs.opts.Quorum.Image, Inquire: cs.inquire, Logger: cs.opts.Logger}
	cs.opts.Started.Background("unconfirmed transactions", resolver.Run)
}

// inquire implements marker.Resolver.Inquire.
func (cs *Set) inquire(ctx context.Context, broker int32, q *txn.Inquiry) ([]txn.Status, error) {
	if broker == cs.opts.NodeID {
		return cs.Transactions.Inquire(ctx, q), nil
	}
	return cs.opts.Peers.InquireTransactions(ctx, broker, q)
}

// transactionLog is the coordinatorLog of __transaction_state.
type transactionLog struct{ *coordinatorLog }

// sync implements txn.Options.Sync.
func (l transactionLog) sync(ctx context.Context, index int32) error {
	partition, err := l.replicas.Partition(topic.Partition{Topic: topic.TransactionState, Partition: index})
	if err != nil {
		return err
	}
	return partition.Sync(ctx, time.Now().Add(l.timeout()))
}

// tail implements txn.Options.Tail.
func (l transactionLog) tail(index int32) txn.Tail {
	_, log, err := l.open(topic.Partition{Topic: topic.TransactionState, Partition: index})
	if err != nil {
		return txn.Tail{} // the shard fails to load
	}
	return txn.Tail{RecoveredEnd: log.RecoveredEnd(), GapEnd: log.LastGapEnd()}
}
