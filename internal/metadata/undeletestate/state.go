// Package undeletestate reads and writes what the metadata log says about deleted topics and records. All of it is in the configs of a
// broker that does not exist, so Apache Kafka and earlier releases keep it and no request can change it.
//
// Only the controller writes this state. Every component that holds data of a topic keeps it while Keeps is true, and
// deletes it when Gone lists the topic (docs/decisions/0059-undelete.md).
package undeletestate

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// Resource holds all keys.
var Resource = metadata.ConfigResource{Type: metadata.ResourceBroker, Name: extension.UndeleteBroker}

// ValueMax is the longest value that Kafka reads.
const ValueMax = 1<<15 - 1

// version is that of Topic and Details.
const version = 1

// A Topic is a deleted topic in its grace period.
type Topic struct {
	ID         uuid.UUID `json:"-"`
	Version    int       `json:"version"`
	Name       string    `json:"name"`
	Partitions int       `json:"partitions"`
	Tiered     bool      `json:"tiered,omitempty"` // it may have remote segments
	Deletion   int64     `json:"deletion"`         // a metadata offset, which differs between deletions of one topic ID
	Deleted    int64     `json:"deleted"`          // Unix milliseconds
	Expires    int64     `json:"expires"`          // Unix milliseconds
	Parts      int       `json:"parts"`            // the number of values that hold its Details
}

// Details are what the metadata had about a Topic when it was deleted.
type Details struct {
	Configs    map[string]string `json:"configs,omitempty"`
	Defaulted  []string          `json:"defaulted,omitempty"` // the keys with metadata.OriginDefault
	Partitions []Partition       `json:"partitions"`
	Access     *Access           `json:"access,omitempty"`
}

// A Partition is the last state of a deleted partition. Its JSON names are short, because a topic can have many thousands.
type Partition struct {
	Replicas []int32 `json:"r"`
	Adding   []int32 `json:"a,omitempty"`
	Removing []int32 `json:"d,omitempty"`

	// Complete are the replicas that had all committed records. With Unverified no replica was known to have them, and
	// Complete has the last leader, if any.
	Complete   []int32 `json:"c,omitempty"`
	Unverified bool    `json:"u,omitempty"`

	LeaderEpoch    int32 `json:"l,omitempty"`
	PartitionEpoch int32 `json:"p,omitempty"`
	CleanEpochs    int32 `json:"e,omitempty"`
	Added          bool  `json:"n,omitempty"` // see metadata.Partition
}

// Outcomes has the outcome of the first transaction that each producer has ended after the deletion of a topic. Only that
// transaction can be open in the topic's logs.
type Outcomes struct {
	Committed []int64 `json:"committed,omitempty"` // producer IDs
	Aborted   []int64 `json:"aborted,omitempty"`
}

// outcomesMax keeps Outcomes below ValueMax.
const outcomesMax = 1000

// Of returns the outcome for a producer.
func (o *Outcomes) Of(producerID int64) (committed, known bool) {
	committed = slices.Contains(o.Committed, producerID)
	return committed, committed || slices.Contains(o.Aborted, producerID)
}

// Add records the outcome for a producer that has none.
func (o *Outcomes) Add(producerID int64, committed bool) {
	if committed {
		o.Committed = append(o.Committed, producerID)
	} else {
		o.Aborted = append(o.Aborted, producerID)
	}
}

// Len returns the number of outcomes.
func (o *Outcomes) Len() int { return len(o.Committed) + len(o.Aborted) }

// Full reports whether further outcomes are not recorded.
func (o *Outcomes) Full() bool { return o.Len() >= outcomesMax }

// Wants reports whether the outcome of a producer's transaction must be recorded.
func (o *Outcomes) Wants(producerID int64) bool {
	_, known := o.Of(producerID)
	return !known && !o.Full()
}

// Undeleted describes the last undelete of a topic. It is stored until the topic's data goes.
type Undeleted struct {
	Deletion    int64    `json:"deletion"`    // that of the Topic
	FormerNames []string `json:"formerNames"` // the names that it had when it was deleted, the latest last

	// A leader ends the transactions from before the leader epoch Epoch that have one of the Outcomes.
	Epoch    int32    `json:"epoch"`
	Outcomes Outcomes `json:"outcomes,omitzero"`
}

