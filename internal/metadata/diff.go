package metadata

import (
	"cmp"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// DeltaOf returns the delta from the empty image to img, which brings a new subscriber up to date.
func DeltaOf(img *Image) *Delta { return Diff(NewImage(img.ClusterID), img) }

// Diff returns the delta between any two images. It is needed when a snapshot replaces the image, because a snapshot
// has no records for deletions (Kafka's MetadataDelta.finishSnapshot). Its cost is proportional to the size of the
// images, and lower where they share data.
func Diff(before, after *Image) *Delta {
	d := &Delta{
		Before: before, After: after,
		Features:         !maps.Equal(before.features, after.features),
		ProducerIDs:      before.NextProducerID != after.NextProducerID,
		ClientQuotas:     differingKeys(before.clientQuotas, after.clientQuotas, cmp.Compare),
		ACLs:             differingKeys(before.acls, after.acls, uuid.Compare),
		Scram:            differingKeys(before.scram, after.scram, ScramKey.Compare),
		DelegationTokens: differingKeys(before.tokens, after.tokens, cmp.Compare),
	}
	for _, key := range d.Scram {
		if before.Scram(key) != nil {
			d.RemovedScram = append(d.RemovedScram, key)
		}
	}
	d.diffTopics()
	d.diffConfigs()
	d.diffBrokers()
	return d
}

// differingKeys returns the keys for which two maps hold different values, in ascending order.
func differingKeys[K comparable, V any](a, b cowMap[K, *V], compare func(a, b K) int) (keys []K) {
	for k, old := range entriesOf(a) {
		if now := b.at(k); old != now && !reflect.DeepEqual(old, now) {
			keys = append(keys, k)
		}
	}
	for k := range entriesOf(b) {
		if a.at(k) == nil {
			keys = append(keys, k)
		}
	}
	slices.SortFunc(keys, compare)
	return keys
}

func (d *Delta) diffTopics() {
	for t := range d.Before.Topics() {
		if now := d.After.TopicByID(t.ID); now == nil || now.Name != t.Name {
			d.DeletedTopics = append(d.DeletedTopics, t)
		}
	}
	for t := range d.After.Topics() {
		old := d.Before.TopicByID(t.ID)
		if old != nil && old.Name != t.Name { // it was deleted, and undeleted under another name
			old = nil
		}
		if old == nil || !old.equal(t) {
			d.ChangedTopics = append(d.ChangedTopics, TopicChange{Old: old, New: t})
		}
	}
	d.sortTopics()
}

func (d *Delta) sortTopics() {
	slices.SortFunc(d.ChangedTopics, func(a, b TopicChange) int { return strings.Compare(a.New.Name, b.New.Name) })
	slices.SortFunc(d.DeletedTopics, func(a, b *Topic) int { return strings.Compare(a.Name, b.Name) })
}

func (d *Delta) diffConfigs() {
	for r, old := range d.Before.ConfigResources() {
		if !maps.Equal(old, d.After.Configs(r)) {
			d.Configs = append(d.Configs, r)
		}
	}
	for r := range d.After.ConfigResources() {
		if d.Before.Configs(r) == nil {
			d.Configs = append(d.Configs, r)
		}
	}
	d.Configs = compactResources(d.Configs)
}

func (d *Delta) diffBrokers() {
	for id, old := range d.Before.brokers {
		if !old.equal(d.After.brokers[id]) {
			d.Brokers = append(d.Brokers, id)
		}
	}
	for id := range d.After.brokers {
		if d.Before.brokers[id] == nil {
			d.Brokers = append(d.Brokers, id)
		}
	}
	slices.Sort(d.Brokers)
}

// equal reports whether two versions of a topic have the same partitions.
func (t *Topic) equal(other *Topic) bool {
	return t == other || slices.EqualFunc(t.Partitions, other.Partitions, (*Partition).equal)
}

// equal reports whether two states of a partition are the same. An empty list equals a nil one, because a snapshot does
// not distinguish them.
func (p *Partition) equal(other *Partition) bool {
	if p == other || p == nil || other == nil {
		return p == other
	}
	return p.PartitionEpoch == other.PartitionEpoch && p.LeaderEpoch == other.LeaderEpoch &&
		p.Leader == other.Leader && p.RecoveryState == other.RecoveryState && p.CleanEpochs == other.CleanEpochs && p.UsedOffsets == other.UsedOffsets &&
		slices.Equal(p.Replicas, other.Replicas) && slices.Equal(p.Directories, other.Directories) && slices.Equal(p.ISR, other.ISR) &&
		slices.Equal(p.RemovingReplicas, other.RemovingReplicas) && slices.Equal(p.AddingReplicas, other.AddingReplicas) &&
		slices.Equal(p.ELR, other.ELR) && slices.Equal(p.LastKnownELR, other.LastKnownELR) && slices.Equal(p.CleanRanges, other.CleanRanges) &&
		slices.Equal(p.ElectedLogs, other.ElectedLogs) && p.Added == other.Added && slices.Equal(p.OriginalOrder, other.OriginalOrder)
}

// equal reports whether two registrations are the same.
func (b *Broker) equal(other *Broker) bool {
	if b == other || b == nil || other == nil {
		return b == other
	}
	return b.ID == other.ID && b.Epoch == other.Epoch && b.IncarnationID == other.IncarnationID &&
		b.Fenced == other.Fenced && b.InControlledShutdown == other.InControlledShutdown && b.migratingZk == other.migratingZk &&
		slices.Equal(b.Endpoints, other.Endpoints) && slices.Equal(b.Features, other.Features) && reflect.DeepEqual(b.Rack, other.Rack) &&
		slices.Equal(b.LogDirs, other.LogDirs) && slices.Equal(b.CordonedLogDirs, other.CordonedLogDirs)
}
