package store

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/schema/jsontree"
)

// unsavedMax limits the IDs that other registries have retired and that one write records.
const unsavedMax = 1000

// A Change collects the records of one write. It is valid only if they are appended at the offset at which the State was when the
// Change began. It is not safe for concurrent use.
type Change struct {
	s          *State
	At         int64
	records    []Record
	checkpoint Checkpoint
	holders    map[*Schema]int    // how many versions each schema gains
	removed    map[*Schema]string // the context of each schema that loses a version
	forced     bool
}

// Begin starts a Change.
func (s *State) Begin() *Change {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return &Change{s: s, At: s.next, checkpoint: s.nextCheckpointLocked(), holders: map[*Schema]int{}, removed: map[*Schema]string{}}
}

// nextCheckpointLocked returns the checkpoint of a write that changes nothing.
func (s *State) nextCheckpointLocked() Checkpoint {
	c := s.checkpoint
	c.TakenOver = c.TakenOver || c.Sequence == 0 && s.versions > 0
	c.Sequence, c.Versions, c.Level = c.Sequence+1, s.versions, cmp.Or(s.configuredLevel, c.Level)
	return c
}

// IsEmpty reports whether there is nothing to write.
func (c *Change) IsEmpty() bool { return len(c.records) == 0 && !c.forced }

// HasOnlyCheckpoint reports whether the change has no other record.
func (c *Change) HasOnlyCheckpoint() bool { return len(c.records) == 0 }

func (c *Change) add(k key, value []byte) {
	c.records = append(c.records, Record{Key: k.append(nil), Value: value})
	if value != nil {
		return
	}
	c.s.mu.RLock()
	defer c.s.mu.RUnlock()
	for _, spelling := range c.s.spellings[k] {
		c.records = append(c.records, Record{Key: []byte(spelling)})
	}
}

// scoped returns a value whose first member is its subject, unless that is empty.
func scoped(subject string) *jsontree.Value {
	if subject == "" {
		return jsontree.NewObject()
	}
	return jsontree.NewObject().Set("subject", jsontree.NewString(subject))
}

// Add adds a version whose number the subject does not have.
func (c *Change) Add(v *Version) {
	c.s.mu.RLock()
	context := ContextOf(v.Subject)
	declared := context == DefaultContext || c.s.declared[context]
	c.s.mu.RUnlock()
	if !declared {
		c.declare(context)
	}
	c.add(v.key(), v.value())
	c.holders[v.Schema]++
	c.checkpoint.Versions++
}

func (c *Change) declare(context string) {
	c.add(key{kind: contextKey, subject: context}, jsontree.NewObject().Set("tenant", jsontree.NewString("default")).Set("context", jsontree.NewString(context)).Append(nil))
}

// SoftDelete hides a version.
func (c *Change) SoftDelete(v *Version) { c.add(v.key(), v.softDeleted().value()) }

// Undelete stores a soft-deleted version as a live one.
func (c *Change) Undelete(v *Version) {
	live := *v
	live.Deleted = false
	c.add(v.key(), live.value())
}

// SoftDeleteSubject hides all versions of a subject, which must have one.
func (c *Change) SoftDeleteSubject(subject string) {
	versions := c.s.Versions(subject) // compaction keeps only this record, so it must cover what earlier ones did
	c.add(key{kind: deleteSubjectKey, subject: subject}, scoped(subject).Set("version", jsontree.NewInt(versions[len(versions)-1].Number)).Append(nil))
}

// Remove hard deletes a version.
func (c *Change) Remove(v *Version) {
	c.add(v.key(), nil)
	c.holders[v.Schema]--
	c.removed[v.Schema] = ContextOf(v.Subject)
	c.checkpoint.Versions--
}

// SetConfig stores the config of a scope, or deletes it if members is nil.
func (c *Change) SetConfig(scope string, members *jsontree.Value) {
	if members == nil {
		c.add(key{kind: configKey, subject: scope}, nil)
		return
	}
	value := scoped(scope)
	for name, member := range members.Without("subject", "compatibilityLevel").Members() {
		value.Set(name, member)
	}
	c.add(key{kind: configKey, subject: scope}, value.Set("compatibilityLevel", members.Get("compatibilityLevel")).Append(nil))
}

// SetMode stores the mode of a scope, or deletes it if mode is empty.
func (c *Change) SetMode(scope, mode string) {
	var value []byte
	if mode != "" {
		value = scoped(scope).Set("mode", jsontree.NewString(mode)).Append(nil)
	}
	c.add(key{kind: modeKey, subject: scope}, value)
}

// RemoveContext deletes the record of a context.
func (c *Change) RemoveContext(context string) { c.add(key{kind: contextKey, subject: context}, nil) }

