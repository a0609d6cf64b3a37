package telemetry

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

func TestTypesAndTemporality(t *testing.T) {
	f := newFixture(t, nil)
	f.push(1, gauge("a.rate", 1.5, "node-id", "1"), gauge("gone", 1), sum("d.total", delta, 1, 2), sum("c", cumulative, 1, 2), sum("level", delta, 0, 5), sum("quiet", delta, 1, 7),
		histogram("h", delta, 3, []float64{0.5}, 1, 2))
	f.push(1, gauge("a.rate", 2.5, "node-id", "1"), sum("d.total", delta, 1, 3), sum("c", cumulative, 1, 3), sum("level", delta, 0, -7),
		histogram("h", delta, 4, []float64{0.5}, 10, 20))
	f.expect(`a_rate{node_id="1"} 2.5`, "c_total 3", "d_total 5",
		`h_histogram_bucket{le="0.5"} 11`, `h_histogram_bucket{le="+Inf"} 33`, "h_histogram_sum 7", "h_histogram_count 33", "level -2", "quiet_total 7")

	f = newFixture(t, nil)
	f.push(1, histogram("h", delta, 3, []float64{0.5}, 1, 2))
	f.push(1, histogram("h", delta, 1, nil, 4), // other buckets
		message(2, message(1, []byte("int")), message(5, message(1, fixed(6, math.MaxUint64), message(7, message(1, []byte("n")), message(2, varint(3, 7)))))),
		message(2, message(1, []byte("ended")), message(5, message(1, varint(8, 1)))),
		message(2, message(1, []byte("summary")), message(11, message(1, fixed(4, 2), fixed(5, math.Float64bits(9)), message(6, fixed(1, 0)), attributes(7, "k", "v")))))
	f.expect(`h_histogram_bucket{le="+Inf"} 4`, "h_histogram_sum 1", "h_histogram_count 4", `int{n="7"} -1`,
		`summary_histogram_bucket{k="v",le="+Inf"} 2`, `summary_histogram_sum{k="v"} 9`, `summary_histogram_count{k="v"} 2`)
}

func TestResourceAttributesAreLabels(t *testing.T) {
	f := newFixture(t, nil)
	data := message(1, message(2, gauge("g", 1, "topic", "t")), message(1, attributes(1, "group_id", "g", "group_member_id", "m", "topic", "overridden")))
	if err := f.send(client(1), Push{Metrics: data}); err != nil {
		t.Fatal(err)
	}
	f.expect(`g{group_id="g",topic="t"} 1`)
}

func hostileMetrics() [][]byte {
	return [][]byte{
		gauge("a 1\ngregor_ready", 0), gauge("b.c", 1), gauge("b-c", 2), gauge("b_c", 3, "empty", ""),
		gauge("k.total", 1), sum("k", delta, 1, 2), gauge("k.histogram.count", 3), histogram("k", cumulative, 0, nil, 0),
		gauge("l", 1, "__name__", "up", "client.instance.id", "other", "le", "1", "9", "x"),
		gauge("v", 1, "x", "\"}\n\\\xff\x1b"), gauge("w", 1, "x", "a"+strings.Repeat("é", 10)), gauge("w", 2, "x", "a"+strings.Repeat("é", 11)),
		gauge("", 1), gauge(strings.Repeat("n", 201), 1), sum("negative", delta, 1, -1), sum("nan", delta, 0, math.NaN()),
		histogram("order", delta, 0, []float64{2, 1}, 0, 0, 0), histogram("short", delta, 0, []float64{1}, 0), histogram("inf", delta, 0, []float64{math.Inf(1)}, 0, 0),
	}
}

func TestHostileTextStaysText(t *testing.T) {
	f := newFixture(t, nil)
	f.push(1, hostileMetrics()...)
	f.expect("a_1_gregor_ready 0", "b_c 1",
		`k_histogram_bucket{le="+Inf"} 0`, "k_histogram_sum 0", "k_histogram_count 0", "k_histogram_count_gauge 3", "k_total 2", "k_total_gauge 1",
		`l{attribute_9="x",attribute___name__="up",attribute_client_instance_id="other",attribute_le="1"} 1`,
		`v{x="\"}\\n\\\\xff\\x1b"} 1`, `w{x="aééééééééé"} 1`)
	f.expectDropped([reasonCount]int64{droppedDuplicate: 3, droppedInvalid: 7})
}

