package web

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/klauspost/compress/gzip"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/memlimit"
)

// diagnosticsPath takes a POST, so that only the Unix socket serves it.
const diagnosticsPath = "/diagnostics"

// A Profiler writes a profile of the process. duration applies to extension.CPUProfile.
type Profiler func(ctx context.Context, w io.Writer, item extension.DiagnosticsItem, duration time.Duration) error

// Diagnostics produces the items of `gregor support-bundle`. It is safe for concurrent use.
type Diagnostics struct {
	server   *Server
	health   func() Health
	profiler Profiler

	// running allows one request for each item at a time, which limits the memory. An item that hangs, such as the metrics of
	// a deadlocked component, does not block the profile that shows why.
	running map[extension.DiagnosticsItem]chan struct{}
}

// HandleDiagnostics registers the route of Client.Diagnose. profiler is nil if the node does not own its process.
func (s *Server) HandleDiagnostics(health func() Health, profiler Profiler) *Diagnostics {
	d := &Diagnostics{server: s, health: health, profiler: profiler, running: map[extension.DiagnosticsItem]chan struct{}{}}
	for _, item := range []extension.DiagnosticsItem{
		extension.NodeHealth, extension.NodeMetrics, extension.GoroutineProfile, extension.HeapProfile, extension.CPUProfile,
	} {
		d.running[item] = make(chan struct{}, 1)
	}
	s.Handle("POST "+diagnosticsPath, JSON(func(r *http.Request) (any, error) {
		var q extension.DiagnosticsQuery
		if err := ReadJSON(r, &q); err != nil {
			return nil, err
		}
		return d.Get(r.Context(), q)
	}))
	return d
}

// Get returns one item in gzip format.
func (d *Diagnostics) Get(ctx context.Context, q extension.DiagnosticsQuery) ([]byte, error) {
	running, known := d.running[q.Item]
	if !known {
		return nil, statusErrorf(http.StatusBadRequest, "this node has no diagnostics item %.40q", q.Item)
	}
	if q.DurationMs < 0 || q.DurationMs > extension.CPUProfileMax.Milliseconds() {
		return nil, statusErrorf(http.StatusBadRequest, "cannot profile for %d ms: want at most %v", q.DurationMs, extension.CPUProfileMax)
	}
	select {
	case running <- struct{}{}:
		defer func() { <-running }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	out := memlimit.Buffer{
		SizeMax:  extension.DiagnosticsBytesMax,
		TooLarge: fmt.Errorf("the item is larger than %s after compression", human.Bytes(int64(extension.DiagnosticsBytesMax))),
	}
	z, _ := gzip.NewWriterLevel(&out, gzip.BestSpeed) // fails only for an invalid level
	if err := d.write(ctx, z, q); err != nil {
		return nil, err
	}
	if err := z.Close(); err != nil {
		return nil, err
	}
	return out.Bytes, nil
}

func (d *Diagnostics) write(ctx context.Context, w io.Writer, q extension.DiagnosticsQuery) error {
	switch {
	case q.Item == extension.NodeHealth:
		return json.NewEncoder(w).Encode(d.health().response())
	case q.Item == extension.NodeMetrics:
		return d.server.writeAllMetrics(w, time.Now())
	case d.profiler == nil:
		return errors.New("this node is embedded in another program, and does not profile that program")
	}
	return d.profiler(ctx, w, q.Item, time.Duration(q.DurationMs)*time.Millisecond)
}

// Diagnose returns one item of a node's diagnostics in gzip format. It needs the Unix socket.
func (c *Client) Diagnose(ctx context.Context, q extension.DiagnosticsQuery) (item []byte, _ error) {
	err := c.Post(ctx, diagnosticsPath, q, &item)
	return item, err
}

// Ping returns nil if the node responds with any status. It calls no handler, so it also succeeds if a component is deadlocked.
func (c *Client) Ping(ctx context.Context) error {
	_, _, err := c.exchange(ctx, http.MethodHead, diagnosticsPath, nil)
	return err
}
