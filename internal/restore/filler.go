package restore

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/producer"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/uuid"
)

// A filler is a segment without records that takes the place of offsets that are lost from the bucket. It lets consumers
// pass them as they pass compacted offsets, and it ends the transactions whose markers were lost with them.
type filler struct {
	remote.Segment
	epochs  history // from the log start
	markers []marker
}

// newFiller returns the filler for a gap after the segment before. Its ID depends only on its place, so a repeated
// restore replaces its objects.
func newFiller(before *upload, gap link, h history, markers []marker) filler {
	id := sha256.Sum256(fmt.Appendf(nil, "%v %d %d", before.ID, gap.first, gap.last))
	return filler{remote.Segment{
		Partition: before.Partition, ID: uuid.UUID(id[:]), Start: gap.first, End: gap.last, Epochs: h.within(gap.first, gap.last),
		MaxTimestamp: before.MaxTimestamp, EventTimestamp: before.EventTimestamp, BrokerID: before.BrokerID,
	}, h.within(0, gap.last), markers}
}

// upload stores the markers, followed by an empty batch at the last offset, and completes f.Segment.
func (f *filler) upload(ctx context.Context, to *remote.Storage) (err error) {
	var log []byte
	var aborted []segment.AbortedTxn
	for _, m := range f.markers {
		m.Timestamp, m.LeaderEpoch = f.MaxTimestamp, new(f.epochs.at(m.BaseOffset))
		if log = append(log, record.EndTxnMarker(m.EndTxn)...); m.Type == record.ControlAbort {
			// The last stable offset stays 0. One that is too low only makes a reader search further.
			aborted = append(aborted, segment.AbortedTxn{ProducerID: m.ProducerID, FirstOffset: m.firstOffset, LastOffset: m.BaseOffset})
		}
	}
	if f.Start+int64(len(f.markers)) <= f.End {
		b := record.NewBuilder(record.BuilderOptions{BaseOffset: f.End, LeaderEpoch: new(f.epochs.at(f.End))})
		if err := b.Append(record.Record{Offset: f.End, Timestamp: f.MaxTimestamp}); err != nil {
			return err
		}
		log = append(log, record.EmptyBatch(b.Build())...)
	}
	f.Size, f.TxnIndexEmpty = int64(len(log)), aborted == nil
	f.Custom, err = to.Upload(ctx, &f.Segment, remote.Files{
		Log: bytes.NewReader(log), TxnIndex: segment.EncodeAborted(aborted), ProducerSnapshot: producer.NewState(f.End + 1).Encode(), LeaderEpochs: checkpoint.EncodeEpochs(f.epochs),
	})
	return err
}
