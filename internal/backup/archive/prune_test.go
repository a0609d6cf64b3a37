package archive

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/gregor-kafka/gregor/internal/storage/objectstore/storetest"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

// threeBackups writes backups of which the second and third share an object.
func threeBackups(t *testing.T) (*storetest.Store, *Repository, []*Manifest) {
	store := storetest.New()
	r := open(t, store)
	list := []*Manifest{write(t, r, 1000, map[string]*testLog{"a": logOf(1)}), write(t, r, 2000, map[string]*testLog{"a": logOf(1, 2)})}
	w := must(r.Begin(t.Context(), Subject{ClusterID: "cluster"}, time.UnixMilli(3000)))
	third := &Manifest{Time: time.UnixMilli(3000), Topics: w.Earlier[0].Topics}
	must(w.Commit(t.Context(), third))
	return store, r, append(list, third)
}

func checkIntact(t *testing.T, r *Repository) {
	t.Helper()
	if v := must(r.Verify(t.Context(), "", nil)); len(v.Problems) > 0 {
		t.Fatalf("verify found %v", v.Problems)
	}
}

// failFrom makes the nth request and all later ones fail, as when the process is killed.
func failFrom(store *storetest.Store, n int) {
	store.SetHook(func(storetest.Request) storetest.Fault {
		n--
		if n < 0 {
			return storetest.Fault{Err: storetest.ErrDown}
		}
		return storetest.Fault{}
	})
}

// A full file system still accepts empty files.
func TestPruneWritesNoBytes(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		store, r, _ := threeBackups(t)
		puts := 0
		store.SetHook(func(q storetest.Request) storetest.Fault {
			if q.Op == storetest.Put {
				puts++
				if q.Length > 0 {
					return storetest.Fault{Err: storetest.ErrDown}
				}
			}
			return storetest.Fault{}
		})
		if p := must(r.Prune(t.Context(), Policy{Keep: 1}, false)); len(p.Deleted) != 2 || puts == 0 {
			t.Errorf("got %+v after %d writes", p, puts)
		}
	})
}

func TestPruneInterruptedAtEveryRequest(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		for n, done := 0, false; !done; n++ {
			store, r, list := threeBackups(t)
			failFrom(store, n)
			_, err := r.Prune(t.Context(), Policy{Keep: 1}, false)
			store.Heal()
			done = err == nil
			checkIntact(t, r)
			time.Sleep(lockLife + time.Second)
			must(r.Prune(t.Context(), Policy{Keep: 1}, false))
			last := list[2]
			want := []string{"p/" + keyOf(last.ID, manifestSuffix), "p/" + keyOf(last.ID, summarySuffix), "p/" + last.Topics[0].Partitions[0].Objects[0].Key}
			if diff := cmp.Diff(want, store.Keys("")); diff != "" {
				t.Fatalf("interrupted at request %d: %s", n, diff)
			}
		}
	})
}

func TestBackupInterruptedAtEveryRequest(t *testing.T) {
	for n, done := 0, false; !done; n++ {
		store, r, _ := threeBackups(t)
		failFrom(store, n)
		m := &Manifest{ClusterID: "cluster", Time: time.UnixMilli(4000), Topics: []*Topic{{Name: "b", Partitions: []*Partition{{}}}}}
		done = r.Write(t.Context(), m, func(string, int32) []byte { return logOf(1).bytes }) == nil
		store.Heal()
		must(r.Prune(t.Context(), Policy{Keep: 1}, false))
		checkIntact(t, r)
		if s := must(r.Choose(t.Context(), Selection{})); (s.Topic("b") != nil) != done {
			t.Fatalf("interrupted at request %d: the newest backup is %s, and the write succeeded: %v", n, s.ID, done)
		}
	}
}

func TestPruneDeletesNothingWithoutKnowledge(t *testing.T) {
	f := func(want string, policy func([]*Manifest) Policy, lose func([]*Manifest) string) {
		t.Helper()
		store, r, list := threeBackups(t)
		store.Remove("p/" + lose(list))
		before := store.Keys("")
		_, err := r.Prune(t.Context(), policy(list), false)
		if !strings.Contains(fmt.Sprint(err), want) || !cmp.Equal(before, store.Keys("")) {
			t.Errorf("got %v and objects %v, want %q and no change", err, store.Keys(""), want)
		}
	}
	keepTwo := func([]*Manifest) Policy { return Policy{Keep: 2} }
	f("give up this backup", keepTwo, func(l []*Manifest) string { return keyOf(l[1].ID, manifestSuffix) })
	f("all of its objects", keepTwo, func(l []*Manifest) string { return l[1].Topics[0].Partitions[0].Objects[0].Key })
	f("never deletes the last", func(l []*Manifest) Policy { return Policy{Delete: []string{l[0].ID, l[1].ID, l[2].ID}} }, func([]*Manifest) string { return "none" })
}

