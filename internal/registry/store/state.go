package store

import (
	"cmp"
	"maps"
	"slices"
	"sync"

	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/schema/jsontree"
)

// A State is the replay of a topic up to some offset.
type State struct {
	configuredLevel string // never changes

	// mu guards the other fields, and is held only briefly. The elements of a slice that a method returns are never modified.
	mu sync.RWMutex

	next      int64
	subjects  map[string][]*Version // ascending; never empty
	versions  int
	size      int64               // see Size
	spaces    map[string]*idSpace // by context
	referrers map[key][]*Version  // by the key of the version that they refer to
	configs   map[string]*jsontree.Value
	modes     map[string]string
	declared  map[string]bool // the contexts that have a record

	spellings map[key][]string // the keys in the topic that differ from key.String
	sequenced *bool            // whether Redpanda's sequence numbers are valid; nil before the first

	checkpoint   Checkpoint
	checkpointAt int64           // the offset after the checkpoint's record, or 0
	lacking      bool            // the state had fewer versions at the checkpoint than that counts, as after compaction
	overwritten  bool            // lacking, and a later record of a version was skipped, so that it may have replaced a valid one
	faults       []Fault         // ascending
	skips        map[string]skip // by the spelling of the key

	parser jsontree.Recycler
}

// An idSpace holds the IDs of one context.
type idSpace struct {
	byID    map[int32]*Schema
	byGUID  map[schema.GUID]*Schema
	highest int32
	retired map[int32]schema.GUID // the IDs whose last version was hard deleted
	unsaved map[int32]bool        // the retired IDs that have no record of their own yet
}

// New returns the state of an empty topic.
func New() *State {
	return &State{
		subjects: map[string][]*Version{}, spaces: map[string]*idSpace{}, referrers: map[key][]*Version{}, configs: map[string]*jsontree.Value{},
		modes: map[string]string{}, declared: map[string]bool{}, spellings: map[key][]string{}, skips: map[string]skip{},
	}
}

// ids returns the IDs of a context for reading.
func (s *State) ids(context string) *idSpace {
	if space := s.spaces[context]; space != nil {
		return space
	}
	return new(idSpace)
}

// Next returns the offset of the next record.
func (s *State) Next() int64 {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.next
}

// Counts returns the numbers of subjects and versions, including soft-deleted ones.
func (s *State) Counts() (subjects, versions int) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return len(s.subjects), s.versions
}

// Size returns an estimate of the bytes of memory that all versions and configs occupy. It takes constant time.
func (s *State) Size() int64 {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.size + int64(len(s.subjects))*subjectSize
}

func configSize(config *jsontree.Value) int64 {
	if config == nil {
		return 0
	}
	return int64(config.Size() + len(config.String()))
}

// Subjects returns the sorted names of the subjects that have a version, even a soft-deleted one.
func (s *State) Subjects() []string {
	s.mu.RLock()
	names := slices.Collect(maps.Keys(s.subjects))
	s.mu.RUnlock()
	slices.Sort(names)
	return names
}

// Versions returns the versions of a subject in ascending order, including soft-deleted ones. The caller must not modify the slice.
func (s *State) Versions(subject string) []*Version {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return slices.Clip(s.subjects[subject])
}

func search(versions []*Version, number int32) (int, bool) {
	return slices.BinarySearchFunc(versions, number, func(v *Version, n int32) int { return cmp.Compare(v.Number, n) })
}

// Version returns a version, even a soft-deleted one, or nil.
func (s *State) Version(subject string, number int32) *Version {
	versions := s.Versions(subject)
	if i, found := search(versions, number); found {
		return versions[i]
	}
	return nil
}

// Holders returns the versions that have an ID, oldest first. The caller must not modify the slice.
func (s *State) Holders(context string, id int32) []*Version {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if found := s.ids(context).byID[id]; found != nil {
		return slices.Clip(found.holders)
	}
	return nil
}

// WithGUID returns the schemas of a context that have a GUID, newest first.
func (s *State) WithGUID(context string, guid schema.GUID) (list []*Schema) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for found := s.ids(context).byGUID[guid]; found != nil; found = found.sameGUID {
		list = append(list, found)
	}
	return list
}

// Retired returns the GUID that an ID had before its hard delete.
func (s *State) Retired(context string, id int32) (_ schema.GUID, ok bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	guid, ok := s.ids(context).retired[id]
	return guid, ok
}

// HighestID returns the highest ID that a context may have given out.
func (s *State) HighestID(context string) int32 {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return max(s.ids(context).highest, s.checkpoint.Floor)
}

// Referrers returns the versions that refer to a version. The caller must not modify the slice.
func (s *State) Referrers(v *Version) []*Version {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return slices.Clip(s.referrers[v.key()])
}

// IsReferenced reports whether a version refers to a number of a subject, even if no version has that number.
func (s *State) IsReferenced(subject string, number int32) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return len(s.referrers[key{schemaKey, subject, number}]) > 0
}

// Config returns the config that is stored for a scope, or nil. The scope "" is the default context.
func (s *State) Config(scope string) *jsontree.Value {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.configs[scope]
}

// Mode returns the mode that is stored for a scope, or "".
func (s *State) Mode(scope string) string {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.modes[scope]
}

// ConfigScopes returns the scopes that have a config, sorted.
func (s *State) ConfigScopes() []string {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return slices.Sorted(maps.Keys(s.configs))
}

// ModeScopes returns the scopes that have a mode, sorted.
func (s *State) ModeScopes() []string {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return slices.Sorted(maps.Keys(s.modes))
}

// Contexts returns the sorted contexts that are declared or have a schema. The default context always exists.
func (s *State) Contexts() []string {
	s.mu.RLock()
	defer s.mu.RUnlock()
	all := maps.Clone(s.declared)
	all[DefaultContext] = true
	for context, space := range s.spaces {
		if len(space.byID) > 0 {
			all[context] = true
		}
	}
	return slices.Sorted(maps.Keys(all))
}
