package replica

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
)

// A follower never copies records that the leader has only in remote storage. It empties its log and continues after
// a remote segment, with that segment's leader epochs and producer snapshot (KIP-405):
//
//	fetcher      asks the leader for its local start, and for the leader epoch of the offset before it
//	goroutine    finds the remote segment with that offset, and downloads its state
//	fetcher      verifies with the leader that the segment ends within its log, and restarts the follower's log
//
// The fetcher serves its other partitions during the download.

// FollowTier connects followers to remote storage.
type FollowTier struct {
	// StateAfter returns the state at the end of the remote segment that has offset in the given leader epoch.
	StateAfter func(ctx context.Context, p remote.Partition, epoch int32, offset int64) (commitlog.RemoteState, error)

	// SkipUploaded returns follower.fetch.last.tiered.offset.enable: an empty follower also skips the records that the
	// leader has both locally and in remote storage (KIP-1023).
	SkipUploaded func() bool
}

// stateLoadTimeout limits one attempt to load a remote state, so that a store that does not respond is logged.
const stateLoadTimeout = 30 * time.Second

// A stateLoad is a download of the state with which a follower's log restarts.
type stateLoad struct {
	started time.Time
	cancel  context.CancelFunc
	done    chan struct{} // closed when state and err are set

	state commitlog.RemoteState
	err   error
}

var (
	errNoTier = errors.New(
		"the leader has the next records only in remote storage, but tiered storage is off for the topic on this broker; check that the broker has the leader's tier settings")
	errDiverged = errors.New("the remote segment ends with records that an unclean leader election has discarded")
)

// skipsUploaded reports whether the follower starts at the leader's tiered end instead of its local start.
func (f *fetcher) skipsUploaded(w *followedPartition) bool {
	t := f.m.o.Follow.Tier
	log, err := w.p.Log()
	if t == nil || err != nil || !log.Tiered() {
		return false
	}
	o := log.Offsets()
	empty := o.LogStart == o.End // the setting applies only to a follower without records (KIP-1023)
	return empty && t.SkipUploaded()
}

// beginTieredStart finds out where the follower must continue, and starts to load the state for that offset.
func (f *fetcher) beginTieredStart(w *followedPartition) error {
	t := f.m.o.Follow.Tier
	log, err := w.p.Log()
	if err != nil {
		return err
	}
	if t == nil || !log.Tiered() {
		return errNoTier
	}
	id := w.p.ID()
	first, err := f.firstToFetch(w)
	if err != nil {
		return err
	}
	start, end, err := f.leader.LogOffsets(f.ctx, id.Topic, id.Partition, w.LeaderEpoch)
	if err != nil {
		return err
	}
	if first.Offset <= start { // nothing is remote
		return w.p.restart(&w.fetchState, start, end)
	}
	epoch, err := f.epochBefore(w, first)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(f.ctx, stateLoadTimeout)
	load := &stateLoad{started: time.Now(), cancel: cancel, done: make(chan struct{})}
	w.load = load
	w.phase = phaseLoading
	p := remote.Partition{Topic: id.Topic, TopicID: w.p.TopicID(), Index: id.Partition}
	f.m.events[RemoteStateLoads].Add(1)
	f.m.fetchers.done.Go(func() {
		defer cancel()
		load.state, load.err = t.StateAfter(ctx, p, epoch, first.Offset-1)
		load.state.LogStart = start
		close(load.done)
		f.wakeUp()
	})
	return nil
}

// firstToFetch returns the leader's local start or the offset after its tiered end, with its leader epoch. The leader
// may not know the latter, and Kafka 4.4 does not return it if all records are uploaded.
func (f *fetcher) firstToFetch(w *followedPartition) (segment.TimestampOffset, error) {
	id := w.p.ID()
	// otherStart reverses the choice, because the remote segment before the usual start is unusable.
	startsAtTieredEnd := f.skipsUploaded(w) != w.otherStart
	if startsAtTieredEnd {
		t, err := f.leader.Lookup(f.ctx, id.Topic, id.Partition, w.LeaderEpoch, commitlog.EarliestPendingUpload)
		if err != nil || t.Offset >= 0 {
			return t, err
		}
	}
	t, err := f.leader.Lookup(f.ctx, id.Topic, id.Partition, w.LeaderEpoch, commitlog.EarliestLocal)
	if err == nil && t.Offset < 0 {
		err = errors.New("the leader does not return its local log start offset")
	}
	return t, err
}

