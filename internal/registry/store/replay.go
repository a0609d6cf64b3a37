package store

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/schema/jsontree"
)

// A Record is a record of the topic. A nil Value is a tombstone.
type Record struct {
	Offset, Timestamp int64
	Key, Value        []byte
}

// Apply replays the records of one batch at once, and continues at the offset next.
func (s *State) Apply(records []Record, next int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range records {
		if r.Offset >= s.next {
			s.applyLocked(r)
		}
	}
	s.next = max(s.next, next)
}

func (s *State) applyLocked(r Record) {
	spelling := string(r.Key)
	k, members, err := s.readKeyLocked(spelling)
	if r.Value != nil && s.isLostAttemptLocked(members, r.Offset) {
		return
	}
	if err == nil {
		s.noteSpellingLocked(k, spelling, r.Value != nil)
		err = s.dispatchLocked(k, r)
	}
	if err == nil || r.Value == nil {
		delete(s.skips, spelling)
		return
	}
	s.skips[spelling] = skip{r.Offset, spelling, k, err}
	s.overwritten = s.overwritten || s.lacking && k.kind == schemaKey
}

// isLostAttemptLocked reports whether Redpanda has ignored a record, because its key expected another offset. In a copy of the
// topic with other offsets, which the first such key shows, all records count.
func (s *State) isLostAttemptLocked(members *jsontree.Value, offset int64) bool {
	expected, ok := members.Get("seq").Int(64)
	if ok && s.sequenced == nil {
		s.sequenced = new(expected == offset)
	}
	return ok && *s.sequenced && expected != offset
}

func (s *State) noteSpellingLocked(k key, spelling string, present bool) {
	var buffer [256]byte
	if k.kind == noopKey || string(k.append(buffer[:0])) == spelling {
		return
	}
	others := slices.DeleteFunc(s.spellings[k], func(other string) bool { return other == spelling })
	if present {
		others = append(others, spelling)
	}
	s.spellings[k] = others
	if len(others) == 0 {
		delete(s.spellings, k)
	}
}

func (s *State) dispatchLocked(k key, r Record) error {
	value, err := s.readValueLocked(k, r.Value)
	if err != nil {
		return err
	}
	switch k.kind {
	case schemaKey:
		return s.applyVersionLocked(k, value, r)
	case deleteSubjectKey:
		last, _ := integer(value.Get("version"))
		s.deleteSubjectLocked(k.subject, last)
	case clearSubjectKey:
		if value != nil {
			s.clearLocked(k.subject)
		}
	case configKey:
		s.size += configSize(value) - configSize(s.configs[k.subject])
		setOrDelete(s.configs, k.subject, value)
	case modeKey:
		setOrDelete(s.modes, k.subject, value.Get("mode").Str())
	case contextKey:
		setOrDelete(s.declared, k.subject, value != nil)
	case noopKey:
		return s.applyNoopLocked(k.subject, value, r)
	default:
		return fmt.Errorf("the key type %.40q is not supported", k.kind)
	}
	return nil
}

func setOrDelete[V comparable](m map[string]V, key string, value V) {
	var zero V
	m[key] = value
	if value == zero {
		delete(m, key)
	}
}

func (s *State) spaceLocked(context string) *idSpace {
	if s.spaces[context] == nil {
		s.spaces[context] = &idSpace{byID: map[int32]*Schema{}, byGUID: map[schema.GUID]*Schema{}, retired: map[int32]schema.GUID{}, unsaved: map[int32]bool{}}
	}
	return s.spaces[context]
}

func (s *State) applyVersionLocked(k key, value *jsontree.Value, r Record) error {
	if value == nil {
		s.removeLocked(k)
		return nil
	}
	id, ok := integer(value.Get("id"))
	space := s.spaceLocked(ContextOf(k.subject))
	space.highest = max(space.highest, id) // Confluent's registry counts the ID of an incomplete record too
	if !ok || id < 0 || k.subject == "" || k.version < 1 || value.Get("schema").Kind() != jsontree.String {
		return errors.New("it lacks a subject, a version, an ID or a schema")
	}
	v := parseVersion(k, id, value, r.Timestamp)
	if known := space.byID[v.ID]; known != nil {
		if !decodeAlike(&known.Content, &v.Content) {
			return idConflict{known.holders[0]}
		}
		v.Schema = known
	} else if s.reusesIDLocked(space, v) { // the other registry serves the new schema, so the record is not skipped
		s.faults = append(s.faults, Fault{Offset: r.Offset, Problem: fmt.Sprintf("the record at offset %d gives the ID %d of a deleted schema to another one", r.Offset, v.ID)})
	}
	s.putLocked(v)
	return nil
}

// reusesIDLocked reports whether another registry has given a retired ID to another schema. What it did before gregor's first write
// does not count, because deleting everything and importing other schemas is a common way to set one up.
func (s *State) reusesIDLocked(space *idSpace, v *Version) bool {
	guid, retired := space.retired[v.ID]
	if !retired || guid == v.GUID || s.checkpointAt == 0 && space.unsaved[v.ID] {
		return false
	}
	placeholder := Placeholder(v.ID)
	return guid != placeholder.Hash()
}

