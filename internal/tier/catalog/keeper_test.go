package catalog

import (
	"context"
	"errors"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/vfs"
)

// A fakeLocal is the LocalLog of a fakeLog with one partition.
type fakeLocal struct {
	*fakeLog
	race func() // runs between the building and the appending of a batch
}

func (l fakeLocal) AppendAt(ctx context.Context, id uuid.UUID, q Query, batch []byte) error {
	l.race()
	end := []Query{q}
	l.Ends(ctx, 0, end)
	if end[0].Err != nil || end[0].Offset != q.Offset {
		return errors.New("the log has changed")
	}
	_, err := l.Append(ctx, id, 0, 0, batch)
	return err
}

func (l fakeLocal) Trim(_ uuid.UUID, q Query) error {
	l.change(func() { l.partitions[0].start = q.Offset })
	return nil
}

func (fakeLocal) RollTrimmed(int32) error    { return nil }
func (fakeLocal) TopicExists(uuid.UUID) bool { return true }

func doRounds(t *testing.T, k *Keeper) {
	for range 3 * trimRounds {
		time.Sleep(time.Second)
		k.round(t.Context())
	}
}

// Deletions and elections interrupt the checkpoints. All kinds of readers must end with exactly the remaining segments.
func TestCheckpointsLimitTheLog(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		l, disk, rng := newFakeLog(1), vfs.NewMem(), rand.New(rand.NewPCG(1, 2))
		c := run(t, l, 1, nil)
		defer c.stop()
		var live []remote.Segment
		remove := func() { // never the oldest
			i := 1 + rng.IntN(len(live)-1)
			must(t, c.Update(t.Context(), &live[i], remote.DeleteStarted))
			must(t, c.Update(t.Context(), &live[i], remote.DeleteFinished))
			live = slices.Delete(live, i, i+1)
		}
		k := NewKeeper(c.Catalog, fakeLocal{l, func() {
			if n := rng.IntN(8); n == 0 {
				l.change(func() { l.elect(0) })
			} else if n < 5 {
				remove()
			}
		}})
		for round := range 5 {
			for n := 1500 * round; n < 1500*(round+1); n++ {
				live = append(live, segmentOf(n, int64(n), int64(n)))
			}
			must(t, c.AddFinished(t.Context(), live[len(live)-1500:]...))
			for len(live) > 800 {
				remove()
			}
			doRounds(t, k)
			if p := &l.partitions[0]; p.end-p.start > int64(4*len(live)+2+spareRecords) {
				t.Fatalf("got the offsets %d to %d for %d segments", p.start, p.end, len(live))
			}
			wantSegments(t, c, live...)
			want := viewOf(t, c.Catalog, orders(0))
			for _, snapshot := range []vfs.FS{nil, disk, disk} { // none, a stale one, and a current one
				other := run(t, l, 1, snapshot)
				got := viewOf(t, other.Catalog, orders(0))
				if !reflect.DeepEqual(got.entries(), want.entries()) || *got.deleted != *want.deleted || len(other.Problems()) > 0 {
					t.Errorf("round %d: got %d segments, want %d; problems %v", round, got.Len(), want.Len(), other.Problems())
				}
				other.stop()
			}
		}
	})
}

// Only a leader that has read the deleted records may declare the log complete again.
func TestTruncationIsNotATrim(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		l := fakeLocal{newFakeLog(1), func() {}}
		informed := run(t, l.fakeLog, 1, nil)
		defer informed.stop()
		long, covered := segmentOf(1, 5, 100), segmentOf(2, 10, 90)
		must(t, informed.AddFinished(t.Context(), covered, long))
		must(t, l.Trim(uuid.Zero, Query{Offset: 4}))
		late := run(t, l.fakeLog, 1, nil)
		defer late.stop()
		doRounds(t, NewKeeper(late.Catalog, l))
		if len(late.Problems()) != 1 {
			t.Errorf("got the problems %v, want the loss", late.Problems())
		}
		doRounds(t, NewKeeper(informed.Catalog, l))
		synctest.Wait()
		finished, _ := viewOf(t, late.Catalog, orders(0)).Finished()
		if finished != 2 || len(late.Problems()) > 0 {
			t.Errorf("got %d segments and the problems %v, want 2 and none", finished, late.Problems())
		}
		if end := l.partitions[0].end; end != 8 {
			t.Errorf("the log ends at %d, want 8: the covered segment must get no update", end)
		}
	})
}