func TestLimits(t *testing.T) {
	f := newFixture(t, func(l *Limits) {
		l.Clients, l.Names, l.Series, l.ClientSeries, l.Labels, l.Retention = 2, 2, 4, 3, 1, time.Hour
	})
	f.push(1, gauge("a", 1, "x", "1", "y", "2"), gauge("a", 1), gauge("b", 1), gauge("c", 1), gauge("a", 1, "x", "1"), gauge("a", 1, "x", "2"))
	f.expectDropped([reasonCount]int64{droppedLabels: 1, droppedNames: 1, droppedClientSeries: 1})
	f.push(1, gauge("a", 2, "x", "2"), gauge("a", 2, "x", "1"), gauge("b", 2), gauge("a", 2)) // known series keep their place
	f.expect("a 2", `a{x="1"} 2`, "b 2")
	f.push(2, gauge("a", 1), gauge("b", 1))
	f.push(3, gauge("a", 1))
	f.expectDropped([reasonCount]int64{droppedLabels: 1, droppedNames: 1, droppedClientSeries: 2, droppedSeries: 1, droppedClients: 1})

	f.clock = f.clock.Add(time.Hour) // expiry frees every limit
	f.push(1, gauge("x", 1), gauge("y", 1))
	f.expect("x 1", "y 1")

	for i := range idleInstancesMax + 10 {
		f.Subscribe(Client{Instance: uuid.UUID{9, byte(i), byte(i >> 8)}})
	}
	f.expect("x 1", "y 1")
	if len(f.mu.instances) != idleInstancesMax+1 {
		t.Errorf("%d instances", len(f.mu.instances))
	}
}

func TestExpiry(t *testing.T) {
	f := newFixture(t, nil)
	f.push(1, gauge("silent", 1))
	f.clock = f.clock.Add(3*testInterval - 1)
	f.expect("silent 1")
	f.clock = f.clock.Add(1)
	f.expect()

	if err := f.send(client(1), Push{Terminating: true, Metrics: payload(gauge("last", 1))}); err != nil {
		t.Fatal(err)
	}
	f.clock = f.clock.Add(time.Minute - 1)
	if err := f.send(client(1), Push{}); !errors.Is(err, ErrInstance) {
		t.Errorf("after terminating: %v", err)
	}
	f.expect("last 1")
	f.clock = f.clock.Add(1)
	f.expect()
	if len(f.mu.instances)+len(f.mu.names)+f.mu.clients != 0 {
		t.Errorf("left: %+v", f.mu.store)
	}
}

func TestOnlySubscribedMetricsAreKept(t *testing.T) {
	f := newFixture(t, nil)
	f.push(1, sum("b", delta, 1, 1))
	f.subscribe("a.")
	f.push(1, gauge("a.x", 1), sum("b", delta, 1, 1))
	f.expect("a_x 1")
	f.expectDropped([reasonCount]int64{droppedUnsubscribed: 1})
	f.subscribe()
	f.push(1, gauge("a.x", 1))
	f.expect()
	if len(f.mu.instances) != 0 {
		t.Error("an instance is kept without a subscription")
	}
}

