package restore

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/accessstate"
	"github.com/gregor-kafka/gregor/internal/metadata/applied"
	"github.com/gregor-kafka/gregor/internal/quorum"
	"github.com/gregor-kafka/gregor/internal/quorum/lineage"
	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/tier/backup"
)

const (

	// brokerEpoch is in the registration and in the clean shutdown marker of every broker. Otherwise the controller would
	// assume that all replicas have lost records, and would elect none of them.
	brokerEpoch = 1

	defaultFactor = 3 // of a topic that no backup describes, if there are enough brokers
)

// A plan is the whole state of the new cluster.
type plan struct {
	o      *Options
	survey *survey        // nil if the source is an archive
	old    *backup.Backup // has the records of a new cluster if the bucket has no backup
	now    time.Time      // the timestamp of new records

	// These fields are set only if the source is an archive.
	digest  [sha256.Size]byte // see digestOf
	ids     io.Reader         // the source of the IDs in the metadata
	isShare bool
	copying chan struct{} // has a token for each partition that is being downloaded

	brokers, controllers []int32
	topics               map[string]*plannedTopic
	image                *metadata.Image
	groups               backup.Groups
	report               *Report

	defaults       config.Defaults   // nil without a backup
	defaultsKnown  bool              // none of them stands for an unknown value
	clusterConfigs map[string]string // the dynamic defaults of a cluster that is restored from an archive
}

func newPlan(ctx context.Context, o *Options, s *survey) (_ *plan, err error) {
	p := &plan{o: o, survey: s, old: s.backup, now: o.Now(), topics: map[string]*plannedTopic{}}
	p.report = &Report{
		DryRun: o.DryRun, Source: o.Source.Config.URL, Tier: o.tier().Config.URL, Expiring: []Expiring{},
		Partitions: []Partition{}, Missing: []Missing{}, MovedOffsets: []MovedOffset{}, Warnings: append([]string{}, slices.Sorted(slices.Values(s.warnings))...),
	}
	if p.old != nil {
		p.report.Backup, p.report.BackupTime = p.old.Generation.String(), p.old.Time.UTC()
	} else if err := p.withoutBackup(); err != nil {
		return nil, err
	}
	for _, secret := range p.old.Omitted {
		p.warnf("not in the backup, because the tier is not encrypted: %s", secret)
	}
	p.chooseNodes()
	if err := p.chooseTopics(); err != nil {
		return nil, err
	}
	p.place()
	if err := p.planLogs(ctx); err != nil {
		return nil, err
	}
	if err := p.checkEncryption(); err != nil {
		return nil, err
	}
	if err := p.planRetention(ctx); err != nil {
		return nil, err
	}
	if err := p.checkTierReaders(); err != nil {
		return nil, err
	}
	return p, p.planMetadata()
}

// planMetadata builds the metadata and the groups for the planned topics.
func (p *plan) planMetadata() (err error) {
	if p.image, err = p.buildImage(); err != nil {
		return fmt.Errorf("cannot build the metadata of the new cluster: %w", err)
	}
	p.planGroups()
	p.report.ClusterID, p.report.Topics, p.report.Groups = p.image.ClusterID, countTopics(p.image), len(p.groups)
	for range p.image.ACLs() {
		p.report.ACLs++
	}
	return nil
}

func (p *plan) warnf(format string, args ...any) {
	p.report.Warnings = append(p.report.Warnings, fmt.Sprintf(format, args...))
}

func (p *plan) withoutBackup() (err error) {
	p.warnf("the bucket has no usable backup, so there are no configs, ACLs or groups; topics get unlimited retention and no partitions after the last one with a segment, " +
		"and deleted topics and records come back if their objects still exist")
	p.old = &backup.Backup{ClusterID: uuid.From(p.o.Random).String()}
	p.old.Image, _, err = metadata.NewImage(p.old.ClusterID).Apply(quorum.DefaultRecords(), 0, 0)
	return err
}

func (p *plan) chooseNodes() {
	sorted := func(ids ...[]int32) []int32 {
		return slices.Compact(slices.Sorted(slices.Values(slices.Concat(ids...))))
	}
	switch o := p.o; {
	case len(o.Brokers) > 0:
		p.brokers, p.controllers = sorted(o.Brokers), sorted(o.Controllers)
	case len(p.old.Brokers) == 0:
		p.brokers, p.controllers = []int32{1}, sorted(o.Controllers)
	case len(o.Controllers) > 0:
		p.brokers, p.controllers = p.old.Brokers, sorted(o.Controllers)
	default:
		p.brokers, p.controllers = p.old.Brokers, p.old.Controllers
	}
	nodes := sorted(p.brokers, p.controllers)
	for _, id := range nodes {
		dir := p.o.Dir
		if len(nodes) > 1 && dir != "" {
			dir = filepath.Join(dir, strconv.Itoa(int(id)))
		}
		p.report.Nodes = append(p.report.Nodes, Node{id, dir})
	}
}

