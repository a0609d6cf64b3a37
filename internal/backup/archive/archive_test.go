package archive

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/gregor-kafka/gregor/internal/storage/objectstore/storetest"
	"github.com/gregor-kafka/gregor/internal/storage/record"
)

func TestEveryFlipAndLossIsNamed(t *testing.T) {
	for _, keys := range [][]string{nil, {newKeyFile(t)}} {
		store := storetest.New()
		r, log := open(t, store, keys...), logOf(1, 2)
		write(t, r, 5, map[string]*testLog{"orders": log})
		if got := must(contents(t, r, Selection{})); !bytes.Equal(got, log.bytes) {
			t.Fatal("the batches have changed")
		}
		for _, key := range store.Keys("") {
			check := func(fault string) {
				v := must(r.Verify(t.Context(), "", nil))
				if len(v.Problems) != 1 || v.Problems[0].Object != "s3://bucket/"+key {
					t.Fatalf("%s in %s: verify found %v", fault, key, v.Problems)
				}
				_, err := contents(t, r, Selection{})
				said := fmt.Sprint(err)
				if strings.HasSuffix(key, summarySuffix) {
					said = fmt.Sprint(must(r.Choose(t.Context(), Selection{})).Warnings)
				}
				if !strings.Contains(said, key) || v.Backups[0].Restorable != (err == nil) {
					t.Fatalf("%s in %s: the restore says %s, and verify says %v", fault, key, said, v.Backups)
				}
			}
			intact, _ := store.Bytes(key)
			for i := 0; i < len(intact); i += 1 + 96*len(keys) {
				flipped := bytes.Clone(intact)
				flipped[i] ^= 1 << (i % 8)
				store.Set(key, flipped)
				check(fmt.Sprint("a flip at byte ", i))
			}
			store.Set(key, append(bytes.Clone(intact), 0))
			check("an added byte")
			store.Remove(key)
			check("a loss")
			store.Set(key, intact)
		}
	}
}

func TestEncryption(t *testing.T) {
	store, key := storetest.New(), newKeyFile(t)
	write(t, open(t, store, key), 5, map[string]*testLog{"orders": logOf(1)})
	for _, key := range store.Keys("") {
		data, _ := store.Bytes(key)
		if bytes.Contains(data, []byte("private value")) || bytes.Contains(data, []byte("readers")) {
			t.Errorf("%s has plain text", key)
		}
	}
	keyless := open(t, store)
	if list := must(keyless.List(t.Context())); len(list) != 1 || list[0].State != Complete || list[0].KeyID == "" {
		t.Errorf("list without the key: %+v", list)
	}
	_, restoreErr := keyless.Choose(t.Context(), Selection{})
	_, beginErr := keyless.Begin(t.Context(), Subject{ClusterID: "cluster"}, time.Now())
	_, pruneErr := keyless.Prune(t.Context(), Policy{Keep: 1}, false)
	_, verifyErr := keyless.Verify(t.Context(), "", nil)
	for i, err := range []error{restoreErr, beginErr, pruneErr, verifyErr} {
		if !errors.Is(err, ErrNoKey) {
			t.Errorf("operation %d without the key: %v", i, err)
		}
	}
}

