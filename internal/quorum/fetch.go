package quorum

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
)

// Errors of Fetch and FetchSnapshot, in addition to ErrNotLeader.
var (
	ErrFencedEpoch        = errors.New("the request's leader epoch of the metadata log is fenced by a newer one")
	ErrUnknownEpoch       = errors.New("the request's leader epoch of the metadata log is newer than this node's")
	ErrSnapshotNotFound   = errors.New("metadata snapshot not found")
	ErrPositionOutOfRange = errors.New("position is out of range of the metadata snapshot")
	ErrOtherCluster       = errors.New("the controller belongs to another cluster")
)

// fetchBytesMax limits a response to an observer. The first batch is sent even if it is larger.
const fetchBytesMax = 8 << 20

// A LeaderAndEpoch is the leader as far as a node knows. Epochs start at 1, so the zero value means unknown.
type LeaderAndEpoch struct {
	ID      int32 // -1 if no leader is known
	Epoch   int32
	Address string // host:port of its controller listener, or ""
}

// A FetchRequest is an observer's request for the batches after the end of its log (KIP-595).
type FetchRequest struct {
	Replica       Identity // a negative node id is a reader that the leader does not track
	Epoch         int32    // the newest epoch that the observer knows
	From          OffsetAndEpoch
	HighWatermark int64 // the leader responds at once if its own is higher
	MaxBytes      int
	MaxWait       time.Duration
}

// A FetchResponse has at most one of Batches, Diverging and Snapshot. Leader is set even when Fetch returns an error.
type FetchResponse struct {
	Leader        LeaderAndEpoch
	HighWatermark int64 // -1 if the leader does not know it yet
	LogStart      int64
	Ancestry      metalog.Ancestry // from the epoch of FetchRequest.From on; Kafka sends none

	Batches   []byte          // from Kafka, the last batch may be partial, and batches may be above the high watermark
	Diverging *OffsetAndEpoch // the logs diverge at or before this point
	Snapshot  *OffsetAndEpoch // the observer must replace its log with this snapshot
}

// Fetch serves an observer. It returns only committed batches, so that the observer never has to truncate them. If
// there is nothing new, it waits for up to r.MaxWait. A request without a node id that this node cannot serve waits
// equally long for the leader of a later epoch (see search).
func (q *Quorum) Fetch(ctx context.Context, r FetchRequest) (FetchResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, r.MaxWait)
	defer cancel()
	for {
		// The channels are taken first, so that a change during fetchNow is not missed.
		changed := q.machine.changed.next()
		elected := q.LeaderChanged()
		a, err := q.fetchNow(&r, q.snapshots.Newest().End)
		// A search waits here for the next leader instead of polling, although its response is an error.
		searching := r.Replica.NodeID < 0 && a.Leader.ID != q.opts.NodeID && !a.Leader.supersedes(r.Epoch)
		hasData := len(a.Batches) > 0 || a.Diverging != nil || a.Snapshot != nil
		hasNews := err != nil || hasData || a.HighWatermark > r.HighWatermark
		if !searching && hasNews {
			return a, err
		}
		select {
		case <-changed:
		case <-elected:
		case <-ctx.Done():
			return a, err
		case <-q.stop: // after an empty response, the observer would fetch again without a backoff
			return a, cmp.Or(err, ErrNotLeader)
		}
	}
}

