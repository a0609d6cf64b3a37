package replica

import (
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// fetchStart fetches t-0 from a node, and returns the log start offset of the response.
func (n *harnessNode) fetchStart(req FetchRequest, offset int64) (int64, error) {
	parts := []*FetchPartition{{Name: []byte("t"), Offset: offset, LeaderEpoch: NoEpoch, LastFetchedEpoch: -1, MaxBytes: 1 << 20}}
	defer Release(parts)
	req.MaxBytes = 1 << 20
	if err := n.current().Fetch(n.h.t.Context(), &req, parts); err != nil {
		return -1, err
	}
	r := parts[0].Result
	if r.Err != nil {
		return -1, r.Err
	}
	return r.Read.Offsets.LogStart, nil
}

func (n *harnessNode) wantStart(t *testing.T, req FetchRequest, offset, want int64, wantErr error) {
	t.Helper()
	got, err := n.fetchStart(req, offset)
	wantError(t, err, wantErr)
	if got != want {
		t.Errorf("got the log start offset %d, want %d", got, want)
	}
}

// loseOldestSegment writes three segments of one record each, and stops all nodes. Node 1 restarts without the first segment.
func loseOldestSegment(t *testing.T, h *replicaHarness) *harnessNode {
	h.create("t", 1, 1)
	n := h.nodes[1]
	for _, value := range []string{"a", "b", "c"} {
		wantError(t, n.append(t, 0, value), nil)
		wantError(t, n.log(0).Roll(), nil)
	}
	time.Sleep(time.Second)
	for _, id := range h.ids() {
		h.nodes[id].stop(t)
	}
	wantError(t, n.fs.Remove("data/t-0/"+segment.Name(0, segment.LogFile, "")), nil)
	n.start()
	return n
}

func TestOnlyConsumersSkipMissingOldestSegments(t *testing.T) {
	withHarness(t, 1, func(t *testing.T, h *replicaHarness) {
		n := loseOldestSegment(t, h)
		n.wantStart(t, FetchRequest{}, 0, -1, commitlog.ErrOffsetOutOfRange)
		n.wantStart(t, FetchRequest{}, 1, 1, nil)
		n.wantStart(t, FetchRequest{Copies: true}, 0, -1, segment.ErrCorrupt)
		n.wantStart(t, FetchRequest{Copies: true}, 1, 0, nil)
	})
}

func TestConsumersWaitForOldestSegmentsOfAnotherReplica(t *testing.T) {
	withHarness(t, 2, func(t *testing.T, h *replicaHarness) {
		n := loseOldestSegment(t, h)
		h.lead(0, 1, 1)
		elected := time.Now()
		n.wantStart(t, FetchRequest{}, 0, -1, commitlog.ErrNotReady)
		time.Sleep(replicaWait - time.Since(elected))
		n.wantStart(t, FetchRequest{}, 0, -1, commitlog.ErrOffsetOutOfRange)
		h.nodes[2].start()
		time.Sleep(2 * time.Minute)
		n.wantStart(t, FetchRequest{}, 0, 0, nil)
	})
}

func TestDeletionCountsOnceElectableReplicasHaveIt(t *testing.T) {
	withHarness(t, 3, func(t *testing.T, h *replicaHarness) {
		h.create("t", 1, 1)
		n := h.nodes[1]
		wantError(t, n.append(t, 0, "a", "b", "c"), nil)
		h.nodes[3].stop(t)
		p, err := n.current().Partition(topic.Partition{Topic: "t"})
		wantError(t, err, nil)
		_, err = p.BeginDeleteRecords(2)
		wantError(t, err, nil)
		f := func(want int64) {
			t.Helper()
			time.Sleep(2 * time.Second)
			n.wantStart(t, FetchRequest{}, 2, 2, nil)
			if got, err := p.AdvanceLogStart(NoEpoch, 2); got != want || err != nil {
				t.Errorf("remote retention may delete below %d (%v), want %d", got, err, want)
			}
		}
		f(0)
		h.lead(0, 1, 1, 2)
		f(2)
	})
}
