// Package filler replaces records that are lost from a tiered log. It decides how the transactions end whose markers were
// lost, and stores segments without records, which consumers pass as they pass compacted offsets.
package filler

import (
	"bytes"
	"cmp"
	"context"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/producer"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// A Marker ends a transaction whose own marker is not in the bucket.
type Marker struct {
	record.EndTxn
	FirstOffset int64 // of the transaction
	Incomplete  bool  // it aborts a transaction that is not known to have been aborted
}

// A Boundary is the state at the end of the last segment before lost offsets.
type Boundary struct {
	End       int64 // the offset after the segment
	Producers []producer.Info
	Outcomes  []remote.Outcome
}

// Markers returns markers for the transactions that are open at the boundary, with consecutive offsets from first on.
// Only a transaction that is known to be committed and complete is committed. If last is not -1, the log continues after
// last, and transactions that are known to end there get no marker.
func (b Boundary) Markers(first, last, timestamp int64) (markers []Marker) {
	producers := slices.Clone(b.Producers)
	slices.SortFunc(producers, func(x, y producer.Info) int { return cmp.Compare(x.TxnStartOffset, y.TxnStartOffset) })
	for _, info := range producers {
		if info.TxnStartOffset < 0 || info.TxnStartOffset >= first {
			continue
		}
		outcome, at := b.outcome(info), first+int64(len(markers))
		if last >= 0 && (outcome.LastOffset > last || at > last) {
			continue
		}
		m := Marker{FirstOffset: info.TxnStartOffset,
			Type: record.ControlAbort, ProducerID: info.ProducerID, ProducerEpoch: info.ProducerEpoch, CoordinatorEpoch: max(info.CoordinatorEpoch, 0),
			Timestamp: timestamp, BaseOffset: at}
		switch {
		case outcome.Aborted:
		case first == b.End && outcome.Whole:
			m.Type = record.ControlCommit
		default:
			m.Incomplete = true
		}
		markers = append(markers, m)
	}
	return markers
}

// outcome returns how a producer's open transaction has ended. Its LastOffset is -1 if that is not known.
func (b Boundary) outcome(info producer.Info) remote.Outcome {
	for _, o := range b.Outcomes {
		if o.ProducerID == info.ProducerID && o.FirstOffset == info.TxnStartOffset {
			return o
		}
	}
	return remote.Outcome{LastOffset: -1}
}

// Upload stores a segment that has the markers, followed by an empty batch at its last offset. epochs are those of the log
// from its start to the end of seg. Upload sets the Size, TxnIndexEmpty and Custom of seg.
func Upload(ctx context.Context, to *remote.Storage, seg *remote.Segment, epochs []checkpoint.EpochEntry, markers []Marker) (err error) {
	var log []byte
	var aborted []segment.AbortedTxn
	for _, m := range markers {
		m.Timestamp, m.LeaderEpoch = seg.MaxTimestamp, new(epochAt(epochs, m.BaseOffset))
		log = append(log, record.EndTxnMarker(m.EndTxn)...)
		if m.Type == record.ControlAbort {
			// The last stable offset stays 0. One that is too low only makes a reader search further.
			aborted = append(aborted, segment.AbortedTxn{ProducerID: m.ProducerID, FirstOffset: m.FirstOffset, LastOffset: m.BaseOffset})
		}
	}
	if seg.Start+int64(len(markers)) <= seg.End {
		b := record.NewBuilder(record.BuilderOptions{BaseOffset: seg.End, LeaderEpoch: new(epochAt(epochs, seg.End))})
		if err := b.Append(record.Record{Offset: seg.End, Timestamp: seg.MaxTimestamp}); err != nil {
			return err
		}
		log = append(log, record.EmptyBatch(b.Build())...)
	}
	seg.Size, seg.TxnIndexEmpty = int64(len(log)), aborted == nil
	seg.Custom, err = to.Upload(ctx, seg, remote.Files{
		Log: bytes.NewReader(log), TxnIndex: segment.EncodeAborted(aborted), ProducerSnapshot: producer.NewState(seg.End + 1).Encode(),
		LeaderEpochs: checkpoint.EncodeEpochs(epochs),
	})
	return err
}

func epochAt(epochs []checkpoint.EpochEntry, offset int64) int32 {
	for _, e := range slices.Backward(epochs) {
		if e.StartOffset <= offset {
			return e.Epoch
		}
	}
	return -1
}