// epochBefore returns the leader epoch of the offset before t in the leader's log.
func (f *fetcher) epochBefore(w *followedPartition, t segment.TimestampOffset) (int32, error) {
	epoch := t.LeaderEpoch
	id := w.p.ID()
	if epoch < 0 { // the leader has not reported the epoch of t
		epoch = w.LeaderEpoch
	}
	if epoch == 0 { // there is no earlier epoch to request
		return 0, nil
	}
	earlier, err := f.leader.EpochEnd(f.ctx, id.Topic, id.Partition, w.LeaderEpoch, epoch-1)
	// If t is the first offset of its epoch, the offset before it belongs to the earlier one.
	if err == nil && earlier.Epoch >= 0 && earlier.End >= t.Offset {
		epoch = earlier.Epoch
	}
	return epoch, err
}

// checkLoad queues the restart of the follower's log if its state has been loaded. Otherwise it sets the time of the
// next check, which limits how long a fetch of the other partitions may wait at the leader.
func (f *fetcher) checkLoad(w *followedPartition) {
	select {
	case <-w.load.done:
		f.steps.queue(step{w: w, kind: stepTieredFinish})
	default:
		w.WaitUntilMs = f.m.nowMs() + max(1, f.retryDelay(time.Since(w.load.started)/2).Milliseconds())
	}
}

func (w *followedPartition) cancelLoad() {
	if w.load != nil {
		w.load.cancel()
	}
}

// finishTieredStart restarts the follower's log after the load of its state has ended.
func (f *fetcher) finishTieredStart(w *followedPartition) {
	load := w.load
	w.load = nil
	err := load.err
	if err == nil {
		err = f.checkLineage(w, &load.state)
	}
	if err == nil {
		err = w.p.restartAfter(&w.fetchState, load.state)
	}
	if err != nil {
		f.m.events[FailedRemoteStateLoads].Add(1)
		// The same remote segment would fail again, so the next attempt starts after another one.
		if isOneOf(err, errDiverged, segment.ErrCorrupt) {
			w.otherStart = !w.otherStart
		}
		err = fmt.Errorf("start after the remote records: %w", err)
	}
	f.recordResult(w, err)
}

// checkLineage returns errDiverged unless the leader's log has the last remote record in the same leader epoch.
func (f *fetcher) checkLineage(w *followedPartition, r *commitlog.RemoteState) error {
	if len(r.Epochs) == 0 {
		return errors.New("the remote segment has no leader epochs")
	}
	id := w.p.ID()
	epoch := r.Epochs[len(r.Epochs)-1].Epoch
	leader, err := f.leader.EpochEnd(f.ctx, id.Topic, id.Partition, w.LeaderEpoch, epoch)
	// An earlier leader may have uploaded the segment, with a last epoch that this leader lacks or has only in part.
	if err == nil && (leader.Epoch != epoch || leader.End < r.End) {
		err = fmt.Errorf("%w: it ends at offset %d in leader epoch %d", errDiverged, r.End-1, epoch)
	}
	return err
}

// checkRestartedAt checks a follower's log after a restart at the end of the remote records. Invariant: the log ends
// there, because the next fetch reports that offset to the leader as replicated. The high watermark is there too,
// because only committed records are uploaded.
func (p *Partition) checkRestartedAt(log *commitlog.Log, remoteEnd int64) error {
	if o := log.Offsets(); o.End != remoteEnd || o.HighWatermark != remoteEnd {
		return fmt.Errorf("%v: the remote records end at %d, but the restarted log has end %d and high watermark %d",
			p.ID(), remoteEnd, o.End, o.HighWatermark)
	}
	return nil
}

// restartAfter empties the follower's log, which continues after the remote records. The follower keeps its log start
// offset if retention or DeleteRecords has raised it past the one that the leader had before the download.
func (p *Partition) restartAfter(f *fetchState, r commitlog.RemoteState) error {
	return p.asFollower(f, func(log *commitlog.Log, v *View) error {
		p.pauseWakeups() // the log lacks its leader epochs and producers for a moment
		defer p.resumeWakeups()
		m := p.topic.manager
		// Otherwise deleted records would be readable again. The log cannot start after its end, which is r.End.
		if v.LogStart < r.End {
			r.LogStart = max(r.LogStart, v.LogStart)
		}
		if err := m.o.Logs.RestartAfter(p.ID(), r); err != nil {
			return err
		}
		if invariant.Enabled() {
			invariant.Assert(p.checkRestartedAt(log, r.End))
		}
		m.o.Logger.Info("follower continues after the records in remote storage",
			"partition", p.ID(),
			"log start", r.LogStart,
			"local start", r.End,
			"previous log end", v.End)
		f.phase = phaseFetching
		f.WaitUntilMs = 0
		f.setPosition(r.End, log.LatestEpoch())
		return nil
	})
}
