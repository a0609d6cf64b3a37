package readonly

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// impliedPartitionsMax limits the partition count that the name of a directory can imply. A copy such as orders-20260101
// is no partition.
const impliedPartitionsMax = 100_000

// A servedTopic is a topic of the read-only broker.
type servedTopic struct {
	name    string
	id      uuid.UUID
	stored  *metadata.Topic // nil if the metadata does not have this name and ID
	configs map[string]string

	partitions int
	replicas   map[int32][]*Replica // in the order of the directories
	served     map[int32]*Replica
}

func (t *servedTopic) partition(index int32) topic.Partition {
	return topic.Partition{Topic: t.name, Partition: index}
}

// storedPartition returns what the metadata has about a partition, or nil.
func (t *servedTopic) storedPartition(index int32) *metadata.Partition {
	if t.stored == nil || int(index) >= len(t.stored.Partitions) {
		return nil
	}
	return t.stored.Partitions[index]
}

func (v *View) sortedTopics() []*servedTopic {
	return slices.SortedFunc(maps.Values(v.topics), func(a, b *servedTopic) int { return strings.Compare(a.name, b.name) })
}

// chooseTopics decides which topic each name stands for, and excludes the replicas of others.
func (v *View) chooseTopics(context.Context) error {
	found := map[string][]*Replica{}
	var implausible, sharedID, unlisted []string
	for t := range v.stored.Topics() {
		found[t.Name] = nil
	}
	for _, d := range v.Dirs {
		for _, r := range d.replicas {
			if r.id.Partition >= impliedPartitionsMax && v.stored.Partition(r.id) == nil {
				implausible = append(implausible, r.path())
			} else {
				found[r.id.Topic] = append(found[r.id.Topic], r)
			}
		}
	}
	taken := map[uuid.UUID]string{}
	for _, name := range slices.Sorted(maps.Keys(found)) {
		t := &servedTopic{name: name, replicas: map[int32][]*Replica{}, served: map[int32]*Replica{}}
		id, ambiguous := chooseID(v.stored.Topic(name), found[name])
		switch owner := v.stored.TopicByID(id); {
		case owner != nil && owner.Name == name:
			t.id, t.stored, t.partitions = id, owner, len(owner.Partitions)
		case id.IsZero() || id.IsReserved():
			t.id = derivedID("topic", v.clusterID, name, id.String())
		case owner != nil || taken[id] != "": // a copy of a directory under another name has its ID
			other := taken[id]
			if owner != nil {
				other = owner.Name
			}
			t.id, sharedID = derivedID("topic", v.clusterID, name, id.String()), append(sharedID, name+" and "+other)
		default:
			t.id = id
		}
		for _, r := range found[name] {
			if r.topicID != id && (ambiguous || !r.topicID.IsZero()) {
				v.ofOtherTopics = append(v.ofOtherTopics, r.path())
				continue
			}
			r.topic, t.partitions = t, max(t.partitions, int(r.id.Partition)+1)
			t.replicas[r.id.Partition] = append(t.replicas[r.id.Partition], r)
			if t.stored == nil && v.MetadataDir != "" && len(t.replicas[r.id.Partition]) == 1 {
				unlisted = append(unlisted, r.id.String())
			}
		}
		v.topics[name], taken[t.id] = t, name
	}
	v.describeTopics()
	if v.MetadataDir == "" && v.topics[topic.RemoteLogMetadata] != nil {
		v.warn(problem.ReadOnlyLocal, "the cluster used tiered storage, but without its metadata only the local records are served", "see docs/rescue.md")
	}
	v.warnOf(implausible, problem.ReadOnlyUnserved, "directories are not served, because their partition numbers are implausible", `see "Deleted and stray partitions" in docs/rescue.md`)
	v.warnOf(v.ofOtherTopics, problem.ReadOnlyUnserved, fmt.Sprintf("replicas are not served, because they belong to another topic with the same name: %d", len(v.ofOtherTopics)),
		`see "Topics with the same name" in docs/rescue.md`)
	v.warnOf(sharedID, problem.ReadOnlyMetadata, "topics have the same topic ID, and are served separately because they may be copies of directories",
		`if an undelete has renamed them, see "Renamed topics" in docs/rescue.md`)
	v.warnOf(unlisted, problem.ReadOnlyMetadata, "topics are served that were deleted before the metadata log ends or created after it, so their configs and partition counts are unknown",
		"if they were created later, add the directory of a node with newer metadata")
	return nil
}

