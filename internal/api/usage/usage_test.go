package usage

import (
	"fmt"
	"math"
	"net/netip"
	"runtime"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/support/metrics"
	"github.com/gregor-kafka/gregor/internal/support/security"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/testsize"
)

func identity(user, clientID string) *Identity {
	return &Identity{Principal: security.User(user), Addr: netip.MustParseAddr("10.0.0.1"), ClientID: clientID, Software: "apache-kafka-java", SoftwareVersion: "4.4.0"}
}

func list(r *Registry, f extension.ClientFilter) extension.ClientList {
	return r.List(f, time.Now(), func(topic string) bool { return topic != "hidden" })
}

func TestClientIsRememberedForAWeek(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r, began := NewRegistry(DefaultMemory), time.Now()
		var a, b Connection
		for range 150 {
			time.Sleep(time.Second)
			for _, c := range []*Connection{&a, &b} {
				c.Begin(r, identity("shop", "web"), metrics.StartStopwatch())
				c.Use(Write, "orders", 500)
				c.Use(Read, "hidden", 1)
			}
		}
		last := time.Now()
		f := func(connections int, rate float64) {
			t.Helper()
			l := list(r, extension.ClientFilter{Topic: "orders", Principal: "User:shop"})
			if len(l.Clients) != 1 || !l.Since.Equal(began) {
				t.Fatalf("got %+v, want one client since %v", l, began)
			}
			c := l.Clients[0]
			if c.Connections != connections || !c.LastSeen.Equal(last) || len(c.Reads) > 0 || math.Abs(c.Writes[0].BytesPerSecond-rate) > 20 {
				t.Errorf("got %+v, want %d connections and %v bytes a second", c, connections, rate)
			}
		}
		f(2, 1000)
		for _, other := range []extension.ClientFilter{{Topic: "hidden"}, {Topic: "other"}, {Principal: "User:other"}} {
			if l := list(r, other); len(l.Clients) > 0 {
				t.Errorf("%+v selects %+v", other, l)
			}
		}
		a.Close()
		b.Close()
		time.Sleep(2 * time.Minute)
		f(0, 0)
		time.Sleep(Retention)
		if l := list(r, extension.ClientFilter{}); len(l.Clients) > 0 || r.Bytes() != 0 || !l.Since.Equal(time.Now().Add(-Retention)) {
			t.Errorf("after a week: got %+v in %d bytes", l, r.Bytes())
		}
	})
}

func liveHeap() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

func TestFloodOfClientIDs(t *testing.T) {
	const limit = 1 << 20
	before, r := liveHeap(), NewRegistry(limit)
	var gone, steady, flood Connection
	gone.Begin(r, identity("nightly", "job"), metrics.StartStopwatch())
	gone.Use(Read, "orders", 1)
	gone.Close()
	steady.Begin(r, identity("flood", "steady"), metrics.StartStopwatch())
	steady.Use(Write, "orders", 1)
	for i := range testsize.Of(100_000, 1_000_000) {
		flood.Begin(r, identity("flood", fmt.Sprint("producer-", i)), metrics.StartStopwatch())
		flood.Use(Write, "other", 1)
		flood.Use(Read, "other", 1)
		if i%10_007 == 0 && liveHeap()-before > limit {
			t.Fatalf("%d client IDs take %d bytes, want at most %d", i, liveHeap()-before, limit)
		}
	}
	if l := list(r, extension.ClientFilter{Topic: "orders"}); len(l.Clients) != 2 || l.Forgotten == 0 {
		t.Errorf("got %+v, want the two other clients, and the number of forgotten ones", l)
	}
}

func TestDroppedClientReturnsWithItsNextRequest(t *testing.T) {
	r := NewRegistry(10_000)
	var c Connection
	c.Begin(r, identity("mirror", "m"), metrics.StartStopwatch())
	for i := range 1000 {
		c.Use(Read, fmt.Sprint("topic-", i), 1)
	}
	c.Begin(r, identity("mirror", "m"), metrics.StartStopwatch())
	c.Use(Read, "orders", 1)
	if l := list(r, extension.ClientFilter{}); len(l.Clients) != 1 || l.Clients[0].Connections != 1 || len(l.Clients[0].Reads) != 1 || l.Forgotten != 1 {
		t.Errorf("got %+v", l)
	}
}

func BenchmarkRequest(b *testing.B) {
	r, id, now := NewRegistry(DefaultMemory), identity("shop", "producer-1"), metrics.StartStopwatch()
	var c Connection
	for b.Loop() {
		c.Begin(r, id, now)
		c.Use(Write, "orders", 100)
	}
}