// Used reports whether any topic is deleted or undeleted.
func Used(img *metadata.Image) bool { return len(img.Configs(Resource)) > 0 }

// Changed reports whether a delta changes anything that this package reads.
func Changed(d *metadata.Delta) bool { return slices.Contains(d.Configs, Resource) }

func topicKey(id uuid.UUID) string { return extension.UndeleteTopicKey + id.String() }

func detailsKey(id uuid.UUID, part int) string {
	return extension.UndeleteDetailsKey + id.String() + "." + strconv.Itoa(part)
}

// OutcomesKey returns the key of Outcomes.
func OutcomesKey(id uuid.UUID) string { return extension.UndeleteOutcomesKey + id.String() }

// UndeletedKey returns the key of Undeleted.
func UndeletedKey(id uuid.UUID) string { return extension.UndeletedKey + id.String() }

func has(img *metadata.Image, key string) bool { return img.Configs(Resource)[key] != "" }

var (
	topicTable     = metadata.Table[Topic]{Resource: Resource, Prefix: extension.UndeleteTopicKey}
	outcomesTable  = metadata.Table[Outcomes]{Resource: Resource, Prefix: extension.UndeleteOutcomesKey}
	undeletedTable = metadata.Table[Undeleted]{Resource: Resource, Prefix: extension.UndeletedKey}
)

// Tables returns the tables of this package.
func Tables() []metadata.AnyTable {
	return []metadata.AnyTable{topicTable, outcomesTable, undeletedTable, hiddenTable}
}

// IsDeleted reports whether a topic is in its grace period.
func IsDeleted(img *metadata.Image, id uuid.UUID) bool {
	return Used(img) && has(img, topicKey(id)) && img.TopicByID(id) == nil
}

// Keeps reports whether the data from before a deletion of a topic must be kept: the topic is in its grace period, or has
// been undeleted.
func Keeps(img *metadata.Image, id uuid.UUID) bool {
	return IsDeleted(img, id) || Used(img) && has(img, UndeletedKey(id)) && img.TopicByID(id) != nil
}

// Holds reports whether a topic exists or is in its grace period.
func Holds(img *metadata.Image, id uuid.UUID) bool {
	return img.TopicByID(id) != nil || IsDeleted(img, id)
}

// TopicOf returns a deleted topic, or nil.
func TopicOf(img *metadata.Image, id uuid.UUID) *Topic {
	t := topicTable.Get(img, topicKey(id))
	if t != nil {
		t.ID = id
	}
	return t
}

// topicOfKey returns nil for a key that is not that of a Topic.
func topicOfKey(img *metadata.Image, key string) *Topic {
	text, ok := strings.CutPrefix(key, extension.UndeleteTopicKey)
	if !ok {
		return nil
	}
	id, err := uuid.Parse(text)
	if err != nil {
		return nil
	}
	return TopicOf(img, id)
}

// Topics returns the deleted topics in the order of their deletion.
func Topics(img *metadata.Image) (list []*Topic) {
	for key := range img.Configs(Resource) {
		if t := topicOfKey(img, key); t != nil {
			list = append(list, t)
		}
	}
	slices.SortFunc(list, func(a, b *Topic) int {
		return cmp.Or(cmp.Compare(a.Deletion, b.Deletion), strings.Compare(a.Name, b.Name))
	})
	return list
}

// DetailsOf returns the details of a deleted topic.
func DetailsOf(img *metadata.Image, t *Topic) (*Details, error) {
	if t.Version != version {
		return nil, fmt.Errorf("a later gregor release has stored the deletion, in version %d; upgrade all nodes", t.Version)
	}
	var text []byte
	for part := range t.Parts {
		text = append(text, img.Configs(Resource)[detailsKey(t.ID, part)]...)
	}
	var d Details
	if err := json.Unmarshal(text, &d); err != nil {
		return nil, fmt.Errorf("the metadata of the deleted topic is not valid: %w", err)
	}
	return &d, nil
}