// decodeAlike reports whether two contents differ only in their metadata and rules, or in the layout of their JSON, as when Karapace
// has rewritten a record.
func decodeAlike(a, b *Content) bool {
	if a.Type != b.Type || !slices.Equal(a.References, b.References) {
		return false
	}
	if a.Text == b.Text {
		return true
	}
	first, errFirst := jsontree.Parse(a.Text)
	second, errSecond := jsontree.Parse(b.Text)
	return errFirst == nil && errSecond == nil && first.Identity() == second.Identity()
}

// putLocked adds a version, or replaces the one with its number.
func (s *State) putLocked(v *Version) {
	versions := s.subjects[v.Subject]
	if len(versions) > 0 {
		v.Subject = versions[0].Subject // shares the memory
	} else {
		v.Subject = strings.Clone(v.Subject)
	}
	s.linkLocked(v)
	switch i, found := search(versions, v.Number); {
	case found:
		s.unlinkLocked(versions[i])
		versions = slices.Clone(versions)
		versions[i] = v
	case i == len(versions):
		versions = append(versions, v)
	default:
		versions = slices.Insert(slices.Clone(versions), i, v)
	}
	s.subjects[v.Subject] = versions
}

func (s *State) removeLocked(k key) {
	versions := s.subjects[k.subject]
	i, found := search(versions, k.version)
	if !found {
		return
	}
	s.unlinkLocked(versions[i])
	s.subjects[k.subject] = without(versions, versions[i])
	if len(versions) == 1 {
		delete(s.subjects, k.subject)
	}
}

// without returns a copy of a list without a version.
func without(list []*Version, v *Version) []*Version {
	return slices.DeleteFunc(slices.Clone(list), func(other *Version) bool { return other == v })
}

// linkLocked adds a version to the indexes.
func (s *State) linkLocked(v *Version) {
	context := ContextOf(v.Subject)
	space := s.spaceLocked(context)
	if len(v.holders) == 0 {
		space.byID[v.ID], space.byGUID[v.GUID], v.sameGUID = v.Schema, v.Schema, space.byGUID[v.GUID]
		s.size += v.Schema.size()
		delete(space.retired, v.ID)
		delete(space.unsaved, v.ID)
	}
	v.holders = append(v.holders, v)
	for _, r := range v.References {
		target := key{schemaKey, Qualify(context, r.Subject), r.Version}
		s.referrers[target] = append(s.referrers[target], v)
	}
	s.versions++
	s.size += v.size()
}

func (s *State) unlinkLocked(v *Version) {
	context := ContextOf(v.Subject)
	for _, r := range v.References {
		target := key{schemaKey, Qualify(context, r.Subject), r.Version}
		if s.referrers[target] = without(s.referrers[target], v); len(s.referrers[target]) == 0 {
			delete(s.referrers, target)
		}
	}
	s.versions--
	s.size -= v.size()
	if v.holders = without(v.holders, v); len(v.holders) > 0 {
		return
	}
	s.size -= v.Schema.size()
	space := s.spaces[context]
	delete(space.byID, v.ID)
	space.retired[v.ID], space.unsaved[v.ID] = v.GUID, true
	first := space.byGUID[v.GUID]
	link := &first
	for *link != v.Schema {
		link = &(*link).sameGUID
	}
	*link = v.sameGUID
	space.byGUID[v.GUID] = first
	if first == nil {
		delete(space.byGUID, v.GUID)
	}
}

func (s *State) deleteSubjectLocked(subject string, last int32) {
	versions := slices.Clone(s.subjects[subject])
	for i, v := range versions {
		if v.Number <= last && !v.Deleted {
			versions[i] = v.softDeleted()
			s.linkLocked(versions[i])
			s.unlinkLocked(v)
		}
	}
	if len(versions) > 0 {
		s.subjects[subject] = versions
	}
}

func (v *Version) softDeleted() *Version {
	deleted := *v
	deleted.Deleted = true
	return &deleted
}

func (s *State) clearLocked(scope string) {
	for _, subject := range slices.Collect(maps.Keys(s.subjects)) {
		for _, v := range s.subjects[subject] {
			if v.Deleted && InScope(subject, scope) {
				s.removeLocked(v.key())
			}
		}
	}
}

// The subjects of gregor's NOOP records.
const (
	checkpointSubject = "__gregor"
	retiredPrefix     = "__gregor-id-"
)

// A retiredID is the value of a record with retiredPrefix.
type retiredID struct {
	ID   int32  `json:"id"`
	GUID string `json:"guid"`
}

func (s *State) applyNoopLocked(subject string, value *jsontree.Value, r Record) error {
	context, name := Split(subject)
	switch {
	case value == nil:
	case subject == checkpointSubject:
		c, err := parseCheckpoint(value)
		if err != nil {
			return err
		}
		s.checkpoint, s.checkpointAt = c, r.Offset+1
		s.lacking, s.overwritten = s.versions < c.Versions, false
		s.faults = slices.DeleteFunc(s.faults, func(f Fault) bool { return f.Offset < min(c.Accepted, r.Offset) })
	case strings.HasPrefix(name, retiredPrefix):
		var retired retiredID
		if err := json.Unmarshal(r.Value, &retired); err != nil {
			return err
		}
		space := s.spaceLocked(context)
		space.highest = max(space.highest, retired.ID)
		if space.byID[retired.ID] == nil {
			space.retired[retired.ID], _ = schema.ParseGUID(retired.GUID)
			delete(space.unsaved, retired.ID)
		}
	}
	return nil
}
