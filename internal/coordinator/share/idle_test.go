package share

import (
	"errors"
	"fmt"
	"log/slog"
	"testing"

	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

// A countingCaller counts the partitions that fetches begin with.
type countingCaller struct {
	asked int
	err   error
}

func (c *countingCaller) Admit(ID) error { c.asked++; return c.err }
func (c *countingCaller) Flush() error   { return nil }

func TestFetchSkipsIdlePartitions(t *testing.T) {
	run(t, func(h *harness) {
		a, caller := h.join("a"), new(countingCaller)
		fetch := Fetch{MaxRecords: 5, Caller: caller}
		f := func(event, want string) {
			t.Helper()
			caller.asked = 0
			ranges, err := a.try(fetch)
			if got := fmt.Sprintf("%d %q %v", caller.asked, format(ranges), err); got != want {
				t.Errorf("%s: got %s, want %s", event, got, want)
			}
		}
		for range 2 {
			_, err := a.try(fetch)
			h.must(err)
		}
		f("nothing", `0 "" <nil>`)
		h.produce(1)
		f("an append", `1 "0-0#1" <nil>`)
		f("nothing", `0 "" <nil>`)
		sleep(lockDuration)
		f("an expired lock", `1 "0-0#2" <nil>`)
		caller.err, fetch.Access = errors.New("denied"), acl.New(acl.Options{Logger: slog.New(slog.DiscardHandler)}).Basis(&security.Caller{})
		f("other ACLs", `1 "" denied`)
	})
}
