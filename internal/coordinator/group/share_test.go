package group

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/coordinator/sharestate"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

// A shareFixture is a coordinator with one partition, whose log and share coordinator are in memory. The share group is
// g, and its topic is t.
type shareFixture struct {
	*testing.T
	sharestate.RepairLog
	c *Coordinator

	mu        sync.Mutex
	img       *metadata.Image
	batches   [][]byte
	appendErr error
	states    map[int32]sharestate.State // by partition of t
	failing   []int32                    // partitions for which the share coordinator is unavailable
	delay     time.Duration              // of each call to the share coordinator
}

func runShare(t *testing.T, test func(*shareFixture)) {
	bubble.Test(t, func(t *testing.T) {
		f := &shareFixture{T: t, img: metadata.NewImage(""), states: map[int32]sharestate.State{}}
		config := DefaultConfig()
		config.ShareMaxSize = 2
		f.c = New(Options{Config: config, Log: f, ShareStates: f, Partitions: func() int32 { return 1 }, Settings: defaultSettings, Metadata: f.image})
		defer f.c.Close()
		f.apply(&metadata.TopicRecord{Name: topic.ShareGroupState, TopicID: uuid.UUID{2}}, &metadata.TopicRecord{Name: "t", TopicID: uuid.UUID{1}}, partitionOfT(0), partitionOfT(1))
		f.c.Lead(0, 0)
		test(f)
	})
}

func partitionOfT(index int32) metadata.Record {
	return &metadata.PartitionRecord{TopicID: uuid.UUID{1}, PartitionID: index, Replicas: []int32{0}}
}

func (f *shareFixture) locked(do func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	do()
}

func (f *shareFixture) image() (img *metadata.Image) {
	f.locked(func() { img = f.img })
	return img
}

func (f *shareFixture) apply(records ...metadata.Record) {
	img, delta, err := f.image().Apply(records, f.image().Offset+int64(len(records)), 1)
	f.wantErr(err, nil)
	f.locked(func() { f.img = img })
	f.c.Apply(delta)
	synctest.Wait()
}

func (f *shareFixture) Append(_ context.Context, _ topic.Partition, _ int32, batch []byte, _ coordinator.AppendOptions) (_ coordinator.Appended, err error) {
	f.locked(func() {
		if err = f.appendErr; err == nil {
			f.batches = append(f.batches, slices.Clone(batch))
		}
	})
	return coordinator.Appended{}, err
}

func (f *shareFixture) AwaitCommitted(context.Context, topic.Partition) error { return nil }

func (f *shareFixture) Replay(_ context.Context, _ topic.Partition, visit func(record.Batch) error) (err error) {
	var batches [][]byte
	f.locked(func() { batches = f.batches })
	for _, b := range batches {
		err = errors.Join(err, visit(b))
	}
	return err
}

func (f *shareFixture) call(ctx context.Context, k sharestate.Key, do func()) (err error) {
	var delay time.Duration
	f.locked(func() { delay = f.delay })
	select {
	case <-time.After(delay):
	case <-ctx.Done():
		return ctx.Err()
	}
	f.locked(func() {
		switch {
		case slices.Contains(f.failing, k.Partition):
			err = sharestate.ErrCoordinatorNotAvailable
		case !k.ExistsIn(f.img):
			err = sharestate.ErrUnknownTopicOrPartition
		default:
			do()
		}
	})
	return err
}

func (f *shareFixture) Initialize(ctx context.Context, k sharestate.Key, epoch int32, start int64) error {
	return f.call(ctx, k, func() { f.states[k.Partition] = sharestate.State{StateEpoch: epoch, StartOffset: start} })
}

func (f *shareFixture) Summary(ctx context.Context, k sharestate.Key) (state sharestate.State, err error) {
	state, err = f.Read(ctx, k, 0)
	if err == sharestate.ErrInvalidRequest {
		return sharestate.State{StartOffset: -1}, nil
	}
	return state, err
}

func (f *shareFixture) Read(ctx context.Context, k sharestate.Key, _ int32) (state sharestate.State, err error) {
	var exists bool
	err = f.call(ctx, k, func() { state, exists = f.states[k.Partition] })
	if err == nil && !exists {
		err = sharestate.ErrInvalidRequest
	}
	return state, err
}

func (f *shareFixture) Delete(ctx context.Context, k sharestate.Key) error {
	return f.call(ctx, k, func() { delete(f.states, k.Partition) })
}

func (f *shareFixture) wantErr(got, want error) {
	f.Helper()
	if !errors.Is(got, want) {
		f.Fatalf("got error %v, want %v", got, want)
	}
}

// wantStates checks the start offset and state epoch of each partition, written as offset@epoch.
func (f *shareFixture) wantStates(want string) {
	f.Helper()
	got := map[int32]string{}
	f.locked(func() {
		for p, s := range f.states {
			got[p] = fmt.Sprint(s.StartOffset, "@", s.StateEpoch)
		}
	})
	if fmt.Sprint(got) != "map["+want+"]" {
		f.Fatalf("the share coordinator has %v, want %s", got, want)
	}
}