// fetchNow builds a response from the log and the given end of the newest snapshot. It starts over if a newer snapshot
// was taken meanwhile, because the batches that were removed for it would otherwise be reported as a divergence.
func (q *Quorum) fetchNow(r *FetchRequest, snapshot OffsetAndEpoch) (a FetchResponse, err error) {
	a.HighWatermark = -1
	a.LogStart = q.log.StartOffset()
	if a.Leader, err = q.leadsIn(r.Epoch); err != nil {
		return a, err
	}
	committed := q.committed()
	// Until this leader has committed a batch of its own epoch, the previous leader may have reported a higher high
	// watermark. Kafka's brokers exit if it decreases.
	if committed.Epoch != r.Epoch {
		return a, nil
	}
	// CatchUp, which sends no node ID, relies on the high watermark, and this node may have been deposed during a
	// pause.
	if r.Replica.NodeID < 0 && time.Since(q.QuorumHeard()) >= q.opts.peers.FetchTimeout {
		return a, nil
	}
	a.HighWatermark = committed.Offset
	a.Ancestry = q.log.Ancestry().Since(r.From.Epoch)
	switch {
	case r.From == snapshot || q.log.HasPrefix(r.From):
		// The observer's log is a prefix of this one. HasPrefix alone would miss an end whose batch the snapshot has
		// replaced.
		q.progress.observerAt(r.Replica, r.From.Offset, committed.Offset, q.opts.Now())
		a.Batches, err = q.log.Read(r.From.Offset, committed.Offset, min(r.MaxBytes, fetchBytesMax))
	case r.From.Epoch < q.recoveredAt() && a.Ancestry.Divergence(r.From) != nil:
		// A running Kafka broker would accept the snapshot, and delete the topics that the recovery has lost.
		a.Diverging = a.Ancestry.Divergence(r.From)
	case r.From.Before(snapshot):
		// The batches that would continue the observer's log, or show where it diverges, may be gone.
		a.Snapshot = &snapshot
	default:
		a.Diverging = new(q.log.EndOfEpoch(r.From.Epoch, snapshot))
	}
	if newer := q.snapshots.Newest().End; newer != snapshot {
		return q.fetchNow(r, newer)
	}
	return a, err
}

// committed returns the end of the entries that this voter knows to be committed.
func (q *Quorum) committed() OffsetAndEpoch {
	if end, ok := q.log.EndOf(q.raft.CommitIndex()); ok {
		return end
	}
	return q.snapshots.Newest().End
}

// leadsIn returns the leader, and an error unless this node is the leader of the given epoch.
func (q *Quorum) leadsIn(epoch int32) (LeaderAndEpoch, error) {
	l := q.Leader()
	switch {
	case epoch < l.Epoch:
		return l, ErrFencedEpoch
	case epoch > l.Epoch:
		return l, ErrUnknownEpoch
	case l.ID != q.opts.NodeID:
		return l, ErrNotLeader
	}
	return l, nil
}

// A SnapshotRequest requests a chunk of a snapshot file (KIP-630).
type SnapshotRequest struct {
	Replica  int32
	Epoch    int32
	Snapshot OffsetAndEpoch
	Position int64
	MaxBytes int
}

// A SnapshotResponse is a chunk of a snapshot file. Leader is set even when FetchSnapshot returns an error.
type SnapshotResponse struct {
	Leader LeaderAndEpoch
	Size   int64 // size of the whole file
	Bytes  []byte
}

// FetchSnapshot serves an observer that Fetch has referred to a snapshot.
func (q *Quorum) FetchSnapshot(r SnapshotRequest) (a SnapshotResponse, err error) {
	if a.Leader, err = q.leadsIn(r.Epoch); err != nil {
		return a, err
	}
	file, err := q.snapshots.OpenFile(r.Snapshot)
	if errors.Is(err, fs.ErrNotExist) {
		return a, ErrSnapshotNotFound
	}
	if err != nil {
		return a, err
	}
	defer file.Close()
	if a.Size, err = file.Size(); err != nil {
		return a, err
	}
	if r.Position < 0 || r.Position >= a.Size {
		return a, fmt.Errorf("%w: %d of %d bytes", ErrPositionOutOfRange, r.Position, a.Size)
	}
	a.Bytes = make([]byte, min(a.Size-r.Position, int64(max(r.MaxBytes, 1)), fetchBytesMax))
	_, err = file.ReadAt(a.Bytes, r.Position)
	return a, err
}
