package archive

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/logmatch"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/storetest"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/testkit/logtest"
)

// Both tails end at offset 10. The first one has a commit marker at offset 5, decided at the times 1 to 2 in producer epoch 1.
func TestAlign(t *testing.T) {
	f := func(unique bool, other Timed, want int64) {
		t.Helper()
		a, b := &Tail{End: 10, Fragments: []Timed{{Fragment{Epoch: 1, Marker: 5, Unique: unique}, 1, 2}}}, &Tail{End: 10, Fragments: []Timed{other}}
		Align([]*Tail{a, b})
		if a.End != want || b.End != 10 {
			t.Errorf("unique %t, with %+v: got the ends %d and %d, want %d and 10", unique, other, a.End, b.End, want)
		}
	}
	f(false, Timed{Fragment{Epoch: 1, Marker: 9}, 1, 2}, 10)
	f(false, Timed{Fragment{Epoch: 1, Marker: 0}, 1, 2}, 10)
	f(false, Timed{Fragment{Epoch: 1, Marker: 10}, 2, 3}, 5)
	f(false, Timed{Fragment{Epoch: 1, Marker: -1}, 2, 3}, 5)
	f(false, Timed{Fragment{Epoch: 1, Marker: 10}, 3, 3}, 10)
	f(true, Timed{Fragment{Epoch: 1, Marker: 10}, 3, 3}, 5)
	f(true, Timed{Fragment{Epoch: 2, Marker: 10}, 1, 2}, 10)
	f(false, Timed{Fragment{Epoch: 0, Marker: 10}, 3, 3}, 5)
	f(false, Timed{Fragment{ProducerID: 8, Epoch: 1, Marker: 10}, 1, 2}, 10)
}

func TestAbortMarkers(t *testing.T) {
	l := logOf(1).add(2, &record.Producer{ID: 7}).add(3, &record.Producer{ID: 9, Epoch: 4}).add(4, &record.Producer{ID: 8}).commit(5, 7, 0)
	var all Transactions
	for b, err := range record.Batches(l.add(6, &record.Producer{ID: 9, Epoch: 4}).bytes) {
		all.Add(must(b, err))
	}
	got := ""
	for _, m := range all.AbortMarkers(6, 0) {
		got += fmt.Sprintf("%d:%d/%d ", m.BaseOffset, m.ProducerID, m.ProducerEpoch)
	}
	if want := "6:9/4 7:8/0 "; got != want {
		t.Errorf("got the offsets, producers and epochs %q, want %q", got, want)
	}
}

// wantSnapshot restores to a time, and checks the offsets of the first partitions. An empty warning stands for none.
func wantSnapshot(t *testing.T, r *Repository, atMs int64, want, warning string) {
	t.Helper()
	s := must(r.Choose(t.Context(), Selection{Time: time.UnixMilli(atMs)}))
	var got []string
	for _, topic := range s.Topics {
		got = append(got, fmt.Sprintf("%d..%d", topic.Partitions[0].Start, topic.Partitions[0].End))
	}
	if strings.Join(got, " ") != want || len(s.Warnings) != min(len(warning), 1) || !strings.Contains(fmt.Sprint(s.Warnings), warning) {
		t.Errorf("at %d: got %v and the warnings %q, want %s and %q", atMs, got, s.Warnings, want, warning)
	}
}

func TestRewindMatchesTransactions(t *testing.T) {
	const at, guessed = 50_000, "matched by their timestamps"
	// transactions returns a log in which producer 7 has a record with the timestamp 1 before each marker.
	transactions := func(step int16, markers ...int64) *testLog {
		l := new(testLog)
		for i, marker := range markers {
			l.add(1, &record.Producer{ID: 7, Epoch: int16(i) * step}).commit(marker, 7, int16(i+1)*step)
		}
		return l
	}
	f := func(a, b *testLog, want, warning string) {
		t.Helper()
		r := open(t, storetest.New())
		m := &Manifest{Time: time.UnixMilli(2 * at), Topics: []*Topic{{Name: "a", Partitions: []*Partition{{}}}, {Name: "b", Partitions: []*Partition{{}}}}}
		must(0, r.Write(t.Context(), m, func(name string, _ int32) []byte { return map[string]*testLog{"a": a, "b": b}[name].bytes }))
		wantSnapshot(t, r, at, want, warning)
	}
	f(transactions(0, at), transactions(0, at), "0..2 0..2", "")
	f(transactions(0, at), transactions(0, at+1), "0..1 0..1", guessed)
	f(transactions(1, at), transactions(1, at+1), "0..1 0..1", "")
	f(transactions(1, 2), transactions(1, at+1), "0..1 0..1", "")
	f(transactions(0, at, at+1), logOf(1), "0..3 0..1", "")
	f(transactions(0, at-guessMaxMs), transactions(0, at+1), "0..1 0..1", guessed)
	f(transactions(0, at-guessMaxMs-1), transactions(0, at+1), "0..2 0..1", guessed)
}

