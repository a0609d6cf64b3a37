package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/coordinator/group"
	"github.com/gregor-kafka/gregor/internal/coordinator/sharegroup"
	"github.com/gregor-kafka/gregor/internal/coordinator/sharestate"
	"github.com/gregor-kafka/gregor/internal/quorum/lineage"
	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/logdir"
	"github.com/gregor-kafka/gregor/internal/storage/producer"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/tier/backup"
	"github.com/gregor-kafka/gregor/internal/tier/catalog"
	"github.com/gregor-kafka/gregor/internal/tier/owner"
)

// batchBytes is the size at which a batch of an internal topic is closed.
const batchBytes = 256 << 10

// contents holds the records of the partitions of the internal topics.
type contents map[topic.Partition][]record.Record

func (c contents) add(name string, index int32, records ...coordinator.Record) {
	for _, r := range records {
		c.addRecord(topic.Partition{Topic: name, Partition: index}, record.Record{Key: r.Key, Value: r.Value})
	}
}

// addRecord adds a record, whose timestamp may be 0 for the time of the restore.
func (c contents) addRecord(p topic.Partition, r record.Record) { c[p] = append(c[p], r) }

// write completes the new cluster's tier and writes the log directories.
func (p *plan) write(ctx context.Context) error {
	tier := p.o.tier()
	if err := p.o.out.prepare("", nil); err != nil {
		return err
	}
	if err := owner.Record(ctx, tier.Storage, owner.Identity{History: lineage.Of(p.image).ID, Generation: p.o.generation}); err != nil {
		return err
	}
	if err := p.recordDiscarded(ctx); err != nil {
		return err
	}
	records := contents{}
	for _, t := range p.sortedTopics() {
		for _, log := range t.partitions {
			for i := range log.fillers {
				if err := log.fillers[i].upload(ctx, tier.Storage); err != nil {
					return fmt.Errorf("cannot store a segment in place of the lost offsets of %v: %w", log.id, err)
				}
			}
			if t.tiered() {
				p.addSegments(records, log)
			}
		}
	}
	for _, g := range p.groups {
		p.addGroup(records, g)
	}
	p.addSchemas(records)
	if err := p.firstBackup().Save(ctx, tier.Storage); err != nil {
		return fmt.Errorf("cannot store the backup of the new cluster in %s: %w", tier.Config.URL, err)
	}
	done := checkpoint.RestoreNote{Complete: true, Tier: tier.Config.URL}
	if p.o.Target != nil {
		done.Source = p.o.Source.Config.Location()
	}
	return p.writeDirs(ctx, records, done)
}

// writeDirs writes the log directories below the prepared directory, and then replaces their notes with done.
func (p *plan) writeDirs(ctx context.Context, records contents, done checkpoint.RestoreNote) error {
	if err := p.writeNodes(ctx, records); err != nil {
		return err
	}
	return p.o.out.finish(p.report.Nodes, done)
}

// addSegments adds the records of __remote_log_metadata for a partition. In a source that is taken over, the spare
// segments are recorded as unfinished copies, so that the leader deletes them.
func (p *plan) addSegments(records contents, log *plannedPartition) {
	index := catalog.PartitionFor(log.id, len(p.topics[topic.RemoteLogMetadata].partitions))
	add := func(s remote.Segment, finished bool) {
		s.Custom, s.State = nil, remote.CopyStarted
		records.add(topic.RemoteLogMetadata, index, coordinator.Record{Value: catalog.AppendSegment(nil, &s)})
		s.State = remote.CopyFinished
		if finished {
			records.add(topic.RemoteLogMetadata, index, coordinator.Record{Value: catalog.AppendUpdate(nil, &s)})
		}
	}
	fillers := log.fillers
	for _, u := range log.segments { // Kafka needs them in the order of the log
		for ; len(fillers) > 0 && fillers[0].Start < u.Start; fillers = fillers[1:] {
			add(fillers[0].Segment, true)
		}
		add(u.Segment, true)
	}
	for _, u := range log.spare {
		if p.o.Target == nil {
			add(u.Segment, false)
		}
	}
}

// addGroup adds the records of a group without members.
func (p *plan) addGroup(records contents, g backup.Group) {
	index, now := topic.PartitionFor(g.ID, int32(len(p.topics[topic.ConsumerOffsets].partitions))), p.now.UnixMilli()
	var shared []sharegroup.Topic
	for _, o := range g.Offsets { // those of one topic are adjacent and ascending
		t := p.image.TopicByID(uuid.UUID(o.TopicID))
		if !g.Share {
			// A share has the time of its backup, by which the offset could expire at once.
			records.add(topic.ConsumerOffsets, index, group.RestoredOffset(g.ID, t.Name, o, now, !p.isShare))
			continue
		}
		if len(shared) == 0 || shared[len(shared)-1].ID != t.ID {
			shared = append(shared, sharegroup.Topic{ID: t.ID, Name: t.Name})
		}
		last, key := &shared[len(shared)-1], sharestate.Key{Group: g.ID, TopicID: t.ID, Partition: o.Partition}
		last.Initialized = append(last.Initialized, o.Partition)
		records.add(topic.ShareGroupState, key.Shard(int32(len(p.topics[topic.ShareGroupState].partitions))),
			sharestate.RestoredRecord(key, sharegroup.RestoredEpoch, o.Offset, now))
	}
	if g.Share {
		records.add(topic.ConsumerOffsets, index, sharegroup.RestoredRecords(g.ID, shared)...)
	}
}

