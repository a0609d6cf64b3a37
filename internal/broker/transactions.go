package broker

import (
	"context"
	"fmt"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/coordinator/marker"
	"github.com/gregor-kafka/gregor/internal/coordinator/txn"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/peer"
	"github.com/gregor-kafka/gregor/internal/rpc"
	"github.com/gregor-kafka/gregor/internal/topic"
)

// makePeers prepares the connections through which coordinators and partition leaders reach each other.
func (b *Broker) makePeers(c *config.Broker) {
	b.peers = rpc.NewPeers(func(id int32) peer.Options {
		return peer.Options{
			Dial: b.dialBroker(c, id), Expect: peer.Identity{ClusterID: b.logs.ClusterID(), NodeID: id}, Verify: b.verifyPeer,
			ClientID: fmt.Sprintf("broker-%d-transactions", b.logs.NodeID()), Timeout: c.Milliseconds("request.timeout.ms"),
		}
	})
	b.quorum.Subscribe(func(img *metadata.Image, _ *metadata.Delta) { b.peers.SetImage(img) })
	b.onStop("connections to coordinators", func(context.Context) error {
		b.peers.Close()
		return nil
	})
}

// makeTransactions creates the transaction coordinator, after the parts through which it writes markers and allocates
// producer IDs.
func (b *Broker) makeTransactions(c *config.Broker) {
	b.markers = marker.NewWriter(b.replicas, b.groups, b.env.Now, c.Milliseconds("request.timeout.ms"))
	b.producerIDs = &rpc.ProducerIDAllocator{
		NodeID: b.logs.NodeID(), Controller: unusedProducerIDs{b}, Metadata: b.image, Timeout: rpc.ControllerWait(b.mode.Clustered()), Logger: b.logger,
	}
	sender := &rpc.MarkerSender{NodeID: b.logs.NodeID(), Local: b.markers, Remote: b.peers, Metadata: b.quorum.Image, Changed: b.peers.Changed, Logger: b.logger}
	b.transactions = txn.New(txn.Options{
		Log: &coordinatorLog{
			replicas:   b.replicas,
			timeout:    func() time.Duration { return c.Milliseconds("request.timeout.ms") },
			loadBuffer: func() int { return loadBufferBytes(c, "transaction.state.log.load.buffer.size", b.env.Memory()) },
			loads:      &b.pools.coordinatorLoads,
		},
		Partitions:     b.partitionCount(topic.TransactionState),
		Level:          func() int16 { return b.quorum.Image().Feature(metadata.TransactionVersion) },
		ReadsTags:      func() bool { return b.quorum.Image().Feature(metadata.MetadataVersion) >= metadata.Level3_5IV2 },
		NewProducerID:  b.producerIDs.Next,
		WriteMarkers:   sender.Send,
		MaxTimeout:     c.Milliseconds("transaction.max.timeout.ms"),
		Expiration:     c.Milliseconds("transactional.id.expiration.ms"),
		OverdueDelay:   c.Milliseconds("transaction.abort.timed.out.transaction.cleanup.interval.ms") / 10,
		ConcurrentWait: c.Milliseconds("add.partitions.to.txn.retry.backoff.max.ms"),
		MaxBatch:       b.maxMessageBytes(topic.TransactionState),
		Logger:         b.logger,
	})
	b.onStop("transaction coordinator", func(context.Context) error {
		b.transactions.Close()
		return nil
	})
}
