package commitlog

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/producer"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/storage/txnindex"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
)

// An Upload is a verified, sealed segment. Its file stays readable until Release, even if it leaves the log.
type Upload struct {
	// Segment lacks ID, BrokerID and EventTimestamp, which the caller sets.
	Segment remote.Segment
	Files   remote.Files

	view *CleanerView
}

// Release must be called exactly once.
func (u *Upload) Release() { u.view.Release() }

// Stale reports whether the log has been truncated since NextUpload, so that the upload must not be committed.
func (u *Upload) Stale() bool { return u.view.Stale() }

// ErrNoLeaderEpoch means that a segment cannot be uploaded because its records have no leader epoch.
var ErrNoLeaderEpoch = errors.New("its records have no leader epoch, as in message formats v0 and v1")

// NextUpload returns the segment that contains the offset from, or the log start if that is higher, provided that it is
// due: it is sealed, ends at or below the last stable offset, and the copy lag has passed. Otherwise, and if copying is
// disabled, it returns nil. It reads the whole segment unless ctx ends, and rebuilds indexes and the producer snapshot
// as needed. A segment with corrupt batches is quarantined, and the error matches segment.ErrCorrupt until it has been
// repaired.
func (l *Log) NextUpload(ctx context.Context, from int64, now time.Time) (*Upload, error) {
	// A view takes the append lock, so it is taken only if a segment is due. The check is then repeated on the view.
	if i, err := l.dueSegment(l.offsets.Load(), from, now); i < 0 || err != nil {
		return nil, err
	}
	v := l.CleanerView()
	i, err := l.dueSegment(v.offsets, from, now)
	if i < 0 || err != nil {
		v.Release()
		return nil, err
	}
	u := &Upload{view: v}
	if l.RecoveryPoint() < v.Segments[i].Next { // a power loss must not turn uploaded records into a gap
		err = l.syncOnce(l.syncSealed)
	}
	if err == nil {
		err = l.describeUpload(ctx, u, i)
	}
	if err != nil {
		v.Release()
		return nil, fmt.Errorf("%v: cannot upload segment %d: %w", l.partition, v.Segments[i].BaseOffset(), err)
	}
	if invariant.Enabled() {
		invariant.Assert(u.checkStable())
	}
	return u, nil
}

// dueSegment returns the position of the segment that NextUpload returns, or -1.
func (l *Log) dueSegment(o *Offsets, from int64, now time.Time) (int, error) {
	c := l.config.Load()
	i := max(0, o.floor(max(from, o.LogStart)))
	uploads := c.Tiered && !c.CopyDisabled
	isActive := i+1 == len(o.segments)
	if !uploads || isActive {
		return -1, nil
	}
	// Records above the last stable offset can still be truncated, or their transaction has no outcome to upload yet.
	if o.segments[i+1].BaseOffset() > o.LastStable {
		return -1, nil
	}
	lagMs, lagBytes := c.copyLag()
	if lagMs == 0 || lagBytes == 0 { // 0 in either key means no delay
		return i, nil
	}
	if lagBytes > 0 && sizeOf(o.segments[i+1:]) >= lagBytes {
		return i, nil
	}
	largest, err := o.segments[i].LargestTimestamp()
	if err != nil {
		return -1, fmt.Errorf("%v: %w", l.partition, err)
	}
	age := now.UnixMilli() - largest
	inFuture := age < 0 // waiting for such a timestamp would hold up the uploads of all later segments
	if lagMs > 0 && (age >= lagMs || inFuture) {
		return i, nil
	}
	return -1, nil
}

func sizeOf(segments []*segment.Segment) (size int64) {
	for _, s := range segments {
		size += s.Size()
	}
	return size
}

