package admin

import (
	"fmt"
	"slices"

	"github.com/gregor-kafka/gregor/internal/support/human"
)

// An Accuracy says how a figure relates to the true value.
type Accuracy int

// The accuracies, from best to worst.
const (
	Exact      Accuracy = iota
	LowerBound          // the figure leaves out parts that are unknown
	NotKnown            // no part is known, so the figure means nothing
)

func accuracyNames() []string { return []string{"exact", "lowerBound", "unknown"} }

// MarshalText implements encoding.TextMarshaler.
func (a Accuracy) MarshalText() ([]byte, error) { return []byte(accuracyNames()[a]), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (a *Accuracy) UnmarshalText(text []byte) error {
	i := slices.Index(accuracyNames(), string(text))
	if i < 0 {
		return fmt.Errorf("invalid accuracy %q", text)
	}
	*a = Accuracy(i)
	return nil
}

// GroupTotals sums up partitions of a group.
type GroupTotals struct {
	Partitions         int      `json:"partitions"`
	Lag                int64    `json:"lag"` // of the partitions whose lag is known
	LagAccuracy        Accuracy `json:"lagAccuracy"`
	LagSeconds         int64    `json:"lagSeconds"` // the highest; Unknown if no partition has one
	LagSecondsAccuracy Accuracy `json:"lagSecondsAccuracy"`
	Unavailable        int      `json:"unavailable"`              // partitions whose end offset is unknown
	Uncommitted        int      `json:"uncommitted"`              // partitions without a committed offset
	UncommittedOffsets int64    `json:"uncommittedOffsets"`       // the number of offsets in those partitions
	PastEnd            int      `json:"pastEnd,omitempty"`        // partitions in which the group is past the log end
	DeletedUnread      int64    `json:"deletedUnread,omitempty"`  // see GroupPartition.DeletedUnread
	Unreported         int      `json:"unreported,omitempty"`     // see GroupPartition.Unreported
	UnknownTopics      bool     `json:"unknownTopics,omitempty"`  // the group may read further topics
	OffsetsMissing     bool     `json:"offsetsMissing,omitempty"` // the coordinator has reported none of the group's offsets
}

// TotalsOf sums up partitions. A partition without a committed offset counts as unknown unless it is empty, because the
// position of its consumer is not stored anywhere.
func TotalsOf(list []*GroupPartition) *GroupTotals {
	t := &GroupTotals{Partitions: len(list), LagSeconds: Unknown}
	var lags, times tally
	for _, p := range list {
		t.Lag, t.LagSeconds = t.Lag+max(p.Lag, 0), max(t.LagSeconds, p.LagSeconds)
		t.DeletedUnread += p.DeletedUnread
		if p.PastEnd {
			t.PastEnd++
		}
		if p.End < 0 {
			t.Unavailable++
		}
		if p.Unreported {
			t.Unreported++
		} else if p.Committed < 0 {
			t.Uncommitted++
			if p.Start >= 0 {
				t.UncommittedOffsets += max(p.End-p.Start, 0)
			}
		}
		if empty := p.End >= 0 && p.Start == p.End; p.Committed >= 0 || !empty {
			lags.add(p.Lag)
			times.add(p.LagSeconds)
		}
	}
	t.LagAccuracy, t.LagSecondsAccuracy = lags.accuracy(), times.accuracy()
	if t.LagSeconds < 0 {
		t.LagSecondsAccuracy = NotKnown
	}
	return t
}

// A tally records whether a figure has parts that are known, and parts that are not.
type tally struct{ known, unknown bool }

func (t *tally) add(n int64) { t.known, t.unknown = t.known || n >= 0, t.unknown || n < 0 }

func (t tally) accuracy() Accuracy {
	switch {
	case !t.unknown:
		return Exact
	case t.known:
		return LowerBound
	}
	return NotKnown
}

// lacksTopics records that the group may read topics that are not in the totals.
func (t *GroupTotals) lacksTopics() {
	t.UnknownTopics = true
	t.LagAccuracy, t.LagSecondsAccuracy = max(t.LagAccuracy, LowerBound), max(t.LagSecondsAccuracy, LowerBound)
	if t.Partitions == 0 {
		t.LagAccuracy = NotKnown
	}
}

// lacksOffsets records that the coordinator has not reported the offsets of the group.
func (t *GroupTotals) lacksOffsets() {
	t.OffsetsMissing, t.LagAccuracy, t.LagSecondsAccuracy = true, NotKnown, NotKnown
}

// Losses names the offsets that Lag leaves out because they can no longer be read. Unlike Omissions, they do not make it inexact.
func (t *GroupTotals) Losses() []string {
	if t.DeletedUnread == 0 {
		return nil
	}
	return []string{human.Count(t.DeletedUnread, "offset") + " deleted unread"}
}

// Omissions names each kind of partition that Lag leaves out. groupType selects the name of the group's offset.
func (t *GroupTotals) Omissions(groupType string) (list []string) {
	if t.OffsetsMissing {
		return []string{"any partition, because the coordinator did not report the offsets in time"}
	}
	offset := "committed offset"
	if groupType == ShareGroup {
		offset = "start offset"
	}
	if t.Uncommitted > 0 && t.UncommittedOffsets == 0 && t.Unavailable > 0 { // the number of offsets may be unknown
		list = append(list, fmt.Sprintf("%s without a %s", human.Count(t.Uncommitted, "partition"), offset))
	} else if t.Uncommitted > 0 {
		list = append(list, fmt.Sprintf("%s in %s without a %s", human.Count(t.UncommittedOffsets, "offset"), human.Count(t.Uncommitted, "partition"), offset))
	}
	if t.PastEnd > 0 {
		list = append(list, fmt.Sprintf("%s whose %s is past the log end", human.Count(t.PastEnd, "partition"), offset))
	}
	if t.Unavailable > 0 {
		list = append(list, human.Count(t.Unavailable, "partition")+" whose end offset is unavailable")
	}
	if t.Unreported > 0 {
		list = append(list, human.Count(t.Unreported, "partition")+" whose lag the coordinator did not report")
	}
	if t.UnknownTopics {
		list = append(list, "topics that the coordinator did not report or that the user may not describe")
	}
	return list
}
