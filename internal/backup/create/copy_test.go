package create

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/backup/archive"
	"github.com/gregor-kafka/gregor/internal/source"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

// layout describes the offsets and objects of a partition. The objects of an earlier backup are in parentheses.
func layout(p *partition) string {
	text := fmt.Sprintf("%d..%d:", p.log.Start, p.log.End)
	for _, o := range p.log.Objects {
		text += fmt.Sprintf(map[bool]string{true: " (%d-%d)", false: " %d-%d"}[o.Key == "earlier"], o.First, o.Last)
	}
	for _, lost := range p.lost {
		text += fmt.Sprint(" lost", lost)
	}
	return text
}

// See leaderOf for the notation of the logs.
func TestWhatIsCopied(t *testing.T) {
	f := func(earlier, now string, end int64, want string) {
		t.Helper()
		p := copied(t, earlier)
		err := newFetcher(t, leaderOf(now)).copy(t.Context(), p, end)
		wantPrinted(t, fmt.Sprint(layout(p), " ", err), want+" <nil>")
	}
	f("", "abc", 2, "0..2: 0-1")
	f("", "--c", 3, "2..3: 2-2")
	f("", "a..d", 3, "0..1: 0-0")
	f("", "a..d", 4, "0..4: 0-3")
	f("ab", "ab", 2, "0..2: (0-0) (1-1)")
	f("ab", "abcd", 4, "0..4: (0-0) (1-1) 2-3")
	f("ab", "-bc", 3, "1..3: (1-1) 2-2")
	f("ab", "--c", 3, "2..3: 2-2")
	f("ab", "?bc", 3, "0..3: (0-0) (1-1) 2-2") // the backup has the last copy of offset 0
	f("ab", "??c", 3, "2..3: 2-2")
	f("-b", "abc", 3, "0..3: 0-2")
	f("ab", "axc", 3, "0..3: 0-2")
	f("ab", "a", 1, "0..1: 0-0")
	f("abc", "a", 1, "0..1: 0-0")
	f("ab", "ab.d", 4, "0..4: 0-3") // offset 2 may have been a tombstone
	f("", "a!!!ef", 6, "0..6: 0-0 4-5 lost[1 3]")
	f("", "a!c!", 4, "0..3: 0-0 2-2 lost[1 1] lost[3 3]")
}

func TestGapsWithinTombstoneRetention(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		for age, want := range map[time.Duration]string{time.Hour - 1: "0..3: (0-0) 2-2", time.Hour: "0..3: 0-2"} {
			p := copied(t, "a")
			p.tombstonesKept, p.readAt = time.Hour, time.Now().Add(-age)
			wantPrinted(t, newFetcher(t, leaderOf("a.c")).copy(t.Context(), p, 3), "<nil>")
			wantPrinted(t, layout(p), want)
			wantPrinted(t, p.sawGaps, "true")
		}
	})
}

func TestLogChangesDuringCopy(t *testing.T) {
	f := func(change func(*fakeLeader), want string) {
		t.Helper()
		l, p := leaderOf("abcd"), copied(t, "")
		l.onFetch = func(offset int64) {
			if offset == 2 {
				change(l)
			}
		}
		err := newFetcher(t, l).copy(t.Context(), p, 4)
		wantPrinted(t, fmt.Sprint(layout(p), " ", err), want)
	}
	f(func(l *fakeLeader) { l.start = 3 }, "3..4: 3-3 <nil>")
	f(func(l *fakeLeader) { l.end = 1 }, "0..2: 0-1 the log was truncated during the backup")
	f(func(l *fakeLeader) { l.end = 2 }, "0..2: 0-1 the broker returns no records at offset 2, and has the high watermark 2")
	f(func(l *fakeLeader) { // this batch overlaps the previous one
		b := record.NewBuilder(record.BuilderOptions{BaseOffset: 1})
		b.Append(record.Record{Offset: 1})
		b.Append(record.Record{Offset: 2})
		l.batches[2] = b.Build()
	}, "0..0: the log keeps changing while it is read")
}

func TestVerified(t *testing.T) {
	f := func(offset int64, want string, batches ...record.Batch) {
		t.Helper()
		set, err := verified(slices.Concat(batches...), offset)
		var got []int64
		for b := range record.Batches(set) {
			got = append(got, b.BaseOffset())
		}
		wantPrinted(t, fmt.Sprint(got, isCorruption(err)), want)
	}
	a, b, flipped := batchOf(0, 'a'), batchOf(1, 'b'), batchOf(1, 'b')
	flipped[len(flipped)-2]++
	f(0, "[0 1] false", a, b)
	f(1, "[1] false", a, b)
	f(2, "[] false", a, b)
	f(0, "[0] false", a, flipped)
	f(1, "[] true", a, flipped)
	f(0, "[0 1] false", a, b, b)
}

