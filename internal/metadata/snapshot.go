package metadata

import (
	"cmp"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// Records returns the records that rebuild this image from an empty one, in the order of Kafka's ImageWriter. Features
// come first, so that a reader knows the metadata.version of the rest. Equal images yield equal records.
func (i *Image) Records() iter.Seq[Record] {
	return func(yield func(Record) bool) {
		for _, part := range []iter.Seq[Record]{
			i.featureRecords(), i.clusterRecords(), i.topicRecords(), i.configRecords(), i.quotaRecords(),
			i.producerRecords(), i.securityRecords(), i.changeRecords(),
		} {
			for r := range part {
				if !yield(r) {
					return
				}
			}
		}
	}
}

func (i *Image) featureRecords() iter.Seq[Record] {
	return func(yield func(Record) bool) {
		names := slices.SortedFunc(maps.Keys(i.features), func(a, b string) int {
			return cmp.Or(-compareBool(a == MetadataVersion, b == MetadataVersion), strings.Compare(a, b))
		})
		for _, name := range names {
			if !yield(&FeatureLevelRecord{Name: name, FeatureLevel: i.features[name]}) {
				return
			}
		}
		if i.zkMigration != nil {
			yield(i.zkMigration)
		}
	}
}

func compareBool(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}

func (i *Image) clusterRecords() iter.Seq[Record] {
	return func(yield func(Record) bool) {
		for _, id := range slices.Sorted(maps.Keys(i.brokers)) {
			if !yield(i.brokers[id].Record()) {
				return
			}
		}
		for _, id := range slices.Sorted(maps.Keys(i.controllers)) {
			if !yield(i.controllers[id]) {
				return
			}
		}
	}
}

// Record returns a record that gives a broker the registration b.
func (b *Broker) Record() *RegisterBrokerRecord {
	return &RegisterBrokerRecord{
		BrokerID: b.ID, BrokerEpoch: b.Epoch, IncarnationID: b.IncarnationID, EndPoints: b.Endpoints, Features: b.Features, Rack: b.Rack,
		Fenced: b.Fenced, InControlledShutdown: b.InControlledShutdown, LogDirs: b.LogDirs, CordonedLogDirs: b.CordonedLogDirs,
		IsMigratingZkBroker: b.migratingZk,
	}
}

func (i *Image) topicRecords() iter.Seq[Record] {
	return func(yield func(Record) bool) {
		for _, name := range i.TopicNames() {
			t := i.Topic(name)
			if !yield(&TopicRecord{Name: t.Name, TopicID: t.ID}) {
				return
			}
			for n, p := range t.Partitions {
				if !yield(p.Record(t.ID, int32(n))) {
					return
				}
			}
		}
	}
}

// Record returns the record that gives partition n of a topic the state p.
func (p *Partition) Record(id uuid.UUID, n int32) *PartitionRecord {
	return &PartitionRecord{
		TopicID: id, PartitionID: n,
		Replicas: p.Replicas, Directories: p.Directories, ISR: p.ISR, RemovingReplicas: p.RemovingReplicas, AddingReplicas: p.AddingReplicas,
		EligibleLeaderReplicas: nonEmpty(p.ELR), LastKnownELR: nonEmpty(p.LastKnownELR),
		Leader: p.Leader, LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch, LeaderRecoveryState: p.RecoveryState,
		CleanEpochs: p.CleanEpochs, CleanRanges: nonEmpty(p.CleanRanges), UsedOffsets: p.UsedOffsets, ElectedLogs: p.ElectedLogs, Added: p.Added,
		OriginalOrder: nonEmpty(p.OriginalOrder),
	}
}

// nonEmpty returns nil for an empty list, so that a PartitionRecord omits the field.
func nonEmpty(list []int32) []int32 {
	if len(list) == 0 {
		return nil
	}
	return list
}

func (i *Image) configRecords() iter.Seq[Record] {
	return func(yield func(Record) bool) {
		var resources []ConfigResource
		for r := range entriesOf(i.configs) {
			resources = append(resources, r)
		}
		for r := range entriesOf(i.origins) {
			resources = append(resources, r)
		}
		for _, r := range compactResources(resources) {
			values := i.Configs(r)
			names := slices.Collect(maps.Keys(values))
			for _, o := range i.origins.at(r) {
				names = append(names, o.key)
			}
			slices.Sort(names)
			for _, name := range slices.Compact(names) {
				record := &ConfigRecord{ResourceType: r.Type, ResourceName: r.Name, Name: name, Origin: i.Origin(r, name)}
				if value, set := values[name]; set {
					record.Value = &value
				}
				if !yield(record) {
					return
				}
			}
		}
	}
}

func (i *Image) quotaRecords() iter.Seq[Record] {
	return func(yield func(Record) bool) {
		for _, key := range sortedKeys(i.clientQuotas, cmp.Compare) {
			q := i.clientQuotas.at(key)
			for _, limit := range slices.Sorted(maps.Keys(q.Limits)) {
				if !yield(&ClientQuotaRecord{Entity: q.Entity, Key: limit, Value: q.Limits[limit]}) {
					return
				}
			}
		}
	}
}

func (i *Image) producerRecords() iter.Seq[Record] {
	return func(yield func(Record) bool) {
		if i.NextProducerID > 0 {
			yield(&ProducerIdsRecord{BrokerID: -1, BrokerEpoch: -1, NextProducerID: i.NextProducerID})
		}
	}
}

func (i *Image) securityRecords() iter.Seq[Record] {
	return func(yield func(Record) bool) {
		for _, id := range sortedKeys(i.acls, uuid.Compare) {
			if !yield(i.acls.at(id)) {
				return
			}
		}
		for _, key := range sortedKeys(i.scram, ScramKey.Compare) {
			if !yield(i.scram.at(key)) {
				return
			}
		}
		for _, id := range sortedKeys(i.tokens, cmp.Compare) {
			if !yield(i.tokens.at(id)) {
				return
			}
		}
	}
}
