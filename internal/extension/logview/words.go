package logview

import (
	"fmt"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/human"
)

// formatTime formats a time in UTC, because the leader does not know the reader's time zone.
func formatTime(t time.Time) string { return t.UTC().Format("2006-01-02 15:04:05 UTC") }

// FormatMs formats a duration of any length that is given in milliseconds.
func FormatMs(ms int64) string {
	const year = 365 * 24 * 3600_000
	if ms > 100*year {
		return human.Count(ms/year, "year")
	}
	return human.DurationInWords(time.Duration(ms) * time.Millisecond)
}

// until formats the time from now to t.
func until(t, now time.Time) string { return FormatMs(t.UnixMilli() - now.UnixMilli()) }

// Offsets formats the offsets [start, end).
func Offsets(start, end int64) string {
	if end <= start+1 {
		return fmt.Sprintf("offset %d", start)
	}
	return fmt.Sprintf("offsets %d to %d", start, end-1)
}

// When says briefly how far away the window is, as in "in 3 hours 10 minutes". It returns "" for an empty window.
func (w Window) When(now time.Time) string {
	switch {
	case w.Earliest.IsZero():
		return ""
	case !w.Earliest.After(now) && w.Latest.IsZero():
		return "at any time"
	case w.Latest.IsZero():
		return "in " + until(w.Earliest, now) + " at the earliest"
	case !w.Latest.After(now):
		return "now"
	case !w.Earliest.After(now):
		return "within " + until(w.Latest, now)
	}
	switch from, to := until(w.Earliest, now), until(w.Latest, now); {
	case from == to:
		return "in " + to
	case w.Latest.Sub(w.Earliest) < w.Earliest.Sub(now)/20:
		return "in about " + to
	default:
		return "in " + from + " to " + to
	}
}

// Times formats the ends of the window, as in "between ... and ...". It returns "" for an empty window.
func (w Window) Times() string {
	from, to := formatTime(w.Earliest), formatTime(w.Latest)
	switch {
	case w.Earliest.IsZero():
		return ""
	case w.Latest.IsZero():
		return "not before " + from
	case from == to:
		return "at " + from
	}
	return "between " + from + " and " + to
}

// When says briefly when the segments are deleted.
func (r *Removal) When(now time.Time) string {
	switch {
	case r.WaitsFor != "" && !r.Earliest.After(now):
		return "waits for the " + r.WaitsFor
	case !r.Earliest.IsZero():
		return r.Window.When(now)
	case r.MissingBytes > 0:
		return "after " + human.Bytes(r.MissingBytes) + " more"
	}
	return "never"
}

// Status says briefly what the cleaner does or waits for.
func (c *Compaction) Status(now time.Time) string {
	switch {
	case c.Running != nil && c.Running.RemainingMs >= 0:
		return fmt.Sprintf("running, %.0f%% done, %s left", 100*c.Running.Done, FormatMs(c.Running.RemainingMs))
	case c.Running != nil:
		return fmt.Sprintf("running, %.0f%% done", 100*c.Running.Done)
	case c.CheckMs == 0:
		return "the cleaner is disabled"
	case c.Uncleanable:
		return "stopped after an error"
	case c.Due:
		return "due"
	case c.CleanableBytes > 0 && !c.OverdueAt.IsZero():
		return "due in " + until(c.OverdueAt, now) + " at the latest"
	case c.CleanableBytes > 0 && c.MissingBytes > 0:
		return "due after " + human.Bytes(c.MissingBytes) + " more"
	case c.CleanableBytes > 0:
		return "not due"
	case c.Limit == LimitActive:
		return "nothing to clean"
	case c.Limit == LimitMinLag:
		return "waits for " + c.Limit
	}
	return "waits for the " + c.Limit
}

// brokers formats a list of broker IDs.
func brokers(ids []int32) string {
	var text strings.Builder
	text.WriteString("broker")
	if len(ids) > 1 {
		text.WriteString("s")
	}
	for i, id := range ids {
		if i > 0 {
			text.WriteString(",")
		}
		text.WriteString(fmt.Sprint(" ", id))
	}
	return text.String()
}
