package replica

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/discard"
	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// AppendRestored appends batches of a backup to a mirrored partition that has no source to fetch from. It returns the
// log end once that is committed. After a *MirrorFailure, another attempt is pointless.
func (p *Partition) AppendRestored(ctx context.Context, b *mirroring.Batches) (end int64, _ error) {
	tenure := p.Tenure() // before the append; see Tenure
	err := p.asIdleMirror(NoEpoch, func(log *commitlog.Log, s *PartitionState) error {
		if p.topic.mirror.Load().State != mirroring.Mirroring {
			return &MirrorFailure{Reason: "the topic is being promoted"}
		}
		failure := p.beyondRepair(log)
		if failure != nil {
			return failure
		}
		err := p.appendRestored(log, s, b)
		end = log.Offsets().End
		return err
	})
	if err == nil {
		err = p.AwaitCommitted(ctx, tenure, end, time.Now().Add(mirrorCommitTimeout))
	}
	if err != nil {
		return -1, err
	}
	return end, p.asIdleMirror(NoEpoch, func(log *commitlog.Log, _ *PartitionState) error {
		o := log.Offsets()
		// The backup's log start offset may lie inside the first batch. It can be applied only once that is committed.
		if o.LogStart < b.LogStart && b.LogStart <= o.HighWatermark {
			return log.IncrementLogStart(b.LogStart)
		}
		return nil
	})
}

// appendRestored appends b if it continues the log. The caller must hold p.follows.
func (p *Partition) appendRestored(log *commitlog.Log, s *PartitionState, b *mirroring.Batches) error {
	before := log.Offsets()
	// The log moves to the backup's log start offset only while it is empty, so that no restored record is deleted.
	empty := before.LogStart == before.End
	if empty && before.End < b.LogStart {
		err := p.truncate(log, discard.Truncation{Offset: b.LogStart, Fully: true, Reason: discard.Retention})
		p.publishMirrored(log, s, 0, 0)
		if err != nil {
			return err
		}
		before = log.Offsets()
	}
	// A request for another offset, such as a repeated one, appends nothing. The caller learns the log end from the
	// result.
	if before.End != b.After || len(b.Records) == 0 {
		return nil
	}
	for batch, err := range record.Batches(b.Records) {
		if err == nil {
			err = batch.Verify()
		}
		if err != nil {
			return &MirrorFailure{Reason: fmt.Sprintf("a batch after offset %d is invalid: %v", b.After, err)}
		}
	}
	stampEpochs(b.Records, log.LastRecordEpoch())
	err := p.appendFetched(log, b.Records, s.LeaderEpoch-metadata.EpochMarginMin, log.AppendMirrored)
	p.publishMirrored(log, s, int(max(log.Offsets().End-before.End, 0)), len(b.Records))
	_, overlaps := errors.AsType[*commitlog.UnexpectedOffsetError](err)
	// These errors come from the backup's offsets or leader epochs, so they would occur in each attempt.
	if overlaps || errors.Is(err, errLaterEpoch) || errors.Is(err, commitlog.ErrOffsetsOutOfOrder) {
		return &MirrorFailure{Reason: err.Error()}
	}
	return err
}
