package audit

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/gregor-kafka/gregor/internal/support/probetopic"
)

func TestForHistory(t *testing.T) {
	routine := Entry{Changes: []Change{
		{Action: RecordsDeleted, Topic: "app-join-repartition"},
		{Action: RecordsDeleted, Topic: "app-KTABLE-FK-JOIN-SUBSCRIPTION-RESPONSE-0000000024-topic"},
		{Action: "group deleted", Group: probetopic.Name(1, time.Now(), 7)},
		{Action: "topic created", Topic: probetopic.Name(1, time.Now(), 7)},
	}}
	if kept, ok := routine.ForHistory(); ok {
		t.Errorf("the history keeps %v", kept)
	}
	huge := Entry{Changes: slices.Repeat([]Change{{Action: ConfigChanged, New: "x" + strings.Repeat("ä\x00", 5000)}}, 10_000)}
	kept, _ := huge.ForHistory()
	encoded, err := json.Marshal(kept)
	if err != nil || len(encoded) > entryBytesMax+1000 || len(kept.Changes)+kept.Omitted != 10_000 || !utf8.ValidString(kept.Changes[0].New) {
		t.Errorf("got %d bytes with %d changes and %d omitted ones, %v", len(encoded), len(kept.Changes), kept.Omitted, err)
	}
}

func TestSelect(t *testing.T) {
	stored := []string{
		`{"time":"2020-01-01T00:00:00Z","by":"User:ann","changes":[{"action":"1","topic":"orders"},{"action":"2","topic":"secret"}]}`,
		`{"time":`,
		`{"time":"2020-01-02T00:00:00Z","by":"User:bob","omitted":3,"changes":[{"action":"3","topic":"ord*","user":"User:ann"},{"action":"4","group":"g"}]}`,
	}
	f := func(filter Filter, want string) {
		t.Helper()
		h := Select(slices.Values(stored), filter, func(c *Change) bool { return c.Topic != "secret" })
		got := fmt.Sprint(h.Since.Day(), h.Denied, h.Omitted, h.Unreadable, " ")
		for _, e := range h.Events {
			got += e.Action
		}
		if want = "1 true 3 1 " + want; got != want {
			t.Errorf("%+v: got %q, want %q", filter, got, want)
		}
	}
	f(Filter{}, "134")
	f(Filter{Topic: "orders"}, "13")
	f(Filter{Topic: "secret"}, "")
	f(Filter{Topic: "or"}, "")
	f(Filter{Group: "g"}, "4")
	f(Filter{User: "User:ann"}, "13")
	f(Filter{User: "User:bob", Topic: "orders"}, "3")
}
