package api

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/extension/audit"
)

// wantHistory checks the start of each change in a server's history.
func wantHistory(t *testing.T, s *Server, want ...string) {
	t.Helper()
	h := audit.Select(s.Metadata().Changes(), audit.Filter{}, func(*audit.Change) bool { return true })
	got := mapList(h.Events, func(e audit.Event) string {
		return fmt.Sprintf("%s: %s: %s: %s -> %s", e.Name(), e.Outcome(), e.Subject(), e.Old, e.New)
	})
	if !slices.EqualFunc(got, want, strings.HasPrefix) {
		t.Errorf("got the history %q, want %q", got, want)
	}
}

func TestEveryCallHasTrace(t *testing.T) {
	for _, call := range clusterCalls() {
		if call.trace != noChange && call.trace != byHandler {
			t.Errorf("the call %d has the trace %d", call.tag, call.trace)
		}
	}
}

func TestInterruptedChangeIsUnconfirmed(t *testing.T) {
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	list := appendOutcome(t.Context(), nil, audit.Change{Action: "made"}, nil)
	list = appendOutcome(t.Context(), list, audit.Change{Action: "rejected"}, errors.New("no"))
	list = appendOutcome(canceled, list, audit.Change{Action: "interrupted"}, context.Canceled)
	if want := []audit.Change{{Action: "made"}, {Action: "interrupted", Unconfirmed: true}}; !slices.Equal(list, want) {
		t.Errorf("got %v, want %v", list, want)
	}
}