// buildImage returns the metadata of the new cluster. It looks like that of a cluster that was shut down cleanly: all
// brokers are fenced, and no partition has a leader.
func (p *plan) buildImage() (*metadata.Image, error) {
	var records []metadata.Record
	for r := range p.old.Image.Records() {
		switch r := r.(type) {
		case *metadata.TopicRecord, *metadata.PartitionRecord, *metadata.ProducerIdsRecord:
			continue
		case *metadata.ConfigRecord:
			if r.ResourceType == metadata.ResourceTopic || lineage.In(r).ID != "" {
				continue
			}
			if r.Name == config.UnprotectedKey {
				p.warnf("the config %s was skipped, so that the new cluster protects its internal topics", r.Name)
				continue
			}
			ofCluster := r.Name == extension.RegistryProgressKey || applied.IsKey(r.Name)
			if r.ResourceType == metadata.ResourceBroker && r.ResourceName != "" && !ofCluster { // such as listeners and key stores
				p.warnf("the config %s of broker %s was skipped, because it may not fit the new node", r.Name, r.ResourceName)
				continue
			}
		}
		records = append(records, r)
	}
	records = append(records, p.defaultRecords()...)
	if hasFeatures := p.survey != nil && p.survey.backup != nil; !hasFeatures && len(p.brokers) > 1 {
		// As in a new cluster. The controller adds the min.insync.replicas of the brokers' configuration.
		records = append(records, &metadata.FeatureLevelRecord{Name: metadata.ELRVersion, FeatureLevel: 1})
	}
	if p.old.Protection.Has(accessstate.SomeLogins) {
		p.warnf("the backup's cluster needed a login, so start the new brokers with listeners that need one too")
	}
	features := slices.Concat(p.old.Protection.RestoredFeatures(), p.old.GuardKeys.RestoredFeatures())
	for _, id := range p.brokers {
		records = append(records, &metadata.RegisterBrokerRecord{BrokerID: id, BrokerEpoch: brokerEpoch, Features: features, Fenced: true})
	}
	producerID := p.old.Image.NextProducerID
	for _, t := range p.sortedTopics() {
		records = append(records, &metadata.TopicRecord{Name: t.name, TopicID: t.id})
		for i, partition := range t.partitions {
			records = append(records, &metadata.PartitionRecord{
				TopicID: t.id, PartitionID: int32(i), Replicas: partition.replicas, ISR: partition.replicas,
				Directories: slices.Repeat([]uuid.UUID{uuid.Unassigned}, len(partition.replicas)), Leader: metadata.NoLeader, LeaderEpoch: partition.leaderEpoch,
			})
			producerID = max(producerID, partition.producerIDMax)
		}
		if len(t.partitions) > 0 {
			records = append(records, controller.RestoredMinISR(t.name, len(t.partitions[0].replicas), t.configs)...)
		}
		for _, key := range slices.Sorted(maps.Keys(t.configs)) {
			records = append(records, &metadata.ConfigRecord{ResourceType: metadata.ResourceTopic, ResourceName: t.name, Name: key, Value: new(t.configs[key])})
		}
	}
	records = append(records, &metadata.ProducerIdsRecord{BrokerID: -1, BrokerEpoch: -1, NextProducerID: producerID + metadata.SkippedIDs})
	records = append(records, lineage.History{ID: p.historyID(records)}.Record()) // keeps the old cluster's volumes out
	img, _, err := metadata.NewImage(cmp.Or(p.o.ClusterID, p.old.ClusterID)).Apply(records, int64(len(records))-1, metalog.RestoredEpoch)
	return img, err
}

// planGroups keeps the offsets of the restored partitions, and moves them into the restored logs.
func (p *plan) planGroups() {
	for _, g := range slices.SortedFunc(slices.Values(p.old.Groups), func(a, b backup.Group) int { return cmp.Compare(a.ID, b.ID) }) {
		if p.topics[topic.ConsumerOffsets] == nil || g.Share && p.topics[topic.ShareGroupState] == nil {
			p.warnf("group %s was skipped, because the backup lacks the internal topic that stores its offsets", g.ID)
			continue
		}
		restored := backup.Group{ID: g.ID, Share: g.Share}
		for _, o := range g.Offsets {
			t := p.image.TopicByID(uuid.UUID(o.TopicID))
			if t == nil || o.Partition < 0 || int(o.Partition) >= len(t.Partitions) {
				continue
			}
			log := p.topics[t.Name].partitions[o.Partition]
			if to := min(max(o.Offset, log.start), log.end); to != o.Offset && o.Offset >= 0 {
				p.report.MovedOffsets = append(p.report.MovedOffsets, MovedOffset{Group: g.ID, Topic: t.Name, Partition: o.Partition, From: o.Offset, To: to})
				o.Offset = to
			}
			restored.Offsets = append(restored.Offsets, o)
		}
		if restored.Offsets != nil {
			p.groups = append(p.groups, restored)
		}
	}
}

// firstBackup returns the backup of the new cluster.
func (p *plan) firstBackup() *backup.Backup {
	b := &backup.Backup{
		ClusterID: p.image.ClusterID, Generation: p.topics[topic.RemoteLogMetadata].id,
		Metadata: backup.MetadataOf(p.image, p.o.tier().Storage.Encrypts()), Image: p.image, Time: p.now, Groups: p.groups, Schemas: p.old.Schemas,
	}
	b.Brokers, b.Controllers, b.Deleted, b.Replaces = p.brokers, p.controllers, p.old.Deleted, p.survey.replaces
	if p.defaultsKnown {
		for _, id := range p.brokers {
			b.Settings = append(b.Settings, backup.Settings{Broker: id, BrokerEpoch: brokerEpoch, Defaults: p.defaults})
		}
	}
	for _, t := range p.sortedTopics() {
		for i, log := range t.partitions {
			if log.end > 0 {
				b.Positions = append(b.Positions, backup.Position{TopicID: backup.ID(t.id), Partition: int32(i), LogStart: log.start, HighWatermark: log.end, Uploaded: log.end})
			}
		}
	}
	return b
}