func TestPruneKeepsTheNewestCompleteBackup(t *testing.T) {
	list := []*Entry{{State: Complete}, {State: Complete}, {State: Partial}, {State: Partial}}
	for i, e := range list {
		e.ID, e.Taken = fmt.Sprint(i), time.Unix(int64(i), 0)
	}
	f := func(p Policy, want map[string]bool) {
		t.Helper()
		if got := must(p.choose(list)); !cmp.Equal(got, want) {
			t.Errorf("%+v deletes %v, want %v", p, got, want)
		}
	}
	f(Policy{Keep: 1}, map[string]bool{"0": true, "2": true})
	f(Policy{KeepWithin: time.Second}, map[string]bool{})
	f(Policy{Delete: []string{"1"}}, map[string]bool{"1": true})
}

func TestPruneKeepsTheLastCopyOfALoss(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := open(t, storetest.New())
		before := write(t, r, 1000, map[string]*testLog{"a": logOf(1, 2)})
		w := must(r.Begin(t.Context(), Subject{ClusterID: "cluster"}, time.UnixMilli(2000)))
		report := must(w.Commit(t.Context(), &Manifest{Time: time.UnixMilli(2000), Gaps: []Gap{{What: "the records", HeldBy: before.ID}}}))
		write(t, r, 3000, map[string]*testLog{"a": logOf(1)})
		newest := write(t, r, 4000, map[string]*testLog{"a": logOf(1)})
		for _, policy := range []Policy{{Keep: 1}, {KeepWithin: time.Millisecond}} {
			p := must(r.Prune(t.Context(), policy, false))
			if !cmp.Equal(p.Kept, []string{before.ID, report.ID, newest.ID}) || !cmp.Equal(p.Held, []Hold{{before.ID, report.ID}}) {
				t.Errorf("%+v: got %+v, want it to keep the backups before and after the loss", policy, p)
			}
			checkIntact(t, r)
		}
		for _, policy := range []Policy{{Keep: 1, Delete: []string{report.ID}}, {Keep: 1}} {
			if p := must(r.Prune(t.Context(), policy, false)); !cmp.Equal(p.Kept, []string{before.ID, newest.ID}) {
				t.Errorf("%+v: got %+v, want the hold to outlast its report", policy, p)
			}
		}
		p := must(r.Prune(t.Context(), Policy{Keep: 1, Delete: []string{before.ID}}, false))
		if !cmp.Equal(p.Kept, []string{newest.ID}) || p.Held != nil {
			t.Errorf("got %+v, want only the newest backup to stay", p)
		}
	})
}

// A new directory needs a free block on most file systems.
func TestFolderKeepsTheDirectoryOfLocks(t *testing.T) {
	folder := t.TempDir()
	r := must(Open(Options{URL: folder}))
	defer r.Close()
	write(t, r, 1000, map[string]*testLog{"a": logOf(1)})
	must(os.Stat(filepath.Join(folder, locksDir)))
	must(r.Prune(t.Context(), Policy{Keep: 1}, false))
	must(os.Stat(filepath.Join(folder, locksDir)))
}

func TestPruneDuringBackup(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		for _, pause := range []time.Duration{time.Second, 2 * pendingLife} {
			_, r, _ := threeBackups(t)
			w := must(r.Begin(t.Context(), Subject{ClusterID: "cluster"}, time.Now()))
			time.Sleep(pause)
			write(t, r, 4000, map[string]*testLog{"b": logOf(1)})
			must(r.Prune(t.Context(), Policy{Keep: 1}, false))
			_, err := w.Commit(t.Context(), &Manifest{Time: time.Now(), Topics: w.Earlier[0].Topics})
			if (err == nil) != (pause < pendingLife) {
				t.Errorf("commit after a pause of %v: %v", pause, err)
			}
			checkIntact(t, r)
		}
	})
}

func TestCommitWaitsForPrune(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		_, r, _ := threeBackups(t)
		began := must(r.newLock(time.Now()).acquire(t.Context()))
		write(t, r, 4000, map[string]*testLog{"b": logOf(1)})
		if waited := time.Since(began); waited < lockLife || waited > 2*lockLife {
			t.Errorf("the backup waited %v for a lock that expires after %v", waited, lockLife)
		}
	})
}
