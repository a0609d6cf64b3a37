package statebudget

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

const heap = 96 << 20

// fill adds state of a kind until it is refused.
func fill(t *testing.T, a *Account) {
	t.Helper()
	warned := false
	for {
		if err := a.Admit(1024, Creator{}); err != nil {
			if !errors.Is(err, ErrFull) || !strings.Contains(err.Error(), a.Kind().Label()) || !warned {
				t.Fatalf("got %v, with a warning before: %v", err, warned)
			}
			return
		}
		a.Add(1024)
		warned = warned || a.Short()
	}
}

func TestFloodOfOneKindLeavesRoomForTheOthers(t *testing.T) {
	l := New(heap)
	for _, step := range []struct {
		kind Kind
		want int64
	}{{Groups, heap / 4}, {Producers, heap/3 - heap/4}, {TransactionalIDs, heap / 32}} {
		fill(t, l.Account(step.kind))
		if got := l.Account(step.kind).Used(); got != step.want {
			t.Errorf("%v: got %d bytes, want %d", step.kind, got, step.want)
		}
	}
	l.SetHeap(4 * heap)
	if err := l.Account(Groups).Admit(1024, Creator{}); err != nil {
		t.Errorf("with more memory: %v", err)
	}
}

func TestIdleStateGivesWay(t *testing.T) {
	l := New(heap)
	producers := l.Account(Producers)
	producers.Add(heap / 5)
	producers.SetIdle(heap / 5)
	if producers.Short() || producers.Excess() != 0 {
		t.Errorf("idle state that fits: short %v, excess %d", producers.Short(), producers.Excess())
	}
	fill(t, l.Account(Groups))
	if got := l.Account(Groups).Used(); got != heap/4 {
		t.Errorf("the groups got %d bytes", got)
	}
	if left := producers.Used() - producers.Excess(); left > heap/3-heap/4 {
		t.Errorf("the producers may keep %d bytes", left)
	}
}

func TestNoLimit(t *testing.T) {
	for _, a := range []*Account{New(0).Account(Groups), (*Ledger)(nil).Account(Groups)} {
		a.Add(1 << 40)
		if err := a.Admit(1<<40, Creator{}); err != nil || a.Short() || a.Excess() != 0 {
			t.Errorf("got %v, short %v, excess %d", err, a.Short(), a.Excess())
		}
	}
}

func TestMainCreator(t *testing.T) {
	a := New(0).Account(Groups)
	f := func(flood func(i int) Creator, want Creator) {
		t.Helper()
		for i := range 5 * recentNotes {
			a.creators.note(flood(i), 100)
			if i%10 == 0 {
				a.creators.note(Creator{"User:other", fmt.Sprint(i)}, 100)
			}
		}
		if got, share := a.MainCreator(); got != want || share < 0.5 || share > 1 {
			t.Errorf("got %v with %.2f, want %v", got, share, want)
		}
	}
	f(func(int) Creator { return Creator{"User:web", "page"} }, Creator{"User:web", "page"})
	f(func(i int) Creator { return Creator{"User:cron", fmt.Sprint(i)} }, Creator{Principal: "User:cron"})
}

func TestOtherKindsLeaveRoomForAFailover(t *testing.T) {
	l := New(heap)
	for _, k := range []Kind{Groups, TransactionalIDs} {
		l.Account(k).SetPart(0.25)
		fill(t, l.Account(k))
	}
	if used, _ := l.totals(); 4*used != heap/3 {
		t.Errorf("four such nodes have %d bytes, want %d", 4*used, heap/3)
	}
}

func TestSmallestReplicaSetsTheLimit(t *testing.T) {
	f := func(own, replica, want int64) {
		t.Helper()
		a := New(own).Account(Groups)
		a.SetReplicaHeap(replica)
		a.Add(1024)
		if a.Limit() != want || a.Headroom() != want/4 || a.Excess() != 0 {
			t.Errorf("got the limit %d, headroom %d and excess %d, want the limit %d", a.Limit(), a.Headroom(), a.Excess(), want)
		}
	}
	f(8*heap, heap, heap/4)
	f(0, heap, heap/4)
	f(heap, 8*heap, heap/4)
	f(heap, 0, heap/4)
}