// OutcomesOf returns the stored Outcomes, or empty ones.
func OutcomesOf(img *metadata.Image, id uuid.UUID) *Outcomes {
	return cmp.Or(outcomesTable.Get(img, OutcomesKey(id)), new(Outcomes))
}

// UndeletedOf returns nil for a topic that has never been undeleted.
func UndeletedOf(img *metadata.Image, id uuid.UUID) *Undeleted {
	if !Used(img) {
		return nil
	}
	return undeletedTable.Get(img, UndeletedKey(id))
}

// MissedDeletion reports whether a log with a topic's ID and the given name is left from before a deletion, and must be kept.
func MissedDeletion(img *metadata.Image, id uuid.UUID, name string) bool {
	if !Keeps(img, id) {
		return false
	}
	if live := img.TopicByID(id); live != nil && live.Name == name {
		return false
	}
	t, u := TopicOf(img, id), UndeletedOf(img, id)
	return t != nil && t.Name == name || u != nil && slices.Contains(u.FormerNames, name)
}

// Gone returns the topics whose data a delta releases: those that it deletes without a grace period, and those of Released.
func Gone(d *metadata.Delta) []*metadata.Topic {
	list := slices.DeleteFunc(slices.Clone(d.DeletedTopics), func(t *metadata.Topic) bool { return Keeps(d.After, t.ID) })
	return append(list, Released(d)...)
}

// Released returns the topics whose grace period a delta ends without an undelete. They have no partitions.
func Released(d *metadata.Delta) (list []*metadata.Topic) {
	if d.Before == nil || !Changed(d) {
		return nil
	}
	for key := range d.Before.Configs(Resource) {
		if has(d.After, key) {
			continue
		}
		if t := topicOfKey(d.Before, key); t != nil && !Keeps(d.After, t.ID) && d.Before.TopicByID(t.ID) == nil {
			list = append(list, &metadata.Topic{Name: t.Name, ID: t.ID})
		}
	}
	slices.SortFunc(list, func(a, b *metadata.Topic) int { return uuid.Compare(a.ID, b.ID) })
	return list
}

func record(key string, value *string) *metadata.ConfigRecord {
	return &metadata.ConfigRecord{ResourceType: Resource.Type, ResourceName: Resource.Name, Name: key, Value: value}
}

// Record returns the record that stores a value under a key.
func Record(key string, value any) *metadata.ConfigRecord {
	text, _ := json.Marshal(value) // its types cannot fail
	return record(key, new(string(text)))
}

// Store returns the records that add a deleted topic, and their approximate size. It fills in the version and the parts.
func Store(t Topic, d *Details) (records []metadata.Record, size int) {
	const overhead = 300       // for the keys and the Topic
	text, _ := json.Marshal(d) // its types cannot fail
	size = len(text) + len(t.Name) + overhead
	for t.Version, t.Parts = version, 0; len(text) > 0; t.Parts++ {
		n := min(len(text), ValueMax)
		for n < len(text) && !utf8.RuneStart(text[n]) { // Kafka decodes each value as UTF-8
			n--
		}
		records, text = append(records, record(detailsKey(t.ID, t.Parts), new(string(text[:n])))), text[n:]
	}
	return append(records, Record(topicKey(t.ID), t)), size
}

// Remove returns the records that remove a deleted topic from the list.
func Remove(img *metadata.Image, t *Topic) []metadata.Record {
	records := []metadata.Record{record(topicKey(t.ID), nil)}
	for part := range t.Parts {
		records = append(records, record(detailsKey(t.ID, part), nil))
	}
	return append(records, removeKey(img, OutcomesKey(t.ID))...)
}

// RemoveUndeleted returns the record that removes a topic's Undeleted, if it has one.
func RemoveUndeleted(img *metadata.Image, id uuid.UUID) []metadata.Record {
	return removeKey(img, UndeletedKey(id))
}

func removeKey(img *metadata.Image, key string) []metadata.Record {
	if !has(img, key) {
		return nil
	}
	return []metadata.Record{record(key, nil)}
}