// Maintain makes the change write if the topic lacks a checkpoint, the configured level or the records of retired IDs, or
// if compaction could give a skipped record an effect.
func (c *Change) Maintain() {
	c.records = append(c.s.restateShadowed(), c.records...)
	last, _ := c.s.Checkpoint()
	c.forced = c.forced || last.Sequence == 0 || last.Level != c.checkpoint.Level || len(c.s.unsavedRecords()) > 0 || len(c.s.supersedeConflicts(nil)) > 0
}

// SetRecoveries records how many recoveries of the metadata have preceded the write.
func (c *Change) SetRecoveries(n int32) { c.checkpoint.Recoveries = n }

// SkipIDs keeps the IDs up to floor from being given out, because of the failover in a leader epoch.
func (c *Change) SkipIDs(floor, failover int32) {
	c.forced, c.checkpoint.Floor, c.checkpoint.Failover = true, max(c.checkpoint.Floor, floor), failover
}

// AcceptLoss lets writes resume with IDs above floor.
func (c *Change) AcceptLoss(w extension.RegistryProgress, floor int32, importsOnly bool) {
	k := &c.checkpoint
	k.Sequence, k.ImportsOnly = max(k.Sequence, w.Sequence+1), importsOnly
	c.forced, k.Floor, k.Accepted, k.AcceptedIn, k.Restored = true, max(k.Floor, floor), c.At, k.Sequence, false
}

// Records returns the records to append as one batch.
func (c *Change) Records() []Record {
	records := slices.Concat(c.s.unsavedRecords(), c.s.supersedeConflicts(c.records), c.records)
	for _, removed := range slices.SortedFunc(maps.Keys(c.removed), func(a, b *Schema) int { return cmp.Compare(a.ID, b.ID) }) {
		if context := c.removed[removed]; len(c.s.Holders(context, removed.ID))+c.holders[removed] == 0 {
			records = append(records, retiredRecord(context, retiredID{removed.ID, removed.GUID.String()}))
		}
	}
	return append(records, noop(checkpointSubject, c.checkpoint))
}

func noop(subject string, value any) Record {
	text, _ := json.Marshal(value) // its types cannot fail
	return Record{Key: key{kind: noopKey, subject: subject}.append(nil), Value: text}
}

func retiredRecord(context string, r retiredID) Record {
	return noop(Join(context, fmt.Sprint(retiredPrefix, r.ID)), r)
}

// unsavedRecords returns records for the highest of the IDs that were retired without one.
func (s *State) unsavedRecords() (records []Record) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for _, context := range slices.Sorted(maps.Keys(s.spaces)) {
		space := s.spaces[context]
		for _, id := range slices.Backward(slices.Sorted(maps.Keys(space.unsaved))) {
			if len(records) < unsavedMax {
				records = append(records, retiredRecord(context, retiredID{id, space.retired[id].String()}))
			}
		}
	}
	return records
}

// Snapshot returns the records of a new topic with the same state, marked as restored. Only their keys, values and the timestamps
// of versions are set.
func (s *State) Snapshot() []Record {
	s.mu.RLock()
	subjects, configs, modes, declared := maps.Clone(s.subjects), maps.Clone(s.configs), maps.Clone(s.modes), maps.Clone(s.declared)
	checkpoint := Checkpoint{Sequence: s.checkpoint.Sequence, Versions: s.versions, Floor: s.checkpoint.Floor, Failover: s.checkpoint.Failover, Restored: true}
	next := s.nextCheckpointLocked()
	checkpoint.Level, checkpoint.TakenOver = next.Level, next.TakenOver
	c := &Change{s: New()}
	for _, context := range slices.Sorted(maps.Keys(s.spaces)) {
		retired := s.spaces[context].retired
		for _, id := range slices.Sorted(maps.Keys(retired)) {
			c.records = append(c.records, retiredRecord(context, retiredID{id, retired[id].String()}))
		}
	}
	s.mu.RUnlock()
	for _, context := range slices.Sorted(maps.Keys(declared)) {
		c.declare(context)
	}
	for _, scope := range slices.Sorted(maps.Keys(configs)) {
		c.SetConfig(scope, configs[scope])
	}
	for _, scope := range slices.Sorted(maps.Keys(modes)) {
		c.SetMode(scope, modes[scope])
	}
	for _, subject := range slices.Sorted(maps.Keys(subjects)) {
		for _, v := range subjects[subject] {
			c.records = append(c.records, Record{Timestamp: v.Timestamp, Key: v.key().append(nil), Value: v.value()})
		}
	}
	return append(c.records, noop(checkpointSubject, checkpoint))
}

// SetSkippedAt records that the registry continues without an operator.
func (c *Change) SetSkippedAt(now time.Time) { c.checkpoint.SkippedAt = now.UTC() }
