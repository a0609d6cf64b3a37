// Package mirrorstate reads and writes what the metadata log says about mirrors. All of it is in the configs of a broker that does not
// exist, so Apache Kafka and earlier releases keep it and no request can change it. Kafka limits a config value to 32 KiB, so
// each topic and partition has its own key.
package mirrorstate

import (
	"encoding/json"
	"iter"
	"slices"
	"strconv"
	"strings"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// Resource holds all keys.
var Resource = metadata.ConfigResource{Type: metadata.ResourceBroker, Name: extension.MirrorBroker}

// ValueMax is the longest value that Kafka reads.
const ValueMax = 1<<15 - 1

// A Mirror is a stored mirror.
type Mirror struct {
	mirroring.Definition
	SourceClusterID string `json:"sourceClusterId"`
	Created         int64  `json:"created"` // Unix milliseconds, as all times here
	Paused          bool   `json:"paused,omitempty"`
	Closed          bool   `json:"closed,omitempty"` // the whole mirror was promoted, so it takes no new topics

	Drill *Drill `json:"drill,omitempty"`
}

// A Topic is a topic that a mirror copies or has copied.
type Topic struct {
	Mirror string          `json:"mirror"`
	State  mirroring.State `json:"state"` // Mirroring, Promoting or Promoted
	Since  int64           `json:"since"` // when the mirror created the topic or took it over

	// Adopted means that the mirror took the topic over with its records, so Since says nothing about how current they are.
	Adopted bool `json:"adopted,omitempty"`
	// OwnID means that the source has no topic IDs, so the topic's ID was generated here.
	OwnID bool `json:"ownId,omitempty"`
	// LocalRetention is that of the Policy.
	LocalRetention bool `json:"localRetention,omitempty"`
	// Configs are the source's values of the copied configs.
	Configs map[string]string `json:"configs,omitempty"`
	// Pending says since when the source has had each of the Configs that the copy has not taken over yet.
	Pending map[string]int64 `json:"pending,omitempty"`
	// Handover remains until the promotion has applied all of it.
	Handover Handover `json:"handover,omitzero"`
	// Unset are the ConfigKeys that an Adopted topic did not have before.
	Unset []string `json:"unset,omitempty"`
	// Gone is when the source was found to have deleted the topic, or 0.
	Gone int64 `json:"gone,omitempty"`

	// Epoch is the first leader epoch of the promotion in all partitions. Planned is false after a failover.
	Epoch   int32 `json:"epoch,omitempty"`
	Planned bool  `json:"planned,omitempty"`

	// Drill is set while the promotion can be undone. Undone is the last drill that has ended.
	Drill  *TopicDrill `json:"drill,omitempty"`
	Undone UndoneDrill `json:"undone,omitzero"`
}

// ReadOnly reports whether clients must not write to the topic. t may be nil.
func (t *Topic) ReadOnly() bool { return t != nil && t.State != mirroring.Promoted }

// CaughtUpTime returns the latest known time at which a log with the given end had all of the source's records or none, or 0.
func (t *Topic) CaughtUpTime(stored CaughtUp, end int64) (latest int64) {
	if t != nil && !t.Adopted {
		latest = t.Since
	}
	if end >= stored.End {
		latest = max(latest, stored.Time)
	}
	return latest
}

// A Partition is what is stored about a partition of a Topic. The zero value is not stored.
type Partition struct {
	Failure    string `json:"failure,omitempty"`
	CopyAgain  bool   `json:"copyAgain,omitempty"`  // no part of the log can be kept
	Recovering bool   `json:"recovering,omitempty"` // the leader is to set aside what the source lacks

	CaughtUp CaughtUp `json:"caughtUp,omitzero"` // it may be hours older than the latest one

	Missed *mirroring.Missed `json:"missed,omitempty"`
	Starts Starts            `json:"starts,omitempty"`
	Repair Repair            `json:"repair,omitzero"`
	// Replaced says from which offset on, and when, the last recovery has replaced records with others.
	Replaced Replacement `json:"replaced,omitzero"`

	// Aborted are the first AbortedMax transactions that the promotion aborts.
	Aborted []mirroring.Transaction `json:"aborted,omitempty"`
	// PromotedAt is set once the promotion's markers are committed. It is the first offset that was not copied.
	PromotedAt *int64 `json:"promotedAt,omitempty"`
	Markers    int64  `json:"markers,omitempty"` // how many the promotion has appended
	// Discarded means that no electable replica has records of the drill that is ending.
	Discarded bool `json:"discarded,omitempty"`
}

// A CaughtUp is a time at which a copy had all of the source's records, or none. It holds only for a log that reaches End, and
// not for one from an old disk.
type CaughtUp struct {
	Time int64 `json:"time"`
	End  int64 `json:"end"`
}

// A Replacement makes the group offsets above Offset invalid, if they were committed before Time.
type Replacement struct {
	Offset int64 `json:"offset"`
	Time   int64 `json:"time"`
}

// AbortedMax keeps a Partition below ValueMax.
const AbortedMax = 300

// A Cluster is what outlasts all mirrors.
type Cluster struct {
	// SkippedIDs are the ranges [first, end) of producer IDs that this cluster never issues.
	SkippedIDs [][2]int64 `json:"skippedIds,omitempty"`

	// SchemasFailover is the leader epoch in which a failover has last promoted _schemas.
	SchemasFailover int32 `json:"schemasFailover,omitempty"`

	// The highest epochs of deleted topics. A mirror can create such a topic again with the same ID, and a broker that has
	// missed the deletion must see higher epochs.
	LeaderEpoch    int32 `json:"leaderEpoch,omitempty"`
	PartitionEpoch int32 `json:"partitionEpoch,omitempty"`
}

// idsAhead is how many further producer IDs a cluster may issue before the state of a copied producer has expired.
const idsAhead = 1 << 36

// MayIssue reports whether a producer of this cluster may have or get an ID. next is metadata.Image.NextProducerID.
func (c *Cluster) MayIssue(id, next int64) bool {
	return id < next+idsAhead && !slices.ContainsFunc(c.SkippedIDs, func(r [2]int64) bool { return r[0] <= id && id < r[1] })
}

// Used reports whether the cluster has ever had a mirror.
func Used(img *metadata.Image) bool { return len(img.Configs(Resource)) > 0 }

// Changed reports whether a delta changes anything that this package reads.
func Changed(d *metadata.Delta) bool { return slices.Contains(d.Configs, Resource) }

// ChangedTopics returns the existing topics whose Topic a delta has added, changed or removed.
func ChangedTopics(d *metadata.Delta) (list []*metadata.Topic) {
	if !Changed(d) {
		return nil
	}
	var before map[string]string
	if d.Before != nil {
		before = d.Before.Configs(Resource)
	}
	after := d.After.Configs(Resource)
	add := func(key string) {
		if t := topicOfKey(d.After, key); t != nil {
			list = append(list, t)
		}
	}
	for key, value := range after {
		if before[key] != value {
			add(key)
		}
	}
	for key := range before {
		if after[key] == "" {
			add(key)
		}
	}
	slices.SortFunc(list, byName)
	return list
}

func byName(a, b *metadata.Topic) int { return strings.Compare(a.Name, b.Name) }

// topicOfKey returns the topic of a TopicKey, or nil.
func topicOfKey(img *metadata.Image, key string) *metadata.Topic {
	text, ok := strings.CutPrefix(key, extension.MirrorTopicKey)
	if !ok {
		return nil
	}
	id, err := uuid.Parse(text)
	if err != nil {
		return nil
	}
	return img.TopicByID(id)
}

// MirrorKey returns the key of a Mirror.
func MirrorKey(name string) string { return extension.MirrorKey + name }

// TopicKey returns the key of a Topic.
func TopicKey(id uuid.UUID) string { return extension.MirrorTopicKey + id.String() }

// PartitionKey returns the key of a Partition.
func PartitionKey(id uuid.UUID, partition int32) string {
	return extension.MirrorPartitionKey + id.String() + "." + strconv.Itoa(int(partition))
}

var (
	clusterTable   = metadata.Table[Cluster]{Resource: Resource, Prefix: extension.MirrorClusterKey}
	mirrorTable    = metadata.Table[Mirror]{Resource: Resource, Prefix: extension.MirrorKey}
	topicTable     = metadata.Table[Topic]{Resource: Resource, Prefix: extension.MirrorTopicKey}
	partitionTable = metadata.Table[Partition]{Resource: Resource, Prefix: extension.MirrorPartitionKey}
	quotaTable     = metadata.Table[Quota]{Resource: Resource, Prefix: extension.MirrorQuotaKey}
)

// Tables returns the tables of this package.
func Tables() []metadata.AnyTable {
	return []metadata.AnyTable{clusterTable, savedTable, mirrorTable, overridesTable, topicTable, partitionTable, quotaTable, groupConfigsTable, groupUseTable}
}

func orZero[T any](v *T) (zero T) {
	if v == nil {
		return zero
	}
	return *v
}

// ClusterOf returns the stored Cluster, or the zero value.
func ClusterOf(img *metadata.Image) Cluster {
	return orZero(clusterTable.Get(img, extension.MirrorClusterKey))
}

// MirrorOf returns the named mirror, or nil.
func MirrorOf(img *metadata.Image, name string) *Mirror { return mirrorTable.Get(img, MirrorKey(name)) }

// TopicOf returns nil for a topic that belongs to no mirror. t may be nil.
func TopicOf(img *metadata.Image, t *metadata.Topic) *Topic {
	if t == nil || !Used(img) {
		return nil
	}
	return topicTable.Get(img, TopicKey(t.ID))
}

// PartitionOf returns the stored Partition, or the zero value.
func PartitionOf(img *metadata.Image, id uuid.UUID, partition int32) Partition {
	return orZero(partitionTable.Get(img, PartitionKey(id, partition)))
}

// Names returns the names of all mirrors, sorted.
func Names(img *metadata.Image) (names []string) {
	for key := range img.Configs(Resource) {
		if name, ok := strings.CutPrefix(key, extension.MirrorKey); ok {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// Topics yields the topics of all mirrors, sorted by name.
func Topics(img *metadata.Image) iter.Seq2[*metadata.Topic, *Topic] {
	return func(yield func(*metadata.Topic, *Topic) bool) {
		var list []*metadata.Topic
		for key := range img.Configs(Resource) {
			if t := topicOfKey(img, key); t != nil {
				list = append(list, t)
			}
		}
		slices.SortFunc(list, byName)
		for _, t := range list {
			if !yield(t, TopicOf(img, t)) {
				return
			}
		}
	}
}

// Record returns the record that stores a value under a key. A nil value removes the key.
func Record(key string, value any) *metadata.ConfigRecord {
	r := &metadata.ConfigRecord{ResourceType: Resource.Type, ResourceName: Resource.Name, Name: key}
	text, _ := json.Marshal(value) // its types cannot fail
	if value != nil && string(text) != "{}" {
		r.Value = new(string(text))
	}
	return r
}
