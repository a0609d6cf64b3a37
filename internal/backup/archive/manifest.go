package archive

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata/accessstate"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// A Manifest describes one backup.
type Manifest struct {
	ID        string    `json:"id"`
	ClusterID string    `json:"clusterId"`
	Time      time.Time `json:"time"` // at which the end offsets were read
	Brokers   []int32   `json:"brokers"`

	Follows Predecessor `json:"follows,omitzero"` // set by Writer.Commit

	// Controllers has the voters that are not brokers, as far as they are known.
	Controllers []int32 `json:"controllers,omitempty"`

	// HistoryID tells a gregor cluster from its restores, which keep the cluster ID. It is empty if it is unknown.
	HistoryID string `json:"historyId,omitempty"`
	// HistorySince is the rank of the first backup with that history ID. It is zero in that backup. Writer.Commit sets it.
	HistorySince time.Time `json:"historySince,omitzero"`

	// Scope is set by Writer.Commit. It is nil in the manifests of earlier releases.
	Scope *Scope `json:"scope,omitempty"`
	// Omitted names the cluster's topics that are outside the scope. Hidden means that ACLs may have hidden further ones. They
	// tell a deleted topic from one that was left out.
	Omitted []string `json:"omitted,omitempty"`
	Hidden  bool     `json:"hidden,omitempty"`

	// InternalPartitions has the partition counts of the coordinators' topics, as far as they are known.
	InternalPartitions map[string]int32 `json:"internalPartitions,omitempty"`

	Topics []*Topic `json:"topics"` // sorted by name
	Groups []Group  `json:"groups"`
	ACLs   []ACL    `json:"acls"`
	Quotas []Quota  `json:"quotas"`

	// TopicPolicy has the cluster-wide values of the keys gregor.topic.policy.*.
	TopicPolicy map[string]string `json:"topicPolicy,omitempty"`

	// Authorizer is nil if the cluster may have ACLs that the backup lacks, and in the manifests of earlier releases. See Policy.
	Authorizer *acl.Settings `json:"authorizer,omitempty"`
	// Guards is empty for Kafka, and in the manifests of earlier releases.
	Guards accessstate.Guards `json:"guards,omitzero"`

	Gaps  []Gap    `json:"gaps,omitempty"`  // what could not be read
	Notes []string `json:"notes,omitempty"` // further facts that a restore should show

	// Holds is set by Writer.Commit. Each backup repeats those of the earlier ones, so that they outlast their reports.
	Holds []Hold `json:"holds,omitempty"`
	// GroupLosses has the problem.Problem.GroupLosses that this backup or an earlier one has reported.
	GroupLosses []string `json:"groupLosses,omitempty"`
	// GroupLogs has the partitions of __consumer_offsets that were not empty, as far as the principal could describe them.
	GroupLogs []LogPosition `json:"groupLogs,omitempty"`
}

// A LogPosition says that a partition had committed all offsets before End, in leader epochs up to LeaderEpoch.
type LogPosition struct {
	Partition   int32 `json:"partition"`
	End         int64 `json:"end"`
	LeaderEpoch int32 `json:"leaderEpoch"`
}

// A Hold keeps a backup from being pruned, because it may have the last copy of what a later backup reports as lost.
type Hold struct {
	ID         string `json:"id"`
	ReportedBy string `json:"reportedBy"`
}

// A Topic is a topic in a backup.
type Topic struct {
	Name string `json:"name"`
	ID   string `json:"id,omitempty"` // in Kafka's notation; empty before Kafka 2.8

	// Configs has the effective values, and is nil if they could not be read. Overrides lists the keys that were set on
	// the topic. A restore uses RestoredConfigs.
	Configs   map[string]string `json:"configs"`
	Overrides []string          `json:"overrides,omitempty"`

	Partitions []*Partition `json:"partitions"` // by number
}

// A Partition holds the offsets from Start to before End. Its objects may have further batches on both sides.
type Partition struct {
	Replicas    []int32  `json:"replicas"`
	LeaderEpoch int32    `json:"leaderEpoch"` // the highest one in the metadata and in the batches, or -1
	Start       int64    `json:"start"`
	End         int64    `json:"end"`
	Objects     []Object `json:"objects"` // in the order of the log

	// FirstLost is the first offset that was corrupt in the cluster, if any. The next backup reads it again.
	FirstLost *int64 `json:"firstLost,omitempty"`

	// Renewed is a time at which the objects had no record that the cluster had removed. It is zero if that is unknown.
	Renewed time.Time `json:"renewed,omitzero"`

	// A restore to a time sets these fields.
	backupEnd  int64 // End before it was lowered
	earlierEnd int64 // End in the backup before that time, if this log continues it
	isEarlier  bool  // the whole log is that of the earlier backup
	seam       seam
}

