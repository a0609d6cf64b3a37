package admin

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// An ImplausibleError means that a number or a time is probably not meant as it would be read. Its text says what to write instead.
type ImplausibleError struct{ text string }

func (e *ImplausibleError) Error() string { return e.text }

const unitMillis = "milliseconds since 1970"

// timeInNumber returns the time that n stands for in some notation, if that time is between 15 years before now and a
// year after it. unit is empty if there is no such notation.
func timeInNumber(n int64, now time.Time) (t time.Time, unit string) {
	date, _ := time.ParseInLocation("20060102", strconv.FormatInt(n, 10), now.Location()) // or the zero time
	for _, reading := range []struct {
		time time.Time
		unit string
	}{
		{time.Unix(min(n, 1<<40), 0), "seconds since 1970"}, {time.UnixMilli(n), unitMillis}, {time.UnixMicro(n), "microseconds since 1970"},
		{time.Unix(0, n), "nanoseconds since 1970"}, {date, "the form YYYYMMDD"},
	} {
		if reading.time.After(now.AddDate(-15, 0, 0)) && reading.time.Before(now.AddDate(1, 0, 0)) {
			return reading.time, reading.unit
		}
	}
	return time.Time{}, ""
}

// checkMillis rejects the number of a position with @ if it is a recent time in another unit.
func checkMillis(n int64, now time.Time) error {
	t, unit := timeInNumber(n, now)
	if unit == "" || unit == unitMillis {
		return nil
	}
	return &ImplausibleError{fmt.Sprintf("@%d is in the year %d, because @ takes milliseconds, but it looks like %s in %s: for that time, write @%d; otherwise write the date",
		n, time.UnixMilli(n).UTC().Year(), t.UTC().Format(time.RFC3339), unit, t.UnixMilli())}
}

// checkNotTime rejects an offset or a shift that leads past the end of the log if it is a recent time. what names the number.
// The caller must not pass other offsets, because a busy partition does reach such numbers.
func checkNotTime(what string, n, end int64, now time.Time) error {
	t, unit := timeInNumber(n, now)
	if unit == "" {
		return nil
	}
	return &ImplausibleError{fmt.Sprintf("%s %d is past the log end, which is %d, and looks like %s in %s: the position of that time is @%d, and that of the log end is \"end\"",
		what, n, end, t.UTC().Format(time.RFC3339), unit, t.UnixMilli())}
}

// A LogRange holds the arguments of Position.Resolve for one partition.
type LogRange struct {
	Partition      topic.Partition
	Start, End, At int64
}

// A Clamp is the end of a log to which a position outside the log was moved. It is empty for a position inside the log.
type Clamp string

// The ends of a log.
const (
	ClampedToStart Clamp = "start"
	ClampedToEnd   Clamp = "end"
)

func clampOf(offset, start, end int64) Clamp {
	switch {
	case offset < start:
		return ClampedToStart
	case offset > end:
		return ClampedToEnd
	}
	return ""
}

// inFuture reports whether p is a time that is later than now by more than clocks differ.
func (p Position) inFuture(now time.Time) bool {
	return p.kind == atTime && p.time.After(now.Add(clockSkewMax))
}

// MayBeOutside reports whether Check or StartWarning can object to p, so that the offsets of the logs are worth a request.
func (p Position) MayBeOutside(now time.Time) bool {
	return p.kind == atOffset && p.offset > 0 || p.inFuture(now)
}

// Check returns an ImplausibleError if p is an offset that is past the end of all logs and looks like a time.
func (p Position) Check(logs []LogRange, now time.Time) error {
	if p.kind != atOffset || len(logs) == 0 {
		return nil
	}
	var end int64
	for _, l := range logs {
		end = max(end, l.End)
	}
	if p.offset <= end {
		return nil
	}
	return checkNotTime("offset", p.offset, end, now)
}

// StartWarning says where reading starts if p is outside some of the logs, and otherwise returns "". Offset 0, a distance
// from the end and a time in the past are never outside, because they ask for whatever the log has.
func (p Position) StartWarning(logs []LogRange, now time.Time) string {
	if !p.MayBeOutside(now) {
		return ""
	}
	outside := slices.DeleteFunc(slices.Clone(logs), func(l LogRange) bool {
		return p.kind == atTime && l.At >= 0 || p.kind == atOffset && clampOf(p.offset, l.Start, l.End) == ""
	})
	if len(outside) == 0 {
		return ""
	}
	if p.kind == atTime {
		return p.futureWarning(len(outside))
	}
	l := slices.MinFunc(outside, func(a, b LogRange) int { return a.Partition.Compare(b.Partition) })
	text := fmt.Sprintf("offset %d is past the end of %v, so reading starts at its end, %d", p.offset, l.Partition, l.End)
	if p.offset < l.Start {
		text = fmt.Sprintf("offset %d has been deleted from %v, so reading starts at its log start offset, %d", p.offset, l.Partition, l.Start)
	}
	if len(outside) > 1 {
		text += "; the offset is also outside " + human.Count(len(outside)-1, "other partition")
	}
	return text
}

// futureWarning is the warning for a time in the future that has no later record in n partitions.
func (p Position) futureWarning(n int) string {
	return fmt.Sprintf("%s is in the future, so it stands for the log end in %s; check the date and the time zone",
		p.time.UTC().Format(time.RFC3339), human.Count(n, "partition"))
}