func TestRequestRules(t *testing.T) {
	f, c := newFixture(t, nil), client(1)
	subscribe := func() error { _, err := f.Subscribe(c); return err }
	later := func(p Push) error { f.clock = f.clock.Add(testInterval); return f.send(c, p) }
	is := func(got, want error) {
		t.Helper()
		if !errors.Is(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	}
	is(subscribe(), nil)
	is(subscribe(), ErrTooEarly)
	is(f.send(c, Push{}), nil) // the first push may come at any time
	is(f.send(c, Push{}), ErrTooEarly)
	is(later(Push{Compression: 5}), ErrCompression)
	is(subscribe(), nil)
	is(later(Push{SubscriptionID: 1}), ErrSubscription)
	is(subscribe(), nil)
	is(later(Push{Metrics: make([]byte, 1<<16+1)}), ErrTooLarge)
	is(later(Push{Metrics: payload(gauge("g", 1))[:9]}), ErrPayload)
	old := f.subscriptionOf(&c).ID
	f.subscribe("other")
	is(f.send(c, Push{SubscriptionID: old}), ErrSubscription)
	is(subscribe(), nil)
	is(f.send(Client{Instance: c.Instance, Principal: "User:bob"}, Push{Terminating: true}), ErrInstance)
	is(f.send(Client{}, Push{}), ErrInstance)
	is(f.send(c, Push{}), nil)
	is(f.send(c, Push{Terminating: true}), nil) // may be early
	if got := f.Snapshot().Pushes; got != [resultCount]int64{3, 2, 1, 2, 1, 1, 1} {
		t.Errorf("%v: got %v", Results(), got)
	}
}

// A client whose last push was rejected may send it again. Only a push that is admitted ends the instance.
func TestKAFKA20898(t *testing.T) {
	for _, rejected := range []Push{{SubscriptionID: 1}, {Compression: 5}, {Metrics: make([]byte, 1<<16+1)}} {
		f, c := newFixture(t, nil), client(1)
		rejected.Terminating = true
		if err := f.send(c, rejected); err == nil {
			t.Fatal("an invalid push was accepted")
		}
		if err := f.send(c, Push{Terminating: true}); err != nil {
			t.Errorf("the second attempt: %v", err)
		}
		if err := f.send(c, Push{Terminating: true}); !errors.Is(err, ErrInstance) {
			t.Errorf("a push after the last one: got %v, want %v", err, ErrInstance)
		}
	}
}

// A client does not get a subscription under an instance ID with which it cannot push.
func TestReservedInstanceID(t *testing.T) {
	f, c := newFixture(t, nil), Client{Instance: uuid.UUID{15: 1}}
	if _, err := f.Subscribe(c); !errors.Is(err, ErrInstance) {
		t.Errorf("Subscribe: got %v, want %v", err, ErrInstance)
	}
	if err := f.send(c, Push{}); !errors.Is(err, ErrInstance) {
		t.Errorf("Push: got %v, want %v", err, ErrInstance)
	}
}

func compressed(t testing.TB, codec kgo.CompressionCodec, data []byte) Push {
	compressor, err := kgo.DefaultCompressor(codec)
	if err != nil {
		t.Fatal(err)
	}
	out, used := compressor.Compress(new(bytes.Buffer), data)
	return Push{Compression: int8(used), Metrics: bytes.Clone(out)}
}

func codecs() []kgo.CompressionCodec {
	return []kgo.CompressionCodec{kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression()}
}

func TestCompression(t *testing.T) {
	data := append(payload(gauge("g", 1)), message(15, make([]byte, 600_000))...) // an unknown field
	for i, codec := range codecs() {
		p := compressed(t, codec, data)
		f := newFixture(t, func(l *Limits) { l.DecompressedBytes = len(data) })
		if err := f.send(client(1), p); err != nil || int(p.Compression) != i+1 {
			t.Errorf("codec %d: %v", p.Compression, err)
		}
		if err := f.send(client(2), Push{Compression: p.Compression, Metrics: p.Metrics[:len(p.Metrics)/2]}); !errors.Is(err, ErrPayload) {
			t.Errorf("codec %d, truncated: %v", p.Compression, err)
		}
		f.expect("g 1")
		f = newFixture(t, func(l *Limits) { l.DecompressedBytes = len(data) - 1 })
		if err := f.send(client(1), p); !errors.Is(err, ErrTooLarge) {
			t.Errorf("codec %d, over the limit: %v", p.Compression, err)
		}
	}
}

func TestMatching(t *testing.T) {
	c := Client{Instance: uuid.UUID{1}, ID: "orders-1", Software: "apache-kafka-java", Address: netip.MustParseAddrPort("[::1]:4000")}
	f := func(want string, subscriptions ...string) {
		t.Helper()
		var rules []rule
		for _, text := range subscriptions {
			parts := strings.Split(text, ";")
			if r, err := parseRule(map[string]string{"metrics": parts[0], "interval.ms": parts[1], "match": parts[2]}); err == nil {
				rules = append(rules, r)
			}
		}
		if s := subscriptionOf(rules, &c); fmt.Sprint(s.Metrics, s.Interval) != want {
			t.Errorf("%q: got %+v, want %s", subscriptions, s, want)
		}
	}
	f("[] 5m0s")
	f("[a b c] 1s", "b,a;2000;", "c, a;1000;")
	f("[*] 5m0s", "a;3600000;", "*;;")
	f("[] 5m0s", "a;100;client_id=orders") // the whole value must match
	f("[a] 100ms", "a;100;client_id=orders|orders-.*?, client_software_name = apache.*")
	f("[] 5m0s", "a;100;client_id=orders-1,client_source_port=1")
	f("[a] 100ms", "a;100;client_source_address=0:0:0:0:0:0:0:1,client_source_port=4000,client_instance_id="+c.Instance.String())
	f("[] 5m0s", "a;100;client_id=(?!x).*")
	c.ID = "team=billing"
	f("[a] 100ms", "a;100;client_id=team=billing")
}

// No pair of pushes makes the page unparsable, repeats a series or exceeds the limit; see fixture.page.
func FuzzPush(f *testing.F) {
	plain := payload(gauge("k", 1, "a", "b"), sum("s", delta, 1, 1), histogram("h", delta, 1, []float64{1}, 1, 2))
	f.Add(payload(hostileMetrics()...), plain, "c", int8(0))
	for _, codec := range codecs() {
		p := compressed(f, codec, plain)
		f.Add(plain, p.Metrics, "\xff\n", p.Compression)
	}
	f.Fuzz(func(t *testing.T, first, second []byte, id string, compression int8) {
		fx := newFixture(t, func(l *Limits) { l.Series = 30 })
		for _, n := range []byte{1, 2, 1} {
			for _, p := range []Push{{Metrics: first}, {Metrics: second, Compression: compression}} {
				fx.clock = fx.clock.Add(testInterval)
				_ = fx.send(Client{Instance: uuid.UUID{n}, ID: id}, p)
			}
			fx.page()
		}
	})
}
