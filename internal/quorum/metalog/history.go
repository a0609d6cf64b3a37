package metalog

import (
	"math"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/gregor-kafka/gregor/internal/metadata"
)

// A kraftState is the quorum state, from control records or a snapshot, that is in effect from some entry on.
type kraftState struct {
	index   uint64                       // index of the entry at which the state takes effect
	version *metadata.KRaftVersionRecord // nil if kraft.version is 0
	voters  *metadata.VotersRecord       // nil if the voters are static

	votersIndex  uint64 // index of the entry with the voters; 0 if unknown
	votersOffset int64  // offset of that entry; -1 if the voters come from a snapshot
}

// configuration returns the voters in raft's form. static is the result if the state has no voters.
func (s kraftState) configuration(static raft.Configuration) raft.Configuration {
	if s.voters == nil {
		return static
	}
	return configurationIn(s.voters)
}

// level returns kraft.version.
func (s kraftState) level() int16 {
	if s.version == nil {
		return 0
	}
	return s.version.KRaftVersion
}

// takeVoters copies the voters, and the position of their entry, from another state.
func (s *kraftState) takeVoters(from kraftState) {
	s.voters = from.voters
	s.votersIndex = from.votersIndex
	s.votersOffset = from.votersOffset
}

// A kraftHistory is the sequence of quorum states, sorted by index. As in raft and KRaft, a change takes effect when it
// is appended and is undone when it is truncated.
type kraftHistory []kraftState

// at returns the state that is in effect after the entry at index.
func (h kraftHistory) at(index uint64) kraftState {
	for _, s := range slices.Backward(h) {
		if s.index <= index {
			return s
		}
	}
	return kraftState{votersOffset: -1}
}

// newest returns the current state.
func (h kraftHistory) newest() kraftState { return h.at(math.MaxUint64) }

// add applies the records of the control batch at the given index and offset.
func (h *kraftHistory) add(index uint64, offset int64, records []controlRecord) {
	s := h.newest()
	changed := false
	for _, r := range records {
		switch v := r.value.(type) {
		case *metadata.KRaftVersionRecord:
			s.version = v
			changed = true
		case *metadata.VotersRecord:
			s.voters = v
			s.votersIndex = index
			s.votersOffset = offset
			changed = true
		}
	}
	if changed {
		s.index = index
		*h = append(*h, s)
	}
}

// startAt replaces the history up to s.index with s. Later states inherit from s what they do not set.
func (h *kraftHistory) startAt(s kraftState) {
	later := slices.DeleteFunc(slices.Clone(*h), func(o kraftState) bool { return o.index <= s.index })
	for i := range later {
		if later[i].version == nil {
			later[i].version = s.version
		}
		if later[i].voters == nil {
			later[i].takeVoters(s)
		}
	}
	*h = append(kraftHistory{s}, later...)
}

// truncate drops the states from index on.
func (h *kraftHistory) truncate(index uint64) {
	*h = slices.DeleteFunc(*h, func(s kraftState) bool { return s.index >= index })
}

// shift adds delta to all indexes.
func (h kraftHistory) shift(delta uint64) {
	for i := range h {
		h[i].index += delta
		if h[i].votersIndex > 0 { // 0 means unknown, and must stay so
			h[i].votersIndex += delta
		}
	}
}
