package metalog

import (
	"errors"
	"io"
	"iter"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/vfs"
)

// CheckpointSizeMax limits the size of a checkpoint. A data batch in it is closed once it reaches checkpointBatchBytes.
const (
	CheckpointSizeMax    = 4 << 30
	checkpointBatchBytes = 512 << 10
)

// A checkpointData is the content of a snapshot.
type checkpointData struct {
	epoch        int32                        // epoch of the last record that the snapshot covers
	timestamp    int64                        // timestamp of that record, in ms
	kraftVersion *metadata.KRaftVersionRecord // nil if kraft.version is 0
	voters       *metadata.VotersRecord
	position     snapshotPosition
	ancestry     Ancestry
	records      []metadata.Record
}

// A snapshotPosition is the position of a snapshot in the log. It is stored in the header, so that it is sent along
// with the snapshot. It is zero in a snapshot that Kafka wrote.
type snapshotPosition struct {
	endOffset   int64
	index       uint64 // raft index of the last entry that the snapshot covers
	votersIndex uint64 // index of the entry with the voters; 0 if that is unknown or the voters are static
}

// writeCheckpoint writes a checkpoint in Kafka's format: header, data batches, footer. Offsets start at 0.
func writeCheckpoint(
	w io.Writer, c checkpointData, records iter.Seq[metadata.Record], level int16, epoch int32, now int64,
) error {
	cw := &checkpointWriter{w: w}
	cw.write(controlBatch(epoch, now, c.header()...))
	b := record.NewBuilder(record.BuilderOptions{LeaderEpoch: new(epoch)})
	for r := range records {
		value := metadata.Append(nil, r, level)
		if err := b.Append(record.Record{Offset: int64(b.Count()), Timestamp: now, Value: value}); err != nil {
			return err
		}
		if b.Size() >= checkpointBatchBytes {
			cw.write(b.Build(), nil)
			b.Reset(record.BuilderOptions{LeaderEpoch: new(epoch)})
		}
	}
	cw.write(b.Build(), nil)
	cw.write(controlBatch(epoch, now, controlRecord{record.ControlSnapshotFooter, &metadata.SnapshotFooterRecord{}}))
	return cw.err
}

// header returns the records of the first batch.
func (c *checkpointData) header() []controlRecord {
	header := []controlRecord{{record.ControlSnapshotHeader, &metadata.SnapshotHeaderRecord{
		LastContainedLogTimestamp: c.timestamp,
		Ancestry:                  c.ancestry.Encode(),
		RaftIndex:                 int64(c.position.index),
		EndOffset:                 c.position.endOffset,
		VotersIndex:               int64(c.position.votersIndex),
	}}}
	if c.kraftVersion != nil {
		header = append(header, controlRecord{record.ControlKRaftVersion, c.kraftVersion})
	}
	if c.voters != nil {
		header = append(header, controlRecord{record.ControlKRaftVoters, c.voters})
	}
	return header
}

// A checkpointWriter assigns offsets to batches and writes them. After an error it does nothing.
type checkpointWriter struct {
	w      io.Writer
	offset int64
	err    error
}

func (c *checkpointWriter) write(b []byte, err error) {
	if c.err == nil {
		c.err = err
	}
	if c.err != nil || b == nil { // a builder without records returns nil
		return
	}
	batch := record.Batch(b)
	batch.SetBaseOffset(c.offset)
	c.offset = batch.NextOffset()
	_, c.err = c.w.Write(b)
}

// readCheckpoint parses a checkpoint. It rejects one without a footer, which was not written completely.
func readCheckpoint(b []byte) (checkpointData, error) {
	var c checkpointData
	first := true
	done := false
	for batch, err := range record.Batches(b) {
		if err == nil {
			err = batch.Verify()
		}
		switch {
		case err != nil:
			return c, err
		case done:
			return c, errors.New("a batch follows the snapshot footer")
		case first != batchHasHeader(batch):
			return c, errors.New("the snapshot header is missing or is not the first batch")
		}
		first = false
		if done, err = c.add(batch); err != nil {
			return c, err
		}
	}
	if !done {
		return c, errors.New("the snapshot footer is missing")
	}
	return c, nil
}

func batchHasHeader(b record.Batch) bool {
	if !b.IsControl() {
		return false
	}
	records, err := decodeControl(b)
	return err == nil && len(records) > 0 && records[0].kind == record.ControlSnapshotHeader
}

// add decodes one batch into c. done reports whether the batch is the footer.
func (c *checkpointData) add(b record.Batch) (done bool, err error) {
	if !b.IsControl() {
		records, err := DecodeBatch(b)
		c.records = append(c.records, records...)
		return false, err
	}
	records, err := decodeControl(b)
	for _, r := range records {
		switch v := r.value.(type) {
		case *metadata.SnapshotHeaderRecord:
			c.epoch = b.LeaderEpoch()
			c.timestamp = v.LastContainedLogTimestamp
			c.ancestry = DecodeAncestry(v.Ancestry)
			c.position = snapshotPosition{
				endOffset:   v.EndOffset,
				index:       uint64(max(v.RaftIndex, 0)),
				votersIndex: uint64(max(v.VotersIndex, 0)),
			}
		case *metadata.KRaftVersionRecord:
			c.kraftVersion = v
		case *metadata.VotersRecord:
			c.voters = v
		case *metadata.SnapshotFooterRecord:
			done = true
		}
	}
	return done, err
}

// readCheckpointFile reads a checkpoint file and returns its size.
func readCheckpointFile(fsys vfs.FS, path string) (c checkpointData, size int64, err error) {
	b, err := vfs.ReadFile(fsys, path, CheckpointSizeMax)
	if err != nil {
		return c, 0, err
	}
	if c, err = readCheckpoint(b); err != nil {
		return c, 0, corruptFile(path, err)
	}
	return c, int64(len(b)), nil
}

// image returns the metadata in a checkpoint that has the given id.
func (c *checkpointData) image(clusterID string, id snapshotID) (*metadata.Image, error) {
	img, _, err := metadata.NewImage(clusterID).Apply(c.records, id.endOffset-1, id.epoch)
	return img, err
}

// ReadImage returns the metadata in a snapshot that states its own position, as those from Snapshots.Open do.
func ReadImage(r io.Reader, clusterID string) (*metadata.Image, error) {
	b, err := io.ReadAll(io.LimitReader(r, CheckpointSizeMax))
	if err != nil {
		return nil, err
	}
	c, err := readCheckpoint(b)
	if err != nil {
		return nil, err
	}
	return c.image(clusterID, snapshotID{c.position.endOffset, c.epoch})
}
