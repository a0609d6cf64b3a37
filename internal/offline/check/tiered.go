package check

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/offline/files"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/tier/catalog"
)

// isTiered reports whether records below the first segment of a partition may be in tiered storage. Without the
// metadata log that shows only in a log start offset of 0, which brokers checkpoint for no other partition.
func (t *topics) isTiered(name string, logStart int64) bool {
	return t.tiered[name] || t.ids == nil && logStart == 0
}

// checkTiered verifies that __remote_log_metadata lists remote segments for the offsets that tiered partitions do not
// have locally. It can do that only for partitions whose metadata has a replica in the same broker's directories. It
// must run after the partitions were read, because a running broker deletes a segment after recording its copy.
func (c *checkRun) checkTiered(ctx context.Context, d *dirCheck, all []*dirCheck) error {
	image := d.info.topics.image
	if image == nil {
		return nil
	}
	var holders []*metadata.Partition
	if t := image.Topic(topic.RemoteLogMetadata); t != nil {
		holders = t.Partitions
	}
	byHolder := map[int32][]*partition{}
	for _, p := range d.partitions {
		startsInTier := p.tiered && len(p.logs) > 0 && p.remoteStart() < p.logs[0]
		if startsInTier && len(holders) > 0 {
			i := catalog.PartitionFor(p.remote(), len(holders))
			byHolder[i] = append(byHolder[i], p)
		}
	}
	for i, partitions := range byHolder {
		name := topic.Partition{Topic: topic.RemoteLogMetadata, Partition: i}
		at := slices.IndexFunc(all, func(other *dirCheck) bool {
			meta := &other.info.meta
			isSameNode := meta.ClusterID == d.info.meta.ClusterID && meta.NodeID == d.info.meta.NodeID
			return isSameNode && c.exists(filepath.Join(other.info.dir, name.String()))
		})
		if at < 0 || holders[i] == nil {
			continue
		}
		replayed, err := c.replayCatalog(ctx, filepath.Join(all[at].info.dir, name.String()))
		if err != nil {
			return err
		}
		if replayed == nil {
			continue
		}
		holder := holders[i]
		for _, p := range partitions {
			view, err := replayed.Partition(p.remote())
			if err != nil {
				return err
			}
			mp := image.Partition(p.name)
			isElectable := slices.Contains(holder.ISR, p.nodeID) || slices.Contains(holder.ELR, p.nodeID)
			inSync := isElectable || len(holder.Replicas) == 1
			onlyReplica := mp != nil && len(mp.Replicas) == 1
			p.checkRemoteRange(view, name, inSync, onlyReplica)
		}
	}
	return nil
}

func (p *partition) remote() remote.Partition {
	return remote.Partition{Topic: p.name.Topic, TopicID: p.topicID, Index: p.name.Partition}
}

// remoteStart returns the log start offset of a tiered partition. The checkpoint may lag behind the leader epochs.
func (p *partition) remoteStart() int64 {
	if len(p.epochs.entries) > 0 {
		return max(p.logStart, p.epochs.entries[0].StartOffset)
	}
	return max(p.logStart, 0)
}

// checkRemoteRange reports the offsets below the first local segment that are in no finished remote segment. That is
// only a note if this replica of the metadata may be behind, or if another leader may have advanced the log start
// offset.
func (p *partition) checkRemoteRange(view *catalog.View, holder topic.Partition, inSync, onlyReplica bool) {
	start := p.remoteStart()
	localStart := p.logs[0]
	next := start
	report := func(end int64) {
		if next >= end {
			return
		}
		const message = "offsets %d-%d are below the first local segment, but %v lists no remote segment for them"
		path := p.path(localStart, segment.LogFile)
		catalogIsCurrent := p.clean && inSync
		mayBeDeleted := next == start && !onlyReplica // a deletion leaves no gap after a remote segment
		if catalogIsCurrent && !mayBeDeleted {
			p.damage(path, -1, next, message+"; a segment file or remote log metadata is lost", next, end-1, holder)
		} else {
			p.note(path, -1, next, message+"; this broker's copy of that metadata or of the log start offset "+
				"may be behind", next, end-1, holder)
		}
	}
	for s := range view.All() {
		if s.State == remote.CopyFinished && s.Start < localStart {
			report(s.Start)
			next = max(next, s.End+1)
		}
	}
	report(localStart)
}

// replayCatalog replays a partition of __remote_log_metadata. It returns nil if the partition is corrupt, which its own
// check reports.
func (c *checkRun) replayCatalog(ctx context.Context, dir string) (*catalog.Catalog, error) {
	entries, err := c.o.FS.ReadDir(dir)
	replayed := catalog.NewMemory()
	intact := true
	for _, e := range entries {
		if kind, base := files.Classify(e.Name()); kind == files.LogFile && intact && err == nil {
			intact, err = c.replayFile(ctx, filepath.Join(dir, e.Name()), base, replayed)
		}
	}
	if errors.Is(err, fs.ErrNotExist) || err == nil && !intact {
		return nil, nil
	}
	return replayed, err
}

func (c *checkRun) replayFile(
	ctx context.Context, path string, base int64, replayed *catalog.Catalog,
) (intact bool, err error) {
	scan, err := files.OpenScanner(c.o.FS, path, base)
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, scan.Close()) }()
	for {
		sp, err := scan.Next()
		if err == io.EOF || errors.Is(err, io.ErrUnexpectedEOF) {
			return err == io.EOF, nil
		}
		if err = errors.Join(err, ctx.Err()); err != nil || sp.Err != nil {
			return false, err
		}
		for r, err := range sp.Batch.Records() {
			if err != nil {
				return false, nil
			}
			if !sp.Batch.IsControl() {
				_ = replayed.Replay(r.Value) // a broker also skips a malformed record
			}
		}
	}
}
