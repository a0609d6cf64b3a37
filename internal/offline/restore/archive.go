package restore

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"path/filepath"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/backup/archive"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/accessstate"
	"github.com/gregor-kafka/gregor/internal/quorum"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/tier/backup"
)

// concurrentPartitions limits the partitions that are copied from an archive at once. Each holds one object in memory.
const concurrentPartitions = 4

// runArchive is Run for the archive of gregor backup.
func runArchive(ctx context.Context, o *Options) (*Report, error) {
	p, err := newArchivePlan(ctx, o)
	if err != nil {
		return nil, err
	}
	if !o.DryRun {
		if err := p.writeFromArchive(ctx); err != nil {
			return nil, err
		}
	}
	for _, log := range p.archivedLogs() {
		s := log.summary()
		s.Segments, s.Bytes = len(log.archived.Needed()), log.archived.Bytes()
		p.report.Partitions, p.report.Warnings = append(p.report.Partitions, s), append(p.report.Warnings, log.warnings...)
	}
	return p.report, nil
}

// archivedLogs returns the partitions that the restore copies from the archive.
func (p *plan) archivedLogs() (list []*plannedPartition) {
	for _, t := range p.sortedTopics() {
		for _, log := range t.partitions {
			if log.archived != nil && slices.ContainsFunc(log.replicas, p.writes) {
				list = append(list, log)
			}
		}
	}
	return list
}

// checkSeparate rejects a data directory that contains the folder of the backups or is inside it.
func checkSeparate(dir, folder string) error {
	if dir == "" || folder == "" {
		return nil
	}
	a, _ := filepath.Abs(dir) // if this fails, so does every access
	b, _ := filepath.Abs(folder)
	for _, pair := range [][2]string{{a, b}, {b, a}} {
		below, err := filepath.Rel(pair[0], pair[1])
		if err == nil && filepath.IsLocal(below) {
			return fmt.Errorf("%s overlaps with the backups in %s; choose a separate directory", dir, folder)
		}
	}
	return nil
}

func newArchivePlan(ctx context.Context, o *Options) (*plan, error) {
	matched := map[string]bool{}
	found := func(name, id string) { matched[name], matched[id] = true, true }
	s, err := o.Archive.Choose(ctx, archive.Selection{Backup: o.Backup, Time: o.Time, Found: found, Topics: func(name, id string) bool {
		return !slices.Contains(o.Exclude, name) && (id == "" || !slices.Contains(o.Exclude, id))
	}})
	if err != nil {
		return nil, err
	}
	for _, name := range o.Exclude {
		if !matched[name] {
			return nil, fmt.Errorf("--exclude %s: backup %s has no such topic", name, s.ID)
		}
	}
	p := &plan{o: o, now: o.Now(), ids: o.Random, copying: make(chan struct{}, concurrentPartitions), topics: map[string]*plannedTopic{}, old: &backup.Backup{}}
	p.report = &Report{
		DryRun: o.DryRun, Source: o.Archive.URL(), Backup: s.ID, BackupTime: s.Time.UTC(), Quotas: len(s.Quotas), Expiring: []Expiring{},
		Partial: s.Partial, Partitions: []Partition{}, Missing: []Missing{}, MovedOffsets: append([]MovedOffset{}, s.Moved...), Warnings: append([]string{}, s.Warnings...),
	}
	p.old.ClusterID, p.old.Brokers = s.ClusterID, slices.Compact(slices.Sorted(slices.Values(s.Brokers)))
	p.old.Controllers, p.old.GuardKeys = s.Controllers, s.Guards.Keys
	if s.Authorizer != nil {
		p.old.Protection = accessstate.For(*s.Authorizer)
	}
	p.chooseNodes()
	if p.digest, err = digestOf(s, o); err != nil {
		return nil, err
	}
	if err := p.chooseShare(s); err != nil {
		return nil, err
	}
	if s.ClusterID == "" || config.CheckClusterID(s.ClusterID) != nil {
		p.old.ClusterID = uuid.From(p.ids).String()
	}
	if p.old.Image, _, err = metadata.NewImage(p.old.ClusterID).Apply(quorum.DefaultRecords(p.accessRecords(s)...), 0, 0); err != nil {
		return nil, fmt.Errorf("the ACLs or quotas of backup %s are invalid: %w", s.ID, err)
	}
	for _, t := range s.Topics {
		p.addArchived(t)
	}
	if matched[topic.Schemas] && s.Topic(topic.Schemas) == nil {
		p.warnf(archive.NoSchemas)
	}
	p.addArchivedGroups(&s.Manifest)
	p.place()
	consent := archive.Consent{KeepAll: o.KeepAll, AllowExpiry: o.AllowExpiry || o.DryRun}
	for _, t := range s.Topics {
		planned := p.topics[t.Name]
		configs, changed := t.RestoredConfigs(len(planned.partitions[0].replicas))
		expiring, kept := consent.Apply(t, configs, o.Now())
		planned.configs, p.report.Expiring, p.report.Warnings = configs, append(p.report.Expiring, expiring...), slices.Concat(p.report.Warnings, changed, kept)
	}
	if err := consent.Check(p.report.Expiring); err != nil {
		return nil, err
	}
	p.inheritDefaults(s.Topics)
	if err := p.planMetadata(); err != nil {
		return nil, err
	}
	return p, p.checkReaders(s)
}

