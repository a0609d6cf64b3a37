package metalog

import (
	"bytes"
	"path/filepath"
	"slices"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/support/filemode"
	"github.com/gregor-kafka/gregor/vfs"
)

// A Bootstrap is the initial state of a cluster.
type Bootstrap struct {
	Records      []metadata.Record
	KRaftVersion int16
	Voters       []VoterInfo // nil if the voters are static, or if this node joins an existing quorum
}

// Format writes the bootstrap checkpoint into an existing log directory, as kafka-storage format does. now is the
// timestamp, in ms. The file is durable when Format returns.
func Format(fsys vfs.FS, dir string, b Bootstrap, now int64) error {
	c := checkpointData{timestamp: now}
	if b.KRaftVersion > 0 {
		c.kraftVersion = &metadata.KRaftVersionRecord{KRaftVersion: b.KRaftVersion}
	}
	if b.Voters != nil {
		c.voters = votersRecord(b.Voters)
	}
	var data bytes.Buffer
	if err := writeCheckpoint(&data, c, slices.Values(b.Records), metadata.LevelCurrent, 0, now); err != nil {
		return err
	}
	if err := vfs.MkdirAll(fsys, logDir(dir), filemode.Dir); err != nil {
		return err
	}
	path := filepath.Join(logDir(dir), bootstrapID.String()+checkpoint.SnapshotSuffix)
	return vfs.WriteFileAtomic(privateFS{fsys}, path, data.Bytes())
}