// An Object is a segment file with whole batches. Its first and last offset are those of the batches' headers.
type Object struct {
	Key   string `json:"key"`
	Size  int64  `json:"size"`            // as stored
	CRC   uint32 `json:"crc32c"`          // of the stored bytes
	KeyID string `json:"keyId,omitempty"` // of the key pair that encrypts it

	First        int64 `json:"first"`
	Last         int64 `json:"last"`
	MinTimestamp int64 `json:"minTimestamp"` // the lowest of the batches' maximum timestamps, or -1
	MaxTimestamp int64 `json:"maxTimestamp"`

	ProducerIDMax int64  `json:"producerIdMax"`
	Transactional bool   `json:"transactional,omitempty"`
	LastBatch     string `json:"lastBatch"` // see Digest
	LastEpoch     int32  `json:"lastEpoch"` // the leader epoch of that batch, or -1

	// Tombstone is the first batch with a tombstone, in a compacted topic. Compaction changes that batch when it erases the key.
	Tombstone Mark `json:"tombstone,omitzero"`

	earlier bool // see seam
}

// A Mark identifies a batch.
type Mark struct {
	Offset int64  `json:"offset"` // its last one
	Digest string `json:"digest"`
}

// A Group holds the committed offsets of a group, or the start offsets of a share group.
type Group struct {
	ID      string   `json:"id"`
	Share   bool     `json:"share,omitempty"`
	Offsets []Offset `json:"offsets"` // sorted by topic and partition
}

// An Offset is the position of a group in a partition.
type Offset struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"`
	Metadata  []byte `json:"metadata,omitempty"`
}

// An ACL has the numbers of Kafka's protocol.
type ACL struct {
	ResourceType int8   `json:"resourceType"`
	ResourceName string `json:"resourceName"`
	PatternType  int8   `json:"patternType"`
	Principal    string `json:"principal"`
	Host         string `json:"host"`
	Operation    int8   `json:"operation"`
	Permission   int8   `json:"permission"`
}

// A Quota holds the limits of one entity.
type Quota struct {
	Entity map[string]*string `json:"entity"` // names by type; nil is the default entity
	Limits map[string]float64 `json:"limits"`
}

// A Summary has the totals of a backup. It holds no name, so that it can be stored as plain text.
type Summary struct {
	ID         string    `json:"id"`
	ClusterID  string    `json:"clusterId"`
	Time       time.Time `json:"time"`
	Topics     int       `json:"topics"`
	Partitions int       `json:"partitions"`
	Groups     int       `json:"groups"`
	Bytes      int64     `json:"bytes"`      // of all data objects
	AddedBytes int64     `json:"addedBytes"` // of those that this backup has written
	Gaps       int       `json:"gaps"`
	KeyID      string    `json:"keyId,omitempty"` // of the key pair that encrypts the manifest

	Holds []Hold `json:"holds,omitempty"` // see Manifest.Holds

	Follows Predecessor `json:"follows,omitzero"`
	Series  Series      `json:"series,omitzero"`
}

func (m *Manifest) series() Series {
	if m.Scope == nil {
		return Series{}
	}
	return Series{Scope: m.Scope.digest(), HistoryID: m.HistoryID, Since: m.HistorySince}
}

func (m *Manifest) summary(keyID string) Summary {
	s := Summary{ID: m.ID, ClusterID: m.ClusterID, Time: m.Time, Topics: len(m.Topics), Groups: len(m.Groups), Gaps: len(m.Gaps), KeyID: keyID, Holds: m.Holds}
	s.Follows, s.Series = m.Follows, m.series()
	for _, t := range m.Topics {
		s.Partitions += len(t.Partitions)
	}
	for o := range m.objects {
		s.Bytes += o.Size
		if writerOf(o.Key) == m.ID {
			s.AddedBytes += o.Size
		}
	}
	return s
}

// objects yields all data objects.
func (m *Manifest) objects(yield func(*Object) bool) {
	for _, t := range m.Topics {
		for _, p := range t.Partitions {
			for i := range p.Objects {
				if !yield(&p.Objects[i]) {
					return
				}
			}
		}
	}
}

// Topic returns the topic with a name, or nil.
func (m *Manifest) Topic(name string) *Topic {
	i, found := m.find(name)
	if !found {
		return nil
	}
	return m.Topics[i]
}

