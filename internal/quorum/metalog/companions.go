package metalog

import (
	"errors"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/vfs"
)

// metadataTopicID is the id of __cluster_metadata in every cluster.
var metadataTopicID = uuid.Metadata

// WriteCompanions writes the files that gregor does not need but Kafka expects next to the log: partition.metadata,
// leader-epoch-checkpoint and, for a new log, a bootstrap checkpoint with the given records. Errors are only logged,
// because the log itself is intact.
func (s *Store) WriteCompanions(bootstrap []metadata.Record) {
	s.maybeWriteTopicID()
	// kafka-storage format may have written the bootstrap records, to either of these two files.
	path := s.Snapshots.path(bootstrapID)
	if s.isNew && !s.exists(path) && !s.exists(filepath.Join(s.opts.Dir, checkpoint.BootstrapSnapshot)) {
		s.warnUnwritten(path, s.writeBootstrap(path, bootstrap))
	}
	s.updateEpochs()
}

func (s *Store) maybeWriteTopicID() {
	if path := filepath.Join(s.dir, checkpoint.PartitionMetadataFile); !s.exists(path) {
		s.warnUnwritten(path, checkpoint.WritePartitionMetadata(s.opts.FS, path, metadataTopicID))
	}
}

func (s *Store) updateEpochs() {
	path := filepath.Join(s.dir, checkpoint.LeaderEpochs)
	s.warnUnwritten(path, s.writeEpochs(path))
}

func (s *Store) warnUnwritten(path string, err error) {
	if err != nil {
		s.opts.Logger.Warn("cannot write an auxiliary file of the metadata log", "file", path, "err", err)
	}
}

func (s *Store) exists(path string) bool {
	_, err := s.opts.FS.Stat(path)
	return err == nil
}

func (s *Store) writeBootstrap(path string, records []metadata.Record) error {
	b, err := BootstrapCheckpoint(records, nil, s.opts.Now().UnixMilli())
	if err != nil {
		return err
	}
	return vfs.WriteFileAtomic(privateFS{s.opts.FS}, path, b)
}

// writeEpochs merges the epochs of the log into leader-epoch-checkpoint. The first entry does not start before the log
// start offset.
func (s *Store) writeEpochs(path string) error {
	defer s.Log.lockFiles()() // a truncation rewrites the same file
	entries, err := checkpoint.ReadEpochs(s.opts.FS, path)
	if !checkpoint.HasAllEntries(err) {
		entries = nil // the file is missing or corrupt, and is rebuilt from the log
	}
	for _, start := range s.Log.epochStarts() {
		// Both epochs and offsets must increase, and the log takes precedence over the file.
		entries = slices.DeleteFunc(entries, func(e checkpoint.EpochEntry) bool {
			return e.Epoch >= start.epoch || e.StartOffset >= start.endOffset
		})
		entries = append(entries, checkpoint.EpochEntry{Epoch: start.epoch, StartOffset: start.endOffset})
	}
	start := s.Log.StartOffset()
	for len(entries) > 1 && entries[1].StartOffset <= start {
		entries = entries[1:]
	}
	if len(entries) > 0 {
		entries[0].StartOffset = max(entries[0].StartOffset, start)
	}
	return checkpoint.WriteEpochs(s.opts.FS, path, entries)
}

// Tidy removes obsolete checkpoints and leader epochs. Call it after the log start offset has advanced.
func (s *Store) Tidy() error {
	return errors.Join(s.Snapshots.prune(), s.writeEpochs(filepath.Join(s.dir, checkpoint.LeaderEpochs)))
}

// RecordShutdown writes the files of a clean shutdown. Call it after the last append. It does nothing if the store has
// failed.
func (s *Store) RecordShutdown() {
	if s.Err() != nil {
		return
	}
	s.writeEnd()
	s.maybeWriteTopicID()   // the disk may have been full at startup
	if s.mode.Clustered() { // new epochs may have begun since startup
		s.updateEpochs()
	}
}

// noProducers is a producer snapshot without entries: version 1, CRC-32C, count 0.
var noProducers = []byte{0, 1, 0x48, 0x67, 0x4b, 0xc7, 0, 0, 0, 0}

// writeEnd records the log end offset in the name of an empty producer snapshot, as Kafka does at a clean shutdown. A
// later startup that finds a shorter log knows that metadata is missing.
func (s *Store) writeEnd() {
	end := segment.Name(s.Log.NextOffset(), "", checkpoint.ProducersSuffix)
	list, err := s.opts.FS.ReadDir(s.dir)
	for _, e := range list {
		if _, ok := checkpoint.ParseProducersName(e.Name()); ok && e.Name() != end {
			err = errors.Join(err, s.opts.FS.Remove(filepath.Join(s.dir, e.Name())))
		}
	}
	if err == nil {
		err = vfs.WriteFileAtomic(s.opts.FS, filepath.Join(s.dir, end), noProducers)
	}
	if err != nil {
		s.opts.Logger.Warn("cannot record the end offset of the metadata log at shutdown", "file", end, "err", err)
	}
}

// A privateFS creates files with privateMode.
type privateFS struct{ vfs.FS }

func (p privateFS) OpenFile(name string, flag int, _ fs.FileMode) (vfs.File, error) {
	return p.FS.OpenFile(name, flag, privateMode)
}
