package logdir

import (
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/discard"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// An Inspection describes the log directories as Open found them, before it wrote anything.
type Inspection struct {
	NodeID       int32 // from the configuration or meta.properties, or else the default
	ClusterID    string
	ClusterKnown bool       // ClusterID comes from a file or the configuration and was not generated
	Dirs         []FoundDir // online directories only
}

// A FoundDir describes a log directory at startup.
type FoundDir struct {
	Path       string
	HoldsLogs  bool // false for a separate metadata.log.dir
	HasMeta    bool // meta.properties exists
	Meta       checkpoint.MetaProperties
	Partitions []FoundPartition // without future, deleted and stray directories
}

func (f *FoundDir) metaPath() string { return filepath.Join(f.Path, checkpoint.MetaPropertyFile) }

// A FoundPartition describes a partition directory at startup.
type FoundPartition struct {
	Partition topic.Partition
	Path      string
	TopicID   uuid.UUID // from partition.metadata; zero if that is missing or corrupt
	IDErr     error     // why TopicID is zero; matches fs.ErrNotExist or checkpoint.ErrCorrupt

	// HasRecords reports that a segment is not empty. It is set only if partition.metadata is missing.
	HasRecords bool

	// Changed means that Open took the topic ID from gregor-clean-state, but Load found a different one on disk.
	Changed bool
	// Accepted means that the last successful startup also skipped this partition.
	Accepted bool

	fromCleanState bool // TopicID comes from gregor-clean-state and not from partition.metadata
}

// inspect lists the contents of every online directory without changing anything.
func (m *Manager) inspect() error {
	m.setAside.init(m.cfg.FS, m.logger)
	dirs := m.dirs.online()
	errs := make([]error, len(dirs))
	var inspectors sync.WaitGroup
	for i, d := range dirs {
		inspectors.Go(func() {
			if err := m.inspectDir(d); err != nil {
				errs[i] = m.failedToOpen(d, err)
			}
		})
	}
	inspectors.Wait()
	return errors.Join(errs...)
}

func (m *Manager) inspectDir(d *dir) error {
	found, err := m.list(d)
	if err != nil {
		return err
	}
	found.states = m.readCleanState(d)
	accepted, err := m.readSkipped(d)
	if err != nil {
		return err
	}
	var unread []*FoundPartition
	for i := range found.live {
		at := &found.live[i]
		_, at.Accepted = accepted[at.Partition]
		if s := found.states[at.Partition]; s != nil {
			// This saves reading partition.metadata. Load notices if that file has changed.
			at.TopicID = s.TopicID()
			at.fromCleanState = true
			if at.TopicID.IsZero() {
				at.IDErr = fs.ErrNotExist
			}
			continue
		}
		unread = append(unread, at)
	}
	m.readTopicIDs(unread)
	d.listing = found
	d.found.Partitions = found.live
	return nil
}

// readTopicIDs reads the topic IDs of partitions, using num.recovery.threads.per.data.dir goroutines.
func (m *Manager) readTopicIDs(list []*FoundPartition) {
	var next atomic.Int64
	var readers sync.WaitGroup
	for range min(int(m.live.recoveryThreads.Load()), len(list)) {
		readers.Go(func() {
			for i := next.Add(1) - 1; i < int64(len(list)); i = next.Add(1) - 1 {
				m.readTopicID(list[i])
			}
		})
	}
	readers.Wait()
}

// readTopicID reads the topic ID of a partition. A disk error is only recorded, because Load will encounter it too.
func (m *Manager) readTopicID(at *FoundPartition) {
	meta, err := checkpoint.ReadPartitionMetadata(m.cfg.FS, filepath.Join(at.Path, checkpoint.PartitionMetadataFile))
	at.TopicID = meta.TopicID
	at.IDErr = err
	at.fromCleanState = false
	if err != nil {
		at.TopicID = uuid.Zero
	}
	at.HasRecords = errors.Is(err, fs.ErrNotExist) && m.hasRecords(at.Path)
}

// hasRecords reports whether a partition's directory has a segment that is not empty.
func (m *Manager) hasRecords(dir string) bool {
	entries, _ := m.cfg.FS.ReadDir(dir) // loading reports the error
	return slices.ContainsFunc(entries, func(e fs.DirEntry) bool {
		if filepath.Ext(e.Name()) != ".log" {
			return false
		}
		info, err := e.Info()
		return err == nil && info.Size() > 0
	})
}

// runCheck calls Config.Check, if it is set, to find out whether startup may continue.
func (m *Manager) runCheck(id identity) error {
	if m.cfg.Check == nil {
		return nil
	}
	e := Inspection{NodeID: id.nodeID, ClusterID: id.clusterID, ClusterKnown: id.clusterKnown}
	for _, d := range m.dirs {
		if d.failure() == nil {
			e.Dirs = append(e.Dirs, d.found)
		}
	}
	return m.cfg.Check(e)
}

// An Action specifies what Load does with a partition directory.
type Action int

const (
	Keep           Action = iota // load it
	RewriteTopicID               // rewrite its corrupt topic ID and load it
	Skip                         // do not load it, and do not touch its files
	RenameToStray                // rename it to -stray
)

// A Decision is the action for one partition and the reason for it.
type Decision struct {
	Action  Action
	TopicID uuid.UUID // the correct ID, for RewriteTopicID
	Reason  string
	Kind    discard.Reason // the class of Reason, for RenameToStray; discard.Unmatched if empty
}
