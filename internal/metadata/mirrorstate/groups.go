package mirrorstate

import (
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/metadata"
)

var (
	groupConfigsTable = metadata.Table[GroupConfigs]{Resource: Resource, Prefix: extension.MirrorGroupConfigsKey}
	groupUseTable     = metadata.Table[GroupUse]{Resource: Resource, Prefix: extension.MirrorGroupUseKey}
)

// GroupConfigs are configs of one group. The stored entry has those that a mirror has set.
type GroupConfigs struct {
	Mirror  string            `json:"mirror"`
	Group   string            `json:"group"`
	Configs map[string]string `json:"configs,omitempty"`
	Local   []string          `json:"local,omitempty"` // only in the stored entry: the keys that were set on this cluster
}

// Key returns the key of the stored entry.
func (c GroupConfigs) Key() string {
	return extension.MirrorGroupConfigsKey + derivedID(c.Mirror, 0, c.Group).String()
}

// Resource returns the resource that has the group's configs.
func (c GroupConfigs) Resource() metadata.ConfigResource {
	return metadata.ConfigResource{Type: metadata.ResourceGroup, Name: c.Group}
}

// GroupConfigsOf returns the stored entry of a group, which may be empty.
func GroupConfigsOf(img *metadata.Image, mirror, group string) GroupConfigs {
	c := GroupConfigs{Mirror: mirror, Group: group}
	stored := orZero(groupConfigsTable.Get(img, c.Key()))
	c.Configs, c.Local = stored.Configs, stored.Local
	return c
}

// AllGroupConfigs returns the stored entries of a mirror.
func AllGroupConfigs(img *metadata.Image, mirror string) []GroupConfigs {
	return entries(img, groupConfigsTable, func(c *GroupConfigs) bool { return c.Mirror == mirror })
}

// FollowGroupConfigs returns the update for the source's configs of a group.
func FollowGroupConfigs(img *metadata.Image, source GroupConfigs) Update[string] {
	stored := GroupConfigsOf(img, source.Mirror, source.Group)
	return follow(img.Configs(source.Resource()), stored.Configs, source.Configs, stored.Local)
}

// A GroupUse is the stored Use of a group in a topic. A group that has always followed the source has none.
type GroupUse struct {
	Mirror string `json:"mirror"`
	Group  string `json:"group"`
	Topic  string `json:"topic"`
	Use
}

// A Use is what a mirror has last seen of a group's offsets in one topic, on both clusters.
type Use struct {
	Since int64 `json:"since"` // that of the Topic; with another value, the Use is stale

	Source     uint64 `json:"source,omitempty"`     // a hash of the source's offsets
	Partitions int    `json:"partitions,omitempty"` // their number
	Local      uint64 `json:"local,omitempty"`      // changes whenever a client uses the group on this cluster

	// Overtaken means that the source's offsets have moved past those of a group that is taken over.
	Overtaken bool `json:"overtaken,omitempty"`
	// Follows means that a share group follows the source for as long as Local stays the same.
	Follows bool `json:"follows,omitempty"`
	// Stale means that a share group still has its state from before the mirror adopted the topic.
	Stale bool `json:"outdated,omitempty"`

	// Missing is a hash of the copied offsets that the source has lacked since MissingSince.
	Missing      uint64 `json:"missing,omitempty"`
	MissingSince int64  `json:"missingSince,omitempty"`
}

// Key returns the key of the stored entry.
func (u GroupUse) Key() string {
	return extension.MirrorGroupUseKey + derivedID(u.Mirror, 0, u.Topic+" "+u.Group).String()
}

// GroupUses returns the stored entries of a mirror.
func GroupUses(img *metadata.Image, mirror string) []GroupUse {
	return entries(img, groupUseTable, func(u *GroupUse) bool { return u.Mirror == mirror })
}
