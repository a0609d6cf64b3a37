package telemetry

import (
	"maps"
	"slices"
	"strconv"

	"github.com/gregor-kafka/gregor/internal/support/metrics"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// A Snapshot is the state of a Receiver at one time. Reading it takes no lock, so a slow scrape delays no client.
type Snapshot struct {
	Clients []ClientSeries // in the order of their instance IDs
	Series  int
	Pushes  [resultCount]int64 // see Results
	Dropped [reasonCount]int64 // see Reasons
}

// A ClientSeries is a client that has series. Its texts are valid label values.
type ClientSeries struct {
	*Client
	series []series
}

// Snapshot removes the expired clients, and returns the others.
func (r *Receiver) Snapshot() Snapshot {
	now := r.now()
	r.mu.Lock()
	r.mu.sweep(now)
	s := Snapshot{Series: r.mu.size, Pushes: r.mu.pushes, Dropped: r.mu.dropped}
	for _, in := range r.mu.instances {
		if in.client != nil {
			s.Clients = append(s.Clients, ClientSeries{in.client, in.series})
		}
	}
	r.mu.Unlock()
	slices.SortFunc(s.Clients, func(a, b ClientSeries) int { return uuid.Compare(a.Instance, b.Instance) })
	return s
}

// WriteSeries writes the metrics that the clients have pushed.
func (s *Snapshot) WriteSeries(w *metrics.Writer) {
	type sample struct {
		client metrics.Labels
		*series
	}
	families := map[string][]sample{}
	for _, c := range s.Clients {
		client := metrics.Labels("").With("client_id", c.ID).With("client_instance_id", c.Instance.String())
		for i := range c.series {
			name := c.series[i].name
			families[name] = append(families[name], sample{client, &c.series[i]})
		}
	}
	for _, name := range slices.Sorted(maps.Keys(families)) {
		samples := families[name]
		w.Begin(&metrics.Family{Name: name, Kind: samples[0].kind, Help: "Pushed by clients (KIP-714)."})
		for _, x := range samples {
			x.write(w, x.client)
		}
	}
}

func (s *series) write(w *metrics.Writer, client metrics.Labels) {
	if s.kind != metrics.KindHistogram {
		w.Labeled("", s.number, client, s.labels)
		return
	}
	var count float64
	for i, n := range s.counts {
		bound := "+Inf"
		if i < len(s.bounds) {
			bound = strconv.FormatFloat(s.bounds[i], 'g', -1, 64)
		}
		count += float64(n)
		w.Labeled("_bucket", count, client, s.labels, metrics.Labels("").With("le", bound))
	}
	w.Labeled("_sum", s.number, client, s.labels)
	w.Labeled("_count", count, client, s.labels)
}
