package metalog

import (
	"bytes"
	"path/filepath"
	"strings"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/support/filemode"
	"github.com/gregor-kafka/gregor/vfs"
)

// WriteRestored gives a log directory without a metadata log a snapshot of img, which ends after img.Offset in epoch
// img.Epoch. The snapshot names no voters, so they come from the configuration. All nodes of a cluster must get the
// same image and the same timestamp now, in ms.
func WriteRestored(fsys vfs.FS, dir string, img *metadata.Image, now int64) error {
	var data bytes.Buffer
	level := img.Feature(metadata.MetadataVersion)
	if err := writeCheckpoint(&data, checkpointData{timestamp: now}, img.Records(), level, img.Epoch, now); err != nil {
		return err
	}
	if err := vfs.MkdirAll(fsys, logDir(dir), filemode.Dir); err != nil {
		return err
	}
	topicIDPath := filepath.Join(logDir(dir), checkpoint.PartitionMetadataFile)
	if err := checkpoint.WritePartitionMetadata(fsys, topicIDPath, metadataTopicID); err != nil {
		return err
	}
	// Without a segment at its end, the snapshot would be a sign of a truncated log.
	segmentPath := filepath.Join(logDir(dir), segmentName(img.Offset+1))
	if err := vfs.WriteFileAtomic(privateFS{fsys}, segmentPath, nil); err != nil {
		return err
	}
	name := snapshotID{img.Offset + 1, img.Epoch}.String() + checkpoint.SnapshotSuffix
	return vfs.WriteFileAtomic(privateFS{fsys}, filepath.Join(logDir(dir), name), data.Bytes())
}

// RestoredEpoch is the epoch of the snapshot that a restore writes. Every leader has a later one.
const RestoredEpoch = 1

// IsRestored reports whether a log directory has the metadata of a restore, and nothing that a leader has added to it.
// Its voters are then chosen like those of a new cluster.
func IsRestored(fsys vfs.FS, dir string) (restored bool) {
	if note, _ := checkpoint.ReadRestoreNote(fsys, dir); note == nil {
		return false
	}
	list, _ := fsys.ReadDir(logDir(dir)) // Open reports an error
	for _, e := range list {
		id, ok := parseCheckpoint(strings.TrimSuffix(e.Name(), checkpoint.ReceivedSuffix))
		if ok && id != bootstrapID {
			if id.epoch != RestoredEpoch {
				return false // a leader has been elected since
			}
			restored = true
		}
		if _, ok := parseSegment(e.Name()); !ok {
			continue
		}
		if info, err := e.Info(); err != nil || info.Size() > 0 {
			return false // a restore leaves only an empty segment
		}
	}
	return restored
}
