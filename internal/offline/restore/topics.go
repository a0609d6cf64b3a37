package restore

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/tier/backup"
)

const (
	tieredKey = "remote.storage.enable"

	// partitionsMax limits the partition count that the keys of objects can imply.
	partitionsMax = 1 << 20
)

// A plannedTopic is a topic of the new cluster.
type plannedTopic struct {
	name       string
	id         uuid.UUID
	configs    map[string]string
	partitions []*plannedPartition
	changed    bool // the segments show that the configs are not the topic's last ones
}

func (t *plannedTopic) tiered() bool {
	return strings.EqualFold(strings.TrimSpace(t.configs[tieredKey]), "true")
}

// grow adds partitions until t has count. They get the given number of replicas when they are placed.
func (t *plannedTopic) grow(count, factor int) {
	for len(t.partitions) < count {
		t.partitions = append(t.partitions, &plannedPartition{replicas: slices.Repeat([]int32{-1}, factor)})
	}
}

func countTopics(img *metadata.Image) (count int) {
	for t := range img.Topics() {
		if !topic.IsBrokerState(t.Name) {
			count++
		}
	}
	return count
}

// chooseTopics takes the topics of the backup, and adds what the segments show to have been created after it.
func (p *plan) chooseTopics() error {
	matched := map[string]bool{}
	excluded := func(name string, id uuid.UUID) (found bool) {
		for _, pattern := range p.o.Exclude {
			if !topic.IsBrokerState(name) && (pattern == name || pattern == id.String()) {
				matched[pattern], found = true, true
			}
		}
		return found
	}
	for old := range p.old.Image.Topics() {
		if excluded(old.Name, old.ID) {
			continue
		}
		t := &plannedTopic{name: old.Name, id: old.ID, configs: map[string]string{}}
		chosen, _ := p.old.Image.SplitTopicConfigs(old.Name) // the defaults follow the new cluster
		for key, value := range chosen {
			if !strings.HasSuffix(key, ".replication.throttled.replicas") {
				t.configs[key] = value
			}
		}
		for _, partition := range old.Partitions {
			t.partitions = append(t.partitions, &plannedPartition{replicas: partition.Replicas, leaderEpoch: partition.LeaderEpoch})
		}
		p.topics[t.name] = t
	}
	byLastUpload := func(a, b *foundTopic) int { return cmp.Or(a.last.Compare(b.last), uuid.Compare(a.id, b.id)) }
	for _, found := range slices.SortedFunc(maps.Values(p.survey.topics), byLastUpload) {
		if !excluded(found.name, found.id) && !found.last.IsZero() {
			p.addFound(found)
		}
	}
	for _, pattern := range p.o.Exclude {
		if !matched[pattern] {
			return fmt.Errorf("--exclude %s: the bucket has no such topic", pattern)
		}
	}
	p.addCatalogTopic()
	p.planSchemas()
	return nil
}

// addFound decides whether the segments of a topic ID are restored, and adapts the topic to them.
func (p *plan) addFound(found *foundTopic) {
	count := int(slices.Max(slices.Collect(maps.Keys(found.partitions)))) + 1
	skip := func(reason string) {
		p.warnf("the segments of topic %s (ID %s) were skipped: %s", found.name, found.id, reason)
	}
	hasTopic := func(b *backup.Backup) bool { return b.Image != nil && b.Image.TopicByID(found.id) != nil }
	t := p.topics[found.name]
	switch known, older := t != nil && t.id == found.id, found.first.Before(p.old.Time); {
	case count > partitionsMax || topic.ValidateName(found.name) != nil || topic.IsBrokerState(found.name):
		skip("its name or a partition number is invalid")
		return
	case known && !t.tiered() && older:
		skip("its tiered storage was switched off")
		return
	case known && !t.tiered():
		p.warnf("tiered storage was enabled for topic %s after the last backup; check its configs", t.name)
		t.configs[tieredKey], t.changed = "true", true
		maps.DeleteFunc(t.configs, func(key, _ string) bool { return key == "cleanup.policy" })
	case known:
	case slices.Contains(p.old.Deleted, backup.ID(found.id)):
		skip("the topic was deleted")
		return
	case older || slices.ContainsFunc(p.survey.others, hasTopic):
		skip("the topic was deleted, or belongs to another cluster")
		return
	default:
		if t != nil {
			p.warnf("topic %s (ID %s) was skipped: a later topic has the same name", t.name, t.id)
		}
		t = &plannedTopic{name: found.name, id: found.id, configs: config.NoLimits()}
		t.configs[tieredKey] = "true"
		t.grow(count, defaultFactor)
		p.topics[t.name] = t
		if p.survey.backup != nil {
			p.warnf("topic %s was created after the last backup: it has unlimited retention, no other configs, and no partitions after the last one with a segment", t.name)
		}
	}
	t.grow(count, len(t.partitions[0].replicas))
}

// addCatalogTopic gives __remote_log_metadata a new ID, which is the generation of the new cluster.
func (p *plan) addCatalogTopic() {
	t := p.topics[topic.RemoteLogMetadata]
	if t == nil {
		spec := p.o.tier().Config.Metadata.NewTopic(len(p.brokers))
		t = &plannedTopic{name: topic.RemoteLogMetadata, configs: spec.Configs}
		t.grow(spec.Partitions, spec.ReplicationFactor)
		p.topics[t.name] = t
	}
	t.id = p.o.generation
}

// place keeps the replicas of a partition if the new cluster has all of their brokers, and otherwise assigns them in
// turn.
func (p *plan) place() {
	turn, reduced := 0, 0
	for _, t := range p.sortedTopics() {
		for _, partition := range t.partitions {
			old := partition.replicas
			if len(old) > 0 && !slices.ContainsFunc(old, func(id int32) bool { return !slices.Contains(p.brokers, id) }) {
				continue
			}
			partition.replicas = nil
			for i := range min(max(len(old), 1), len(p.brokers)) {
				partition.replicas = append(partition.replicas, p.brokers[(turn+i)%len(p.brokers)])
			}
			turn++
			if len(partition.replicas) < len(old) && old[0] >= 0 {
				reduced++
			}
		}
	}
	if reduced > 0 {
		p.warnf("partitions that have fewer replicas than before, because the new cluster has fewer brokers: %d", reduced)
	}
}

func (p *plan) sortedTopics() []*plannedTopic {
	return slices.SortedFunc(maps.Values(p.topics), func(a, b *plannedTopic) int { return strings.Compare(a.name, b.name) })
}
