package telemetry

import (
	"bytes"
	"log/slog"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/metrics"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// The encoders use the field numbers of metrics.proto as literals, so that they check the decoder's constants.

func message(number protowire.Number, parts ...[]byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(nil, number, protowire.BytesType), slices.Concat(parts...))
}

func varint(number protowire.Number, n uint64) []byte {
	return protowire.AppendVarint(protowire.AppendTag(nil, number, protowire.VarintType), n)
}

func fixed(number protowire.Number, n uint64) []byte {
	return protowire.AppendFixed64(protowire.AppendTag(nil, number, protowire.Fixed64Type), n)
}

func attributes(number protowire.Number, pairs ...string) (b []byte) {
	for pair := range slices.Chunk(pairs, 2) {
		b = append(b, message(number, message(1, []byte(pair[0])), message(2, message(1, []byte(pair[1]))))...)
	}
	return b
}

func numberPoint(v float64, labels ...string) []byte {
	return message(1, fixed(4, math.Float64bits(v)), attributes(7, labels...))
}

func gauge(name string, v float64, labels ...string) []byte {
	return message(2, message(1, []byte(name)), message(5, numberPoint(v, labels...)))
}

const delta, cumulative = 1, 2

func sum(name string, temporality, monotonic uint64, v float64) []byte {
	return message(2, message(1, []byte(name)), message(7, numberPoint(v), varint(2, temporality), varint(3, monotonic)))
}

func histogram(name string, temporality uint64, total float64, bounds []float64, counts ...uint64) []byte {
	var packed, unpacked []byte
	for _, n := range counts {
		packed = protowire.AppendFixed64(packed, n)
	}
	for _, bound := range bounds {
		unpacked = append(unpacked, fixed(7, math.Float64bits(bound))...)
	}
	return message(2, message(1, []byte(name)), message(9, message(1, fixed(5, math.Float64bits(total)), message(6, packed), unpacked), varint(2, temporality)))
}

func payload(list ...[]byte) []byte { return message(1, message(2, list...)) }

const testInterval = 30 * time.Second

// A fixture is a Receiver with a clock that the test advances, and one subscription to all metrics.
type fixture struct {
	*Receiver
	t     testing.TB
	clock time.Time
}

func newFixture(t testing.TB, change func(*Limits)) *fixture {
	limits := Limits{PushBytes: 1 << 16, DecompressedBytes: 1 << 20, Clients: 10, Names: 100, Series: 100, ClientSeries: 50, Labels: 4, LabelBytes: 20, Retention: time.Minute}
	if change != nil {
		change(&limits)
	}
	f := &fixture{t: t, clock: time.Unix(1e9, 0)}
	f.Receiver = NewReceiver(limits, func() *metadata.Image { return new(metadata.Image) }, func() time.Time { return f.clock }, slog.New(slog.DiscardHandler))
	f.subscribe(allMetrics)
	return f
}

func (f *fixture) subscribe(prefixes ...string) {
	f.rules.configs, f.rules.rules = map[string]map[string]string{"s": nil}, []rule{{metrics: prefixes, interval: testInterval}}
}

func client(n byte) Client { return Client{Instance: uuid.UUID{n}, ID: "c", Principal: "User:alice"} }

// send pushes with the client's current subscription ID, unless p has one.
func (f *fixture) send(c Client, p Push) error {
	if p.SubscriptionID == 0 {
		p.SubscriptionID = f.subscriptionOf(&c).ID
	}
	return f.Push(f.t.Context(), c, p)
}

// push lets one interval pass, and pushes metrics for a client.
func (f *fixture) push(n byte, list ...[]byte) {
	f.t.Helper()
	f.clock = f.clock.Add(testInterval)
	if err := f.send(client(n), Push{Metrics: payload(list...)}); err != nil {
		f.t.Fatal(err)
	}
}

// page returns the samples of a scrape, without the prefix and the labels of client 1. It checks that Prometheus can parse
// the page, that no series is repeated, and that the number of series is the one that the limits are applied to.
func (f *fixture) page() (samples []string) {
	f.t.Helper()
	var text bytes.Buffer
	s, w := f.Snapshot(), metrics.NewWriter(&text)
	s.WriteSeries(w)
	w.Flush()
	parser := expfmt.NewTextParser(model.LegacyValidation)
	if _, err := parser.TextToMetricFamilies(bytes.NewReader(text.Bytes())); err != nil {
		f.t.Fatalf("%v in\n%s", err, &text)
	}
	seen := map[string]bool{}
	for line := range strings.Lines(text.String()) {
		if line[0] == '#' {
			continue
		}
		key := line[:strings.LastIndexByte(line, ' ')]
		if seen[key] || !strings.HasPrefix(line, Prefix) {
			f.t.Fatalf("%s is repeated or has no prefix in\n%s", key, &text)
		}
		seen[key] = true
		own := `client_id="c",client_instance_id="` + client(1).Instance.String() + `"`
		samples = append(samples, strings.NewReplacer(own+",", "", "{"+own+"}", "", "\n", "").Replace(line[len(Prefix):]))
	}
	if len(samples) != s.Series || s.Series > f.limits.Series {
		f.t.Fatalf("%d series are counted in\n%s", s.Series, &text)
	}
	return samples
}

func (f *fixture) expect(want ...string) {
	f.t.Helper()
	if got := f.page(); !slices.Equal(got, want) {
		f.t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func (f *fixture) expectDropped(want [reasonCount]int64) {
	f.t.Helper()
	if got := f.Snapshot().Dropped; got != want {
		f.t.Errorf("dropped for %v: got %v, want %v", Reasons(), got, want)
	}
}