// describeUpload verifies the segment at position i of the upload's view, and fills in u.
func (l *Log) describeUpload(ctx context.Context, u *Upload, i int) error {
	o := u.view.offsets
	s := u.view.Segments[i]
	if len(s.CorruptRanges()) > 0 { // a retry must not read the whole segment again
		d := s.CorruptRanges()[0]
		return &segment.CorruptError{
			Path:     s.Path(segment.LogFile),
			Position: d.Position,
			Offset:   d.First,
			End:      d.End,
			Err:      d.Err,
		}
	}
	startsLater := func(e checkpoint.EpochEntry) bool { return e.StartOffset >= s.Next }
	epochs := slices.DeleteFunc(slices.Clone(l.Epochs()), startsLater)
	if len(epochs) == 0 { // a log recognizes its remote segments by their leader epochs
		return ErrNoLeaderEpoch
	}
	indexes, err := s.Export(func(int) error { return ctx.Err() })
	if err != nil {
		return err
	}
	largest, err := s.ConfirmedTimestamp() // remote retention deletes the segment by it
	if err != nil {
		return err
	}
	if err := l.txns.Verify((*txnLog)(l), s.Segment); err != nil {
		return err
	}
	aborted, err := l.abortsToUpload(s)
	if err != nil {
		return err
	}
	snapshots := l.snapshotsNow()
	recorded := l.txns.Recorded().List()
	state, err := producer.Replay(&snapshots, o.segments[:i+1], recorded, o.segments[0].BaseOffset(), s.Next)
	if err != nil {
		return err
	}
	outcomes, err := l.outcomes(o, i, state.OpenTxns())
	if err != nil {
		return err
	}
	u.Segment = remote.Segment{
		Topic: l.partition.Topic, TopicID: l.TopicID(), Index: l.partition.Partition,
		Start:         s.BaseOffset(),
		End:           s.Next - 1,
		MaxTimestamp:  largest,
		Size:          s.Bytes,
		Epochs:        epochsFrom(epochs, s.BaseOffset()),
		TxnIndexEmpty: len(aborted) == 0,
	}
	u.Files = remote.Files{
		Log:              segmentReader{s.Segment},
		OffsetIndex:      indexes.Offsets,
		TimeIndex:        indexes.Times,
		TxnIndex:         segment.EncodeAborted(aborted),
		ProducerSnapshot: state.Encode(),
		LeaderEpochs:     checkpoint.EncodeEpochs(epochs),
		Outcomes:         outcomes,
	}
	return nil
}

// abortsToUpload returns the entries of a segment's transaction index. The tier has no gregor-transactions, so they
// include the aborts whose markers are lost in a gap after the segment.
func (l *Log) abortsToUpload(s CleanSegment) ([]segment.AbortedTxn, error) {
	list, _, err := s.Aborted(0, s.Next)
	if err != nil {
		return nil, err
	}
	end, err := s.NextOffset()
	for _, a := range l.txns.Recorded().AbortsEndingIn(end, s.Next) {
		if !slices.Contains(list, a) {
			list = append(slices.Clip(list), a)
		}
	}
	return list, err
}

// epochsFrom returns the epochs that have offsets at or after base. The first one starts at base at the earliest.
func epochsFrom(epochs []checkpoint.EpochEntry, base int64) []checkpoint.EpochEntry {
	for len(epochs) > 1 && epochs[1].StartOffset <= base {
		epochs = epochs[1:]
	}
	epochs = slices.Clone(epochs)
	epochs[0].StartOffset = max(epochs[0].StartOffset, base)
	return epochs
}