// Index returns a function that finds the same topic as one of another backup, or returns nil. It compares IDs if there are any,
// because an undelete can change a topic's name. The topics of m must not change afterwards.
func (m *Manifest) Index() (same func(*Topic) *Topic) {
	type identity struct{ id, name string }
	identify := func(t *Topic) identity {
		if t.ID == "" {
			return identity{name: t.Name}
		}
		return identity{id: t.ID}
	}
	topics := make(map[identity]*Topic, len(m.Topics))
	for _, t := range m.Topics {
		topics[identify(t)] = t
	}
	return func(t *Topic) *Topic { return topics[identify(t)] }
}

func (m *Manifest) find(name string) (int, bool) {
	return slices.BinarySearchFunc(m.Topics, &Topic{Name: name}, compareTopics)
}

// Partition returns a partition, or nil.
func (m *Manifest) Partition(name string, index int32) *Partition {
	t := m.Topic(name)
	if t == nil || index < 0 || int(index) >= len(t.Partitions) {
		return nil
	}
	return t.Partitions[index]
}

// UUID returns the ID of the topic, which is zero if the cluster had none.
func (t *Topic) UUID() uuid.UUID {
	id, _ := uuid.Parse(t.ID) // validate has checked it
	return id
}

// Needed returns the objects that have offsets from Start to before End.
func (p *Partition) Needed() []Object {
	list := p.Objects
	for len(list) > 0 && list[0].Last < p.Start {
		list = list[1:]
	}
	for len(list) > 0 && (list[len(list)-1].First >= p.End || p.Start == p.End) {
		list = list[:len(list)-1]
	}
	return list
}

// Bytes returns the size of the needed objects.
func (p *Partition) Bytes() (size int64) {
	for _, o := range p.Needed() {
		size += o.Size
	}
	return size
}

// ProducerIDMax returns the highest producer ID in the objects, or -1.
func (p *Partition) ProducerIDMax() int64 {
	id := int64(-1)
	for _, o := range p.Objects {
		id = max(id, o.ProducerIDMax)
	}
	return id
}

const internalPartitionsMax = 100_000

// validate rejects a manifest that a restore cannot follow safely.
func (m *Manifest) validate() error {
	if slices.ContainsFunc(m.Brokers, isNegative) {
		return errors.New("a broker has a negative ID")
	}
	for name, n := range m.InternalPartitions {
		if n < 1 || n > internalPartitionsMax {
			return fmt.Errorf("%.250q has %d partitions", name, n)
		}
	}
	ids := map[string]bool{}
	for i, t := range m.Topics {
		if t == nil {
			return errors.New("a topic is null")
		}
		if err := t.validate(); err != nil {
			return fmt.Errorf("topic %.250q: %w", t.Name, err)
		}
		if i > 0 && m.Topics[i-1].Name >= t.Name || t.ID != "" && ids[t.ID] {
			return fmt.Errorf("topic %s is repeated or out of order", t.Name)
		}
		ids[t.ID] = true
	}
	return nil
}

func isNegative(id int32) bool { return id < 0 }

func (t *Topic) validate() error {
	if err := topic.ValidateName(t.Name); err != nil {
		return err
	}
	if topic.IsClusterState(t.Name) {
		return errors.New("a backup cannot hold an internal topic")
	}
	id, err := uuid.Parse(t.ID)
	if t.ID != "" && (err != nil || id.IsReserved()) {
		return fmt.Errorf("invalid ID %.40q", t.ID)
	}
	if len(t.Partitions) == 0 {
		return errors.New("it has no partitions")
	}
	for i, p := range t.Partitions {
		if err := p.validate(); err != nil {
			return fmt.Errorf("partition %d: %w", i, err)
		}
	}
	return nil
}

func (p *Partition) validate() error {
	switch {
	case p == nil:
		return errors.New("it is null")
	case p.Start < 0 || p.End < p.Start || p.End > math.MaxInt64-math.MaxInt32:
		return fmt.Errorf("invalid offsets %d to %d", p.Start, p.End)
	case p.LeaderEpoch < -1 || p.LeaderEpoch > math.MaxInt32-1<<20:
		return fmt.Errorf("invalid leader epoch %d", p.LeaderEpoch)
	case slices.ContainsFunc(p.Replicas, isNegative) || len(slices.Compact(slices.Sorted(slices.Values(p.Replicas)))) < len(p.Replicas):
		return fmt.Errorf("invalid replicas %v", p.Replicas)
	}
	last := int64(-1)
	for _, o := range p.Objects {
		if writerOf(o.Key) == "" {
			return fmt.Errorf("%.400q is not the key of a data object", o.Key)
		}
		if o.Size <= 0 || o.Size > objectSizeMax || o.First <= last || o.Last < o.First {
			return fmt.Errorf("object %s has an invalid size or invalid offsets", o.Key)
		}
		last = o.Last
	}
	return nil
}
