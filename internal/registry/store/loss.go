package store

import (
	"fmt"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/schema/jsontree"
)

// A Checkpoint lets a reader notice that records are missing. Compaction keeps the latest one.
type Checkpoint struct {
	Sequence int64 `json:"sequence"` // counts gregor's writes
	Versions int   `json:"versions"` // that the state has after the write

	// After an operator has accepted a loss, the IDs up to Floor are not given out, and Faults before the offset Accepted do not
	// count. AcceptedIn is the Sequence of that write.
	Floor      int32 `json:"floor,omitempty"`
	Accepted   int64 `json:"accepted,omitempty"`
	AcceptedIn int64 `json:"acceptedIn,omitempty"`

	// ImportsOnly keeps clients from taking the version numbers of lost schemas while an operator restores those.
	ImportsOnly bool `json:"importsOnly,omitempty"`

	// Restored means that the state comes from a backup, which may lack the last schemas.
	Restored bool `json:"restored,omitempty"`

	// SkippedAt is when the registry last continued by itself after a restore or a recovery.
	SkippedAt time.Time `json:"skippedAt,omitzero"`

	// Recoveries counts the recoveries of the cluster's metadata before the write.
	Recoveries int32 `json:"recoveries,omitempty"`

	// Failover is the leader epoch of the last failover of a mirror for which Floor has been raised.
	Failover int32 `json:"failover,omitempty"`

	// Level is the default compatibility level of the last writer that had one in its configuration. Mirrors, backups and brokers
	// without that key get it from here.
	Level string `json:"level,omitempty"`

	// TakenOver means that the topic had versions before gregor's first write.
	TakenOver bool `json:"takenOver,omitempty"`
}

// parseCheckpoint does what json.Unmarshal would, but faster, because every second record of a topic can be a checkpoint.
func parseCheckpoint(v *jsontree.Value) (c Checkpoint, err error) {
	number := func(name string, bits int) int64 {
		member := v.Get(name)
		n, ok := member.Int(bits)
		if member.IsSet() && !ok {
			err = fmt.Errorf("its member %s is not an integer", name)
		}
		return n
	}
	c = Checkpoint{
		Sequence: number("sequence", 64), Versions: int(number("versions", 32)),
		Floor: int32(number("floor", 32)), Accepted: number("accepted", 64), AcceptedIn: number("acceptedIn", 64),
		Recoveries: int32(number("recoveries", 32)), Failover: int32(number("failover", 32)), Level: v.Get("level").Str(),
		ImportsOnly: v.Get("importsOnly").IsTrue(), Restored: v.Get("restored").IsTrue(), TakenOver: v.Get("takenOver").IsTrue(),
	}
	if at := v.Get("skippedAt"); at.IsSet() && err == nil {
		c.SkippedAt, err = time.Parse(time.RFC3339, at.Str())
	}
	return c, err
}

// IsFromOlderState reports whether the topic and the progress w may have gone back together, and no IDs were skipped since.
func (c Checkpoint) IsFromOlderState(w extension.RegistryProgress) bool {
	return c.Restored || c.AcceptedIn < w.RolledBackAt
}

// A Fault is a part of the topic that may hold a schema which the state lacks.
type Fault struct {
	Offset  int64
	Problem string
}

// SkipTo records that the offsets from Next up to next cannot be read, for the given reason.
func (s *State) SkipTo(next int64, reason string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.faults = append(s.faults, Fault{Offset: next - 1, Problem: fmt.Sprintf("the offsets %d to %d %s", s.next, next-1, reason)})
	s.next = next
}

// Checkpoint returns the latest checkpoint, and whether no record follows it.
func (s *State) Checkpoint() (c Checkpoint, isLast bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.checkpoint, s.checkpointAt > 0 && s.checkpointAt == s.next
}

// Progress returns what the metadata log should record about the state.
func (s *State) Progress() extension.RegistryProgress {
	s.mu.RLock()
	defer s.mu.RUnlock()
	w := extension.RegistryProgress{Sequence: s.checkpoint.Sequence, HighestID: max(s.ids(DefaultContext).highest, s.checkpoint.Floor)}
	for context, space := range s.spaces {
		if context != DefaultContext {
			w.HighestOtherID = max(w.HighestOtherID, space.highest)
		}
	}
	return w
}

// Loss returns why the state may lack a schema or an ID that was given out, or "". The state must have reached an end of the topic
// that was determined after w was read.
func (s *State) Loss(w extension.RegistryProgress) string {
	loss := s.KnownLoss(w)
	if c, _ := s.Checkpoint(); loss == "" && c.IsFromOlderState(w) {
		return "it comes from a backup or an older disk, so it may lack the last schemas"
	}
	return loss
}

// KnownLoss is like Loss, but reports only records that are known to be missing or unreadable.
func (s *State) KnownLoss(w extension.RegistryProgress) string {
	s.mu.RLock()
	defer s.mu.RUnlock()
	switch c := s.checkpoint; {
	case len(s.faults) > 0:
		first := s.faults[0]
		if len(s.faults) > 1 {
			return fmt.Sprintf("%s (and %d more faults)", first.Problem, len(s.faults)-1)
		}
		return first.Problem
	case c.Sequence < w.Sequence:
		return fmt.Sprintf("it ends with write %d, but %d were acknowledged", c.Sequence, w.Sequence)
	case (s.checkpointAt == s.next || s.overwritten) && s.versions < c.Versions:
		return fmt.Sprintf("it has %d versions, but %d were stored", s.versions, c.Versions)
	}
	return ""
}

// Placeholder returns the schema with which a copy reserves an ID whose own schema is unknown. Its text is canonical.
func Placeholder(id int32) Content {
	return Content{Type: schema.Avro, Text: fmt.Sprintf(`{"type":"fixed","name":"GregorReserved%d","size":1}`, id)}
}
