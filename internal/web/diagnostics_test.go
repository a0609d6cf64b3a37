package web

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/support/metrics"
)

func TestDiagnostics(t *testing.T) {
	s, dir := newServer(t)
	s.HandleDiagnostics(func() Health { return Health{State: Running} },
		func(_ context.Context, w io.Writer, item extension.DiagnosticsItem, _ time.Duration) error {
			size := int64(10)
			if item == extension.HeapProfile {
				size = extension.DiagnosticsBytesMax + 1
			}
			_, err := io.CopyN(w, rand.NewChaCha8([32]byte{}), size)
			return err
		})
	socket := serveSocket(t, s, dir)
	f := func(q extension.DiagnosticsQuery, want string) {
		t.Helper()
		if item, err := socket.Diagnose(t.Context(), q); want == "" && (err != nil || len(item) == 0) || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("%+v: got %d bytes and %v, want the error %q", q, len(item), err, want)
		}
	}
	f(extension.DiagnosticsQuery{Item: "cmdline"}, `no diagnostics item "cmdline"`)
	f(extension.DiagnosticsQuery{Item: extension.CPUProfile, DurationMs: 3_600_000}, "at most 30s")
	f(extension.DiagnosticsQuery{Item: extension.HeapProfile}, "larger than 8.0 MiB")

	// Metrics that hang do not block the profile that shows why.
	entered, release, done := make(chan struct{}), make(chan struct{}), make(chan struct{})
	s.Collect(func(*metrics.Writer) {
		close(entered)
		<-release
	})
	go func() {
		defer close(done)
		f(extension.DiagnosticsQuery{Item: extension.NodeMetrics}, "")
	}()
	<-entered
	f(extension.DiagnosticsQuery{Item: extension.GoroutineProfile}, "")
	close(release)
	<-done

	_, err := serveTCP(t, s).Diagnose(t.Context(), extension.DiagnosticsQuery{Item: extension.GoroutineProfile})
	if e, ok := errors.AsType[*StatusError](err); !ok || e.Status != http.StatusMethodNotAllowed {
		t.Errorf("got %v from the TCP listener, want status 405", err)
	}
}
