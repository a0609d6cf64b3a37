package store

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
)

// A skip is a record that was not applied, and that no later record with the same bytes in its key has replaced.
//
// Compaction could still give it an effect, in two ways. It removes the valid record that has the same key. And if the record gives a
// known ID another schema, it becomes the first one with that ID once the rival's record is replaced. A Change prevents both.
type skip struct {
	offset   int64
	spelling string
	key      key // zero if it is not readable
	reason   error
}

// An idConflict is the error of a record that gives the ID of an earlier version another schema.
type idConflict struct{ rival *Version }

func (c idConflict) Error() string {
	return fmt.Sprintf("it gives the ID %d another schema than version %d of subject %.200q has", c.rival.ID, c.rival.Number, c.rival.Subject)
}

func (s *State) sortedSkips() []skip {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return slices.SortedFunc(maps.Values(s.skips), func(a, b skip) int { return cmp.Compare(a.offset, b.offset) })
}

// Skipped describes the records that were not applied, in the order of their offsets.
func (s *State) Skipped() (list []string) {
	for _, skipped := range s.sortedSkips() {
		list = append(list, fmt.Sprintf("offset %d: %v", skipped.offset, skipped.reason))
	}
	return list
}

// restate returns the records that repeat what the state has for a key.
func (s *State) restate(k key) []Record {
	c := &Change{s: s}
	switch {
	case k.kind == configKey && s.Config(k.subject) != nil:
		c.SetConfig(k.subject, s.Config(k.subject))
	case k.kind == modeKey && s.Mode(k.subject) != "":
		c.SetMode(k.subject, s.Mode(k.subject))
	}
	for _, v := range s.Versions(k.subject) {
		if v.key() == k || k.kind == deleteSubjectKey && v.Deleted {
			c.add(v.key(), v.value())
		}
	}
	return c.records
}

// supersede returns the records that replace a skipped one, and leave the state as it is.
func (s *State) supersede(skipped skip) []Record {
	records := s.restate(skipped.key)
	if len(records) > 0 && string(records[0].Key) == skipped.spelling {
		return records
	}
	return slices.Insert(records, 0, Record{Key: []byte(skipped.spelling)})
}

// restatedMax is the size from which restateShadowed leaves the remaining records to the next write.
const restatedMax = 256 << 10

// restateShadowed returns new copies of the valid records that compaction would remove because of a skipped one.
func (s *State) restateShadowed() (records []Record) {
	size := 0
	for _, skipped := range s.sortedSkips() {
		if size >= restatedMax || len(s.restate(skipped.key)) == 0 {
			continue
		}
		for _, r := range s.supersede(skipped) {
			records, size = append(records, r), size+len(r.Key)+len(r.Value)
		}
	}
	return records
}

// supersedeConflicts returns the records that must precede a write, so that no skipped record becomes the first with its ID. The
// other conflicting records stay, because each may be the only copy of a schema.
func (s *State) supersedeConflicts(write []Record) (records []Record) {
	for pending := s.sortedSkips(); ; {
		before := len(records)
		pending = slices.DeleteFunc(pending, func(skipped skip) bool {
			c, conflicts := errors.AsType[idConflict](skipped.reason)
			if !conflicts {
				return true
			}
			rivalKey := c.rival.key().String()
			replaces := func(r Record) bool { return string(r.Key) == rivalKey }
			if s.Version(c.rival.Subject, c.rival.Number) == c.rival && !slices.ContainsFunc(write, replaces) && !slices.ContainsFunc(records, replaces) {
				return false
			}
			records = append(records, s.supersede(skipped)...)
			return true
		})
		if len(records) == before {
			return records
		}
	}
}
