package archive

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// NoSchemas is the warning of a backup or restore that leaves out _schemas.
const NoSchemas = "no schemas are included; copy them with their IDs before a restored cluster registers any, or its records may be decoded wrongly"

// The notes about access begin with these texts. Backups store them, so they must not change.
const (
	NoPasswords = "a backup has no passwords"
	NoACLs      = "the backup has no ACLs"
	NoQuotas    = "the backup has no quotas"
)

// Further notes that depend only on what a backup was asked for.
const (
	SkippedACLs    = NoACLs + ", because it was taken with --skip acls"
	SkippedQuotas  = NoQuotas + ", because it was taken with --skip quotas"
	NoGroupConfigs = "the backup has no group configs, such as share.isolation.level; " +
		"set them again before the share groups of a restored cluster start"
)

// IsRoutineNote reports whether every backup of a cluster with the same flags has a note. It matters only to a restore.
func IsRoutineNote(note string) bool {
	return strings.HasPrefix(note, NoPasswords) || note == SkippedACLs || note == SkippedQuotas || note == NoGroupConfigs
}

// IsAccessNote reports whether a note is about users, ACLs or quotas, which concern only the restore of a cluster.
func IsAccessNote(note string) bool {
	return strings.HasPrefix(note, NoPasswords) || strings.HasPrefix(note, NoACLs) || strings.HasPrefix(note, NoQuotas)
}

// A Gap is something that a backup lacks.
type Gap struct {
	Missing
	What   string `json:"what"`
	Reason string `json:"reason"`

	// HeldBy is the ID of an earlier backup that has what the cluster has lost since. A prune keeps that backup.
	HeldBy string `json:"heldBy,omitempty"`
}

func (g Gap) String() string { return g.What + ": " + g.Reason }

// Missing is what programs know about a Gap. They never read its texts.
type Missing struct {
	Code  GapCode `json:"code"`
	Topic string  `json:"topic,omitempty"` // if it concerns one topic

	// PartitionUnread has a partition and a first offset. OffsetsCorrupt also has a last one.
	Partition int32 `json:"partition,omitempty"`
	First     int64 `json:"first,omitempty"`
	Last      int64 `json:"last,omitempty"`
}

// A GapCode names a kind of Gap in every release.
type GapCode string

// The codes of gaps. docs/backup.md describes them.
const (
	TopicUnread     GapCode = "topic-unread"
	PartitionUnread GapCode = "partition-unread"
	GroupsUnread    GapCode = "groups-unread"
	SettingsUnread  GapCode = "settings-unread"
	OffsetsCorrupt  GapCode = "offsets-corrupt"
	LostByCluster   GapCode = "lost-by-cluster"
	Incomplete      GapCode = "incomplete"
)

// UnreadFrom identifies a partition that a backup has given up. Such a partition may have the objects of an earlier backup,
// which were not compared with the cluster.
func UnreadFrom(id topic.Partition, offset int64) Missing {
	return Missing{Code: PartitionUnread, Topic: id.Topic, Partition: id.Partition, First: offset}
}

// Corrupt identifies offsets that are corrupt in the cluster.
func Corrupt(id topic.Partition, first, last int64) Missing {
	return Missing{OffsetsCorrupt, id.Topic, id.Partition, first, last}
}

// GapSet returns what the backup lacks.
func (m *Manifest) GapSet() map[Missing]bool {
	set := make(map[Missing]bool, len(m.Gaps))
	for _, g := range m.Gaps {
		set[g.Missing] = true
	}
	return set
}

// UnmarshalJSON derives the code of a gap from its text if an earlier release has written it.
func (g *Gap) UnmarshalJSON(data []byte) error {
	type fields Gap
	if err := json.Unmarshal(data, (*fields)(g)); err != nil || g.Code != "" {
		return err
	}
	id := topic.Partition{Topic: g.Topic}
	var first, last int64
	says := func(format string, values ...any) bool {
		_, err := fmt.Sscanf(g.What, format, values...)
		return err == nil
	}
	switch {
	case g.What == "topic "+g.Topic:
		g.Code = TopicUnread
	case says("the records of "+g.Topic+"-%d from offset %d", &id.Partition, &first):
		g.Missing = UnreadFrom(id, first)
	case says("offsets %d to %d of "+g.Topic+"-%d", &first, &last, &id.Partition) && strings.HasPrefix(g.Reason, "they are corrupt"):
		g.Missing = Corrupt(id, first, last)
	case g.HeldBy != "":
		g.Code = LostByCluster
	case g.What == "some groups", strings.HasPrefix(g.What, "the offsets of "):
		g.Code = GroupsUnread
	default:
		g.Code = Incomplete
	}
	return nil
}
