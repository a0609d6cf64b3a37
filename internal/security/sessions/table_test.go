package sessions

import (
	"log/slog"
	"strconv"
	"strings"
	"testing"
	"time"
)

var alice = Key{Kind: "PLAIN", Name: "alice"}

func version(n int) State { return State{Exists: true, Version: strconv.Itoa(n)} }

func open(t *Table, s State) *Group { return t.Open(alice, func() State { return s }) }

func TestRemovalEndsEachSessionOnceAndLogsOneLine(t *testing.T) {
	var log strings.Builder
	table := NewTable(time.Hour, slog.New(slog.NewTextHandler(&log, nil)))
	ended := 0
	count := func(Reason) { ended++ }
	for range 100 {
		open(table, version(1)).Join(count)
	}
	group := open(table, version(1))
	leave := group.Join(count)
	leave()
	for range 2 {
		table.Removed(alice, version(1), State{})
	}
	if ended != 100 || strings.Count(log.String(), "\n") != 1 || !strings.Contains(log.String(), "name=alice sessions=100") {
		t.Errorf("got %d ended sessions and the log %s, want 100 and one line", ended, &log)
	}
	group.Join(count)
	if ended != 101 {
		t.Error("a session that joins after the removal has not ended")
	}
	if open(table, State{}) != nil || len(table.mu.groups) != 0 {
		t.Errorf("the table retains %v", table.mu.groups)
	}
}

func TestVersionsAreLimited(t *testing.T) {
	table := NewTable(time.Hour, slog.New(slog.DiscardHandler))
	defer table.Close()
	var groups []*Group
	for n := range groupsMax + 1 {
		table.Changed(alice, version(n))
		groups = append(groups, open(table, version(n)))
	}
	if groups[0].Ended() != Replaced || groups[1].Ended() != "" || len(table.mu.groups[alice]) != groupsMax {
		t.Errorf("got %d groups, want only the oldest to end", len(table.mu.groups[alice]))
	}
}
