package check

import (
	"context"
	"errors"
	"io/fs"
	"path/filepath"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/offline/files"
	"github.com/gregor-kafka/gregor/internal/offline/startup"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// remoteIndexDir is Kafka's cache for tiered storage.
const remoteIndexDir = checkpoint.RemoteIndexCache

// A logDir holds the contents of the directory-level files of a log directory.
type logDir struct {
	dir       string
	isDir     bool // some file identifies it as a log directory
	meta      checkpoint.MetaProperties
	hasMeta   bool // meta.properties exists, even if it is corrupt
	clean     bool
	zooKeeper bool // a broker in ZooKeeper mode wrote meta.properties
	kraft     bool
	offsets   map[string]map[topic.Partition]int64 // by checkpoint file name
	empty     []string                             // names of zero-length checkpoint files
	startup   *startup.Dir
	topics    topics
}

func (c *checkRun) exists(path string) bool {
	_, err := c.o.FS.Stat(path)
	return err == nil
}

// readLogDir reads the directory-level files of a log directory. It reports their problems only if the whole directory
// is being checked.
func (c *checkRun) readLogDir(ctx context.Context, dir string, d *dirCheck) (*logDir, error) {
	s := &logDir{dir: dir, offsets: map[string]map[topic.Partition]int64{}}
	found := d.collector
	if !d.logDir {
		found = &collector{} // discard the findings
	}
	entries, err := c.o.FS.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		checkOwnFile(c.o.FS, path, found)
		kind, _ := files.Classify(e.Name())
		switch {
		case e.IsDir() && e.Name() == metadataDir:
			err = c.readTopics(ctx, path, &s.topics)
		case e.IsDir():
		case kind == files.OffsetCheckpoint:
			err = s.readOffsets(c, path, found)
		case kind == files.CleanShutdown:
			s.clean = true
		case kind == files.MetaProperties:
			err = s.readMeta(c, path, found)
		case kind == files.Leftover && c.exists(path):
			found.note(path, -1, -1, "leftover file: %s", files.LeftoverReason(path))
		case kind == files.CleanState:
			err = s.readCleanState(c, path, found)
		case kind == files.LeftAlone:
			err = c.checkLeftAlone(path, found)
		case kind == files.KRaftSnapshot:
			err = newPartition(c.o.FS, dir, found).checkKRaftSnapshot(ctx, path)
		}
		if err != nil {
			return nil, err
		}
	}
	if err := s.correctOffsets(c, found); err != nil {
		return nil, err
	}
	if s.startup, err = startup.Read(c.o.FS, dir); err != nil {
		return nil, err
	}
	s.isDir = s.isDir || len(s.offsets) > 0
	if s.isDir {
		s.report(d, found)
	}
	return s, nil
}

// readCleanState reads gregor-clean-state. A broker can start without it, so its corruption is just a note.
func (s *logDir) readCleanState(c *checkRun, path string, found *collector) error {
	data, err := files.Read(c.o.FS, path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if _, isStartMarker := checkpoint.ParseStartMarker(data); isStartMarker {
		return nil
	}
	if !files.ValidCleanState(data) {
		found.note(path, -1, -1,
			"corrupt; gregor ignores the file, which loses no data, and the next startup is slower")
	}
	return nil
}

// report checks the directory-level files against each other and against the partition directories.
func (s *logDir) report(d *dirCheck, found *collector) {
	if !s.clean {
		found.note(s.dir, -1, -1,
			"no clean shutdown: %s is missing; a broker is running, or the next startup runs log recovery",
			checkpoint.CleanShutdown)
	}
	if !d.logDir {
		return
	}
	here := map[topic.Partition]bool{}
	for _, p := range d.partitions {
		name, inactive, ok := files.ParseDir(p.dir)
		switch {
		case inactive != "":
			found.note(p.dir, -1, -1, "%s", inactive)
		case !ok:
			found.note(p.dir, -1, -1,
				"contains segments, but its name is not TOPIC-PARTITION, so the broker does not load it")
		}
		here[name] = true
	}
	s.reportOffsets(found, here)
	s.reportMeta(found, d.partitions)
}

// lists reports whether a partition is in the recovery point or high watermark checkpoint after a clean shutdown. Such
// a partition must be in both.
func (s *logDir) lists(p topic.Partition) bool {
	points := s.offsets[checkpoint.RecoveryPoints]
	marks := s.offsets[checkpoint.HighWatermarks]
	if !s.clean || points == nil || marks == nil {
		return false
	}
	_, point := points[p]
	_, mark := marks[p]
	return point || mark
}

// fillContext gives each partition the information about it from the directory-level files and the metadata log.
func (s *logDir) fillContext(partitions []*partition) {
	get := func(file string, p topic.Partition) int64 {
		if v, ok := s.offsets[file][p]; ok && v >= 0 {
			return v
		}
		return unknown
	}
	for _, p := range partitions {
		name, inactive, ok := files.ParseDir(p.dir)
		p.dirContext.inactive = inactive != ""
		if inactive != "" || !ok {
			continue // the checkpoints and the metadata describe another log of that name
		}
		logStart := get(checkpoint.LogStartOffsets, name)
		p.dirContext = dirContext{
			recoveryPoint: get(checkpoint.RecoveryPoints, name),
			highWatermark: get(checkpoint.HighWatermarks, name),
			logStart:      logStart,
			cleaned:       get(checkpoint.CleanerOffsets, name),

			hasLogDir: s.isDir,
			clean:     s.clean,
			listed:    s.lists(name),
			topicID:   s.topics.ids[name.Topic],
			kraft:     s.kraft,
			compacted: s.topics.compact[name.Topic],
			tiered:    s.topics.isTiered(name.Topic, logStart),
			startup:   p.startup,

			leaderEpoch:           s.topics.leaderEpoch(name),
			coordinatorPartitions: s.topics.coordinatorPartitions(name.Topic),
			nodeID:                s.meta.NodeID,
		}
		if s.isDir || s.clean {
			p.startup = s.startup
		}
		if image := s.topics.image; image != nil {
			p.configs = image.TopicConfigs(name.Topic)
			p.assignment = image.Partition(name)
		}
		switch {
		case name.Topic == topic.ClusterMetadata:
			p.records = decodeMetadata
			p.topicID = uuid.Zero
		case s.topics.ids != nil && p.topicID.IsZero():
			p.note(p.dir, -1, -1, "the metadata log has no topic of this name, so the partition is a stray")
		}
	}
}

// decodeMetadata returns an error for a metadata record that cannot be decoded.
func decodeMetadata(_ record.Batch, r *record.Record) error {
	_, err := metadata.Decode(r.Value)
	return err
}
