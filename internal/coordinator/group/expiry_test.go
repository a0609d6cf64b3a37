package group

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/coordinator"
)

// TestExpiryBase checks, for each kind of group, when the retention period of an offset committed at time 5 starts.
func TestExpiryBase(t *testing.T) {
	f := func(state State, since int64, protocolType string, unsupported bool, want int64) {
		t.Helper()
		g := newGroup("g")
		g.state, g.since, g.protocolType = state, since, protocolType
		if unsupported {
			g.membership = typeOfKey(11).empty("g")
		}
		got := int64(-1)
		if age, ok := g.expiryBase(); ok {
			got = age(&offset{committedMs: 5}).sinceMs
		}
		if got != want {
			t.Errorf("%v since %d, protocol type %q: got %d, want %d", state, since, protocolType, got, want)
		}
	}
	f(Empty, -1, "", false, 5)
	f(Empty, 9, "", false, 5)
	f(Empty, 9, consumerType, false, 9)
	f(Empty, 0, consumerType, false, 0)
	f(Empty, -1, consumerType, false, 5)
	f(Stable, 9, consumerType, false, 5)
	f(Stable, 9, "connect", false, -1)
	f(PreparingRebalance, 9, consumerType, false, -1)
	f(CompletingRebalance, 9, consumerType, false, -1)
	f(Empty, 9, consumerType, true, -1)
}

// Expiration logs one line for each group with expired offsets, and nothing for other groups.
func TestExpiryIsLogged(t *testing.T) {
	var log bytes.Buffer
	s := replayed()
	s.log = slog.New(slog.NewTextHandler(&log, nil))
	now := time.UnixMilli(1000).Add(s.cfg.OffsetsRetention)
	s.putOffset(s.groupFor("old"), "t", 0, &offset{committedMs: 1000})
	s.putOffset(s.groupFor("new"), "t", 0, &offset{committedMs: 1001})
	s.expire(&coordinator.Step{Now: now})
	if got := log.String(); strings.Count(got, "\n") != 1 || !strings.Contains(got, "group=old count=1") {
		t.Errorf("got %s", got)
	}
}