// accessRecords returns the ACLs, quotas and topic policy of a snapshot, and the lists that keep removed users and ACLs
// from returning.
func (p *plan) accessRecords(s *archive.Snapshot) (records []metadata.Record) {
	for _, a := range s.ACLs {
		b := a.Binding()
		if err := b.Check(); err != nil {
			p.warnf("the ACL %v was skipped: %v", b, err)
			continue
		}
		records = append(records, &metadata.AccessControlEntryRecord{
			ID: uuid.From(p.ids), ResourceType: a.ResourceType, ResourceName: a.ResourceName, PatternType: a.PatternType,
			Principal: a.Principal, Host: a.Host, Operation: a.Operation, PermissionType: a.Permission,
		})
	}
	switch {
	case records != nil:
		p.warnf("the backup has ACLs, so the new brokers start only with authorizer.class.name")
	case p.old.Protection.Has(accessstate.Authorizer):
		p.warnf("the backup's cluster had an authorizer, so the new brokers start only with authorizer.class.name")
	}
	for _, q := range s.Quotas {
		var entity []metadata.EntityData
		for _, kind := range slices.Sorted(maps.Keys(q.Entity)) {
			entity = append(entity, metadata.EntityData{EntityType: kind, EntityName: q.Entity[kind]})
		}
		for _, key := range slices.Sorted(maps.Keys(q.Limits)) {
			records = append(records, &metadata.ClientQuotaRecord{Entity: entity, Key: key, Value: q.Limits[key]})
		}
	}
	for _, key := range slices.Sorted(maps.Keys(s.TopicPolicy)) {
		value := s.TopicPolicy[key]
		if !strings.HasPrefix(key, config.PolicyKeyPrefix) || config.ValidateEachDynamic(map[string]string{key: value}, false) != nil {
			p.warnf("%q=%q was skipped, because it is no valid rule of a topic policy", key, value)
			continue
		}
		records = append(records, &metadata.ConfigRecord{ResourceType: metadata.ResourceBroker, Name: key, Value: &value})
	}
	return append(records, s.Guards.Applied.Records()...)
}

func (p *plan) addArchived(from *archive.Topic) {
	t := &plannedTopic{name: from.Name, id: from.UUID()}
	if t.id.IsZero() {
		t.id = uuid.From(p.ids)
	}
	for i, log := range from.Partitions {
		planned := &plannedPartition{
			id: remote.Partition{Topic: t.name, TopicID: t.id, Index: int32(i)}, archived: log,
			replicas: log.Replicas, leaderEpoch: log.LeaderEpoch + metadata.EpochMargin, start: log.Start, end: log.End,
		}
		for _, o := range log.Objects {
			if o.ProducerIDMax < math.MaxInt64/2 { // a higher ID was invented by a client, and no cluster will reach it
				planned.producerIDMax = max(planned.producerIDMax, o.ProducerIDMax)
			}
		}
		t.partitions = append(t.partitions, planned)
	}
	p.topics[t.name] = t
}

// addArchivedGroups adds the groups, and the internal topics that they need.
func (p *plan) addArchivedGroups(m *archive.Manifest) {
	for _, from := range m.Groups {
		g := backup.Group{ID: from.ID, Share: from.Share}
		for _, o := range from.Offsets {
			g.Offsets = append(g.Offsets, backup.Offset{TopicID: backup.ID(p.topics[o.Topic].id), Partition: o.Partition, Offset: o.Offset, Metadata: o.Metadata})
		}
		p.old.Groups = append(p.old.Groups, g)
		p.addInternal(topic.ConsumerOffsets, m)
		if g.Share {
			p.addInternal(topic.ShareGroupState, m)
		}
	}
}

func (p *plan) addInternal(name string, m *archive.Manifest) {
	if p.topics[name] != nil {
		return
	}
	spec := config.Default().NewInternalTopic(config.InternalTopicNamed(name), len(p.brokers))
	t := &plannedTopic{name: name, id: uuid.From(p.ids), configs: spec.Configs}
	t.grow(cmp.Or(int(m.InternalPartitions[name]), spec.Partitions), spec.ReplicationFactor)
	p.topics[name] = t
}

func (p *plan) writeFromArchive(ctx context.Context) error {
	logs, dirs := p.archivedLogs(), map[string]bool{}
	for _, log := range logs {
		for _, node := range p.hosts(log) {
			dirs[filepath.Join(node.Dir, log.partition().String())] = true
		}
	}
	selection := fmt.Sprintf("%x %v %v", p.digest, p.brokers, p.controllers)
	if p.isShare {
		selection += fmt.Sprint(" ", *p.o.OnlyNode)
	}
	if err := p.o.out.prepare(selection, dirs); err != nil {
		return err
	}
	err := p.o.each(ctx, "checking for restored records", len(logs), concurrentPartitions, func(ctx context.Context, i int) error { return p.findResumed(ctx, logs[i]) })
	if err != nil {
		return err
	}
	var needed int64
	for _, log := range logs {
		needed += (log.archived.Bytes() - log.resumed.bytes) * int64(len(p.hosts(log)))
		p.report.ResumedBytes += log.resumed.bytes
	}
	_, free, err := p.o.FS.Space(p.o.Dir)
	if err == nil && free < needed {
		return fmt.Errorf("%s has %s free, but the replicas need %s; free some space, or use --only-node, --nodes or --exclude", p.o.Dir, human.Bytes(free), human.Bytes(needed))
	}
	records := contents{}
	for _, g := range p.groups {
		p.addGroup(records, g)
	}
	if err := p.writeDirs(ctx, records, checkpoint.RestoreNote{Complete: true}); err != nil {
		return fmt.Errorf("%w\nthe restore of backup %s is not complete; restore the same backup again to continue it", err, p.report.Backup)
	}
	return nil
}