func TestHostileManifests(t *testing.T) {
	f := func(want string, change func(*Topic)) {
		t.Helper()
		r := open(t, storetest.New())
		m := write(t, r, 5, map[string]*testLog{"orders": logOf(1)})
		change(m.Topics[0])
		r.putDocument(t.Context(), keyOf(m.ID, manifestSuffix), m, true)
		_, err := r.Choose(t.Context(), Selection{})
		if !errors.Is(err, ErrCorrupt) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	f("illegal character", func(t *Topic) { t.Name = "../../etc" })
	f("cannot be", func(t *Topic) { t.Name = ".." })
	f("internal topic", func(t *Topic) { t.Name = "__cluster_metadata" })
	f("invalid ID", func(t *Topic) { t.ID = "../x" })
	f("not the key", func(t *Topic) { t.Partitions[0].Objects[0].Key = "data/../../secret" })
	f("invalid size", func(t *Topic) { t.Partitions[0].Objects[0].Size = 1 << 40 })
	f("null", func(t *Topic) { t.Partitions[0] = nil })
	f("invalid replicas", func(t *Topic) { t.Partitions[0].Replicas = []int32{1, 1} })
}

func TestBeginLeavesOtherDataAlone(t *testing.T) {
	tier, other := storetest.New(), storetest.New()
	tier.Set("p/gregor-state/owner", []byte("x"))
	write(t, open(t, other), 5, map[string]*testLog{"orders": logOf(1)})
	for want, store := range map[string]*storetest.Store{"is not empty": tier, "backups of cluster": other} {
		before := store.Keys("")
		_, err := open(t, store).Begin(t.Context(), Subject{ClusterID: "mine"}, time.Now())
		if !strings.Contains(fmt.Sprint(err), want) || !cmp.Equal(before, store.Keys("")) {
			t.Errorf("got %v and objects %v, want %q and no change", err, store.Keys(""), want)
		}
	}
}

// Each letter is a backup, from the oldest on: finished (f), unfinished (u), or being deleted (d).
func TestWhichBackupsAreContinued(t *testing.T) {
	f := func(letters string, wantPrevious int64, wantEarlier ...int64) {
		t.Helper()
		store := storetest.New()
		r := open(t, store)
		for i, letter := range letters {
			w := must(r.Begin(t.Context(), Subject{ClusterID: "cluster"}, time.Unix(int64(i), 0)))
			switch letter {
			case 'f':
				must(w.Commit(t.Context(), &Manifest{Time: time.Unix(int64(i), 0)}))
			case 'd':
				store.Set("p/"+keyOf(w.ID, deletingSuffix), nil)
			}
		}
		w, previous := must(r.Begin(t.Context(), Subject{ClusterID: "cluster"}, time.Unix(9, 0))), int64(-1)
		if w.Previous != nil {
			previous = w.Previous.Time.Unix()
		}
		var earlier []int64
		for _, m := range w.Earlier {
			earlier = append(earlier, m.Time.Unix())
		}
		if previous != wantPrevious || !cmp.Equal(earlier, wantEarlier) {
			t.Errorf("%q: got the previous backup %d and the objects of %v, want %d and %v", letters, previous, earlier, wantPrevious, wantEarlier)
		}
	}
	f("", -1)
	f("ff", 1, 1)
	f("uf", 1, 1)
	f("fd", 0, 0)
	f("fuuu", 0, 3, 2, 0)
}

func TestOnlyUsableObjectsAreContinued(t *testing.T) {
	f := func(name string, change func(*storetest.Store, string), keyFiles []string, want string) {
		t.Helper()
		store := storetest.New()
		m := write(t, open(t, store), 5, map[string]*testLog{"t": logOf(1, 2)})
		change(store, "p/"+m.Partition("t", 0).Objects[0].Key)
		w := must(open(t, store, keyFiles...).Begin(t.Context(), Subject{ClusterID: "cluster"}, time.UnixMilli(9)))
		p := w.Earlier[0].Partition("t", 0)
		if got := fmt.Sprintf("objects=%d end=%d warnings=%d", len(p.Objects), p.End, len(w.Warnings)); got != want {
			t.Errorf("%s: got %s, want %s", name, got, want)
		}
	}
	keep := func(*storetest.Store, string) {}
	f("intact", keep, nil, "objects=1 end=2 warnings=0")
	f("missing", func(s *storetest.Store, key string) { s.Remove(key) }, nil, "objects=0 end=0 warnings=1")
	f("wrong size", func(s *storetest.Store, key string) { s.Set(key, []byte("x")) }, nil, "objects=0 end=0 warnings=1")
	f("not encrypted with the current key", keep, []string{newKeyFile(t)}, "objects=0 end=0 warnings=0")
}

func TestListedStates(t *testing.T) {
	f := func(gaps []Gap, lost string, want State) {
		t.Helper()
		store, m := storetest.New(), &Manifest{ClusterID: "cluster", Time: time.UnixMilli(5), Gaps: gaps}
		r := open(t, store)
		must(0, r.Write(t.Context(), m, nil))
		if lost != "" {
			store.Remove("p/" + keyOf(m.ID, lost))
		}
		if got := must(r.List(t.Context()))[0].State; got != want {
			t.Errorf("%d gaps, without %q: got %s, want %s", len(gaps), lost, got, want)
		}
	}
	gaps := []Gap{{What: "the ACLs"}}
	f(nil, "", Complete)
	f(nil, summarySuffix, Complete)
	f(nil, manifestSuffix, Unreadable)
	f(gaps, "", Partial)
	f(gaps, summarySuffix, Partial)
	f(gaps, manifestSuffix, Unreadable)
}

func TestRestoreToTime(t *testing.T) {
	r := open(t, storetest.New())
	write(t, r, 25, map[string]*testLog{"kept": logOf(10, 20), "deleted": logOf(10, 20), "recreated": logOf(10)})
	write(t, r, 55, map[string]*testLog{"kept": logOf(10, 20, 30, 40, 50)})
	f := func(atMs int64, want string) {
		t.Helper()
		s, got := must(r.Choose(t.Context(), Selection{Time: time.UnixMilli(atMs)})), ""
		for _, o := range s.Groups[0].Offsets {
			got += fmt.Sprintf("%s:%d,%d ", o.Topic, s.Partition(o.Topic, 0).End, o.Offset)
		}
		if got != want {
			t.Errorf("at %d: got ends and group offsets %q, want %q", atMs, got, want)
		}
	}
	f(10, "deleted:1,0 kept:1,0 recreated:1,0 ")
	f(35, "deleted:2,2 kept:3,2 recreated:1,1 ")
	f(99, "kept:5,5 ")
}

// The backups are from the times 25 and 55, and share no object. The first one has records of the times 10 and 20.
func TestRestoreToTimeBetweenTwoHistories(t *testing.T) {
	f := func(later *testLog, adjust func(*Topic), want, warning string) {
		t.Helper()
		r := open(t, storetest.New())
		write(t, r, 25, map[string]*testLog{"t": logOf(10, 20)})
		m := &Manifest{ClusterID: "cluster", Time: time.UnixMilli(55), Topics: []*Topic{{Name: "t", Configs: map[string]string{}, Partitions: []*Partition{{}}}}}
		adjust(m.Topics[0])
		if err := r.Write(t.Context(), m, func(string, int32) []byte { return later.bytes }); err != nil {
			t.Fatal(err)
		}
		s := must(r.Choose(t.Context(), Selection{Time: time.UnixMilli(35)}))
		var times []int64
		for b, err := range r.Batches(t.Context(), s.Partition("t", 0), 0) {
			times = append(times, must(b, err).MaxTimestamp())
		}
		warnings := strings.Join(s.Warnings, "; ")
		if fmt.Sprint(times) != want || !strings.Contains(warnings, warning) || warning == "" && warnings != "" {
			t.Errorf("got the timestamps %v and the warnings %q, want %s and %q", times, warnings, want, warning)
		}
	}
	same, recreated := func(*Topic) {}, func(t *Topic) { t.ID = "AQIDBAUGBwgJCgsMDQ4PEA" }
	f(logOf(10, 20, 30, 40), same, "[10 20 30]", "")
	f(logOf(5, 40), recreated, "[10 20]", "has the new topic")
	f(logOf(30, 40), recreated, "[30]", "has the former topic")
	f(logOf(10), same, "[10 20]", "lost or replaced records before")
	f(logOf(10, 40, 50), same, "[10 20]", "lost or replaced records before")
	f(logOf(10, 30, 50), same, "[10 30]", "has the former ones")
	f((&testLog{end: 2}).add(30, nil).add(40, nil), func(t *Topic) { t.Partitions[0].Start = 2 }, "[10 20 30]", "")
}

// The backups are from the times 25 and 55, and the restore is to 35. Topic A has the name t in the first one, and u in the second.
func TestRestoreToTimeAfterRename(t *testing.T) {
	const a, b = "AQIDBAUGBwgJCgsMDQ4PEA", "AgIDBAUGBwgJCgsMDQ4PEA"
	type named struct {
		name, id string
		log      *testLog
	}
	f := func(earlier, later []named, only, want, warning string) {
		t.Helper()
		r := open(t, storetest.New())
		for i, list := range [][]named{append(earlier, named{"t", a, logOf(10, 20)}), append(later, named{"u", a, logOf(10, 20, 30, 40)})} {
			m, logs := &Manifest{ClusterID: "cluster", Time: time.UnixMilli(25 + 30*int64(i)), Groups: []Group{{ID: "g"}}}, map[string][]byte{}
			for _, n := range list {
				m.Topics, logs[n.name] = append(m.Topics, &Topic{Name: n.name, ID: n.id, Configs: map[string]string{}, Partitions: []*Partition{{}}}), n.log.bytes
				m.Groups[0].Offsets = append(m.Groups[0].Offsets, Offset{Topic: n.name, Offset: n.log.end})
			}
			if err := r.Write(t.Context(), m, func(name string, _ int32) []byte { return logs[name] }); err != nil {
				t.Fatal(err)
			}
		}
		s := must(r.Choose(t.Context(), Selection{Time: time.UnixMilli(35), Topics: func(name, _ string) bool { return only == "" || name == only }}))
		var got []string
		for _, o := range s.Groups[0].Offsets {
			got = append(got, fmt.Sprintf("%s=%.2s:%d,%d", o.Topic, s.Topic(o.Topic).ID, s.Partition(o.Topic, 0).End, o.Offset))
		}
		warnings := strings.Join(s.Warnings, "; ")
		if err := s.validate(); err != nil || len(got) != len(s.Topics) || fmt.Sprint(got) != want || !strings.Contains(warnings, warning) {
			t.Errorf("got %v of %d topics (%v) and the warnings %q, want %s and %q", got, len(s.Topics), err, warnings, want, warning)
		}
	}
	f(nil, nil, "", "[t=AQ:3,2]", "renamed to u")
	f(nil, nil, "u", "[u=AQ:3,2]", "has the name u")
	f(nil, []named{{"t", b, logOf(50)}}, "", "[t=AQ:3,2]", "a later topic with the name t is left out")
	f(nil, []named{{"t", b, logOf(50)}}, "t", "[t=AQ:3,2]", "a later topic with the name t is left out")
	f(nil, []named{{"t", b, logOf(33)}}, "", "[t=Ag:1,0 u=AQ:3,2]", "has the name u")
	f([]named{{"u", b, logOf(15)}}, nil, "", "[t=AQ:3,2 u=Ag:1,1]", "topic u ends at")
	f([]named{{"u", b, logOf(15)}}, nil, "u", "[u=AQ:3,2]", "an earlier topic with the name u is left out")
	f([]named{{"u", b, logOf(15)}}, []named{{"t", b, logOf(15)}}, "", "[t=Ag:1,1 u=AQ:3,2]", "has the name t")
}

func TestRestoreToTimeKeepsTransactionsWhole(t *testing.T) {
	for _, step := range []int16{0, 1} { // by which each transaction raises the epoch
		r, a, b := open(t, storetest.New()), new(testLog), new(testLog)
		for i := range int16(3) {
			producer, at := &record.Producer{ID: 7, Epoch: i * step}, 100*int64(i)
			a.add(at+10, producer).commit(at+30, 7, producer.Epoch+step)
			b.add(at+20, producer).commit(at+40, 7, producer.Epoch+step)
		}
		write(t, r, 999, map[string]*testLog{"a": a, "b": b})
		for at := int64(15); at < 300; at += 10 {
			s := must(r.Choose(t.Context(), Selection{Time: time.UnixMilli(at)}))
			want := (at + 60) / 100
			if inA, inB := s.Partition("a", 0).End/2, s.Partition("b", 0).End/2; inA != want || inB != want {
				t.Errorf("step %d, time %d: %d and %d commits, want %d", step, at, inA, inB, want)
			}
		}
	}
}

func TestConsent(t *testing.T) {
	topic := write(t, open(t, storetest.New()), 5, map[string]*testLog{"orders": logOf(1)}).Topics[0]
	topic.Configs = map[string]string{"retention.ms": "7200000", "cleanup.policy": "delete", "min.insync.replicas": "2", "preallocate": "false", "vendor.key": "x"}
	f := func(c Consent, age time.Duration, wantRetention string, wantErr error) {
		t.Helper()
		configs, _ := topic.RestoredConfigs(1)
		list, _ := c.Apply(topic, configs, time.UnixMilli(0).Add(age))
		want := map[string]string{"retention.ms": wantRetention, "retention.bytes": "-1", "cleanup.policy": "delete", "min.insync.replicas": "1"}
		if err := c.Check(list); !errors.Is(err, wantErr) || !cmp.Equal(configs, want) {
			t.Errorf("%+v after %v: got %v and %v", c, age, configs, err)
		}
	}
	f(Consent{}, time.Minute, "7200000", nil)
	f(Consent{}, 90*time.Minute, "7200000", ErrNoConsent)
	f(Consent{AllowExpiry: true}, 90*time.Minute, "7200000", nil)
	f(Consent{KeepAll: true}, 90*time.Minute, "-1", nil)
}
