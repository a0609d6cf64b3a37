package metalog

import (
	"errors"
	"fmt"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// continuation returns the complete batches in b. It returns an error unless they continue a log with the given end and
// none is newer than the leader's epoch.
func continuation(b []byte, end OffsetAndEpoch, epoch int32) ([]byte, error) {
	at := logEnd{end.Offset, end.Epoch}
	size := 0
	for batch, err := range record.Batches(b) {
		// The size limit of a fetch may cut off the last batch, but never the first.
		if errors.Is(err, record.ErrShort) && size > 0 {
			break
		}
		if err == nil {
			err = checkBatch(batch, at)
		}
		if err == nil && batch.LeaderEpoch() > epoch {
			err = fmt.Errorf("batch has leader epoch %d, which is above the leader's epoch %d",
				batch.LeaderEpoch(), epoch)
		}
		if err == nil && batch.IsControl() {
			// write decodes it only after storing it, when an error would fail the store.
			_, err = decodeControl(batch)
		}
		if err != nil {
			return nil, fmt.Errorf("invalid metadata batch at offset %d: %w", at.offset, err)
		}
		at = logEnd{batch.NextOffset(), batch.LeaderEpoch()}
		size += batch.Size()
	}
	return b[:size], nil
}

// AppendFetched appends the batches of an observer's fetch response, ignoring a partial batch at the end. end is the
// end of this log, and epoch is the leader's epoch. Invalid batches change nothing. A write error fails the store.
func (l *Log) AppendFetched(b []byte, end OffsetAndEpoch, epoch int32) error {
	batches, err := continuation(b, end, epoch)
	if err != nil || len(batches) == 0 {
		return err
	}
	if err = l.write(batches); err != nil {
		l.fail.set(err)
	}
	return err
}

// InstallFetched replaces an observer's log with the snapshot b, which ends at end, and returns its image. An invalid
// snapshot changes nothing.
func (s *Snapshots) InstallFetched(end OffsetAndEpoch, b []byte) (*metadata.Image, error) {
	c, err := readCheckpoint(b)
	if err != nil {
		return nil, err
	}
	img, err := c.image(s.clusterID, end.snapshotID())
	if err != nil {
		return nil, err
	}
	if err := s.log.checkReplacement(c.snapshot(end.snapshotID())); err != nil {
		return nil, err
	}
	// The old log may have had uncommitted batches beyond the snapshot. Startup must not report them as lost.
	if err := s.log.dropRecordedEnds(end.Offset); err != nil {
		return nil, err
	}
	sink, err := s.create(uint64(end.Offset), uint64(end.Epoch))
	if err != nil {
		return nil, err
	}
	c.position = snapshotPosition{} // the leader's indexes do not apply to an observer's log
	sink.snap = c.snapshot(end.snapshotID())
	sink.snap.received = true
	if _, err := sink.Write(b); err != nil {
		return nil, errors.Join(err, sink.Cancel())
	}
	return img, sink.Close()
}
