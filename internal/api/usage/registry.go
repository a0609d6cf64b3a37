package usage

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/support/metrics"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

const (
	// Retention is how long a client is remembered after its last request.
	Retention = 7 * 24 * time.Hour

	// DefaultMemory is the limit of a broker without a heap limit.
	DefaultMemory = 16 << 20

	// Upper bounds of the memory of a client and of one of its topics, including their map entries but not their texts.
	clientBytes = 640
	topicBytes  = 160

	// evictedPart is the part of the limit that one eviction frees, so that its sorting is rare.
	evictedPart = 4
)

// An Identity is what the connections of one client have in common.
type Identity struct {
	Principal       security.Principal
	Addr            netip.Addr
	ClientID        string
	Software        string
	SoftwareVersion string
}

func (id *Identity) bytes() int64 {
	return int64(clientBytes + len(id.Principal) + len(id.ClientID) + len(id.Software) + len(id.SoftwareVersion))
}

// A Registry holds the clients of a broker. Its methods may be called concurrently.
type Registry struct {
	limit int64
	began metrics.Stopwatch // all other times are durations since then
	bytes atomic.Int64      // the sum of client.bytes

	mu struct {
		sync.Mutex
		clients   map[Identity]*client
		forgotten int64
	}
}

// NewRegistry returns a Registry that uses about limit bytes at most.
func NewRegistry(limit int64) *Registry {
	r := &Registry{limit: limit, began: metrics.StartStopwatch()}
	r.mu.clients = map[Identity]*client{}
	return r
}

// connect counts a connection of a client, which it adds if that is necessary.
func (r *Registry) connect(id Identity, now time.Duration) *client {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.evictLocked(now)
	c := r.mu.clients[id]
	if c == nil {
		id.ClientID = strings.Clone(id.ClientID) // it may be the beginning of a long text
		c = &client{id: id}
		c.mu.bytes = id.bytes()
		r.mu.clients[id] = c
		r.bytes.Add(c.mu.bytes)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.connections++
	c.mu.lastSeen = now
	return c
}

// grow counts memory that a client has taken. The caller must hold no lock.
func (r *Registry) grow(bytes int64, now time.Duration) {
	if r.bytes.Add(bytes) > r.limit {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.evictLocked(now)
	}
}

// A candidate is what an eviction knows about a client.
type candidate struct {
	*client
	worth    int // 2 for having used a topic, plus 1 for being connected
	rank     int // among the clients of its user and address, from 0
	lastSeen time.Duration
}

// keepOrder sorts the clients to keep first. The rank makes an application that invents client IDs displace its own
// entries, and not those of other users or machines.
func keepOrder(a, b candidate) int {
	return cmp.Or(cmp.Compare(b.worth, a.worth), cmp.Compare(a.rank, b.rank), cmp.Compare(b.lastSeen, a.lastSeen))
}

// evictLocked drops clients if the memory is over its limit.
func (r *Registry) evictLocked(now time.Duration) {
	if r.bytes.Load() <= r.limit {
		return
	}
	r.expireLocked(now)
	list := make([]candidate, 0, len(r.mu.clients))
	for _, c := range r.mu.clients {
		list = append(list, c.candidate())
	}
	slices.SortFunc(list, keepOrder)
	ranks := map[Identity]int{}
	for i := range list {
		owner := Identity{Principal: list[i].id.Principal, Addr: list[i].id.Addr}
		list[i].rank = ranks[owner]
		ranks[owner]++
	}
	slices.SortFunc(list, keepOrder)
	for _, c := range slices.Backward(list) {
		if r.bytes.Load() <= r.limit-r.limit/evictedPart {
			break
		}
		r.dropLocked(c.client)
		r.mu.forgotten++
	}
}

func (r *Registry) expireLocked(now time.Duration) {
	for _, c := range r.mu.clients {
		if c.isExpired(now) {
			r.dropLocked(c)
		}
	}
}

func (r *Registry) dropLocked(c *client) {
	delete(r.mu.clients, c.id)
	r.bytes.Add(-c.drop())
}

// List returns the clients that match a filter, with the topics for which visible returns true. A filter by a topic
// leaves out the clients' other topics.
func (r *Registry) List(f extension.ClientFilter, wallClock time.Time, visible func(topic string) bool) extension.ClientList {
	t := clock{now: r.began.Elapsed(), wall: wallClock}
	r.mu.Lock()
	r.expireLocked(t.now)
	clients := slices.Collect(maps.Values(r.mu.clients))
	list := extension.ClientList{Since: t.at(max(0, t.now-Retention)), Forgotten: r.mu.forgotten}
	r.mu.Unlock()

	// With a filter, Denied must not tell whether a hidden topic is in use.
	list.Denied = f.Topic != "" && !visible(f.Topic)
	isLeftOut := func(u extension.TopicUse) bool {
		if f.Topic != "" && u.Topic != f.Topic {
			return true
		}
		isHidden := !visible(u.Topic)
		list.Denied = list.Denied || isHidden
		return isHidden
	}
	for _, c := range clients {
		if f.Principal != "" && f.Principal != string(c.id.Principal) {
			continue
		}
		d := c.describe(t)
		d.Writes = slices.DeleteFunc(d.Writes, isLeftOut)
		d.Reads = slices.DeleteFunc(d.Reads, isLeftOut)
		if f.Topic == "" || len(d.Writes)+len(d.Reads) > 0 {
			list.Clients = append(list.Clients, d)
		}
	}
	return list
}

// Bytes returns an upper bound of the memory in use, and of that of a list.
func (r *Registry) Bytes() int64 { return r.bytes.Load() }

// A clock converts the times of requests to the wall clock.
type clock struct {
	now  time.Duration
	wall time.Time
}

func (c clock) at(t time.Duration) time.Time {
	return c.wall.Add(t - c.now).UTC().Truncate(time.Second)
}