func TestEarlierObjects(t *testing.T) {
	f := func(want string, earlier ...archive.Partition) {
		t.Helper()
		r := new(run)
		for _, p := range earlier {
			r.earlier = append(r.earlier, manifestWith(p).Index())
		}
		wantPrinted(t, layout(r.newPartition(&topicCopy{Name: "t"}, 0)), want)
		wantPrinted(t, layout(r.newPartition(&topicCopy{Name: "t"}, 1)), "0..0:")
	}
	three := copied(t, "abc").log
	lost := three
	lost.FirstLost = new(int64(1))
	f("0..0:")
	f("0..1: (0-0)", copied(t, "a").log, three)
	f("0..3: (0-0) (1-1) (2-2)", archive.Partition{}, three)
	f("0..1: (0-0)", lost)

	for policy, want := range map[string]string{"": "true", "compact,delete": "true", "delete": "false"} {
		of := &topicCopy{}
		if policy != "" {
			of.Configs = map[string]string{"cleanup.policy": policy}
		}
		wantPrinted(t, new(run).newPartition(of, 0).compacted, want)
	}
}

func TestSelects(t *testing.T) {
	names := []string{"a1", "a2", "b", topic.ConsumerOffsets, topic.ClusterMetadata}
	f := func(topics, exclude, want string) {
		t.Helper()
		o := Options{Topics: strings.Fields(topics), Exclude: strings.Fields(exclude)}
		wantPrinted(t, slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !o.selects(name) }), want)
	}
	f("", "", "[a1 a2 b]")
	f("*", "a*", "[b]")
	f("a*", "a2", "[a1]")
}

func TestCheckExists(t *testing.T) {
	f := func(ours uuid.UUID, found *source.Topic, want error) {
		t.Helper()
		p := &partition{id: topic.Partition{Topic: "t"}, topicID: ours}
		wantPrinted(t, p.checkExists(&source.Metadata{Topics: map[string]*source.Topic{"t": found}}), fmt.Sprint(want))
	}
	a, b, one := uuid.UUID{0: 1}, uuid.UUID{0: 2}, make([]source.Partition, 1)
	f(a, &source.Topic{ID: a, Partitions: one}, nil)
	f(uuid.UUID{}, &source.Topic{ID: b, Partitions: one}, nil)
	f(a, &source.Topic{Err: source.ErrDenied}, nil)
	f(a, &source.Topic{ID: b, Partitions: one}, errDeleted)
	f(a, &source.Topic{ID: a}, errDeleted)
	f(a, nil, errDeleted)
}

// The partition has been copied from offset 2 to before offset 5.
func TestManifestEnds(t *testing.T) {
	f := func(cut int64, err error, want string) {
		t.Helper()
		p := &partition{id: topic.Partition{Topic: "t"}, err: err, log: archive.Partition{Start: 2, End: 5, Replicas: []int32{0, -1, source.UnknownBroker}}}
		r := &run{topics: map[string]*topicCopy{"t": {Topic: archive.Topic{Name: "t"}, partitions: []*partition{p}}, "unreadable": {}}}
		r.metadata = &source.Metadata{Brokers: map[int32]string{3: "", source.ReadOnlyBroker: ""}, Topics: map[string]*source.Topic{topic.ConsumerOffsets: {}}}
		m := r.manifest(offsets{p: cut})
		wantPrinted(t, fmt.Sprint(m.Topics[0].Partitions[0].End, len(m.Gaps)), want)
		wantPrinted(t, fmt.Sprint(len(m.Topics), m.Brokers, m.InternalPartitions), "1 [0 3] map[]")
	}
	f(7, nil, "7 0")
	f(4, nil, "4 0")
	f(1, nil, "2 0")
	f(7, errDeleted, "5 1")
	f(4, errDeleted, "4 1")
}

func TestRetry(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := &run{Patience: time.Second}
		for _, err := range []error{nil, source.ErrDenied, source.ErrNoAuthorizer, source.ErrCannotList, errOtherCluster, errDeleted} {
			began := time.Now()
			wantPrinted(t, r.retry(t.Context(), func() error { return err }), fmt.Sprint(err))
			wantPrinted(t, time.Since(began) > r.Patience, fmt.Sprint(err == errDeleted))
		}
	})
}

func TestGivesUpEarly(t *testing.T) {
	f := func(err error, attempt int, hasLeader, impatient bool, want string) {
		t.Helper()
		r := new(run)
		r.impatient.Store(impatient)
		wantPrinted(t, r.givesUpEarly(err, attempt, hasLeader), want)
	}
	f(source.ErrDenied, 1, true, false, "true")
	f(errDeleted, 3, false, true, "false")
	f(errDeleted, 4, true, false, "true")
	f(errNoPrefix, 4, false, true, "true")
	f(errNoPrefix, 4, true, true, "false")
	f(errNoPrefix, 4, false, false, "false")
}

func TestCorruptRangesAreLimited(t *testing.T) {
	for ranges, want := range map[int]string{lostMax: "<nil>", lostMax + 1: "the log has too many corrupt ranges"} {
		l := leaderOf(strings.Repeat("a!", ranges))
		wantPrinted(t, newFetcher(t, l).copy(t.Context(), copied(t, ""), l.end), want)
	}
}
