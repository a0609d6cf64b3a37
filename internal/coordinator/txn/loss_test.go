package txn

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// The tails of a log whose only record is at offset 0.
var (
	afterCrash = Tail{RecoveredEnd: 1}
	afterGap   = Tail{RecoveredEnd: 1, GapEnd: 9}
)

// loadState loads producer 100 with epoch 5. An open transaction has partition b-0.
func (h *harness) loadState(tail Tail, state State, version int16) {
	x := deadTransaction("x")
	x.Producer, x.State, x.version, x.StartMs = Producer{100, 5}, state, version, time.Now().UnixMilli()
	if state == Ongoing || x.isPrepared() {
		x.Partitions = []topic.Partition{{Topic: "b"}}
	}
	h.tail = tail
	h.load(x)
	synctest.Wait()
}

func (h *harness) inquire(epoch int32, o OpenTransaction) Status {
	return h.Inquire(h.t.Context(), &Inquiry{map[int32]int32{0: epoch}, []OpenTransaction{o}})[0]
}

func TestInquiry(t *testing.T) {
	open := func(name string, epoch int16) OpenTransaction {
		return OpenTransaction{Topic: name, ProducerID: 100, ProducerEpoch: epoch}
	}
	intact := func(epoch int16) OpenTransaction {
		return OpenTransaction{Topic: "b", ProducerID: 100, ProducerEpoch: epoch, Intact: true}
	}
	for _, test := range []struct {
		name    string
		tail    Tail
		state   State
		version int16
		open    OpenTransaction
		want    Status // once the shard is idle
	}{
		{"ongoing", afterCrash, Ongoing, 0, open("b", 5), Tracked},
		{"earlier epoch", afterCrash, Ongoing, 2, open("b", 4), Abandoned},
		{"later epoch", afterGap, Ongoing, 2, open("b", 6), Abandoned},
		{"other producer", afterGap, Ongoing, 2, OpenTransaction{Topic: "b", ProducerID: 7}, NotFound},
		{"deleted topic", Tail{}, CompleteCommit, 2, open("deleted", 4), Unavailable},
		{"other partition", Tail{}, Ongoing, 0, open("a", 5), Abandoned},
		{"partition that a crash may have taken", afterCrash, Ongoing, 0, open("a", 5), Tracked},
		{"first transaction", afterCrash, Empty, 0, open("a", 5), Tracked},
		{"forgotten partition", afterGap, Ongoing, 0, open("a", 5), Tracked},
		{"forgotten transaction", afterCrash, CompleteCommit, 2, open("a", 5), Tracked},
		{"forgotten, or its marker is in a gap", afterGap, CompleteCommit, 0, OpenTransaction{Topic: "a", ProducerID: 100, ProducerEpoch: 5, Gap: true}, Abandoned},
		{"forgotten, with a gap", afterGap, CompleteCommit, 2, OpenTransaction{Topic: "a", ProducerID: 100, ProducerEpoch: 5, Gap: true}, Tracked},
		{"lost marker", Tail{}, CompleteCommit, 0, open("b", 5), Abandoned},
		{"forgotten, or its COMMIT is lost", afterCrash, CompleteCommit, 0, open("b", 5), Tracked},
		{"forgotten, or its ABORT is lost", afterCrash, CompleteAbort, 0, open("b", 5), Abandoned},
		{"lost marker, version 2", afterGap, CompleteCommit, 2, open("b", 4), Abandoned},
		{"unwritten COMMIT", Tail{}, CompleteCommit, 2, intact(4), Completed},
		{"unwritten ABORT", Tail{}, CompleteAbort, 2, intact(4), Abandoned},
		{"before the last commit", Tail{}, CompleteCommit, 2, intact(3), Abandoned},
		{"after the last commit", Tail{}, CompleteCommit, 2, intact(5), Abandoned},
		{"fenced before a commit of version 1", Tail{}, CompleteCommit, 0, intact(4), Abandoned},
		{"committing", afterCrash, PrepareCommit, 0, open("b", 5), Committed},
		{"committing, version 2", afterGap, PrepareCommit, 2, open("b", 4), Tracked},
		{"aborting", afterGap, PrepareAbort, 0, open("b", 5), Tracked},
		{"perhaps an earlier commit", afterGap, PrepareCommit, 0, open("b", 5), Abandoned},
		{"the previous commit", afterGap, PrepareCommit, 2, open("b", 5), Unavailable},
		{"an earlier commit", afterGap, PrepareCommit, 2, open("b", 6), Abandoned},
	} {
		t.Run(test.name, func(t *testing.T) {
			withHarness(t, func(h *harness) {
				h.markerGate = make(chan struct{})
				h.loadState(test.tail, test.state, test.version)
				h.inquire(0, test.open)
				synctest.Wait()
				h.want(h.inquire(0, test.open), test.want)
			})
		})
	}
}

func TestInquiryNeedsLoadedShard(t *testing.T) {
	withHarness(t, func(h *harness) {
		unknown := OpenTransaction{Topic: "b", ProducerID: 7}
		h.want(h.inquire(0, unknown), Unavailable)
		h.loadGate = make(chan struct{})
		h.loadState(Tail{}, Empty, 0)
		h.want(h.inquire(0, unknown), Unavailable)
		close(h.loadGate)
		synctest.Wait()
		h.want([]Status{h.inquire(1, unknown), h.inquire(0, unknown)}, []Status{Unavailable, NotFound})
	})
}

func TestInquiryAboutPreviousTransaction(t *testing.T) {
	withHarness(t, func(h *harness) {
		h.want(h.add(h.begin(5)), nil)
		time.Sleep(time.Second)
		idleFor := func(ms int64) Status {
			return h.inquire(0, OpenTransaction{Topic: "b", ProducerID: 100, ProducerEpoch: 5, IdleMs: ms})
		}
		h.want([]Status{idleFor(1000), idleFor(1001)}, []Status{Tracked, Abandoned})
	})
}

