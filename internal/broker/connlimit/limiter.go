package connlimit

import (
	"context"
	"log/slog"
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/broker/component"
	"github.com/gregor-kafka/gregor/internal/broker/hostenv"
	"github.com/gregor-kafka/gregor/internal/broker/settings"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/quota"
)

// lookupTimeout limits one round of DNS lookups.
const lookupTimeout = 5 * time.Second

// retryInterval is the time between two rounds while DNS fails.
const retryInterval = 30 * time.Second

// A Limiter applies connection limits. Changes arrive on the goroutine that applies metadata, which must not
// wait for DNS. Host names are therefore resolved on a separate goroutine, and a host keeps its previous addresses
// until that has finished.
type Limiter struct {
	limit       func(wire.ConnectionLimits)
	lookupNetIP func(ctx context.Context, network, host string) ([]netip.Addr, error)
	descriptors int
	quotas      *quota.Manager
	logger      *slog.Logger

	wake chan struct{} // capacity 1

	// mu guards the current limits. It is not held during a lookup.
	mu struct {
		sync.Mutex
		config *config.Broker
		addrs  map[string][]netip.Addr // by host name
		limits wire.ConnectionLimits   // as last applied
	}
}

// New returns a Limiter for a server that may use so many file descriptors. It has no limits until Set is called.
func New(server *wire.Server, network hostenv.Network, descriptors int, quotas *quota.Manager, logger *slog.Logger) *Limiter {
	return &Limiter{limit: server.Limit, lookupNetIP: network.LookupNetIP, descriptors: descriptors, quotas: quotas, logger: logger, wake: make(chan struct{}, 1)}
}

// Start applies the initial limits. It waits for the first lookups, because no client is served yet.
func (l *Limiter) Start(c *config.Broker, started *component.Stack) {
	l.Set(c)
	<-l.wake
	retry := l.resolve(context.Background())
	started.Background("connection limiter", func(ctx context.Context) { l.run(ctx, retry) })
}

// Differ reports whether two configurations have different limits.
func Differ(a, b *config.Broker) bool {
	return !reflect.DeepEqual(limitsOf(a), limitsOf(b)) || !maps.Equal(a.ConnectionOverrides(), b.ConnectionOverrides())
}

// limitsOf returns the limits that do not depend on individual hosts.
func limitsOf(c *config.Broker) wire.ConnectionLimits {
	limits := wire.ConnectionLimits{
		All: c.Int("max.connections"), PerIP: c.Int("max.connections.per.ip"), Windows: settings.QuotaWindows(c),
		Of: map[netip.Addr]int{}, OfListener: map[string]int{}, Rates: map[string]int{},
	}
	take := func(into map[string]int, name, key string) {
		if c.IsSet(key) {
			into[name] = c.Int(key)
		}
	}
	take(limits.Rates, wire.AllListeners, "max.connection.creation.rate")
	listeners, _ := c.Listeners() // validated at startup
	listeners = slices.DeleteFunc(listeners, func(l config.Listener) bool { return l.Controller && c.IsBroker() })
	for _, l := range listeners {
		take(limits.OfListener, l.Name, c.Channel(l.Name).FullName("max.connections"))
		take(limits.Rates, l.Name, c.Channel(l.Name).FullName("max.connection.creation.rate"))
		if l.Name != listeners[0].Name && c.IsBroker() {
			limits.Protected = c.InterBrokerListener()
		}
	}
	return limits
}

// Set applies the limits of a configuration with the addresses known so far, and schedules new lookups.
func (l *Limiter) Set(c *config.Broker) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.config = c
	l.applyLocked()
	l.ScheduleLookup()
}

// ScheduleLookup makes the goroutine resolve the host names again.
func (l *Limiter) ScheduleLookup() { component.Signal(l.wake) }

func (l *Limiter) run(ctx context.Context, retry <-chan time.Time) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-l.wake:
		case <-retry:
		}
		retry = l.resolve(ctx)
	}
}

// resolve looks up the addresses of all hosts. A host that cannot be resolved loses its own limit. If DNS has
// failed, retry fires when it is time for the next attempt.
func (l *Limiter) resolve(ctx context.Context) (retry <-chan time.Time) {
	l.mu.Lock()
	c := l.mu.config
	l.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	found := map[string][]netip.Addr{}
	for _, host := range append(slices.Sorted(maps.Keys(c.ConnectionOverrides())), l.quotas.Hosts()...) {
		if _, err := netip.ParseAddr(host); err == nil {
			continue
		}
		addrs, err := l.lookupNetIP(ctx, "ip", host)
		if err != nil {
			l.logger.Warn("cannot resolve a host in max.connections.per.ip.overrides or in a quota; ignoring its limit", "host", host, "err", err)
		}
		if hostenv.IsDNSFailure(err) {
			retry = time.After(retryInterval)
		}
		found[host] = addrs
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.config == c { // otherwise another round is already scheduled
		l.mu.addrs = found
		l.applyLocked()
	}
	return retry
}

func (l *Limiter) applyLocked() {
	l.mu.limits = l.limitsLocked()
	l.limit(l.mu.limits)
}

func (l *Limiter) limitsLocked() wire.ConnectionLimits {
	c := l.mu.config
	limits, hosts := limitsOf(c), map[netip.Addr]string{}
	if c.IsBroker() { // connections between voters are not displaced, and quotas are cluster-wide
		limits.Descriptors = l.descriptors
		limits.Connect = func(addr netip.Addr) time.Duration { return l.quotas.Connect(addr, hosts[addr]) }
	}
	for _, host := range l.quotas.Hosts() {
		for _, addr := range l.addressesLocked(host) {
			hosts[addr.Unmap()] = host
		}
	}
	overrides := c.ConnectionOverrides()
	for _, host := range slices.Sorted(maps.Keys(overrides)) {
		for _, addr := range l.addressesLocked(host) {
			limits.Of[addr.Unmap()] = overrides[host]
		}
	}
	return limits
}

// addressesLocked returns the known addresses of a host.
func (l *Limiter) addressesLocked(host string) []netip.Addr {
	if addr, err := netip.ParseAddr(host); err == nil {
		return []netip.Addr{addr.WithZone("")}
	}
	return l.mu.addrs[host]
}

// Excludes reports whether the connection limit of an address is 0. For an invalid address, it reports whether that of
// any address is. A nil limiter, as at startup, excludes all.
func (l *Limiter) Excludes(addr netip.Addr) bool {
	if l == nil {
		return true
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	limits := &l.mu.limits
	if limit, ok := limits.Of[addr]; ok {
		return limit == 0
	}
	return limits.PerIP == 0 || !addr.IsValid() && slices.Contains(slices.Collect(maps.Values(limits.Of)), 0)
}
