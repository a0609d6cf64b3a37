package records

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin"
)

// OffsetHelp lists the notations of an OffsetRange.
const OffsetHelp = "beginning, end, stored, 42, -10, +10, 10:20, :end, s@MILLIS, e@MILLIS, @TIME or @TIME:TIME"

// An OffsetRange is the part of each partition that the --offset of kcat or rpk selects.
type OffsetRange struct {
	From, To *admin.Position // nil if not given
	Stored   bool            // start at a group's committed offsets
}

// Add applies one value of the flag, which kcat repeats to give both ends. It also accepts what admin.ParsePosition does.
func (r *OffsetRange) Add(text string, now time.Time) (err error) {
	var from, to *admin.Position
	switch {
	case text == "stored":
		r.Stored = true
		return nil
	case strings.HasPrefix(text, "s@"):
		from, err = parseOffset(text[1:], now)
	case strings.HasPrefix(text, "e@"):
		to, err = parseOffset(text[1:], now)
	case strings.HasPrefix(text, "@"):
		from, to, err = splitRange(text[1:], now, parseTimes)
	default:
		from, to, err = splitRange(text, now, parseOffsets)
	}
	switch {
	case errors.As(err, new(*admin.ImplausibleError)):
		return err
	case err != nil || from == nil && to == nil:
		return errors.New("want " + OffsetHelp)
	}
	r.From, r.To = cmp.Or(from, r.From), cmp.Or(to, r.To)
	return nil
}

// A rangeParser reads the two ends of a range. It returns nil for an empty end.
type rangeParser func(start, end string, now time.Time) (from, to *admin.Position, err error)

// splitRange reads START or START:END. Times contain colons too, so it tries each one.
func splitRange(text string, now time.Time, parse rangeParser) (from, to *admin.Position, err error) {
	from, to, err = parse(text, "", now)
	for i := len(text) - 1; i >= 0 && err != nil; i-- {
		if text[i] == ':' {
			from, to, err = parse(text[:i], text[i+1:], now)
		}
	}
	return from, to, err
}

func parseOffsets(start, end string, now time.Time) (from, to *admin.Position, _ error) {
	from, fromErr := parseOffset(start, now)
	to, toErr := parseOffset(end, now)
	return from, to, cmp.Or(fromErr, toErr)
}

// parseOffset is admin.ParsePosition, except that +N counts from the log start offset.
func parseOffset(text string, now time.Time) (*admin.Position, error) {
	if text == "" {
		return nil, nil
	}
	if distance, ok := strings.CutPrefix(text, "+"); ok {
		n, err := strconv.ParseUint(distance, 10, 62)
		return new(admin.AfterStart(int64(n))), err
	}
	p, err := admin.ParsePosition(text, now)
	return &p, err
}

// parseTimes reads rpk's times. A duration counts from now, but from the start of the range if that is a fixed time.
func parseTimes(start, end string, now time.Time) (from, to *admin.Position, err error) {
	from, err = parseTime(start, now, now)
	if err != nil {
		return nil, nil, err
	}
	if end == "end" {
		return from, new(admin.End()), nil
	}
	base := now
	if _, relative := signedDuration(start); from != nil && !relative {
		base, _ = from.Instant()
	}
	to, err = parseTime(end, base, now)
	return from, to, err
}

// parseTime reads seconds or milliseconds since 1970, a date or time that is in UTC by default, or a duration from base.
func parseTime(text string, base, now time.Time) (*admin.Position, error) {
	d, relative := signedDuration(text)
	isNumber := strings.Trim(text, "0123456789") == ""
	switch {
	case text == "":
		return nil, nil
	case relative:
		text = fmt.Sprint("@", max(base.Add(d).UnixMilli(), 0))
	case isNumber && (len(text) == 9 || len(text) == 10):
		text = "@" + text + "000"
	case isNumber:
		text = "@" + text
	}
	p, err := admin.ParsePosition(text, now.UTC())
	if _, isTime := p.Instant(); !isTime {
		return nil, fmt.Errorf("%q is not a time", text)
	}
	return &p, err
}

// signedDuration reads a duration with a unit.
func signedDuration(text string) (time.Duration, bool) {
	age, negative := strings.CutPrefix(text, "-")
	d, ok := admin.ParseAge(age)
	if negative {
		d = -d
	}
	return d, ok && age != "0"
}