func TestInitAfterLoss(t *testing.T) {
	bumped, fresh := Producer{100, 6}, Producer{1, 0}
	for _, test := range []struct {
		name     string
		tail     Tail
		state    State
		version  int16
		expected Producer
		want     any
	}{
		{"clean shutdown", Tail{}, CompleteCommit, 2, NoProducer, bumped},
		{"clean shutdown, later epoch", Tail{}, CompleteCommit, 2, Producer{100, 9}, ErrFenced},
		{"crash", afterCrash, CompleteCommit, 2, NoProducer, fresh},
		{"crash, open transaction", afterCrash, Ongoing, 2, NoProducer, fresh},
		{"crash, version 1", afterCrash, CompleteCommit, 0, NoProducer, bumped},
		{"crash, no transaction yet", afterCrash, Empty, 2, NoProducer, bumped},
		{"gap", afterGap, Empty, 0, NoProducer, fresh},
		{"gap, current epoch", afterGap, CompleteCommit, 2, Producer{100, 5}, bumped},
		{"gap, later epoch", afterGap, Ongoing, 2, Producer{100, 9}, fresh},
		{"gap, earlier epoch", afterGap, CompleteCommit, 2, Producer{100, 3}, ErrFenced},
	} {
		t.Run(test.name, func(t *testing.T) {
			withHarness(t, func(h *harness) {
				h.loadState(test.tail, test.state, test.version)
				h.want(h.init(test.expected), test.want)
				if p, ok := test.want.(Producer); ok {
					h.want([]any{h.add(Producer{100, 5}), h.add(Producer{100, 9})}, []any{ErrFenced, ErrFenced})
					h.want(h.init(NoProducer), Producer{p.ID, p.Epoch + 1})
				}
			})
		})
	}
}

func TestAbortIsSyncedFirst(t *testing.T) {
	withHarness(t, func(h *harness) {
		synctest.Wait()
		h.syncGate = make(chan struct{})
		p := h.begin(5)
		h.want([]any{h.add(p), h.end(p, true, 0), len(h.markersAfter(time.Second)), h.add(p)}, []any{nil, p, 1, nil})
		aborted := make(chan any, 1)
		go func() { aborted <- h.end(p, false, 0) }()
		h.want([]int{len(h.markersAfter(time.Second)), len(aborted)}, []int{0, 0})
		_, err := h.Init(h.t.Context(), "y", NoProducer, 1000, creator)
		h.want(err, nil)
		close(h.syncGate)
		h.want([]any{<-aborted, len(h.markersAfter(time.Second))}, []any{p, 1})
	})
}

func TestAbortOfVersion2WaitsForNoSync(t *testing.T) {
	withHarness(t, func(h *harness) {
		p := h.begin(5)
		h.want(h.Add(h.t.Context(), &AddRequest{ID: "x", Producer: p, Partitions: partitions, Version: 2})[0], nil)
		synctest.Wait()
		h.syncGate = make(chan struct{})
		defer close(h.syncGate)
		next := h.end(p, false, 2).(Producer)
		h.want(len(h.markersAfter(time.Second)), 1)
		h.want(h.Add(h.t.Context(), &AddRequest{ID: "x", Producer: next, Partitions: partitions, Version: 2})[0], nil)
	})
}

func TestCommitOfVersion1IsSyncedInTheBackground(t *testing.T) {
	withHarness(t, func(h *harness) {
		p := h.begin(5)
		h.want(h.Add(h.t.Context(), &AddRequest{ID: "x", Producer: p, Partitions: partitions, Version: 1})[0], nil)
		synctest.Wait()
		h.syncGate = make(chan struct{})
		h.end(p, true, 1)
		h.markersAfter(time.Second)
		h.want(h.logged()[len(h.logged())-1], "CompleteCommit 100/5")
		close(h.syncGate)
		synctest.Wait()
		h.want(h.synced, len(h.logged()))
	})
}

func TestCommitsAreNotSynced(t *testing.T) {
	withHarness(t, func(h *harness) {
		p := h.begin(5)
		for range 3 {
			h.want(h.Add(h.t.Context(), &AddRequest{ID: "x", Producer: p, Partitions: partitions, Version: 2})[0], nil)
			synctest.Wait()
			p = h.end(p, true, 2).(Producer)
			h.markersAfter(time.Second)
		}
		h.want(h.logged()[:h.synced], []string{"Empty 100/5", "Ongoing 100/5"})
	})
}

// The abort of a transaction must not hide a loss, also if transaction.version has been lowered.
func TestInitAfterLossAndDowngrade(t *testing.T) {
	withHarness(t, func(h *harness) {
		h.level = 0
		h.loadState(afterCrash, Ongoing, 2)
		h.want(h.init(Producer{100, 9}), Producer{1, 0})
	})
}

// A coordinator that has lost a new producer ID could only fence its producer.
func TestNewProducerIDIsSyncedAtOnce(t *testing.T) {
	withHarness(t, func(h *harness) {
		p := h.begin(maxProducerEpoch)
		synctest.Wait()
		h.want(h.synced, 1) // the previous coordinator may have written one
		h.want(h.Add(h.t.Context(), &AddRequest{ID: "x", Producer: p, Partitions: partitions, Version: 2})[0], nil)
		synctest.Wait()
		h.want(h.end(p, true, 2), Producer{1, 0})
		synctest.Wait()
		h.want(h.synced, 3)
		h.want(h.add(Producer{1, 1}), ErrFenced) // not ErrOtherProducer, although the markers were still pending
	})
}