// chooseID returns the ID of the topic to serve under a name: that in the metadata if a replica has it, and otherwise the
// most frequent one in the first directory that has any. ambiguous means that the name has had several IDs, so that a
// replica without an ID cannot be attributed.
func chooseID(stored *metadata.Topic, replicas []*Replica) (id uuid.UUID, ambiguous bool) {
	inFirst := map[uuid.UUID]int{}
	var first *Dir
	for _, r := range replicas {
		if r.topicID.IsZero() {
			continue
		}
		if first == nil {
			first = r.dir
		}
		count := inFirst[r.topicID]
		if r.dir == first {
			count++
		}
		inFirst[r.topicID] = count
		if count > inFirst[id] {
			id = r.topicID
		}
	}
	if stored == nil {
		return id, len(inFirst) > 1
	}
	if _, hasReplica := inFirst[stored.ID]; hasReplica || first == nil {
		return stored.ID, len(inFirst) > 1
	}
	return id, true
}

// describeTopics sets the configs of all topics, and completes the partition counts of those that the metadata lacks.
func (v *View) describeTopics() {
	compacted := map[string]bool{}
	for _, d := range v.Dirs { // the checkpoints are only hints here, and loading reports those that are corrupt
		cleaned, _ := checkpoint.ReadOffsets(v.fs, d.file(checkpoint.CleanerOffsets))
		for p := range cleaned {
			compacted[p.Topic] = true
		}
		listed, _ := checkpoint.ReadOffsets(v.fs, d.file(checkpoint.HighWatermarks))
		for p := range listed {
			if t := v.topics[p.Topic]; t != nil && t.stored == nil && p.Partition < impliedPartitionsMax {
				t.partitions = max(t.partitions, int(p.Partition)+1)
			}
		}
	}
	for _, t := range v.topics {
		switch key := partitionCountKeys[t.name]; {
		case t.stored != nil:
			t.configs = maps.Clone(v.stored.TopicConfigs(t.name))
			maps.DeleteFunc(t.configs, func(key, _ string) bool { return strings.HasSuffix(key, ".replication.throttled.replicas") })
		case key != "":
			t.configs, t.partitions = map[string]string{"cleanup.policy": "compact"}, v.coordinatorPartitions(t, key)
		case compacted[t.name]: // the policy explains the gaps, and the lag keeps a copy from compacting on a guess
			t.configs = map[string]string{"cleanup.policy": "compact", "min.compaction.lag.ms": strconv.FormatInt(math.MaxInt64, 10)}
		default: // a mirror or a restore copies the configs, and must not delete records on a guess
			t.configs = config.NoLimits()
		}
	}
}

// partitionCountKeys has the topics whose partition count decides where a coordinator finds its records.
var partitionCountKeys = map[string]string{
	topic.ConsumerOffsets:  "offsets.topic.num.partitions",
	topic.TransactionState: "transaction.state.log.num.partitions",
	topic.ShareGroupState:  "share.coordinator.state.topic.num.partitions",
}

// coordinatorPartitions returns the configured partition count of a coordinator's topic. Without one it assumes Kafka's
// default, unless the directories have all partitions up to a lower count.
func (v *View) coordinatorPartitions(t *servedTopic, key string) int {
	const kafkaDefault = 50
	if count, err := strconv.Atoi(v.o.Written[key]); err == nil && count <= impliedPartitionsMax {
		return max(count, t.partitions)
	}
	if len(t.replicas) == t.partitions {
		return t.partitions
	}
	return max(kafkaDefault, t.partitions)
}
