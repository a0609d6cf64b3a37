package typed

import (
	"bytes"
	"fmt"
	"time"
)

// Day is the unit of a Date.
const Day = 24 * time.Hour

// A Time is Count times Unit, plus Nanos. A Timestamp and a Date count from the start of 1970 in UTC, and a TimeOfDay
// from midnight.
type Time struct {
	Kind  Kind
	Local bool  // a Timestamp has no zone
	Nanos int32 // less than one Unit
	Count int64
	Unit  time.Duration // Day, or a second divided by a power of 1000
}

// The years 1 to 9999 in seconds since 1970, and the longest duration of Protobuf.
const (
	firstSecond = -62135596800
	lastSecond  = 253402300799
	secondsMax  = 315576000000
)

// Append appends the time as text: a timestamp as in RFC 3339, 2026-11-30, 08:15:00.25 or 1.5s. It returns false and
// appends nothing if the time has no such form, as a year after 9999 has not.
func (t Time) Append(dst []byte) (_ []byte, ok bool) {
	var seconds, nanos int64
	switch perSecond := int64(time.Second / t.Unit); {
	case perSecond > 0:
		seconds, nanos = t.Count/perSecond, t.Count%perSecond*int64(t.Unit)+int64(t.Nanos)
	case -secondsMax < t.Count && t.Count < secondsMax:
		seconds = t.Count * int64(t.Unit/time.Second)
	default:
		return dst, false
	}
	if t.Kind == Duration {
		return appendSeconds(dst, seconds, nanos), true
	}
	if nanos < 0 {
		seconds, nanos = seconds-1, nanos+int64(time.Second)
	}
	layout, first, last := time.RFC3339Nano, int64(firstSecond), int64(lastSecond)
	switch {
	case t.Kind == Date:
		layout = time.DateOnly
	case t.Kind == TimeOfDay:
		layout, first, last = "15:04:05.999999999", 0, int64(Day/time.Second)-1
	case t.Local:
		layout = "2006-01-02T15:04:05.999999999"
	}
	if seconds < first || seconds > last {
		return dst, false
	}
	return time.Unix(seconds, nanos).UTC().AppendFormat(dst, layout), true
}

// appendSeconds appends a duration without trailing zeros. seconds and nanos must not have opposite signs.
func appendSeconds(dst []byte, seconds, nanos int64) []byte {
	if seconds < 0 || nanos < 0 {
		dst, seconds, nanos = append(dst, '-'), -seconds, -nanos
	}
	dst = bytes.TrimRight(fmt.Appendf(dst, "%d.%09d", uint64(seconds), nanos), "0")
	return append(bytes.TrimSuffix(dst, []byte(".")), 's')
}
