package human

import (
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/lazy"
)

// ErrNoTime means that a text does not have the form of a time, or names a day or an hour that no calendar has.
var ErrNoTime = errors.New("not a time")

// writtenTime has the groups year, month, day, hour, minute, second, fraction, zone, and the zone's sign, hours and minutes.
var writtenTime = lazy.Regexp(`(?i)^(\d{4})-(\d\d?)-(\d\d?)(?:(?:T| +)(\d\d?):(\d\d)(?::(\d\d)(?:[.,](\d+))?)?)?` +
	` *(Z|UTC|GMT|(?:UTC|GMT)?([+-])(\d\d?)(?::?(\d\d))?)?$`)

// ParseTime reads a date with an optional time of day and an optional offset from UTC, as people and logs write them:
// "2026-11-30", "2026-11-30 8:00", "2026-11-30 08:00:00,123 +0100" or RFC 3339. A time without an offset is in zone, which
// assumed reports. Such a time is an error if a change of the clocks skips or repeats it.
func ParseTime(text string, zone *time.Location) (_ time.Time, assumed bool, _ error) {
	m := writtenTime().FindStringSubmatch(text)
	if m == nil {
		return time.Time{}, false, ErrNoTime
	}
	number := func(group int) int {
		n, _ := strconv.Atoi(m[group]) // 0 for a part that is left out
		return n
	}
	nanos, _ := strconv.Atoi((m[7] + "000000000")[:9])
	wall := time.Date(number(1), time.Month(number(2)), number(3), number(4), number(5), number(6), nanos, time.UTC)
	dayExists := int(wall.Month()) == number(2) && wall.Day() == number(3)
	clockExists := number(4) < 24 && number(5) < 60 && number(6) < 60
	offsetExists := number(10) < 24 && number(11) < 60
	hasClock, hasOffset := m[4] != "", m[8] != ""
	mayBeClock := !hasClock && m[9] != "" // as in 2026-11-30-08:00
	if !dayExists || !clockExists || !offsetExists || mayBeClock {
		return time.Time{}, false, ErrNoTime
	}
	if !hasOffset {
		t, err := inZone(wall, zone, hasClock)
		return t, true, err
	}
	east := number(10)*3600 + number(11)*60
	if m[9] == "-" {
		east = -east
	}
	return atOffset(wall, east), false, nil
}

// atOffset returns the instant at which a clock that is east seconds ahead of UTC shows wall.
func atOffset(wall time.Time, east int) time.Time {
	return wall.Add(-time.Duration(east) * time.Second).In(time.FixedZone("", east))
}

// inZone returns the instant at which the clocks of a zone show wall. Without hasClock, it is the start of that day.
func inZone(wall time.Time, zone *time.Location, hasClock bool) (time.Time, error) {
	const day = 24 * time.Hour // more than any offset, and less than the time between two changes
	_, eastBefore := wall.Add(-day).In(zone).Zone()
	_, eastAfter := wall.Add(day).In(zone).Zone()
	before, after := atOffset(wall, eastBefore), atOffset(wall, eastAfter)
	_, eastAtBefore := before.In(zone).Zone()
	_, eastAtAfter := after.In(zone).Zone()
	occursBefore, occursAfter := eastAtBefore == eastBefore, eastAtAfter == eastAfter
	switch {
	case occursAfter && !occursBefore:
		return after.In(zone), nil
	case occursBefore && !occursAfter, eastBefore == eastAfter, !hasClock:
		return before.In(zone), nil
	}
	fault := "does not exist"
	if occursBefore {
		fault = "occurs twice"
	}
	return time.Time{}, fmt.Errorf("%s %s in the time zone %v, because the clocks change then: write %s or %s",
		wall.Format(time.DateTime), fault, zone, before.Format(time.RFC3339Nano), after.Format(time.RFC3339Nano))
}
