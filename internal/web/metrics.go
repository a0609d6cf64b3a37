package web

import (
	"io"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/klauspost/compress/gzip"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/common/expfmt"

	"github.com/gregor-kafka/gregor/internal/support/metrics"
)

// scrapeTimeout is how long a client may take to read the response to /metrics.
const scrapeTimeout = time.Minute

// A Collector writes the current values of some metric families. It must be safe for concurrent use.
type Collector func(w *metrics.Writer)

// Collect adds collectors to /metrics.
func (s *Server) Collect(list ...Collector) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.collectors = append(s.mu.collectors, list...)
}

// handleMetrics registers /metrics. The broker's metrics grow with the number of partitions, so they are streamed
// sample by sample. The roughly 50 samples of the Go runtime and the process come from the Prometheus library's
// collectors.
func (s *Server) handleMetrics() {
	s.runtime = sync.OnceValue(newRuntime) // created at the first scrape, to keep startup fast
	compressors := new(sync.Pool)
	s.mux.HandleFunc("GET /metrics", func(w http.ResponseWriter, r *http.Request) {
		begun := time.Now()
		http.NewResponseController(w).SetWriteDeadline(begun.Add(scrapeTimeout)) // every connection type supports deadlines
		w.Header().Set("Content-Type", metrics.ContentType)
		out, end := compressed(w, r, compressors)
		defer end()
		_ = s.writeAllMetrics(out, begun) // fails only if the client has disconnected
	})
}

// writeAllMetrics writes the metrics of the collectors and those of the runtime.
func (s *Server) writeAllMetrics(out io.Writer, begun time.Time) error {
	if err := s.writeMetrics(out, begun); err != nil {
		return err
	}
	writeRuntime(out, s.runtime())
	return nil
}

func (s *Server) writeMetrics(out io.Writer, begun time.Time) error {
	s.mu.Lock()
	list := s.mu.collectors
	s.mu.Unlock()
	w := metrics.NewWriter(out)
	for _, collect := range list {
		collect(w)
	}
	w.Begin(scrapeSeconds)
	w.Float(time.Since(begun).Seconds())
	return w.Flush()
}

// compressed returns the writer for the response body, which uses gzip if the client accepts it, and a function that
// finishes the body. pool holds idle compressors, which have about 1 MB each.
func compressed(w http.ResponseWriter, r *http.Request, pool *sync.Pool) (io.Writer, func()) {
	if !strings.Contains(r.Header.Get("Accept-Encoding"), "gzip") {
		return w, func() {}
	}
	w.Header().Set("Content-Encoding", "gzip")
	z, ok := pool.Get().(*gzip.Writer)
	if !ok {
		z, _ = gzip.NewWriterLevel(nil, gzip.BestSpeed) // fails only for an invalid level
	}
	z.Reset(w)
	return z, func() {
		z.Close() // fails only if the client has disconnected
		pool.Put(z)
	}
}

func newRuntime() prometheus.Gatherer {
	r := prometheus.NewRegistry()
	r.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return r
}

// writeRuntime writes the runtime and process metrics. It ignores errors of Gather, because some metrics are not
// available on every platform.
func writeRuntime(out io.Writer, g prometheus.Gatherer) {
	families, _ := g.Gather()
	encoder := expfmt.NewEncoder(out, expfmt.NewFormat(expfmt.TypeTextPlain))
	for _, f := range families {
		if encoder.Encode(f) != nil {
			return
		}
	}
}
