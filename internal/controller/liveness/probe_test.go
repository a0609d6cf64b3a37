package liveness

import (
	"context"
	"net"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

// scripted returns a prober whose dials end as the steps say. The last step repeats. A step is an error, or the time
// after which the other side closes the connection.
func scripted(t *testing.T, steps ...any) *prober {
	var dials atomic.Int64
	return &prober{dial: func(context.Context, string) (net.Conn, error) {
		step := steps[min(int(dials.Add(1)), len(steps))-1]
		if err, ok := step.(error); ok {
			return nil, err
		}
		near, far := net.Pipe()
		closing := time.AfterFunc(step.(time.Duration), func() { far.Close() })
		t.Cleanup(func() { closing.Stop() })
		return near, nil
	}}
}

func TestProbes(t *testing.T) {
	const never = time.Hour
	for name, c := range map[string]struct {
		steps         []any
		verified      bool
		since, proven time.Duration // of the end of the process; proven is never if it does not end
	}{
		"dead":                       {[]any{syscall.ECONNREFUSED}, false, 0, 0},
		"dying":                      {[]any{2 * ms, syscall.ECONNREFUSED}, false, 0, 2 * ms},
		"dead behind a proxy":        {[]any{5 * ms}, false, 0, 10 * ms},
		"alive":                      {[]any{never}, true, 0, never},
		"dies later":                 {[]any{3 * time.Second, syscall.ECONNREFUSED}, true, 3 * time.Second, 3 * time.Second},
		"closes one connection":      {[]any{ms, never}, true, 0, never},
		"closes idle connections":    {[]any{10 * time.Second}, true, 0, never},
		"unreachable":                {[]any{syscall.EHOSTUNREACH}, false, 0, never},
		"unreachable, and then dead": {[]any{syscall.EHOSTUNREACH, syscall.ECONNREFUSED}, false, HeartbeatInterval, HeartbeatInterval},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				began := time.Now()
				since, ended := scripted(t, c.steps...).awaitEnd(ctx, "b:1")
				if ended != (c.proven != never) || ended && (since.Sub(began) != c.since || time.Since(began) != c.proven) {
					t.Errorf("ended=%t since %v, proven after %v", ended, since.Sub(began), time.Since(began))
				}
				ctx, cancel = context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				if got := scripted(t, c.steps...).verify(ctx, "b:1"); got != c.verified {
					t.Errorf("verified=%t", got)
				}
			})
		})
	}
}

func TestProbedAddress(t *testing.T) {
	b := &metadata.Broker{Endpoints: []metadata.BrokerEndpoint{{Name: "A", Host: "a", Port: 1}, {Name: "B", Host: "::1", Port: 2}, {Name: "C", Host: "c", Port: 3}}}
	for listener, want := range map[string]string{"B": "[::1]:2", "other": "a:1 [::1]:2 c:3"} {
		if got := strings.Join((&prober{listener: listener}).addresses(b), " "); got != want {
			t.Errorf("listener %s: got %s, want %s", listener, got, want)
		}
	}
}
