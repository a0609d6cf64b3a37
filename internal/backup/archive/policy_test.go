package archive

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/objectstore/storetest"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

func TestPolicy(t *testing.T) {
	// Each letter of states is a complete or partial backup. They are an hour apart, and their IDs count from 0.
	f := func(states string, p Policy, holds []Hold, want string) {
		t.Helper()
		var list []*Entry
		for i, letter := range states {
			s := Summary{ID: strconv.Itoa(i), Time: time.Unix(3600*int64(i), 0), Holds: holds}
			list = append(list, &Entry{Summary: s, Taken: s.Time, State: map[rune]State{'c': Complete, 'p': Partial}[letter]})
		}
		got := "rejected"
		doomed, err := p.choose(list)
		if err == nil {
			p.hold(list, doomed)
			got = strings.Join(slices.Sorted(maps.Keys(doomed)), "")
		}
		if got != want {
			t.Errorf("%s with %+v and the holds %v: got the deletions %q, want %q", states, p, holds, got, want)
		}
	}
	f("ccc", Policy{}, nil, "")
	f("ccc", Policy{Keep: 1}, nil, "01")
	f("ccc", Policy{Keep: 2}, nil, "0")
	f("ccc", Policy{KeepWithin: time.Hour}, nil, "0")
	f("ccc", Policy{KeepWithin: time.Hour - 1}, nil, "01")
	f("ccc", Policy{Keep: 1, KeepWithin: time.Hour}, nil, "0")
	f("ccc", Policy{Keep: 3, KeepWithin: time.Hour}, nil, "")
	f("ccpp", Policy{Keep: 1}, nil, "02")
	f("cpcp", Policy{Keep: 2}, nil, "1")
	f("cccppp", Policy{Keep: 2}, nil, "03")
	f("cccppp", Policy{KeepWithin: time.Hour}, nil, "03")
	f("ccp", Policy{KeepDaily: 1}, nil, "0")
	f("ccc", Policy{KeepWithin: 30 * time.Minute}, nil, "01")
	f("cc", Policy{KeepWithin: 30 * time.Minute}, nil, "0")
	f("ccc", Policy{KeepWithin: 90 * time.Minute}, nil, "0")
	f("pp", Policy{Keep: 1}, nil, "0")
	f("ccc", Policy{Delete: []string{"1"}}, nil, "1")
	f("ccc", Policy{Keep: 1, Delete: []string{"2"}}, nil, "02")
	f("cc", Policy{Delete: []string{"2"}}, nil, "rejected")
	f("p", Policy{Delete: []string{"0"}}, nil, "rejected")
	f("cp", Policy{Delete: []string{"0"}}, nil, "rejected")
	held := []Hold{{ID: "0", ReportedBy: "1"}}
	f("cpcc", Policy{Keep: 1}, held, "2")
	f("cpcc", Policy{Keep: 1, Delete: []string{"0"}}, held, "012")
	f("cpcc", Policy{Keep: 1, Delete: []string{"1"}}, held, "12")
	f("cpcc", Policy{Keep: 1}, []Hold{{ID: "deleted", ReportedBy: "1"}}, "012")
}

// An unfinished backup is abandoned only if it is old and another one has finished since.
func TestAbandonedBackups(t *testing.T) {
	f := func(age time.Duration, finishedSince bool, want int) {
		bubble.Test(t, func(t *testing.T) {
			r := open(t, storetest.New())
			write(t, r, 1000, map[string]*testLog{"a": logOf(1)})
			time.Sleep(time.Minute)
			began := time.Now()
			must(r.Begin(t.Context(), Subject{ClusterID: "cluster"}, began))
			time.Sleep(time.Minute)
			if finishedSince {
				write(t, r, 2000, map[string]*testLog{"a": logOf(1)})
			}
			if got := must(r.planPrune(t.Context(), Policy{}, began.Add(age), nil)); len(got.abandoned) != want || !got.DryRun {
				t.Errorf("after %v, finished since %t: got %+v, want %d abandoned backups", age, finishedSince, got, want)
			}
		})
	}
	f(pendingLife, true, 0)
	f(pendingLife+time.Second, true, 1)
	f(pendingLife+time.Second, false, 0)
}