// outcomes returns how the transactions ended that are open after the segment at position i. All of them have ended,
// because the segment is below the last stable offset.
func (l *Log) outcomes(o *Offsets, i int, open []segment.OpenTxn) ([]remote.Outcome, error) {
	if len(open) == 0 {
		return nil, nil
	}
	end := o.segments[i+1].BaseOffset()
	aborted, err := l.abortedIn(o, end-1, end, txnindex.ScanPolicy{})
	if err != nil {
		return nil, err
	}
	list := make([]remote.Outcome, len(open))
	committed := map[int64]*remote.Outcome{} // whose marker has not been found yet
	for k, t := range open {
		list[k] = remote.Outcome{ProducerID: t.ProducerID, FirstOffset: t.FirstOffset, LastOffset: -1}
		// An abort with its marker below end belongs to an earlier transaction of the producer.
		abortsTxn := func(a segment.AbortedTxn) bool { return a.ProducerID == t.ProducerID && a.LastOffset >= end }
		if n := slices.IndexFunc(aborted, abortsTxn); n >= 0 {
			list[k].LastOffset = aborted[n].LastOffset
			list[k].Aborted = true
		} else {
			committed[t.ProducerID] = &list[k]
		}
	}
	continued := map[int64]bool{} // has records after the segment
	for _, s := range o.segments[i+1:] {
		if len(committed) == 0 || len(s.CorruptRanges()) > 0 { // a corrupt range may hide the marker
			break
		}
		err := s.Headers(0, s.Size(), func(h segment.Header) bool {
			if t := committed[h.ProducerID]; t != nil && h.Control {
				t.LastOffset = h.Last
				t.Whole = !continued[h.ProducerID]
				delete(committed, h.ProducerID)
			} else if t != nil {
				continued[h.ProducerID] = true
			}
			return len(committed) > 0
		})
		if err != nil {
			return nil, err
		}
	}
	return list, nil
}

// A segmentReader reads the .log file of a sealed segment.
type segmentReader struct{ s *segment.Segment }

func (r segmentReader) ReadAt(p []byte, position int64) (int, error) {
	n := int(min(int64(len(p)), max(0, r.s.Size()-position)))
	if n > 0 {
		if err := r.s.ReadBytes(p[:n], position); err != nil {
			return 0, err
		}
	}
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}

// NotifyUploads makes the log call f whenever another sealed segment is wholly below the last stable offset. f replaces
// the previous function, and nil ends the calls. It runs under the append lock, so it must not block or call the log.
func (l *Log) NotifyUploads(f func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.offsets.onStable = f
}

// stableBase returns the base offset of the segment that contains the last stable offset.
func (o *Offsets) stableBase() int64 {
	if base := o.active().BaseOffset(); base <= o.LastStable {
		return base
	}
	return o.segments[max(0, o.floor(o.LastStable))].BaseOffset()
}

// An UploadLag describes the local records that are not in remote storage.
type UploadLag struct {
	Segments  int       // sealed segments
	Bytes     int64     // of those segments
	OnlyLocal int64     // bytes of all segments that begin above the tiered end, for retention.bytes
	Oldest    time.Time // when the oldest of the records, also in the active segment, was written; zero if none
}

// UploadLag returns what is left to upload.
func (l *Log) UploadLag() (lag UploadLag) {
	o := l.offsets.Load()
	end := l.TieredEnd()
	firstPending := max(end+1, o.LogStart)
	hasPending := firstPending < o.End // the active segment may have only records that are deleted or uploaded
	for i := max(0, o.floor(firstPending)); i < len(o.segments); i++ {
		s := o.segments[i]
		if s != o.active() {
			lag.Segments++
			lag.Bytes += s.Size()
		}
		if s.BaseOffset() > end {
			lag.OnlyLocal += s.Size()
		}
		if hasPending && lag.Oldest.IsZero() && s.Size() > 0 && (s != o.active() || o.activeHasRecords()) {
			lag.Oldest = firstWrite(s, l.now())
		}
	}
	return lag
}

// firstWrite estimates when the first batch of a segment was appended. Producers choose the timestamps, so the batch's
// timestamp counts only if it lies between the segment's creation and now.
func firstWrite(s *segment.Segment, now time.Time) time.Time {
	created := s.Created()
	first, err := s.FirstTimestamp()
	plausible := first > created.UnixMilli() && first <= now.UnixMilli()
	if err == nil && plausible {
		return time.UnixMilli(first)
	}
	return created
}

// RollOlderThan rolls the log if the first batch of the active segment was appended at least age before now and the
// segment has records that are not in remote storage. It reports whether it did.
func (l *Log) RollOlderThan(age time.Duration, now time.Time) (bool, error) {
	o := l.offsets.Load()
	s := o.active()
	hasPending := o.activeHasRecords() && max(l.TieredEnd()+1, o.LogStart) < o.End
	if !hasPending || now.Sub(firstWrite(s, now)) < age {
		return false, nil
	}
	err := l.Roll()
	return err == nil, err
}
