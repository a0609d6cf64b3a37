package broker

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/coordinator/txn"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/peer"
	"github.com/gregor-kafka/gregor/internal/topic"
)

// makeTransactions makes the transaction coordinator. It may load before clients are served, and sends markers from then on.
func (b *Broker) makeTransactions(c *config.Broker) {
	b.serving = make(chan struct{})
	b.peers = &peers{pools: map[poolKey]chan *peer.Client{}, image: b.quorum.Image, connect: func(id int32) *peer.Client {
		return peer.New(peer.Options{
			Dial: b.dialBroker(c, id), ClientID: fmt.Sprintf("broker-%d-transactions", b.logs.NodeID()), Timeout: c.Milliseconds("request.timeout.ms"),
		})
	}}
	b.transactions = txn.New(txn.Options{
		Log: &coordinatorLog{
			replicas: b.replicas, logger: b.logger,
			timeout:    func() time.Duration { return c.Milliseconds("request.timeout.ms") },
			loadBuffer: func() int { return c.Int("transaction.state.log.load.buffer.size") },
		},
		Partitions: b.partitionCount(topic.TransactionState),
		Level:      func() int16 { return b.quorum.Image().Feature(metadata.TransactionVersion) },
		ReadsTags:  func() bool { return b.quorum.Image().Feature(metadata.MetadataVersion) >= metadata.Level3_5IV2 },
		NewID:      func(ctx context.Context) (int64, error) { return b.api.NewProducerID(ctx) },
		Mark: func(ctx context.Context, m coordinator.Marker, partitions []topic.Partition) {
			select {
			case <-b.serving:
				b.api.SendMarkers(ctx, m, partitions)
			case <-ctx.Done():
			}
		},
		MaxTimeout: c.Milliseconds("transaction.max.timeout.ms"),
		Expiration: c.Milliseconds("transactional.id.expiration.ms"),
		Grace:      c.Milliseconds("transaction.abort.timed.out.transaction.cleanup.interval.ms") / 10,
		Patience:   c.Milliseconds("add.partitions.to.txn.retry.backoff.max.ms"),
		MaxBatch:   b.maxMessageBytes(topic.TransactionState),
		Logger:     b.logger,
	})
	b.onStop("transactions", func(context.Context) error {
		b.transactions.Close()
		b.peers.close()
		return nil
	})
}

// peers are connections to other brokers, made when they are needed. (api.Peers)
type peers struct {
	connect func(id int32) *peer.Client
	image   func() *metadata.Image

	mu    sync.Mutex
	pools map[poolKey]chan *peer.Client // those that are not in use
	all   []*peer.Client
}

// Each kind of request has its own connections: a verification may wait for a marker.
type poolKey struct {
	broker int32
	api    int16
}

const (
	poolSize   = 8
	fenceCheck = 250 * time.Millisecond // how often a request that waits looks whether its broker is still in service
)

func (p *peers) Request(ctx context.Context, broker int32, req kmsg.Request, max int16) (kmsg.Response, error) {
	if !p.serves(broker) {
		return nil, fmt.Errorf("broker %d is not in service", broker)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer time.AfterFunc(fenceCheck, func() { p.watch(ctx, broker); cancel() }).Stop()
	pool := p.pool(poolKey{broker, req.Key()})
	select {
	case c := <-pool:
		defer func() { pool <- c }()
		return c.Request(ctx, req, max)
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (p *peers) serves(id int32) bool {
	b := p.image().Broker(id)
	return b != nil && !b.Fenced
}

// watch returns when a broker is fenced, or ctx ends.
func (p *peers) watch(ctx context.Context, broker int32) {
	for ctx.Err() == nil && p.serves(broker) {
		select {
		case <-time.After(fenceCheck):
		case <-ctx.Done():
		}
	}
}

func (p *peers) pool(key poolKey) chan *peer.Client {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.pools[key] == nil {
		p.pools[key] = make(chan *peer.Client, poolSize)
		for range poolSize {
			c := p.connect(key.broker)
			p.pools[key] <- c
			p.all = append(p.all, c)
		}
	}
	return p.pools[key]
}

// close follows the last request.
func (p *peers) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range p.all {
		c.Close()
	}
}
