package rpc

import (
	"context"
	"fmt"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/peer"
)

// connectionsPerAPI is the most connections that Peers opens to one broker for one API key. Each API has its own
// connections, because a verification may have to wait until a marker has been written.
const connectionsPerAPI = 8

// Peers sends the requests of transactions and share groups to other brokers, over connections that it opens on demand. Its methods may be called
// concurrently.
type Peers struct {
	options func(broker int32) peer.Options

	// mu is not held while a connection is in use.
	//
	// Invariant: each broker in unfenced is unfenced in image, with the broker epoch of its period. A period's idle and
	// all change only under mu, and only while the period is in unfenced.
	mu struct {
		sync.Mutex
		image    *metadata.Image
		unfenced map[int32]*unfencedPeriod
		changed  chan struct{} // closed by the next SetImage; nil if no caller of Changed is waiting
	}
	closing sync.WaitGroup // the connections of periods that have ended
}

// An unfencedPeriod has a context that is canceled when its broker is fenced, is unregistered or has restarted. Its
// connections end with it, because the broker may return at another IP address, and its old one may never respond.
type unfencedPeriod struct {
	ctx   context.Context
	end   context.CancelFunc
	epoch int64                       // the broker epoch
	idle  map[int16]chan *peer.Client // by API key
	all   []*peer.Client
}

// NewPeers returns a Peers that connects to each broker with the given options. Requests fail until SetImage is called.
func NewPeers(options func(broker int32) peer.Options) *Peers {
	p := &Peers{options: options}
	p.mu.unfenced = map[int32]*unfencedPeriod{}
	return p
}

// SetImage must be called after every metadata change. It cancels the requests to brokers that are now fenced, because such
// a broker may never respond, and its partitions have new leaders.
func (p *Peers) SetImage(img *metadata.Image) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.image = img
	if p.mu.changed != nil {
		close(p.mu.changed)
		p.mu.changed = nil
	}
	for id, period := range p.mu.unfenced {
		if isUnfenced(img, id) && img.Broker(id).Epoch == period.epoch {
			continue
		}
		period.end()
		delete(p.mu.unfenced, id)
		p.closing.Go(func() {
			for _, c := range period.all {
				c.Close()
			}
		})
	}
}

// Changed returns a channel that the next SetImage closes.
func (p *Peers) Changed() <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mu.changed == nil {
		p.mu.changed = make(chan struct{})
	}
	return p.mu.changed
}

func isUnfenced(img *metadata.Image, id int32) bool {
	if img == nil {
		return false
	}
	b := img.Broker(id)
	return b != nil && !b.Fenced
}

// Request sends req to a broker once, in the highest version up to max that the broker supports.
func (p *Peers) Request(ctx context.Context, broker int32, req kmsg.Request, max int16) (kmsg.Response, error) {
	idle, unfenced, err := p.pool(broker, req.Key())
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(unfenced, cancel)()
	select {
	case c := <-idle:
		defer func() { idle <- c }()
		return c.Request(ctx, req, max)
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// pool returns the idle clients for a broker and an API key, and a context that is canceled when the broker is fenced.
func (p *Peers) pool(broker int32, api int16) (idle chan *peer.Client, unfenced context.Context, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !isUnfenced(p.mu.image, broker) {
		return nil, nil, fmt.Errorf("broker %d is fenced or not registered", broker)
	}
	period := p.mu.unfenced[broker]
	if period == nil {
		period = &unfencedPeriod{epoch: p.mu.image.Broker(broker).Epoch, idle: map[int16]chan *peer.Client{}}
		period.ctx, period.end = context.WithCancel(context.Background())
		p.mu.unfenced[broker] = period
	}
	if period.idle[api] == nil {
		period.idle[api] = make(chan *peer.Client, connectionsPerAPI)
		for range connectionsPerAPI {
			c := peer.New(p.options(broker))
			period.idle[api] <- c
			period.all = append(period.all, c)
		}
	}
	return period.idle[api], period.ctx, nil
}

// Close closes all connections. It must be called after the last request.
func (p *Peers) Close() {
	p.SetImage(nil)
	p.closing.Wait()
}

// AddPartitionsVersion is the version of AddPartitionsToTxn that a partition leader sends to a transaction coordinator.
const AddPartitionsVersion = 5

// AddPartitionsToTxn asks the transaction coordinator on another broker to add partitions to a transaction, or to verify
// that they are part of it (KIP-890). It returns the result for each partition. (Kafka class AddPartitionsToTxnManager.)
func (p *Peers) AddPartitionsToTxn(ctx context.Context, coordinator int32, x kmsg.AddPartitionsToTxnRequestTransaction) ([]kmsg.AddPartitionsToTxnResponseTransactionTopic, error) {
	req := &kmsg.AddPartitionsToTxnRequest{Transactions: []kmsg.AddPartitionsToTxnRequestTransaction{x}}
	resp, err := p.Request(ctx, coordinator, req, AddPartitionsVersion)
	if err != nil {
		return nil, err
	}
	results := resp.(*kmsg.AddPartitionsToTxnResponse).Transactions
	if len(results) != 1 {
		return nil, errUnexpectedResponse
	}
	return results[0].Topics, nil
}
