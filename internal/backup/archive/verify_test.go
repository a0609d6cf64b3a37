package archive

import (
	"fmt"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/storage/objectstore/storetest"
	"github.com/gregor-kafka/gregor/internal/storage/record"
)

func TestVerifyNamesEachObjectWithItsBackups(t *testing.T) {
	store := storetest.New()
	r := open(t, store)
	first := write(t, r, 1000, map[string]*testLog{"a": logOf(1), "b": logOf(2)})
	second := write(t, r, 2000, map[string]*testLog{"a": logOf(1)})
	for o := range first.objects {
		store.Remove("p/" + o.Key)
	}
	f := func(id string, objects, problems int, restorable string) {
		t.Helper()
		reported, got := 0, ""
		v := must(r.Verify(t.Context(), id, func(n int, _ int64) { reported = n }))
		for _, b := range v.Backups {
			got += fmt.Sprint(b.Restorable, " ")
		}
		if v.Objects != objects || reported != objects || len(v.Problems) != problems || got != restorable {
			t.Errorf("backup %q: got %+v, and progress up to %d", id, v, reported)
		}
		for _, p := range v.Problems {
			if len(p.Backups) != 1 || p.Backups[0] != first.ID {
				t.Errorf("%s is used by %v", p.Object, p.Backups)
			}
		}
	}
	f("", 3, 2, "false true ")
	f(first.ID, 2, 2, "false ")
	f(second.ID, 1, 0, "true ")
}

func TestUnreadableBackupSuggestsAnother(t *testing.T) {
	f := func(backups int64, named, want bool) {
		t.Helper()
		store := storetest.New()
		r, selection := open(t, store), Selection{}
		for i := range backups {
			selection.Backup = write(t, r, 1000*(i+1), map[string]*testLog{"a": logOf(1)}).ID
		}
		store.Set("p/"+keyOf(selection.Backup, manifestSuffix), []byte("x"))
		if !named {
			selection.Backup = ""
		}
		if _, err := r.Choose(t.Context(), selection); err == nil || strings.Contains(err.Error(), "choose another") != want {
			t.Errorf("%d backups, named %t: %v", backups, named, err)
		}
	}
	f(1, false, false)
	f(2, true, false)
	f(2, false, true)
}

func TestObjectDescribesItsBatches(t *testing.T) {
	f := func(l *testLog, want string) {
		t.Helper()
		o := write(t, open(t, storetest.New()), 1000, map[string]*testLog{"a": l}).Topics[0].Partitions[0].Objects[0]
		if got := fmt.Sprint(o.MinTimestamp, o.MaxTimestamp, o.ProducerIDMax, o.Transactional); got != want {
			t.Errorf("got the timestamps, producer ID and transactional flag %q, want %q", got, want)
		}
	}
	f(logOf(-1), "-1 -1 -1 false")
	f(logOf(5, -1, 9, 7), "5 9 -1 false")
	f(logOf(5, 0, 3), "0 5 -1 false")
	f(logOf(1).add(2, &record.Producer{ID: 7}).add(3, nil), "1 3 7 true")
}

func TestBatchesStayWithinThePartition(t *testing.T) {
	r := open(t, storetest.New())
	p := write(t, r, 1000, map[string]*testLog{"a": logOf(1, 2, 3)}).Topics[0].Partitions[0]
	f := func(start, from, end int64, want string) {
		t.Helper()
		p.Start, p.End = start, end
		got := ""
		for set, err := range r.Sets(t.Context(), p, from) {
			for b := range record.Batches(must(set, err)) {
				got += fmt.Sprint(b.BaseOffset())
			}
			got += ";"
		}
		if got != want {
			t.Errorf("%d..%d from %d: got %q, want %q", start, end, from, got, want)
		}
	}
	f(0, 0, 3, "012;")
	f(1, 0, 3, "12;")
	f(0, 2, 3, "2;")
	f(0, 0, 2, "01;")
	f(0, 2, 2, "")
	f(0, 3, 3, "")
}