// The first backup is from the time 25, and has the offsets 0 and 1 of the times 10 and 20. The second one is from the time 55.
func TestRewindBetweenBackups(t *testing.T) {
	f := func(policy string, start int64, times []int64, atMs int64, want, warning string) {
		t.Helper()
		r, later := open(t, storetest.New()), &testLog{end: start}
		for _, timestamp := range times {
			later.add(timestamp, nil)
		}
		for i, l := range []*testLog{logOf(10, 20), later} {
			topic := &Topic{Name: "t", Configs: map[string]string{"cleanup.policy": policy}, Partitions: []*Partition{{Start: int64(i) * start}}}
			m := &Manifest{ClusterID: "cluster", Time: time.UnixMilli(25 + 30*int64(i)), Topics: []*Topic{topic}}
			if err := r.Write(t.Context(), m, func(string, int32) []byte { return l.bytes }); err != nil {
				t.Fatal(err)
			}
		}
		wantSnapshot(t, r, atMs, want, warning)
	}
	f("delete", 0, []int64{10, 20, 30, 40}, 29, "0..2", "")
	f("delete", 0, []int64{10, 20, 30, 40}, 30, "0..3", "")
	f("delete", 0, []int64{10, 20, 30, 40}, 55, "0..4", "")
	f("delete", 0, []int64{10, 20, 30, 40}, 56, "0..4", "before the requested time")
	f("delete", 0, []int64{10, 20}, 35, "0..2", "")
	f("delete", 0, []int64{10, 25, 40}, 35, "0..2", "it lost or replaced records")
	f("delete", 0, []int64{10, 26}, 35, "0..2", "has the former ones")
	f("delete", 0, []int64{35}, 35, "0..1", "has the former ones")
	f("delete", 2, []int64{30}, 35, "0..3", "")
	f("delete", 3, []int64{35}, 35, "0..4", "lacks the offsets 2 to 2")
	f("delete", 3, []int64{36}, 35, "0..2", "its later records were deleted")
	f("delete", 3, nil, 35, "0..2", "its later records were deleted")
	f("compact", 0, []int64{10, 20, 30}, 35, "0..3", "")
	f("compact", 0, []int64{10, 21, 30}, 35, "0..3", "has the former ones")
	f("compact", 0, []int64{10, 20, 40}, 35, "0..2", "")
	f("compact", 2, []int64{30}, 35, "0..3", "")
}

// Each object has two offsets. The earlier backup has the offsets 0 to 3, and the later one shares those objects that it still needs.
func TestRewindRestoresTheEarlierLogStart(t *testing.T) {
	objects := []Object{{Key: "a", Last: 1}, {Key: "b", First: 2, Last: 3}, {Key: "c", First: 4, Last: 5}}
	for start := range int64(4) {
		old := &Topic{Name: "t", Partitions: []*Partition{{End: 4, Objects: objects[:2]}}}
		p := &Partition{Start: start, End: 6, Objects: objects[start/2:]}
		s := &Snapshot{Topics: []*Topic{{Name: "t", Partitions: []*Partition{p}}}}
		must(0, open(t, storetest.New()).joinPartition(t.Context(), s, interval{earlier: new(Manifest)}, old, 0))
		if p.Start != 0 || p.End != 6 || !slices.EqualFunc(p.Objects, objects, func(a, b Object) bool { return a.Key == b.Key }) || s.Warnings != nil {
			t.Errorf("deleted below %d: got %+v and the warnings %q, want the whole log and none", start, p, s.Warnings)
		}
	}
}

