package metalog

import (
	"bytes"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/vfs"
)

// FormattedRecords returns the records that kafka-storage format has written, or nil if there are none. It also adopts
// the voters that were written with them.
func (s *Store) FormattedRecords() ([]metadata.Record, error) {
	paths := []string{s.Snapshots.path(bootstrapID), filepath.Join(s.opts.Dir, checkpoint.BootstrapSnapshot)}
	for _, path := range paths {
		c, _, err := readCheckpointFile(s.opts.FS, path)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, err
		}
		if len(c.records) > 0 {
			s.Log.adoptBootstrap(c)
			return c.records, nil
		}
	}
	return nil, nil
}

// HasMetadata reports whether a log directory has a metadata log, or a bootstrap checkpoint that names the voters.
func HasMetadata(fsys vfs.FS, dir string) bool {
	path, found := Dir(fsys, dir)
	if found {
		return true
	}
	b, err := vfs.ReadFile(fsys, filepath.Join(path, bootstrapID.String()+checkpoint.SnapshotSuffix), CheckpointSizeMax)
	// A file that cannot be read or parsed may name voters, so it counts too.
	if err != nil {
		return !errors.Is(err, fs.ErrNotExist)
	}
	c, err := readCheckpoint(b)
	return err != nil || c.voters != nil
}

// BootstrapCheckpoint encodes the initial records of a cluster as kafka-storage format does. If there are voters, the
// cluster starts at kraft.version 1. now is the timestamp, in ms.
func BootstrapCheckpoint(records []metadata.Record, voters []VoterInfo, now int64) ([]byte, error) {
	c := checkpointData{timestamp: now}
	if voters != nil {
		c.kraftVersion = &metadata.KRaftVersionRecord{KRaftVersion: 1}
		c.voters = votersRecord(voters)
	}
	var b bytes.Buffer
	err := writeCheckpoint(&b, c, slices.Values(records), metadata.LevelCurrent, 0, now)
	return b.Bytes(), err
}
