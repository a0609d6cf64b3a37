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

// AppendRestored appends batches of a backup to a mirrored partition that has no source to fetch from. It returns the log end once
// that is committed. After a *MirrorFailure, another attempt is pointless.
func (p *Partition) AppendRestored(ctx context.Context, b *mirroring.Batches) (end int64, _ error) {
	tenure := p.Tenure()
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
		if o.LogStart < b.LogStart && b.LogStart <= o.HighWatermark { // it lies inside the first batch
			return log.IncrementLogStart(b.LogStart)
		}
		return nil
	})
}

func (p *Partition) appendRestored(log *commitlog.Log, s *PartitionState, b *mirroring.Batches) error {
	before := log.Offsets()
	if before.End < b.LogStart && before.LogStart == before.End {
		err := p.truncate(log, discard.Truncation{Offset: b.LogStart, Fully: true, Reason: discard.Retention})
		p.publishMirrored(log, s, 0, 0)
		if err != nil {
			return err
		}
		before = log.Offsets()
	}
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
	if overlaps || errors.Is(err, errLaterEpoch) || errors.Is(err, commitlog.ErrOffsetsOutOfOrder) {
		return &MirrorFailure{Reason: err.Error()}
	}
	return err
}
