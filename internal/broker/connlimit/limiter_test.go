package connlimit

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/quota"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

// A slowResolver responds only when the test lets it.
type slowResolver struct {
	requested []string
	responses chan netip.Addr
}

func (r *slowResolver) lookup(ctx context.Context, _, host string) ([]netip.Addr, error) {
	r.requested = append(r.requested, host)
	select {
	case addr, ok := <-r.responses:
		if !ok {
			return nil, errors.New("no such host")
		}
		return []netip.Addr{addr}, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func limitsConfig(t *testing.T, settings ...string) *config.Broker {
	t.Helper()
	c, _, err := config.Parse(nil, "", append([]string{"log.dirs=/data", "node.id=1"}, settings...))
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// A change of limits does not wait for DNS. Addresses apply immediately and host names once they are resolved. Lookups
// for an earlier configuration are discarded.
func TestLimitsDoNotWaitForDNS(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		resolver := &slowResolver{responses: make(chan netip.Addr)}
		var inForce atomic.Pointer[wire.ConnectionLimits]
		l := &Limiter{
			limit: func(now wire.ConnectionLimits) { inForce.Store(&now) }, lookupNetIP: resolver.lookup,
			logger: slog.New(slog.DiscardHandler), wake: make(chan struct{}, 1), quotas: new(quota.Manager),
		}
		ctx, cancel := context.WithCancel(t.Context())
		var ended sync.WaitGroup
		ended.Go(func() { l.run(ctx, nil) })
		defer ended.Wait()
		defer cancel()
		one, two := netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2")
		f := func(what string, perIP, ofOne, ofTwo int) {
			t.Helper()
			synctest.Wait()
			if limits := inForce.Load(); limits.PerIP != perIP || limits.Of[one] != ofOne || limits.Of[two] != ofTwo {
				t.Errorf("%s: %+v, want %d of any address, %d and %d of the two", what, *limits, perIP, ofOne, ofTwo)
			}
		}
		l.Set(limitsConfig(t, "max.connections.per.ip=9", "max.connections.per.ip.overrides=10.0.0.1:3,slow.example:4"))
		f("before the name is known", 9, 3, 0)
		l.Set(limitsConfig(t, "max.connections.per.ip=8", "max.connections.per.ip.overrides=10.0.0.1:3,slow.example:5"))
		f("changed meanwhile", 8, 3, 0)
		resolver.responses <- two // responds to the first lookup
		f("a stale lookup result", 8, 3, 0)
		resolver.responses <- two
		f("the name is known", 8, 3, 5)
		l.Set(limitsConfig(t, "max.connections.per.ip=7", "max.connections.per.ip.overrides=slow.example:6"))
		f("known from before", 7, 0, 6)
		time.Sleep(lookupTimeout + time.Second)
		f("the lookup times out", 7, 0, 0)
		if len(resolver.requested) != 3 {
			t.Errorf("looked up %v, but an address needs no lookup", resolver.requested)
		}
	})
}
