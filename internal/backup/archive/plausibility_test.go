package archive

import (
	"context"
	"fmt"
	"io/fs"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/storetest"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

// A schedule takes backups and prunes them without a store.
type schedule struct {
	now      time.Time
	list     []*Entry
	unlinked bool // the backups have no Predecessor
}

// step takes a backup after an hour, and prunes. Each clock is wrong by the given amount.
func (s *schedule) step(p Policy, state State, backup, store, prune time.Duration) *Entry {
	s.now = s.now.Add(time.Hour)
	e := newEntry(newID(s.now.Add(backup)))
	e.State, e.documents[manifestSuffix] = state, s.now.Add(store)
	if !s.unlinked {
		e.Follows = predecessorIn(s.list)
	}
	s.list = append(s.list, e)
	arrange(s.list, s.now.Add(prune))
	doomed := must(p.choose(s.list))
	s.list = only(s.list, func(e *Entry) bool { return !doomed[e.ID] })
	return e
}

func TestWrongClocks(t *testing.T) {
	const years = 1000 * day
	p := Policy{KeepWithin: 10 * time.Hour}
	for _, backup := range []time.Duration{0, years, -years} {
		for _, store := range []time.Duration{0, years, -years} {
			for _, prune := range []time.Duration{0, years, -years} {
				for _, variant := range []string{"plain", "copied", "unlinked"} {
					if variant == "unlinked" && store != 0 {
						continue // only the store's clock orders those
					}
					s := &schedule{now: time.Unix(1.8e9, 0), unlinked: variant == "unlinked"}
					what := fmt.Sprint(variant, " with the clock errors ", backup, store, prune)
					for range 20 {
						s.step(p, Complete, 0, 0, 0)
					}
					odd := s.step(p, Complete, backup, store, prune)
					if len(s.list) < 10 || !slices.Contains(s.list, odd) || !s.unlinked && s.list[len(s.list)-1] != odd {
						t.Fatalf("%s: %d backups stay, with the newest at %d", what, len(s.list), slices.Index(s.list, odd))
					}
					for i := range 15 {
						for n, e := range s.list {
							if variant == "copied" && i == 2 {
								e.documents[manifestSuffix] = s.now.Add(-time.Duration(n))
							}
						}
						if e := s.step(p, Complete, 0, 0, 0); len(s.list) < 10 || s.list[len(s.list)-1] != e {
							t.Fatalf("%s, %d hours later: %d backups stay, with the newest at %d", what, i+1, len(s.list), slices.Index(s.list, e))
						}
					}
					if len(s.list) != 11 || slices.Contains(s.list, odd) {
						t.Errorf("%s: %d backups stay in the end, want the last 11", what, len(s.list))
					}
				}
			}
		}
	}
}

func TestRestoreAfterAWrongClock(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := open(t, storetest.New())
		for _, years := range []int{0, 0, 5, 0, -5, 0} {
			time.Sleep(time.Hour)
			m := write(t, r, time.Now().AddDate(years, 0, 0).UnixMilli(), map[string]*testLog{"a": logOf(1)})
			for _, at := range []time.Time{{}, time.Now()} {
				if s := must(r.Choose(t.Context(), Selection{Time: at})); s.ID != m.ID || (len(s.Warnings) > 0) != (years != 0) {
					t.Errorf("at %v: got %s with the warnings %q, want %s", at, s.ID, s.Warnings, m.ID)
				}
			}
		}
	})
}

