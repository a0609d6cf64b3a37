package readonly

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum"
	"github.com/gregor-kafka/gregor/internal/quorum/lineage"
	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// writeImage gives the first directory the metadata of a single node that was shut down cleanly.
func (v *View) writeImage(context.Context) error {
	self := &metadata.RegisterBrokerRecord{BrokerID: NodeID, BrokerEpoch: brokerEpoch, Features: metadata.BrokerFeatures(), Fenced: true}
	for _, d := range v.Dirs {
		self.LogDirs = append(self.LogDirs, d.id())
	}
	records := quorum.DefaultRecords(self, lineage.History{ID: uuid.New().String(), Serves: lineage.Of(v.stored).ID}.Record())
	for r := range v.stored.Records() {
		if isKept(r) {
			records = append(records, r)
		}
	}
	for _, t := range v.sortedTopics() {
		records = append(records, &metadata.TopicRecord{Name: t.name, TopicID: t.id})
		for index := range int32(t.partitions) {
			records = append(records, t.partitionRecord(index))
		}
		for _, key := range slices.Sorted(maps.Keys(t.configs)) {
			if key != "remote.storage.enable" || v.hasTier() {
				records = append(records, &metadata.ConfigRecord{ResourceType: metadata.ResourceTopic, ResourceName: t.name, Name: key, Value: new(t.configs[key])})
			}
		}
	}
	img, _, err := metadata.NewImage(v.clusterID).Apply(records, int64(len(records))-1, 1)
	if err != nil {
		return fmt.Errorf("cannot build the metadata of the read-only broker: %w", err)
	}
	return metalog.WriteRestored(v.fs, v.Dirs[0].Path, img, time.Now().UnixMilli())
}

// isKept reports whether the broker gets a record of the stored metadata unchanged. It gets nothing that would make it act,
// such as a mirror, a deleted topic or a dead-letter queue, and no listener or key store of a former broker.
func isKept(r metadata.Record) bool {
	switch r := r.(type) {
	case *metadata.AccessControlEntryRecord, *metadata.UserScramCredentialRecord, *metadata.DelegationTokenRecord, *metadata.ClientQuotaRecord:
		return true
	case *metadata.NoOpRecord: // the history of changes
		return true
	case *metadata.ConfigRecord:
		switch r.ResourceType {
		case metadata.ResourceGroup:
			return !strings.HasPrefix(r.Name, "errors.deadletterqueue.")
		case metadata.ResourceBroker:
			return r.Name == extension.RegistryProgressKey || r.ResourceName == "" && isTopicDefault(r.Name)
		}
	}
	return false
}

// isTopicDefault reports whether a broker key can determine the effective config of a topic.
func isTopicDefault(key string) bool {
	return strings.HasPrefix(key, "log.") || strings.HasPrefix(key, "compression.") ||
		key == "message.max.bytes" || key == "min.insync.replicas" || key == "unclean.leader.election.enable" || key == config.RestoredDefaultsKey
}

// partitionRecord returns a partition without a leader. The controller elects the broker when it registers, in an epoch that
// no replica has seen.
func (t *servedTopic) partitionRecord(index int32) *metadata.PartitionRecord {
	p := &metadata.PartitionRecord{TopicID: t.id, PartitionID: index, Replicas: []int32{NodeID}, Leader: metadata.NoLeader}
	stored, dir := t.storedPartition(index), uuid.Unassigned
	if stored != nil {
		p.LeaderEpoch = stored.LeaderEpoch
	}
	for _, r := range t.replicas[index] {
		p.LeaderEpoch = max(p.LeaderEpoch, r.latestEpoch)
	}
	switch r := t.served[index]; {
	case r != nil:
		dir = r.dir.id()
	case t.startsEmpty():
	case stored != nil && !slices.Contains(stored.Replicas, NodeID):
		p.Replicas = stored.Replicas
	default:
		p.Replicas = []int32{unknownBroker}
	}
	p.ISR, p.Directories = p.Replicas, slices.Repeat([]uuid.UUID{dir}, len(p.Replicas))
	return p
}
