package filter

import (
	"fmt"
	"math/big"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/typed"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// A time is a number with a unit. Two times are converted to one unit before they are compared or combined. A number
// without a unit counts in the unit of the other operand.

// timeLengthMax limits the text of a time, which errors quote.
const timeLengthMax = 64

func timeName(kind typed.Kind) string {
	return [...]string{typed.Timestamp: "a timestamp", typed.Date: "a date", typed.TimeOfDay: "a time of day", typed.Duration: "a duration"}[kind]
}

func millisecondsValue(kind typed.Kind, n int64) value {
	return value{kind: number, integer: n, time: kind, unit: time.Millisecond}
}

func (e *evaluation) timeValue(t typed.Time) value {
	v := integerValue(t.Count)
	if t.Nanos != 0 {
		v = e.arithmetic("+", v, value{kind: number, exact: big.NewRat(int64(t.Nanos), int64(t.Unit))})
	}
	v.time, v.unit = t.Kind, t.Unit
	return v
}

// isInstant reports whether v is a point in time.
func (v value) isInstant() bool { return v.time == typed.Timestamp || v.time == typed.Date }

// inUnit converts a time.
func (e *evaluation) inUnit(v value, unit time.Duration) value {
	var result value
	switch {
	case v.unit == unit:
		return v
	case v.unit > unit:
		result = e.arithmetic("*", v, integerValue(int64(v.unit/unit)))
	default:
		result = e.arithmetic("/", v, integerValue(int64(unit/v.unit)))
	}
	result.time, result.unit = v.time, unit
	return result
}

// inOneUnit converts two numbers if both are times. If only one is a point in time, its unit is kept, so that
// adding a duration to a field does not change what the field counts.
func (e *evaluation) inOneUnit(a, b value) (_, _ value) {
	unit := min(a.unit, b.unit)
	switch {
	case unit == 0:
		return a, b
	case a.isInstant() && !b.isInstant():
		unit = a.unit
	case b.isInstant() && !a.isInstant():
		unit = b.unit
	}
	return e.inUnit(a, unit), e.inUnit(b, unit)
}

// timeOfResult returns which time the result of an arithmetic operator is, and its unit. The unit is 0 if the result is a
// plain number. So a point in time that is multiplied or divided, in order to convert it by hand, loses its unit.
func timeOfResult(operator string, a, b value) (typed.Kind, time.Duration) {
	switch unit := max(a.unit, b.unit); {
	case unit == 0:
	case operator == "-" && b.isInstant(), operator == "%" && b.unit != 0:
		return typed.Duration, unit
	case operator == "+" && (a.unit == 0 || b.isInstant()):
		return b.time, unit
	case (operator == "+" || operator == "-") && a.unit != 0:
		return a.time, unit
	case operator == "-", operator == "*" && a.unit == 0 && b.time == typed.Duration,
		(operator == "*" || operator == "/") && a.time == typed.Duration && b.unit == 0:
		return typed.Duration, unit
	}
	return 0, 0
}

// checkTimes fails if comparing a point in time with a field or a number would give a meaningless result. One without a unit
// counts in the unit of the time, unless it would be a time between 2001 and 2096 in another unit.
func (e *evaluation) checkTimes(instant, field value) {
	if !instant.isInstant() || field.isInstant() || !field.isField() && field.unit != 0 {
		return
	}
	if field.unit != 0 {
		e.failf("cannot compare %v with %v", instant, field)
	}
	e.checkUnit(field, instant.unit, "compared", "")
}

// checkOperand is checkTimes for a field without a unit that is added to a time or subtracted from one, or the reverse.
func (e *evaluation) checkOperand(operator string, t, field value) {
	mayBeInstant := operator == "-" || operator == "+" && !t.isInstant()
	if mayBeInstant && t.unit != 0 && field.unit == 0 && field.kind == number && field.isField() {
		e.checkUnit(field, t.unit, "combined", `, or by duration("1ms") if it is a duration in milliseconds`)
	}
}

// checkUnit fails if a number that counts in a unit would be a time between 2001 and 2096 in another one.
func (e *evaluation) checkUnit(n value, counted time.Duration, verb, alternative string) {
	for unit := time.Second; unit > 0; unit /= 1000 {
		perSecond := int64(time.Second / unit)
		if unit != counted && e.compareNumbers(n, integerValue(1e9*perSecond)) >= 0 && e.compareNumbers(n, integerValue(4e9*perSecond)) < 0 {
			conversion := fmt.Sprint("multiply it by ", int64(unit/counted), alternative)
			if unit < counted {
				conversion = fmt.Sprint("divide it by ", int64(counted/unit))
			}
			e.failf("%.40s is %s with a time in %s, but looks like %s; %s", e.textOf(n), verb, unitName(counted), unitName(unit), conversion)
		}
	}
}

func unitName(unit time.Duration) string {
	return map[time.Duration]string{typed.Day: "days", time.Second: "seconds", time.Millisecond: "milliseconds",
		time.Microsecond: "microseconds", time.Nanosecond: "nanoseconds"}[unit]
}

// textAsTime converts v if it is a string that holds the same kind of time as other.
func (e *evaluation) textAsTime(v, other value) value {
	if v.kind == text && other.unit != 0 {
		if t, ok := e.parseTime(other.time, v.data); ok {
			return t
		}
	}
	return v
}

// parseTime returns a time in milliseconds. A time without a zone is in UTC, like the dates of schemas.
func (e *evaluation) parseTime(kind typed.Kind, data []byte) (_ value, ok bool) {
	if len(data) > timeLengthMax || !e.work(20*stepCost) {
		return value{}, false
	}
	if kind == typed.Duration {
		d, err := time.ParseDuration(string(data))
		return e.timeValue(typed.Time{Kind: kind, Unit: time.Millisecond, Count: d.Milliseconds(), Nanos: int32(d % time.Millisecond)}), err == nil
	}
	layouts, years := []string{"2006-01", "2006"}, 0
	if kind == typed.TimeOfDay {
		layouts, years = []string{time.TimeOnly, "15:04"}, 1970 // the parser's default is the year 0
	} else {
		kind = typed.Timestamp
		if t, _, err := human.ParseTime(string(data), time.UTC); err == nil {
			return e.milliseconds(kind, t), true
		}
	}
	for _, layout := range layouts {
		if t, err := time.Parse(layout, string(data)); err == nil {
			return e.milliseconds(kind, t.AddDate(years, 0, 0)), true
		}
	}
	return value{}, false
}

func (e *evaluation) milliseconds(kind typed.Kind, t time.Time) value {
	return e.timeValue(typed.Time{Kind: kind, Unit: time.Millisecond, Count: t.UnixMilli(), Nanos: int32(t.Nanosecond() % 1e6)})
}

// date returns a point in time in milliseconds since the epoch, like the timestamp.
func (e *evaluation) date(v value) value {
	if v.isInstant() {
		return e.inUnit(v, time.Millisecond)
	}
	if t, ok := e.parseTime(typed.Timestamp, e.textOf(v)); ok && v.kind == text {
		return t
	}
	return e.failf("want a date such as 2026-11-30 or 2026-11-30T08:00:00Z")
}

// duration returns a duration in milliseconds.
func (e *evaluation) duration(v value) value {
	if v.time == typed.Duration {
		return e.inUnit(v, time.Millisecond)
	}
	if t, ok := e.parseTime(typed.Duration, e.textOf(v)); ok {
		return t
	}
	return e.failf("want a duration such as 90s or 1h30m")
}