func (f *shareFixture) beat(member string, epoch int32) HeartbeatResponse {
	r := &ShareHeartbeatRequest{Group: "g", MemberID: member, Epoch: epoch}
	if epoch == 0 {
		r.Topics = []string{"t"}
	}
	return f.c.ShareHeartbeat(f.Context(), r)
}

// wantBeat checks the epoch, the heartbeat interval and, if the response has one, the assignment.
func (f *shareFixture) wantBeat(member string, epoch int32, want string) {
	f.Helper()
	resp := f.beat(member, epoch)
	got := fmt.Sprint(resp.Epoch, " ", resp.Interval)
	if resp.Assignment != nil {
		got += fmt.Sprint(" ", resp.Assignment.Indexes())
	}
	f.wantErr(resp.Err, nil)
	if got != want {
		f.Fatalf("member %s got %s, want %s", member, got, want)
	}
}

func (f *shareFixture) alter(offset int64) error {
	errs, err := f.c.AlterShareOffsets(f.Context(), "g", []ShareReset{{f.image().Topic("t"), 0, offset}})
	return errors.Join(append(errs, err)...)
}

func (f *shareFixture) wantGroups(want string) {
	f.Helper()
	if list, err := f.c.List(f.Context()); fmt.Sprint(list) != want || err != nil {
		f.Fatalf("got groups %v, %v; want %s", list, err, want)
	}
}

func TestShareMembership(t *testing.T) {
	runShare(t, func(f *shareFixture) {
		f.wantErr(f.beat("a", 1).Err, ErrUnknownMemberID)
		f.wantErr(f.beat("a", -1).Err, ErrGroupIDNotFound)
		f.wantBeat("a", 0, "2 5s [0 1]") // the first response already has partitions
		f.wantStates("0:-1@2 1:-1@2")
		f.wantBeat("b", 0, "2 1s []") // it returns when the assignment interval ends
		f.wantErr(f.beat("c", 0).Err, ErrGroupMaxSizeReached)
		time.Sleep(time.Second)
		f.wantBeat("b", 2, "3 5s [1]")
		f.wantBeat("a", 2, "3 5s [0]")
		f.wantBeat("a", 2, "3 5s [0]") // the response was lost
		f.wantBeat("a", 3, "3 5s")
		f.wantErr(f.beat("a", 1).Err, ErrFencedMemberEpoch)
		f.wantErr(f.beat("a", 4).Err, ErrFencedMemberEpoch)
		f.wantErr(f.beat("a", -2).Err, ErrInvalidRequest)

		f.c.Lead(0, 1)
		time.Sleep(30 * time.Second)
		f.wantBeat("a", 3, "3 5s")
		time.Sleep(30 * time.Second)
		f.wantErr(f.beat("b", 3).Err, ErrUnknownMemberID)
		f.apply(partitionOfT(2))
		f.wantBeat("a", 3, "5 5s [0 1 2]")
		f.wantStates("0:-1@2 1:-1@2 2:0@5") // no record of the new partition is skipped

		time.Sleep(time.Second)
		f.apply(&metadata.RemoveTopicRecord{TopicID: uuid.UUID{1}})
		f.wantBeat("a", 5, "6 5s []")
		f.wantBeat("a", -1, "-1 0s")
		f.c.Lead(0, 2)
		time.Sleep(time.Hour) // an empty share group does not expire
		f.wantGroups("[{g share Empty share}]")
		f.locked(func() { f.failing = []int32{0, 1, 2} }) // the state of a deleted topic is not deleted again
		f.wantErr(f.c.Delete(f.Context(), []string{"g"})[0], nil)
	})
}

func TestShareJoinStatesTheWholeMember(t *testing.T) {
	runShare(t, func(f *shareFixture) {
		wantRack := func(want string) {
			t.Helper()
			if got := orBlank(f.c.DescribeShare(f.Context(), "g").Members[0].Rack); got != want {
				t.Errorf("got rack %q, want %q", got, want)
			}
		}
		f.wantErr(f.c.ShareHeartbeat(f.Context(), &ShareHeartbeatRequest{Group: "g", MemberID: "a", Rack: new("east"), Topics: []string{"t"}}).Err, nil)
		f.wantBeat("a", 2, "2 5s")
		wantRack("east")
		f.wantBeat("a", 0, "2 5s [0 1]")
		wantRack("")
	})
}

// A retry has a new state epoch, and does not treat the partitions that failed as new ones, which start at 0.
func TestShareInitializationIsRetried(t *testing.T) {
	runShare(t, func(f *shareFixture) {
		f.failing = []int32{1}
		f.wantBeat("a", 0, "2 100ms []")
		if e, _ := f.c.Explain(f.Context(), "g"); e.Waits == "" {
			t.Errorf("got %+v", e)
		}
		f.locked(func() { f.failing, f.delay = nil, 10*time.Second })
		time.Sleep(time.Second)
		f.wantBeat("a", 2, "3 100ms")
		f.c.Lead(0, 1) // cancels that attempt
		f.locked(func() { f.delay = 0 })
		time.Sleep(time.Second)
		f.wantBeat("a", 3, "4 5s [0 1]")
		time.Sleep(10 * time.Second)
		f.wantStates("0:-1@4 1:-1@4")
	})
}

