package mirrorstate

import (
	"maps"
	"testing"
	"time"
)

// The source deletes one record every minute.
func TestStartsFollowWithinTheirBounds(t *testing.T) {
	const minutes = 80
	p := Policy{Delay: minutes * time.Minute}
	var starts Starts
	var own int64
	for source := range int64(1000) {
		now := time.Unix(source*60, 0)
		starts = starts.Observe(own, source, p, now)
		own = max(own, starts.Due(p, now))
		if kept := source - own; kept < min(source, minutes) || kept > minutes*9/8 || len(starts) > startsMax {
			t.Fatalf("after %d minutes the copy keeps %d deleted records, with %d starts", source, kept, len(starts))
		}
	}
}

func TestUndoneDeletionGetsANewDelay(t *testing.T) {
	p, began := Policy{Delay: time.Hour}, time.Unix(1, 0)
	later := began.Add(time.Hour)
	starts := Starts{}.Observe(0, 9, p, began).Observe(0, 4, p, began).Observe(0, 9, p, later)
	if got := starts.Due(p, later); got != 4 {
		t.Errorf("offset %d is due, want 4", got)
	}
}

func TestLowerRetentionGetsANewDelay(t *testing.T) {
	local := map[string]string{"retention.ms": "-1"}
	copied := Topic{Configs: maps.Clone(local)}
	f := func(minute int64, value string, stale bool, want string) {
		t.Helper()
		source := &SourceTopic{Configs: map[string]string{"retention.ms": value}, Stale: stale}
		maps.Copy(local, copied.Follow(source, local, nil, Policy{Delay: time.Hour}, time.Unix(minute*60, 0)))
		copied.Settle(local)
		if got := local["retention.ms"]; got != want || (len(copied.Pending) == 0) != (got == value) {
			t.Errorf("minute %d: got %s with the pending configs %v, want %s", minute, got, copied.Pending, want)
		}
	}
	f(1, "500", false, "-1")
	f(60, "5", false, "-1")
	f(119, "50", false, "-1")
	f(120, "50", true, "-1")
	f(120, "50", false, "50")
	f(121, "51", false, "51")
}
