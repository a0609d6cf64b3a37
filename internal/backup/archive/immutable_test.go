package archive

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/storetest"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

const immutablePeriod = 3 * day

// immutableStore behaves like an Azure container with a retention policy: an object can never be replaced, and can be
// deleted only after the period.
func immutableStore() *storetest.Store {
	store := storetest.New()
	var written sync.Map
	hook := func(r storetest.Request) (f storetest.Fault) {
		at, exists := written.Load(r.Key)
		switch {
		case r.Op == storetest.Put && !exists:
			written.Store(r.Key, time.Now())
		case r.Op == storetest.Put, r.Op == storetest.Delete && exists && time.Since(at.(time.Time)) < immutablePeriod:
			f.Err = objectstore.ErrImmutable
		case r.Op == storetest.Delete:
			written.Delete(r.Key)
		}
		return f
	}
	store.SetHook(hook)
	return store
}

func wantStates(t *testing.T, r *Repository, want ...State) {
	t.Helper()
	var got []State
	for _, e := range must(r.List(t.Context())) {
		got = append(got, e.State)
	}
	if !slices.Equal(got, want) {
		t.Errorf("got the backups %v, want %v", got, want)
	}
}

func TestNightlyBackupsInImmutableStore(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		store := immutableStore()
		r := open(t, store)
		var ids []string
		for night := range 10 {
			ids = append(ids, write(t, r, time.Now().UnixMilli(), map[string]*testLog{fmt.Sprint("t", night): logOf(1)}).ID)
			p := must(r.Prune(t.Context(), Policy{Keep: 1}, false))
			immutable := ids[max(night-2, 0):night]
			if !slices.Equal(p.Immutable, immutable) || len(p.Kept) != len(immutable)+1 || p.Objects != len(p.Deleted) {
				t.Errorf("night %d: got %+v, want the immutable backups %v", night, p, immutable)
			}
			wantStates(t, r, slices.Repeat([]State{Complete}, len(p.Kept))...)
			checkIntact(t, r)
			time.Sleep(day + time.Minute)
		}
		for _, key := range store.Keys("p/") {
			if slices.ContainsFunc(ids[:4], func(id string) bool { return strings.Contains(key, id) }) {
				t.Errorf("%s is left", key)
			}
		}
		if locks := store.Keys("p/" + locksDir); len(locks) != 2*3 {
			t.Errorf("got the locks %v, want those of three prunes", locks)
		}
	})
}

// The store no longer protects the object, but still protects a manifest that needs it.
func TestImmutableBackupKeepsItsOlderObjects(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		store := immutableStore()
		r := open(t, store)
		first := write(t, r, time.Now().UnixMilli(), map[string]*testLog{"a": logOf(1)})
		time.Sleep(2 * immutablePeriod)
		w := must(r.Begin(t.Context(), Subject{ClusterID: "cluster"}, time.Now()))
		must(w.Commit(t.Context(), &Manifest{Time: time.Now(), Topics: w.Earlier[0].Topics}))
		time.Sleep(time.Second)
		write(t, r, time.Now().UnixMilli(), map[string]*testLog{"b": logOf(1)})
		p := must(r.Prune(t.Context(), Policy{Keep: 1}, false))
		if !cmp.Equal(p.Deleted, []string{first.ID}) || !cmp.Equal(p.Immutable, []string{w.ID}) || p.Objects != 0 {
			t.Errorf("got %+v", p)
		}
		checkIntact(t, r)
	})
}

func TestInterruptedBackupInImmutableStore(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		store := immutableStore()
		r := open(t, store)
		w := must(r.Begin(t.Context(), Subject{ClusterID: "cluster"}, time.Now()))
		for n := range 12 {
			m := &Manifest{Time: time.Now(), Notes: []string{fmt.Sprint(n)}}
			if err := w.Checkpoint(t.Context(), m); err != nil {
				t.Fatal(err)
			}
		}
		next := must(r.Begin(t.Context(), Subject{ClusterID: "cluster"}, time.Now().Add(time.Second)))
		if got := next.Earlier[0].Notes; !slices.Equal(got, []string{"11"}) {
			t.Errorf("the next backup resumes from the checkpoint %v, want the last one", got)
		}
		wantStates(t, r, Unfinished, Unfinished)
	})
}

func TestUnusedImmutableObjectsAreCounted(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		store := immutableStore()
		r := open(t, store)
		writer := newID(time.Now())
		for n := range int64(3) {
			if err := r.put(t.Context(), newDataKey("a", 0, n, writer, n), []byte("x")); err != nil {
				t.Fatal(err)
			}
			time.Sleep(immutablePeriod / 2 * 3 / 2)
		}
		write(t, r, time.Now().UnixMilli(), map[string]*testLog{"b": logOf(1)})
		if p := must(r.Prune(t.Context(), Policy{Keep: 1}, false)); p.Objects != 2 || p.Bytes != 2 || p.ImmutableObjects != 1 {
			t.Errorf("got %+v", p)
		}
	})
}

// A lock that cannot be deleted ends at once, and one that cannot be replaced does not expire while it is renewed.
func TestLockInImmutableStore(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		store := immutableStore()
		r := open(t, store)
		l := r.newLock(time.Now())
		must(l.acquire(t.Context()))
		for range 12 {
			time.Sleep(lockLife / 4)
			if err := l.renew(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		second := r.newLock(time.Now())
		if _, err := second.acquire(t.Context()); err == nil {
			t.Error("a second prune has got the lock")
		}
		second.release(t.Context())
		l.release(t.Context())
		began := time.Now()
		write(t, r, began.UnixMilli(), map[string]*testLog{"a": logOf(1)})
		must(r.Prune(t.Context(), Policy{Keep: 1}, false))
		if waited := time.Since(began); waited > 0 {
			t.Errorf("a released lock has cost %v", waited)
		}
	})
}

// A store's client repeats a request whose response was lost.
func TestRepeatedWriteInImmutableStore(t *testing.T) {
	store := immutableStore()
	r := open(t, store)
	for _, c := range []struct {
		data    string
		accepts bool
	}{{"ab", true}, {"ab", true}, {"a", false}, {"abc", false}} {
		if err := r.put(t.Context(), "key", []byte(c.data)); (err == nil) != c.accepts {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}
