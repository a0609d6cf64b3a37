package rpc

import (
	"context"
	"fmt"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/net/peer"
)

// connectionsPerAPI is the most connections that Peers opens to one broker for one API key. Each API has its own
// connections, because a verification may have to wait until a marker has been written.
const connectionsPerAPI = 16

// Peers sends the requests of transactions and share groups to other brokers, over connections that it opens on demand. Its methods may be called
// concurrently.
type Peers struct {
	options       func(broker int32) peer.Options
	verifications *batcher[int32, verification, verificationResult]

	// mu is not held while a connection is in use.
	//
	// Invariant: each broker in unfenced is unfenced in image, with the broker epoch of its period. A period's pools
	// change only under mu, and only while the period is in unfenced.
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
	epoch int64                // the broker epoch
	pools map[int16]*peer.Pool // by API key
}

// NewPeers returns a Peers that connects to each broker with the given options. Requests fail until SetImage is called.
func NewPeers(options func(broker int32) peer.Options) *Peers {
	p := &Peers{options: options}
	p.verifications = newBatcher(p.sendVerifications, distinct(describeVerification))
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
			for _, pool := range period.pools {
				pool.Close()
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
	pool, unfenced, err := p.pool(broker, req.Key())
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(unfenced, cancel)()
	return pool.Request(ctx, req, max)
}

// pool returns the connections for a broker and an API key, and a context that is canceled when the broker is fenced.
func (p *Peers) pool(broker int32, api int16) (_ *peer.Pool, unfenced context.Context, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !isUnfenced(p.mu.image, broker) {
		return nil, nil, fmt.Errorf("broker %d is fenced or not registered", broker)
	}
	period := p.mu.unfenced[broker]
	if period == nil {
		period = &unfencedPeriod{epoch: p.mu.image.Broker(broker).Epoch, pools: map[int16]*peer.Pool{}}
		period.ctx, period.end = context.WithCancel(context.Background())
		p.mu.unfenced[broker] = period
	}
	if period.pools[api] == nil {
		period.pools[api] = peer.NewPool(p.options(broker), connectionsPerAPI)
	}
	return period.pools[api], period.ctx, nil
}

// Close closes all connections. It must be called after the last request.
func (p *Peers) Close() {
	p.SetImage(nil)
	p.verifications.close()
	p.closing.Wait()
}