func TestClampGroups(t *testing.T) {
	for offset, want := range map[int64]string{-1: "[] 0", 0: "[2] 1", 2: "[2] 0", 5: "[5] 0", 6: "[5] 1"} {
		s := &Snapshot{Topics: []*Topic{{Name: "t", Partitions: []*Partition{{Start: 2, End: 5}}}}}
		s.Groups = []Group{{Offsets: []Offset{{Topic: "t", Offset: offset}, {Topic: "t", Partition: 1}, {Topic: "t", Partition: -1}, {Topic: "u"}}}}
		s.clampGroups()
		var kept []int64
		for _, g := range s.Groups {
			for _, o := range g.Offsets {
				kept = append(kept, o.Offset)
			}
		}
		if got := fmt.Sprint(kept, len(s.Moved)); got != want {
			t.Errorf("offset %d: got the offsets and moves %s, want %s", offset, got, want)
		}
	}
}

func TestTailKeepsTheLastTransactions(t *testing.T) {
	l, r := new(testLog), open(t, storetest.New())
	for range 7 {
		l.add(1, &record.Producer{ID: 7}).commit(1, 7, 0)
	}
	p := write(t, r, 5, map[string]*testLog{"t": l}).Topics[0].Partitions[0]
	for end, want := range map[int64]string{1: "[1] false", 8: "[1 3 5 7 9] false", 9: "[1 3 5 7 9] false", 10: "[5 7 9 11] true"} {
		p.End, p.backupEnd = end, l.end
		tail := must(r.tailOf(t.Context(), p, 2))
		var markers []int64
		for _, f := range tail.Fragments {
			markers = append(markers, f.Marker)
		}
		if got := fmt.Sprint(markers, tail.truncated); got != want {
			t.Errorf("end %d: got the markers %s, want %s", end, got, want)
		}
	}
}

// The backups a and b are from the times 10 and 20, and c is unfinished.
func TestWhichBackupIsRestored(t *testing.T) {
	r := open(t, storetest.New())
	ids := map[string]string{"a": write(t, r, 10, nil).ID, "b": write(t, r, 20, nil).ID, "d": newID(time.Now())}
	ids["c"] = must(r.Begin(t.Context(), Subject{ClusterID: "cluster"}, time.UnixMilli(30))).ID
	f := func(s Selection, want string) {
		t.Helper()
		s.Backup = ids[s.Backup]
		c, err := r.choose(t.Context(), s)
		if err == nil && c.backup.ID != ids[want] || err != nil && (ids[want] != "" || !strings.Contains(err.Error(), want)) {
			t.Errorf("%+v: got %+v, %v; want %s", s, c.backup, err, want)
		}
	}
	f(Selection{}, "b")
	f(Selection{Time: time.UnixMilli(10)}, "a")
	f(Selection{Time: time.UnixMilli(11)}, "b")
	f(Selection{Time: time.UnixMilli(21)}, "b")
	f(Selection{Backup: "a", Time: time.UnixMilli(21)}, "a")
	f(Selection{Backup: "c"}, "is unfinished")
	f(Selection{Backup: "d"}, "has no backup")
	r = open(t, storetest.New())
	f(Selection{}, "has no finished backup")
}

func TestRestoreWarnsOfSelectedGaps(t *testing.T) {
	r := open(t, storetest.New())
	m := &Manifest{ClusterID: "cluster", Time: time.UnixMilli(5), Gaps: []Gap{{What: "ACLs"}, {Topic: "a", What: "a"}, {Topic: "b", What: "b"}}}
	if err := r.Write(t.Context(), m, nil); err != nil {
		t.Fatal(err)
	}
	s := must(r.Choose(t.Context(), Selection{Topics: func(name, _ string) bool { return name == "a" }}))
	if want := []string{"the backup lacks ACLs: ", "the backup lacks a: "}; !slices.Equal(s.Warnings, want) {
		t.Errorf("got %q, want %q", s.Warnings, want)
	}
}

func TestRestoreAgreesOnHistories(t *testing.T) {
	for _, h := range logtest.Histories() {
		r := open(t, storetest.New())
		was := write(t, r, 1000, map[string]*testLog{"t": {h.Earlier, 2}}).Partition("t", 0)
		p := write(t, r, 2000, map[string]*testLog{"t": {h.Later, 2}}).Partition("t", 0)
		if got := must(r.differ(t.Context(), was, p, h.Compacted)); got != (h.Want == logmatch.Different) {
			t.Errorf("%s: differ: %t", h.Name, got)
		}
	}
}
