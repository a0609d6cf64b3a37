package replica

import (
	"context"
	"errors"
	"os"
	"testing"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/vfs"
)

// A log is not replaced during a follower step, because the step's changes, such as a new high watermark, would be
// lost.
func TestLogIsReplacedBetweenStepsOfAFollower(t *testing.T) {
	b := newTestManager(t, nil)
	both := []int32{2, testNode}
	b.create("t", 1, 2, both, both)
	p := b.partition("t")
	wantError(t, p.topic.manager.ReplaceLog(p.ID(), func() (*commitlog.Log, error) {
		if p.follows.TryLock() {
			p.follows.Unlock()
			t.Error("a follower step can run while the log is replaced")
		}
		return nil, nil
	}), nil)
}

// corruptFollower returns an out-of-sync follower with three committed batches, one of which is corrupt.
func corruptFollower(t *testing.T, batch int64, elr ...int32) *Partition {
	t.Helper()
	fsys, both := vfs.NewMem(), []int32{testNode, 2}
	b := openTestManager(t, fsys, nil)
	b.create("t", 1, testNode, both, both[:1])
	for range 3 {
		mustAppend(t, b.partition("t"), "v")
	}
	wantError(t, b.logs.Close(t.Context()), nil)
	f, err := fsys.OpenFile("data/t-0/00000000000000000000.log", os.O_RDWR, 0)
	wantError(t, err, nil)
	_, err = f.WriteAt([]byte("rot"), batch*int64(len(set(t, "v")))+30)
	wantError(t, errors.Join(err, f.Close()), nil)

	b = openTestManager(t, fsys, nil)
	b.create("t", 1, 2, both, both[1:])
	p := b.partition("t")
	later := *p.State().assigned
	later.PartitionEpoch, later.ELR = later.PartitionEpoch+1, elr
	p.applyMetadata(&later, testNode)
	wantError(t, p.log.Load().Scrub(nil), nil)
	return p
}

func TestFollowerWithCorruption(t *testing.T) {
	f := func(p *Partition, status repairStatus, wantErr error, wantEnd int64) {
		t.Helper()
		epoch := p.State().LeaderEpoch
		p.topic.manager.unrepaired.Store(&repairFailures{{p, 0, epoch}: {status: status}})
		wantError(t, p.startFollowing(&fetchState{LeaderEpoch: epoch}), wantErr)
		if end := p.log.Load().Offsets().End; end != wantEnd {
			t.Errorf("the log ends at %d, want %d", end, wantEnd)
		}
	}
	f(corruptFollower(t, 2), repairPending, nil, 2)
	f(corruptFollower(t, 2, testNode), repairPending, nil, 3) // in the ELR, so it may be elected
	f(corruptFollower(t, 1), repairPending, errAwaitsRepair, 3)
	f(corruptFollower(t, 1), corruptEverywhere, nil, 3)
	f(corruptFollower(t, 1), repairImpossible, nil, 1)
	uncommitted := corruptFollower(t, 1)
	uncommitted.log.Load().SetHighWatermark(1)
	f(uncommitted, repairPending, nil, 1)
}

// A failingLeader responds to each fetch with a partition error.
type failingLeader struct {
	Leader
	err error
}

func (l failingLeader) Fetch(context.Context, *LeaderFetch) (*LeaderResponse, error) {
	return &LeaderResponse{Partitions: []ResponsePartition{{Err: l.err}}}, nil
}

func TestRepairStatusAfterFetchError(t *testing.T) {
	for fetchErr, want := range map[error]repairStatus{
		segment.ErrCorrupt: corruptEverywhere, ErrFencedLeaderEpoch: repairPending, errors.New("not authorized"): repairImpossible,
	} {
		if _, err := fetchOnce(t.Context(), failingLeader{err: fetchErr}, Follower{ID: -1}, RequestedPartition{}, 1); statusAfter(err) != want {
			t.Errorf("%v: got repair status %d, want %d", fetchErr, statusAfter(err), want)
		}
	}
}

func TestNoNewFetchesDuringControlledShutdown(t *testing.T) {
	f := func(currentEpoch bool, isr []int32, follows bool) {
		t.Helper()
		b := newTestManager(t, nil)
		defer b.Close()
		stops := metadata.NewBrokerRegistrationChangeRecord()
		stops.BrokerID, stops.BrokerEpoch, stops.InControlledShutdown = testNode, b.register(2, testNode), 1
		epoch := stops.BrokerEpoch
		if !currentEpoch {
			epoch++
		}
		b.o.Follow = FollowOptions{Leader: func(int32, int) Leader { return silentLeader{} }, BrokerEpoch: func() int64 { return epoch }}
		b.create("t", 1, testNode, []int32{testNode, 2}, []int32{testNode, 2})
		b.apply(stops)
		b.lead(1, 2, isr...)
		if got := b.partition("t").fetcher != nil; got != follows {
			t.Errorf("current broker epoch %t, ISR %v: got following %t", currentEpoch, isr, got)
		}
	}
	f(true, []int32{2}, false)
	f(true, []int32{2, testNode}, true)
	f(false, []int32{2}, true)
}

// A silentLeader never responds.
type silentLeader struct{ Leader }

func (silentLeader) Fetch(ctx context.Context, _ *LeaderFetch) (*LeaderResponse, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

func (silentLeader) Close() {}