// writeNodes writes the log directories, and leaves them as a clean shutdown does. It writes all replicas of a partition at
// once, so that their records are downloaded once.
func (p *plan) writeNodes(ctx context.Context, records contents) (err error) {
	nodes, caches := map[int32]*logdir.Manager{}, segment.NewCaches()
	defer func() {
		for _, id := range slices.Sorted(maps.Keys(nodes)) {
			err = errors.Join(err, nodes[id].Close(ctx))
		}
	}()
	for _, node := range p.report.Nodes {
		if len(p.report.Nodes) > 1 {
			if err := p.o.out.addNode(node.Dir); err != nil {
				return err
			}
		}
		c := logdir.DefaultConfig()
		c.FS, c.Dirs, c.NodeID, c.ClusterID, c.Random, c.Now, c.DiskReserve = p.o.out, []string{node.Dir}, node.ID, p.image.ClusterID, p.o.Random, p.o.Now, 0
		c.Caches, c.Producers = caches, producer.ProcessPool()
		c.NoMargins = true // a resumed restore writes the same records again
		logs, err := logdir.Open(c)
		if err != nil {
			return err
		}
		nodes[node.ID] = logs
		logs.SetBrokerEpoch(brokerEpoch)
		if err := metalog.WriteRestored(p.o.out, node.Dir, p.image, p.now.UnixMilli()); err != nil {
			return err
		}
		if err := logs.Load(ctx, logdir.LoadOptions{LogConfig: p.logConfig}); err != nil {
			return err
		}
	}
	var all []topic.Partition
	for _, t := range p.sortedTopics() {
		for i, log := range t.partitions {
			if slices.ContainsFunc(log.replicas, p.writes) {
				all = append(all, topic.Partition{Topic: t.name, Partition: int32(i)})
			}
		}
	}
	workers := 1
	if p.o.Archive != nil {
		workers = 2 * concurrentPartitions // the others create their logs meanwhile, which mostly waits for syncs
	}
	return p.o.each(ctx, "writing partitions", len(all), workers, func(ctx context.Context, i int) error {
		if err := errors.Join(p.writePartition(ctx, nodes, all[i], records[all[i]]), ctx.Err()); err != nil {
			return fmt.Errorf("cannot restore %v in %s: %w", all[i], p.o.Dir, err)
		}
		return nil
	})
}

func (p *plan) logConfig(name string) commitlog.Config {
	t, settings := p.topics[name], commitlog.DefaultConfig()
	settings.Tiered = t.tiered()
	if t.partitions[0].archived != nil {
		own := logdir.LogConfig(config.Default().Topic(t.configs))
		settings.SegmentBytes, settings.SegmentMs = own.SegmentBytes, own.SegmentMs
		// An archived log can have holes in its offsets, whatever its policy is now. Unless a log is compacted, loading it takes a
		// last batch after a hole for corrupt, and a resumed restore would download the whole partition again.
		settings.Compact = true
	}
	return settings
}

func (p *plan) writePartition(ctx context.Context, nodes map[int32]*logdir.Manager, id topic.Partition, records []record.Record) error {
	t := p.topics[id.Topic]
	planned, settings := t.partitions[id.Partition], p.logConfig(id.Topic)
	var names []string
	for _, node := range p.hosts(planned) {
		names = append(names, logNames(filepath.Join(node.Dir, id.String()), planned.start, planned.end+int64(len(records)))...)
	}
	err := p.o.out.journal.add(names...) // with one sync
	if err != nil {
		return err
	}
	var replicas []replicaLog
	for _, node := range p.hosts(planned) {
		logs := nodes[node.ID]
		log := logs.Log(id)
		if log == nil {
			log, err = logs.Create(id, t.id, settings, uuid.Zero, true)
		}
		if err == nil && planned.archived == nil {
			err = p.writeLog(logs, log, planned, records)
		}
		if err != nil {
			return err
		}
		replicas = append(replicas, replicaLog{logs, log})
	}
	if planned.archived == nil {
		return nil
	}
	return p.writeArchived(ctx, id, replicas)
}

// writeLog starts a log after its remote segments, and appends its markers or the records of an internal topic.
func (p *plan) writeLog(logs *logdir.Manager, log *commitlog.Log, planned *plannedPartition, records []record.Record) (err error) {
	switch {
	case len(planned.segments) > 0:
		err = logs.RestartAfter(log.Partition(), commitlog.RemoteState{LogStart: planned.start, End: planned.end, Epochs: planned.epochs, Snapshot: planned.snapshot})
	case planned.end > 0:
		err = logs.TruncateFullyAndStartAt(log.Partition(), planned.end)
	}
	appendBatch := func(batch []byte) {
		if err == nil {
			_, err = log.AppendAsFollower(batch, planned.leaderEpoch)
		}
	}
	for _, m := range planned.markers {
		m.LeaderEpoch = &planned.leaderEpoch
		appendBatch(record.EndTxnMarker(m))
	}
	for at := 0; at < len(records) && err == nil; {
		b := record.NewBuilder(record.BuilderOptions{BaseOffset: int64(at), LeaderEpoch: &planned.leaderEpoch})
		for ; at < len(records) && b.Size() < batchBytes && err == nil; at++ {
			err = b.Append(record.Record{Offset: int64(at), Timestamp: cmp.Or(records[at].Timestamp, p.now.UnixMilli()), Key: records[at].Key, Value: records[at].Value})
		}
		appendBatch(b.Build())
	}
	log.SetHighWatermark(log.Offsets().End)
	return err
}
