package admin

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
	_ "time/tzdata" // the image and Windows have no zone files

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/support/human"
)

// A Position identifies an offset in any partition: the beginning, the end, a fixed offset, a distance from either
// end, a time, or the first offset on the leader's disk. The zero value is the beginning.
type Position struct {
	kind   positionKind
	offset int64 // for atOffset the offset, for atBeginning and beforeEnd the distance
	time   time.Time

	written     bool // time was written as a date
	zoneAssumed bool // and without an offset from UTC
}

type positionKind int

const (
	atBeginning positionKind = iota
	beforeEnd
	atOffset
	atTime
	atLocalStart // with tiered storage, the records before it are remote
)

// End returns the position after the last record.
func End() Position { return Position{kind: beforeEnd} }

// BeforeEnd returns the position n offsets before the end.
func BeforeEnd(n int64) Position { return Position{kind: beforeEnd, offset: n} }

// AfterStart returns the position n offsets after the log start offset.
func AfterStart(n int64) Position { return Position{kind: atBeginning, offset: n} }

// ParsePosition reads "beginning" or "earliest", "end" or "latest", an offset ("42"), records before the end ("-10"),
// a duration before now ("90m", "1d12h", "-2h"), or a time ("2026-11-30", "2026-11-30T08:00:00Z", "@1700000000000" in
// milliseconds). "earliest-local" is the first offset on the leader's disk. human.ParseTime has the forms of a time. One
// without an offset from UTC is in the zone that follows it in brackets, as in RFC 9557, or else in the zone of now.
// A time with two readings causes an ImplausibleError, as does a number after @ that is a recent time in another unit.
func ParsePosition(s string, now time.Time) (Position, error) {
	switch strings.ToLower(s) {
	case "beginning", "earliest", "start", "oldest":
		return Position{kind: atBeginning}, nil
	case "earliest-local":
		return Position{kind: atLocalStart}, nil
	case "end", "latest", "newest", "-0":
		return End(), nil
	}
	if n, err := strconv.ParseInt(s, 10, 64); err == nil {
		if n < 0 {
			return Position{kind: beforeEnd, offset: -max(n, -math.MaxInt64)}, nil
		}
		return Position{kind: atOffset, offset: n}, nil
	}
	if ms, ok := strings.CutPrefix(s, "@"); ok {
		if n, err := strconv.ParseInt(ms, 10, 64); err == nil && n >= 0 {
			return Position{kind: atTime, time: time.UnixMilli(n)}, checkMillis(n, now)
		}
	}
	if d, ok := ParseAge(strings.TrimPrefix(s, "-")); ok {
		return Position{kind: atTime, time: now.Add(-d)}, nil
	}
	if p, err := parseWrittenTime(s, now.Location()); !errors.Is(err, human.ErrNoTime) {
		return p, err
	}
	return Position{}, fmt.Errorf("invalid position %q: want beginning (or earliest), end (or latest), an offset (42), records before the end (-10), "+
		"a duration before now (90m, 1d) or a time (2026-11-30, 2026-11-30T08:00:00Z, @1700000000000)", s)
}

// parseWrittenTime reads a time, which may have the name of a zone in brackets after it.
func parseWrittenTime(s string, zone *time.Location) (Position, error) {
	text, name, hasName := strings.Cut(s, "[")
	name, closed := strings.CutSuffix(name, "]")
	if hasName && (!closed || name == "") {
		return Position{}, human.ErrNoTime
	}
	text = strings.TrimSpace(text)
	t, assumed, err := human.ParseTime(text, zone)
	if hasName && assumed {
		zone, err = time.LoadLocation(name)
		if err != nil || zone == time.Local { // a console's own zone means nothing to its user
			return Position{}, &ImplausibleError{fmt.Sprintf("unknown time zone %.60q: write the time with its offset, as in 2026-11-30 08:00+01:00", name)}
		}
		t, _, err = human.ParseTime(text, zone)
	}
	switch {
	case errors.Is(err, human.ErrNoTime):
		return Position{}, err
	case err != nil:
		return Position{}, &ImplausibleError{err.Error()}
	}
	return Position{kind: atTime, time: t, written: true, zoneAssumed: assumed}, nil
}

// Resolved returns a position that was written as a date in RFC 3339, which means the same in every zone. It returns ""
// for other positions.
func (p Position) Resolved() string {
	if !p.written {
		return ""
	}
	return p.time.Format("2006-01-02T15:04:05.999Z07:00")
}

// ZoneNote says how a time without an offset from UTC was read. It returns "" for other positions.
func (p Position) ZoneNote() string {
	if !p.zoneAssumed {
		return ""
	}
	return "a time without a zone is read as " + p.Resolved()
}

