package coordinator

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/statebudget"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

// A countedList counts a mebibyte for each record that it replays.
type countedList struct {
	*valueList
	account *statebudget.Account
	replays *int
}

func (c countedList) Replay(r Replayed) error {
	*c.replays++
	c.account.Add(1 << 20)
	return c.valueList.Replay(r)
}

func (c countedList) Stop(error) { c.account.Add(-int64(len(c.values)) << 20) }

func TestPartitionThatDoesNotFitWaitsForRoom(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		log := newMemLog()
		writer := newRuntime(t, log)
		for p := range int32(2) {
			writer.Lead(p, 0)
			for range 20 {
				if _, err := write(t.Context(), writer, p, "v"); err != nil {
					t.Fatal(err)
				}
			}
		}
		account, replays := statebudget.New(40<<20).Account(statebudget.Groups), 0
		r := New(Options[countedList]{Topic: "t", Log: log, Memory: account, New: func(p int32) countedList {
			return countedList{newValueList(p), account, &replays}
		}})
		defer r.Close()
		want := func(p int32, wantErr error, wantMiB int64) {
			t.Helper()
			_, err := Call(t.Context(), r, p, Shared, func(_ countedList, _ *Step, reply func(bool)) { reply(true) })
			synctest.Wait()
			if !errors.Is(err, wantErr) || account.Used() != wantMiB<<20 {
				t.Fatalf("partition %d: got %v with %d MiB, want %v with %d", p, err, account.Used()>>20, wantErr, wantMiB)
			}
		}
		r.Lead(0, 0)
		want(0, nil, 20)
		r.Lead(1, 0)
		want(1, ErrLoading, 20)
		time.Sleep(roomWaitMax / 2)
		want(0, nil, 20)
		if replays != 31 {
			t.Errorf("replayed %d records, want one attempt that ends at three quarters of the heap limit", replays)
		}
		r.Resign(0, 0)
		want(1, nil, 20)
		r.Close()
		want(1, ErrClosed, 0)
	})
}
