package mirrorstate

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// A deletion at the source may be a mistake, so it reaches the copy only after the mirror's delay, and only if the source still
// confirms it then. This file has that rule for records and topics, and configs.go has it for configs.

// A Policy says which deletions at the source a copy follows.
type Policy struct {
	Delay          time.Duration
	FollowsStart   bool // the source's log start offsets
	LocalRetention bool // the topic's retention deletes records that the source may still have
	Pinned         bool // the operator has set the topic's retention on this cluster
}

// Policy returns the policy of a topic with the given overrides. A mirror without DelayMs deletes nothing that the release which
// created it has kept.
func (m *Mirror) Policy(overrides []string) Policy {
	if m.DelayMs == nil {
		return Policy{Delay: m.Delay(), FollowsStart: !m.LocalRetention, LocalRetention: m.LocalRetention}
	}
	pinned := slices.ContainsFunc(config.LimitKeys(), func(key string) bool { return slices.Contains(overrides, key) })
	return Policy{Delay: m.Delay(), FollowsStart: !pinned, LocalRetention: m.LocalRetention || pinned, Pinned: pinned}
}

// PolicyOf returns the policy of a topic. One without a mirror follows nothing. t may be nil.
func PolicyOf(img *metadata.Image, t *metadata.Topic) Policy {
	s := TopicOf(img, t)
	if s == nil {
		return Policy{}
	}
	m := MirrorOf(img, s.Mirror)
	if m == nil {
		return Policy{}
	}
	return m.Policy(OverridesOf(img, t))
}

// Due reports whether the delay has passed since a time.
func (p Policy) Due(since int64, now time.Time) bool {
	return now.UnixMilli()-since >= p.Delay.Milliseconds()
}

// A Start is a log start offset that the source has had, or exceeded, since a time.
type Start struct {
	Offset int64 `json:"offset"`
	Time   int64 `json:"time"`
}

// Starts are those that a copy has not followed yet, in ascending order.
type Starts []Start

// startsMax limits the Starts of a partition. They are spread over the delay, so a record can stay for an eighth of it longer.
const startsMax = 9

// Observe returns the list for the current log start offsets of the copy and of the source. The source's can decrease, because an
// election can undo a deletion.
func (s Starts) Observe(own, source int64, p Policy, now time.Time) (next Starts) {
	last := Start{Offset: own}
	for _, start := range s {
		start.Offset = min(start.Offset, source)
		if start.Offset > last.Offset {
			next, last = append(next, start), start
		}
	}
	spaced := len(next) == 0 || now.UnixMilli()-last.Time >= p.Delay.Milliseconds()/(startsMax-1)
	if source > last.Offset && spaced && len(next) < startsMax {
		next = append(next, Start{source, now.UnixMilli()})
	}
	return next
}

// Due returns the highest offset whose delay has passed, or 0.
func (s Starts) Due(p Policy, now time.Time) (offset int64) {
	for _, start := range s {
		if p.Due(start.Time, now) {
			offset = start.Offset
		}
	}
	return offset
}

// ErrSourceEmptied is a result of WhyKept. A source that was rebuilt under its old cluster ID looks as if it had deleted everything.
var ErrSourceEmptied = errors.New("the source has none of the mirror's earlier topics, so it may have lost them")

// OldestPresent returns the earliest Since of a mirror's topics that are neither Gone nor in a drill.
func OldestPresent(img *metadata.Image, mirror string) int64 {
	oldest := int64(math.MaxInt64)
	for _, s := range Topics(img) {
		if s.Mirror == mirror && s.Gone == 0 && !s.InDrill() {
			oldest = min(oldest, s.Since)
		}
	}
	return oldest
}

// WhyKept returns why the copy of a topic that is Gone stays after the delay, or nil.
func WhyKept(img *metadata.Image, t *metadata.Topic, oldestPresent int64) error {
	s := TopicOf(img, t)
	switch {
	case oldestPresent >= s.Gone:
		return ErrSourceEmptied
	case t.Name == topic.Schemas:
		return errors.New("records in other topics may need its schemas")
	case MirrorOf(img, s.Mirror).DelayMs == nil:
		return fmt.Errorf("the mirror follows such deletions only after gregor mirror alter %s --delay 24h", s.Mirror)
	case PolicyOf(img, t).Pinned:
		return errors.New("its retention is set on this cluster")
	}
	return nil
}