// ParseTime reads the positions of ParsePosition that are times since 1970.
func ParseTime(s string, now time.Time) (time.Time, error) {
	p, err := ParsePosition(s, now)
	if errors.As(err, new(*ImplausibleError)) {
		return time.Time{}, err
	}
	if p.kind != atTime || p.time.UnixMilli() < 0 {
		return time.Time{}, fmt.Errorf("%q: want a time (2026-01-31T12:00:00Z, 2026-01-31 12:00, @1700000000000) or a duration before now (90m, 1d)", s)
	}
	return p.time, err
}

// ParseAge parses a duration that is not negative. In addition to Go's units, it may start with weeks (w) and days (d).
func ParseAge(s string) (age time.Duration, ok bool) {
	const day = 24 * time.Hour
	for _, unit := range []struct {
		suffix string
		length time.Duration
	}{{"w", 7 * day}, {"d", day}} {
		number, rest, found := strings.Cut(s, unit.suffix)
		if !found {
			continue
		}
		n, err := strconv.ParseFloat(number, 64)
		if valid := err == nil && n >= 0 && n*float64(unit.length) < float64(math.MaxInt64-age); !valid {
			return 0, false
		}
		if age, s = age+time.Duration(n*float64(unit.length)), rest; s == "" {
			return age, true
		}
	}
	d, err := time.ParseDuration(s)
	return age + d, err == nil && d >= 0 && age+d >= 0
}

// IsLocalStart reports whether p is the first offset on the leader's disk, which ResetOffset cannot express.
func (p Position) IsLocalStart() bool { return p.kind == atLocalStart }

// NeedsEnd reports whether Resolve depends on the latest offset, given its other arguments.
func (p Position) NeedsEnd(earliest, at int64) bool {
	switch p.kind {
	case atBeginning:
		return p.offset > 0
	case beforeEnd:
		return true
	case atOffset:
		return p.offset > earliest
	}
	return at < 0
}

// ListTimeOffsets requests the first offset at or after p's time, or the local start, in each partition. It returns nil
// for any other position.
//
// It is not a method of Position, because reflection could then reach kadm.Client (see Client.adm).
func ListTimeOffsets(ctx context.Context, adm *kadm.Client, p Position, topics ...string) (kadm.ListedOffsets, error) {
	switch p.kind {
	case atTime:
		return adm.ListOffsetsAfterMilli(ctx, p.millis(), topics...)
	case atLocalStart:
		return adm.ListLocalLogStartOffsets(ctx, topics...)
	}
	return nil, nil
}

// millis returns the timestamp for ListOffsets. For a time it is never negative, because negative timestamps have
// special meanings.
func (p Position) millis() int64 {
	if p.kind == atLocalStart {
		return -4
	}
	return max(p.time.UnixMilli(), 0)
}

// Resolve returns the offset of p in a partition that holds [earliest, latest). If p is a time or the local start, at
// must be the offset that ListTimeOffsets returned.
func (p Position) Resolve(earliest, latest, at int64) int64 {
	switch p.kind {
	case atBeginning:
		return max(earliest, min(earliest+p.offset, latest))
	case beforeEnd:
		return max(earliest, latest-p.offset)
	case atOffset:
		return min(max(earliest, p.offset), latest)
	}
	if at < 0 {
		return latest
	}
	return at
}

// unclamped is like Resolve, but may return an offset outside the partition.
func (p Position) unclamped(earliest, latest, at int64) int64 {
	switch p.kind {
	case beforeEnd:
		return latest - p.offset
	case atOffset:
		return p.offset
	}
	return p.Resolve(earliest, latest, at)
}

// ResetOffset returns p as the start offset for a consumer group that has no committed offsets.
func (p Position) ResetOffset() kgo.Offset {
	switch p.kind {
	case atBeginning:
		return kgo.NewOffset().AtStart().Relative(p.offset)
	case beforeEnd:
		return kgo.NewOffset().AtEnd().Relative(-p.offset)
	case atOffset:
		return kgo.NewOffset().At(p.offset)
	}
	return kgo.NewOffset().AfterMilli(p.millis())
}

// Before reports whether p is before q in every partition. Positions of different kinds have no such order.
func (p Position) Before(q Position) bool {
	switch {
	case p.kind != q.kind:
		return false
	case p.kind == beforeEnd:
		return p.offset > q.offset
	}
	return p.offset < q.offset || p.time.Before(q.time)
}

// Instant returns the time of a position, and false if the position is not a time.
func (p Position) Instant() (time.Time, bool) { return p.time, p.kind == atTime }

// OffsetPosition returns the position of a fixed offset.
func OffsetPosition(offset int64) Position { return Position{kind: atOffset, offset: offset} }

// Timestamp returns the timestamp with which ListOffsets finds p, and false if Resolve needs no such request.
func (p Position) Timestamp() (int64, bool) {
	return p.millis(), p.kind == atTime || p.kind == atLocalStart
}