func TestShareFailedAppendChangesNothing(t *testing.T) {
	runShare(t, func(f *shareFixture) {
		full := errors.New("disk full")
		f.appendErr = full
		f.wantErr(f.beat("a", 0).Err, full)
		f.wantErr(f.alter(7), full)
		f.wantGroups("[]")
		f.wantStates("")
		f.locked(func() { f.appendErr = nil })
		f.wantBeat("a", 0, "2 5s [0 1]")
	})
}

// An offset that is altered during a slow initialization is not overwritten by it.
func TestShareOperationsTakeTurns(t *testing.T) {
	runShare(t, func(f *shareFixture) {
		f.delay = 10 * time.Second
		f.wantBeat("a", 0, "2 500ms []")
		f.wantErr(f.alter(7), ErrNonEmptyGroup)
		f.wantErr(f.c.Delete(f.Context(), []string{"g"})[0], ErrNonEmptyGroup)
		f.wantBeat("a", -1, "-1 0s")
		f.locked(func() { f.delay = 0 })
		f.wantErr(f.alter(7), nil)
		time.Sleep(20 * time.Second)
		f.wantStates("0:7@4 1:-1@2")

		f.locked(func() { f.delay = 10 * time.Second })
		go func() {
			time.Sleep(time.Second)
			f.c.Lead(0, 1)
		}()
		f.wantErr(f.alter(9), coordinator.ErrNotCoordinator)
		time.Sleep(20 * time.Second)
		f.wantStates("0:7@4 1:-1@2")
	})
}

// A group that is deleted during a slow initialization is not brought back by it, and leaves no state.
func TestShareGroupIsDeletedDuringInitialization(t *testing.T) {
	runShare(t, func(f *shareFixture) {
		f.delay = 10 * time.Second
		f.wantBeat("a", 0, "2 500ms []")
		f.wantBeat("a", -1, "-1 0s")
		f.wantErr(f.c.Delete(f.Context(), []string{"g"})[0], nil)
		time.Sleep(time.Minute)
		f.wantStates("")
		f.wantGroups("[]")
	})
}

func TestShareGroupIsDeletedAfterItsState(t *testing.T) {
	runShare(t, func(f *shareFixture) {
		f.wantErr(f.alter(7), nil)
		f.wantBeat("a", 0, "2 5s [0 1]")
		f.wantStates("0:7@1 1:0@2")
		f.wantBeat("a", -1, "-1 0s")
		f.locked(func() { f.failing = []int32{1} })
		f.wantErr(f.c.Delete(f.Context(), []string{"g"})[0], sharestate.ErrCoordinatorNotAvailable)
		f.c.Lead(0, 1)
		f.wantGroups("[{g share Empty share}]")
		f.locked(func() { f.failing = nil })
		f.wantErr(f.c.Delete(f.Context(), []string{"g"})[0], nil)
		f.wantStates("")
		f.c.Lead(0, 2)
		f.wantGroups("[]")
	})
}

func TestShareGroupsAndOtherTypesExcludeEachOther(t *testing.T) {
	runShare(t, func(f *shareFixture) {
		ctx := f.Context()
		commit := func() error {
			_, err := f.c.Commit(ctx, &CommitRequest{Group: "g", Generation: -1, RetentionMs: -1, Offsets: []CommitOffset{{Topic: "t"}}})
			return err
		}
		f.wantErr(commit(), nil)
		f.wantErr(f.beat("a", 0).Err, ErrGroupIDNotFound)
		f.wantErr(f.alter(7), ErrGroupIDNotFound)
		f.wantErr(f.c.DescribeShare(ctx, "g").Err, ErrGroupIDNotFound)
		f.wantErr(f.c.Delete(ctx, []string{"g"})[0], nil)

		f.wantErr(f.alter(7), nil)
		f.wantErr(commit(), ErrGroupIDNotFound)
		f.wantErr(joinFirst(ctx, f.c, "g").Err, ErrInconsistentGroupProtocol)
		f.wantErr(f.c.Heartbeat(ctx, "g", "a", nil, 1), ErrUnknownMemberID)
		f.wantErr(f.c.Describe(ctx, "g").Err, ErrGroupIDNotFound)
		f.wantErr(f.c.DescribeConsumer(ctx, "g").Err, ErrGroupIDNotFound)
		_, err := f.c.DeleteOffsets(ctx, "g", nil)
		f.wantErr(err, ErrGroupIDNotFound)
		_, err = f.c.Fetch(ctx, &FetchRequest{Group: "g", Epoch: -1})
		f.wantErr(err, nil)
	})
}