func TestPolicyOverAYear(t *testing.T) {
	s := &schedule{now: time.Date(2025, 12, 31, 23, 0, 0, 0, time.UTC)}
	p := Policy{KeepWithin: 2 * time.Hour, KeepDaily: 3, KeepWeekly: 3, KeepMonthly: 4}
	for hour := range 365 * 24 {
		state := Complete
		if hour%48 == 5 {
			state = Partial
		}
		s.step(p, state, 0, 0, 0)
		if warnings := p.warnings(s.list, nil); len(s.list) > 13 || warnings != nil {
			t.Fatalf("hour %d: got %d backups and the warnings %q", hour, len(s.list), warnings)
		}
	}
	var got []string
	for _, e := range s.list {
		got = append(got, e.ID[4:11])
	}
	if want := strings.Fields("0930T23 1031T23 1130T23 1220T23 1227T23 1229T23 1230T23 1231T21 1231T22 1231T23"); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestEmptyBackupsDoNotReplaceRecords(t *testing.T) {
	r := open(t, storetest.New())
	full := write(t, r, 1000, map[string]*testLog{"a": logOf(1)})
	for i := range int64(4) {
		write(t, r, 2000+i, nil)
		if p := must(r.Prune(t.Context(), Policy{Keep: 1}, false)); len(p.Kept) != 2 || p.Kept[0] != full.ID || len(p.Warnings) != 1 {
			t.Fatalf("got %+v, want the backup with records, the newest one and a warning", p)
		}
	}
	must(r.Prune(t.Context(), Policy{Delete: []string{full.ID}}, false))
}

// An editedListing is a store whose listings pass through edit, which returns false to omit an object.
type editedListing struct {
	objectstore.Store
	edit func(*objectstore.Object) bool
}

func (s editedListing) List(ctx context.Context, prefix string, each func(objectstore.Object) error) error {
	return s.Store.List(ctx, prefix, func(o objectstore.Object) error {
		if !s.edit(&o) {
			return nil
		}
		return each(o)
	})
}

func TestListingOmitsABackup(t *testing.T) {
	store, r, list := threeBackups(t)
	list = append(list, write(t, r, 4000, map[string]*testLog{"a": logOf(1)}))
	before := store.Keys("")
	for i, m := range list {
		r.store = editedListing{store, func(o *objectstore.Object) bool { return !strings.Contains(o.Key, backupsDir+m.ID) }}
		if _, err := r.Prune(t.Context(), Policy{Keep: 1}, false); !strings.Contains(fmt.Sprint(err), "omits") || !slices.Equal(before, store.Keys("")) {
			t.Fatalf("without backup %d: got %v, want a prune that deletes nothing", i, err)
		}
		if s := must(r.Choose(t.Context(), Selection{})); s.ID != list[3].ID {
			t.Errorf("without backup %d: restored %s, want the newest", i, s.ID)
		}
		if v := must(r.Verify(t.Context(), "", nil)); len(v.Backups) != len(list) || v.Backups[i].ID != m.ID {
			t.Errorf("without backup %d: verified %+v", i, v.Backups)
		}
	}
}

func TestPruneOutlastsAnOutageAtEveryRequest(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		for n, left := 1, 0; left <= 0; n++ {
			store, r, list := threeBackups(t)
			var end time.Time
			left = n
			store.SetHook(func(storetest.Request) storetest.Fault {
				left--
				if left == 0 {
					end = time.Now().Add(5 * time.Minute)
				}
				return storetest.Fault{Delay: time.Until(end)}
			})
			p, err := r.Prune(t.Context(), Policy{Keep: 1, Delete: []string{list[0].ID}}, false)
			if err != nil || len(p.Deleted) != 2 || p.Objects != 1 || len(store.Keys("p/"+backupsDir)) != 2 {
				t.Fatalf("outage at request %d: got %+v, %v", n, p, err)
			}
			store.Heal()
			checkIntact(t, r)
		}
	})
}

func TestVerifyReportsArchivedObjects(t *testing.T) {
	store, r, list := threeBackups(t)
	r.store = editedListing{store, func(o *objectstore.Object) bool { o.Archived = true; return true }}
	store.SetHook(func(q storetest.Request) (f storetest.Fault) {
		if writerOf(strings.TrimPrefix(q.Key, "p/")) == list[0].ID {
			f.Err = objectstore.ErrArchived
		}
		return f
	})
	if v := must(r.Verify(t.Context(), "", nil)); len(v.Problems) != 1 || len(v.Warnings) != 1 || v.Backups[0].Restorable || !v.Backups[1].Restorable {
		t.Errorf("got %+v, want a problem for the unreadable object and a warning for the other", v)
	}
}

func TestFolderIsPrivate(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("Windows has no permission bits")
	}
	folder := filepath.Join(t.TempDir(), "backups")
	write(t, must(Open(Options{URL: folder})), 1000, map[string]*testLog{"a": logOf(1)})
	filepath.Walk(folder, func(path string, info fs.FileInfo, err error) error {
		if mode := must(info, err).Mode(); mode&0o077 != 0 {
			t.Errorf("%s has the mode %v", path, mode)
		}
		return nil
	})
}

func TestDescribe(t *testing.T) {
	r := open(t, storetest.New())
	write(t, r, 1000, map[string]*testLog{"a": logOf(7, 5, 9), "b": logOf(), "c": logOf(1 << 62)})
	c := must(r.Describe(t.Context(), "")).Contents
	if c[0].Offsets != 3 || c[0].Oldest.UnixMilli() != 5 || c[0].Newest.UnixMilli() != 9 || !c[1].Newest.IsZero() || c[2].Newest.Year() != 9999 {
		t.Errorf("got %+v", c)
	}
}
