package lineage

import (
	"errors"
	"fmt"
	"slices"

	"github.com/gregor-kafka/gregor/internal/metadata"
)

// A Summary describes the metadata that a node knows to be committed. An uncommitted history ID is not part of it,
// because the next leader may replace that ID.
type Summary struct {
	ClusterID string   `json:"cluster"`
	Formed    bool     `json:"formed"` // the bootstrap records are committed
	History   History  `json:"history"`
	Committed Position `json:"committed"` // the log is committed at least up to here
}

// ErrForeign matches the errors of Compare.
var ErrForeign = errors.New("the metadata belongs to another cluster that has the same cluster ID")

// Compare returns an error if two nodes with the same cluster ID belong to clusters that formed separately. It is
// symmetric. Different cluster IDs are left to the checks of Kafka's protocol.
func Compare(own, other Summary) error {
	// A node without committed metadata belongs to no history yet.
	bothFormed := own.Formed && other.Formed
	if own.ClusterID != other.ClusterID || !bothFormed || related(own, other) {
		return nil
	}
	return fmt.Errorf("%w (%v here, %v there)", ErrForeign, own.History, other.History)
}

// related reports whether two formed logs may belong to the same history.
func related(a, b Summary) bool {
	x, y := a.History, b.History
	switch {
	case x.ID != "" && x.ID == y.ID:
		return true
	case x.formedWithID() || y.formedWithID():
		// Every formed log of such a history has its ID, and the other log does not.
		return false
	case x.Origin != "" && y.Origin != "":
		// The first batch takes precedence over IDs that were added later. A voter that had missed the first ID adds a
		// second one after a takeover.
		return x.Origin == y.Origin
	case x.ID != "" && y.ID != "":
		return false
	}
	// At most one log has an ID. The other one may only be lagging, unless it is committed past that record.
	return !a.skipped(y) && !b.skipped(x)
}

// skipped reports whether a log without an ID is committed past the record that added the ID of h.
func (c Summary) skipped(h History) bool { return h.ID != "" && h.Added.Before(c.Committed) }

// ErrUnformed is an error of Follow.
var ErrUnformed = errors.New("the node has not received the cluster's metadata yet")

// Follow is Compare for a node that would accept entries, a candidacy or responses from the other node. It also rejects
// a node without committed metadata, which may be forming a new cluster, unless both logs begin with the same batch.
func Follow(own, other Summary) error {
	sameOrigin := own.History.Origin != "" && own.History.Origin == other.History.Origin
	mayFormAnother := !other.Formed && !sameOrigin
	if own.ClusterID == other.ClusterID && own.Formed && mayFormAnother {
		return ErrUnformed
	}
	return Compare(own, other)
}

// Lacks reports whether a node whose log ends at end lacks metadata that the other node knows to be committed. Such a
// node can win an election only if other voters have lost their disks or were restored from backups.
func Lacks(own Summary, end Position, other Summary) bool {
	switch {
	case !other.Formed:
		return false
	case !own.Formed && Follow(other, own) != nil:
		// The other node would reject this one, whose log is empty or begins with another batch.
		return true
	}
	// Positions are comparable only within one history.
	sameHistory := own.ClusterID == other.ClusterID && other.History.ID != "" && Compare(own, other) == nil
	return sameHistory && end.Before(other.Committed)
}

// A Scan finds what is committed in a log without the help of a leader. A leader writes nothing but no-ops until its
// whole log is committed, and it waits for the commit of the bootstrap records and of the history ID. So any later
// change shows that these are committed.
//
// Invariant: Formed and History describe only the batches before the last change, which may be uncommitted.
type Scan struct {
	Formed  bool
	History History

	changed bool    // an earlier batch has a change
	pending History // in an earlier batch
}

// Add processes the records of the next batch.
func (s *Scan) Add(records []metadata.Record) {
	isChange := func(r metadata.Record) bool {
		_, noOp := r.(*metadata.NoOpRecord)
		return !noOp
	}
	if !slices.ContainsFunc(records, isChange) {
		return
	}
	// This change shows that the earlier ones are committed. It may itself be uncommitted.
	s.Formed = s.Formed || s.changed
	s.History = s.pending
	s.changed = true
	for _, r := range records {
		h := In(r)
		if h.ID != "" {
			s.pending = h
		}
	}
}
