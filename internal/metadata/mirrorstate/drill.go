package mirrorstate

import (
	"fmt"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// A drill is a failover that can be undone without the source. Nothing deletes records of its topics, so truncating each log
// where the promotion's leader epoch begins restores the copy. A topic passes through these states:
//
//	Mirroring -> Promoting -> Promoted -> Promoting, with TopicDrill.Ending -> Mirroring
//
// In the fourth, clients cannot write, the mirror does not fetch, and no promotion can begin.

// A Drill is stored from before the first topic is promoted until the last one is a copy again.
type Drill struct {
	Since  int64  `json:"since"`
	Topics string `json:"topics,omitempty"` // a pattern; empty means all
	Ending bool   `json:"ending,omitempty"`
}

// A TopicDrill has what the end of a drill restores in a topic.
type TopicDrill struct {
	Created bool `json:"created,omitempty"` // a client has created the topic during the drill, so the end deletes it
	Ending  bool `json:"ending,omitempty"`

	Configs map[string]string `json:"configs,omitempty"` // the local values of the ConfigKeys

	// Only for _schemas.
	Progress        extension.RegistryProgress `json:"progress,omitzero"`
	SchemasFailover int32                      `json:"schemasFailover,omitempty"`
}

// An UndoneDrill has the times of a drill, and the leader epochs [FirstEpoch, EndEpoch) of its records and of those of
// earlier drills. A replica that was down at the end of one still has such records.
type UndoneDrill struct {
	Began      int64 `json:"began"`
	Ended      int64 `json:"ended"`
	FirstEpoch int32 `json:"firstEpoch"`
	EndEpoch   int32 `json:"endEpoch"`
	Partitions int32 `json:"partitions"`
}

// Distinct reports whether no copied record can have the drill's epochs in a partition that has the given leader epoch.
func (u UndoneDrill) Distinct(leaderEpoch int32) bool {
	return u.Ended > 0 && leaderEpoch-metadata.EpochMarginMin < u.FirstEpoch
}

// DiscardedFrom returns the first leader epoch of a drill whose records a log must discard, given the epoch of its last record.
// t may be nil.
func (t *Topic) DiscardedFrom(partition, leaderEpoch, lastEpoch int32) (epoch int32, ok bool) {
	switch {
	case t == nil:
		return 0, false
	case partition < t.Undone.Partitions && t.Undone.Distinct(leaderEpoch) && t.Undone.FirstEpoch <= lastEpoch && lastEpoch < t.Undone.EndEpoch:
		return t.Undone.FirstEpoch, true
	}
	return t.Epoch, t.EndsDrill()
}

// InDrill reports whether the end of a drill will restore or delete the topic. t may be nil.
func (t *Topic) InDrill() bool { return t != nil && t.Drill != nil }

// Restorable reports whether the topic is in a drill, and must keep the records of the copy. t may be nil.
func (t *Topic) Restorable() bool { return t.InDrill() && !t.Drill.Created }

// EndsDrill reports whether the records of a drill are being discarded. t may be nil.
func (t *Topic) EndsDrill() bool { return t.InDrill() && t.Drill.Ending }

// DrillCovering returns the name of the mirror to whose drill a new local topic belongs, or "".
func DrillCovering(img *metadata.Image, name string) string {
	mirror := Selecting(img, name)
	if mirror == "" || name == topic.Schemas {
		return ""
	}
	d := MirrorOf(img, mirror).Drill
	if d == nil {
		return ""
	}
	if pattern, err := mirroring.Pattern(d.Topics); d.Topics == "" || err == nil && pattern.MatchString(name) {
		return mirror
	}
	return ""
}

// DrillError is the error of a command that needs a decision about a mirror's drill first.
func DrillError(mirror string) error {
	return fmt.Errorf("mirror %s is in a drill; discard its records with gregor mirror drill %[1]s --end, "+
		"or make it a real failover with --keep", mirror)
}

// drillLevel is the level of extension.MirrorFeature from which a broker can undo a drill.
const drillLevel = 2

// SupportsDrills reports whether a broker with these features can undo a drill.
func SupportsDrills(features []metadata.BrokerFeature) bool {
	return slices.ContainsFunc(features, func(f metadata.BrokerFeature) bool {
		return f.Name == extension.MirrorFeature && f.MaxSupportedVersion >= drillLevel
	})
}

// A DrillChange is one step of a drill. It sets Drill and one other field. A step does as much as fits into a batch, so the caller
// repeats it until the metadata shows its result.
type DrillChange struct {
	Drill Drill `json:"drill"` // its Since keeps a late step from applying to the next drill

	Begin   bool           `json:"begin,omitempty"`
	Save    []SavedOffsets `json:"save,omitempty"`
	Promote []string       `json:"promote,omitempty"` // the topics whose offsets are saved
	Keep    bool           `json:"keep,omitempty"`
	End     bool           `json:"end,omitempty"`
	Restore []string       `json:"restore,omitempty"` // the topics whose logs and offsets are as before the drill
}

// SavedOffsets are offsets that a group had in a topic before a drill. A long list is split into several.
type SavedOffsets struct {
	Mirror string `json:"mirror"`
	Group  string `json:"group"`
	Topic  string `json:"topic"`

	Share     bool `json:"share,omitempty"`
	TakenOver bool `json:"takenOver,omitempty"` // the offsets were not the source's

	Offsets []SavedOffset `json:"offsets,omitempty"`
}

// A SavedOffset is a committed offset, or the start offset of a share group.
type SavedOffset struct {
	Partition   int32  `json:"partition"`
	Offset      int64  `json:"offset"`
	LeaderEpoch int32  `json:"epoch,omitempty"`
	Metadata    []byte `json:"metadata,omitempty"`
}

var savedTable = metadata.Table[SavedOffsets]{Resource: Resource, Prefix: extension.MirrorDrillKey}

// Key returns the key under which s is stored.
func (s *SavedOffsets) Key() string {
	var first int32
	if len(s.Offsets) > 0 {
		first = s.Offsets[0].Partition
	}
	return extension.MirrorDrillKey + derivedID(s.Mirror, 0, fmt.Sprintf("%q %q %d", s.Group, s.Topic, first)).String()
}

// Split returns s in parts that are below ValueMax, unless a single offset is too large.
func (s SavedOffsets) Split() []SavedOffsets {
	if len(s.Offsets) < 2 || len(*Record("", s).Value) <= ValueMax {
		return []SavedOffsets{s}
	}
	rest, half := s, len(s.Offsets)/2
	s.Offsets, rest.Offsets = s.Offsets[:half], s.Offsets[half:]
	return append(s.Split(), rest.Split()...)
}

// Saved returns the offsets that the drill of a mirror has saved, by their keys.
func Saved(img *metadata.Image, mirror string) map[string]*SavedOffsets {
	found := map[string]*SavedOffsets{}
	for key := range img.Configs(Resource) {
		if !strings.HasPrefix(key, extension.MirrorDrillKey) {
			continue
		}
		if s := savedTable.Get(img, key); s != nil && s.Mirror == mirror {
			found[key] = s
		}
	}
	return found
}
