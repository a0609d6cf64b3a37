package faultdir

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/offline/check"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

var (
	untouched = topic.Partition{Topic: "a"}
	touched   = topic.Partition{Topic: "b"}
)

// someReading returns two partitions with ten records each. Offset 5 is an aborted record, and 6 is its marker. In
// someScope, the fault has changed the batch with offsets 7 and 8 of one partition.
func someReading() *Reading {
	r := &Reading{ClusterID: "c", Partitions: map[topic.Partition]*PartitionReading{}, Groups: map[string]map[topic.Partition]string{"g": {untouched: "4"}}}
	for _, id := range []topic.Partition{untouched, touched} {
		p := &PartitionReading{Start: 0, End: 10, LastStable: 10, Times: map[int64]ListedOffset{7: {7, 7}}, Epochs: map[int32]EpochEnd{0: {0, 10}}}
		for i := range int64(10) {
			rec := Record{Offset: i, Timestamp: i, Digest: uint64(i), Producer: -1, Control: -1}
			switch i {
			case 5:
				rec.Producer = 1
			case 6:
				rec.Producer, rec.Control = 1, 0
			default:
				p.Committed = append(p.Committed, rec)
			}
			p.Uncommitted = append(p.Uncommitted, rec)
		}
		r.Partitions[id] = p
	}
	return r
}

func someScope() *Scope {
	return &Scope{Kind: LogFile, Touched: map[topic.Partition]bool{touched: true}, Lost: map[topic.Partition]offsetRanges{touched: {{7, 9}}}, MinEnd: map[topic.Partition]int64{touched: 10}}
}

func without(list []Record, offset int64) []Record {
	return slices.DeleteFunc(slices.Clone(list), func(r Record) bool { return r.Offset == offset })
}

// The checker reports every forbidden difference, and no allowed one.
func TestCheckerReading(t *testing.T) {
	f := func(what string, id topic.Partition, sabotage func(r *Reading, p *PartitionReading), want ...Rule) {
		t.Helper()
		got := someReading()
		sabotage(got, got.Partitions[id])
		c := newChecker(someScope(), someReading())
		c.checkReading(got)
		if !slices.Equal(c.rules(), want) {
			t.Errorf("%s: %v, want %v", what, c.list, want)
		}
	}
	both := func(offset int64) func(*Reading, *PartitionReading) {
		return func(_ *Reading, p *PartitionReading) {
			p.Uncommitted, p.Committed = without(p.Uncommitted, offset), without(p.Committed, offset)
		}
	}
	f("nothing", touched, func(*Reading, *PartitionReading) {})
	f("a record of the touched batch", touched, both(7))
	f("the record after it", touched, both(9), Lost)
	f("a record of another partition", untouched, both(7), Lost)
	f("a record missing only for read_committed consumers", touched, func(_ *Reading, p *PartitionReading) { p.Committed = without(p.Committed, 4) }, Lost)
	f("another value", touched, func(_ *Reading, p *PartitionReading) { p.Uncommitted[8].Digest++ }, Wrong)
	f("a record where none was", untouched, func(_ *Reading, p *PartitionReading) {
		p.Uncommitted = append(p.Uncommitted, Record{Offset: 10, Producer: -1, Control: -1})
	}, Wrong)
	f("records out of order", untouched, func(_ *Reading, p *PartitionReading) { slices.Reverse(p.Uncommitted) }, Wrong)
	f("an aborted record", touched, func(_ *Reading, p *PartitionReading) { p.Committed = slices.Insert(p.Committed, 5, p.Uncommitted[5]) }, Aborted)
	f("a shorter log", touched, func(_ *Reading, p *PartitionReading) { p.End, p.LastStable = 9, 9 }, Reused)
	f("a longer log", untouched, func(_ *Reading, p *PartitionReading) { p.End = 11 }, OtherResponse)
	f("a later start over lost records only", touched, func(_ *Reading, p *PartitionReading) { p.Start = 1 })
	f("a later start elsewhere", untouched, func(_ *Reading, p *PartitionReading) { p.Start = 1 }, Lost)
	f("an open transaction", touched, func(_ *Reading, p *PartitionReading) { p.LastStable = 5 }, OtherResponse)
	f("the time of a lost record", touched, func(_ *Reading, p *PartitionReading) { p.Times[7] = ListedOffset{9, 9} })
	f("another time", untouched, func(_ *Reading, p *PartitionReading) { p.Times[7] = ListedOffset{9, 9} }, OtherResponse)
	f("another epoch", untouched, func(_ *Reading, p *PartitionReading) { p.Epochs[0] = EpochEnd{-1, -1} }, OtherResponse)
	f("another committed offset", untouched, func(r *Reading, _ *PartitionReading) { r.Groups["g"][untouched] = "3" }, OtherResponse)
	f("an unknown group", untouched, func(r *Reading, _ *PartitionReading) { r.Groups["h"] = nil }, OtherResponse)
	f("an error", untouched, func(_ *Reading, p *PartitionReading) { p.Err = "KAFKA_STORAGE_ERROR" }, Unavailable)
	f("an error while reading", untouched, func(_ *Reading, p *PartitionReading) { p.Errors = append(p.Errors, FetchError{4, "CORRUPT_MESSAGE"}) }, Unavailable)
	f("no partition", untouched, func(r *Reading, _ *PartitionReading) { delete(r.Partitions, untouched) }, Unavailable)
	f("an unknown partition", untouched, func(r *Reading, _ *PartitionReading) {
		r.Partitions[topic.Partition{Topic: "c"}] = &PartitionReading{}
	}, Wrong)
}

// A deleted group may reappear only if the fault has changed the partition that held its tombstone.
func TestCheckerReappearingGroups(t *testing.T) {
	baseline, got := someReading(), someReading()
	for _, r := range []*Reading{baseline, got} {
		for p := range int32(2) {
			r.Partitions[topic.Partition{Topic: topic.ConsumerOffsets, Partition: p}] = &PartitionReading{}
		}
	}
	got.Groups["h"] = map[topic.Partition]string{touched: "3"}
	for p := range int32(2) {
		s := someScope()
		s.Touched[topic.Partition{Topic: topic.ConsumerOffsets, Partition: p}] = true
		c := newChecker(s, baseline)
		c.groups(got)
		if allowed := p == coordinatorOf("h", baseline).Partition; allowed != (len(c.list) == 0) || len(c.noticed) == 0 {
			t.Errorf("partition %d is touched: %v, noted %v; group h is of %v", p, c.list, c.noticed, coordinatorOf("h", baseline))
		}
	}
}

func TestCheckerAppends(t *testing.T) {
	f := func(what string, offset int64, want ...Rule) {
		t.Helper()
		c := newChecker(someScope(), someReading())
		c.checkAppends(someReading(), map[topic.Partition]Record{touched: {Offset: offset}})
		if !slices.Equal(c.rules(), want) {
			t.Errorf("%s: %v, want %v", what, c.list, want)
		}
	}
	f("at the end", 10)
	f("at an old offset", 9, Reused)
	f("after a gap", 11, Wrong)
	f("rejected", -1-56, Unavailable)
}

func TestCheckerRestart(t *testing.T) {
	added := map[topic.Partition]Record{untouched: {Offset: 10, Digest: 99, Producer: -1, Control: -1}}
	f := func(what string, sabotage func(*PartitionReading), want ...Rule) {
		t.Helper()
		got := someReading()
		p := got.Partitions[untouched]
		p.Uncommitted, p.Committed = append(p.Uncommitted, added[untouched]), append(p.Committed, added[untouched])
		p.End, p.LastStable = 11, 11
		sabotage(p)
		c := newChecker(someScope(), someReading())
		c.checkRestart("kill", &Tree{}, someReading(), got, added)
		if !slices.Equal(c.rules(), want) {
			t.Errorf("%s: %v, want %v", what, c.list, want)
		}
	}
	f("nothing", func(*PartitionReading) {})
	f("the new record is gone", func(p *PartitionReading) { p.Uncommitted = without(p.Uncommitted, 10) }, Changed)
	f("an aborted record", func(p *PartitionReading) { p.Committed = slices.Insert(p.Committed, 5, p.Uncommitted[5]) }, Changed)
	f("another end", func(p *PartitionReading) { p.End++ }, Changed)
}

func TestCheckerStartupErrors(t *testing.T) {
	f := func(what string, kind FileKind, err error, want ...Rule) {
		t.Helper()
		r := &Result{Fault: Fault{Path: "d/meta.properties"}, Scope: &Scope{Kind: kind, MayFailStartup: kind.identity()}}
		c := newChecker(r.Scope, someReading())
		(&Fixture{}).checkStartupError(c, r, err)
		if !slices.Equal(c.rules(), want) {
			t.Errorf("%s: %v, want %v", what, c.list, want)
		}
	}
	f("named", MetaProperties, errors.New("d/meta.properties: corrupt"))
	f("not named", MetaProperties, errors.New("corrupt"), Unnamed)
	f("a partition's file", LogFile, errors.New("d/meta.properties: corrupt"), StartupFailed)
	f("a hang", MetaProperties, errHangs, Hangs)
}

// A .log file from another partition justifies two things only: its records, and that one of its open transactions
// holds back the last stable offset.
func TestCheckerForeignFiles(t *testing.T) {
	f := func(what string, foreign bool, sabotage func(*PartitionReading), want ...Rule) {
		t.Helper()
		got, scope := someReading(), someScope()
		scope.Foreign = map[topic.Partition]bool{touched: foreign}
		sabotage(got.Partitions[touched])
		c := newChecker(scope, someReading())
		c.checkReading(got)
		if !slices.Equal(c.rules(), want) {
			t.Errorf("%s: %v, want %v", what, c.list, want)
		}
		if excused := !slices.Contains(want, OtherResponse); c.heldBack != excused {
			t.Errorf("%s: counted as held back: %v", what, c.heldBack)
		}
	}
	// open replaces the records 7 and 8 with those of a producer, and limits read_committed consumers to the records
	// before lastStable.
	open := func(producer int64, lastStable int64) func(*PartitionReading) {
		return func(p *PartitionReading) {
			for i := 7; i <= 8; i++ {
				p.Uncommitted[i].Digest, p.Uncommitted[i].Producer = 70, producer
			}
			p.LastStable = lastStable
			p.Committed = slices.DeleteFunc(p.Committed, func(r Record) bool { return r.Offset >= lastStable })
		}
	}
	and := func(changes ...func(*PartitionReading)) func(*PartitionReading) {
		return func(p *PartitionReading) {
			for _, c := range changes {
				c(p)
			}
		}
	}
	f("open", true, open(9, 7))
	f("open, but no file is foreign", false, open(9, 7), OtherResponse, Wrong, Lost)
	f("no transaction", true, open(-1, 7), OtherResponse, Lost)
	f("ended", true, and(open(9, 7), func(p *PartitionReading) { p.Uncommitted[9].Producer, p.Uncommitted[9].Control = 9, 1 }), OtherResponse, Lost)
	f("another producer's transaction has ended", true, and(open(9, 7), func(p *PartitionReading) { p.Uncommitted[9].Producer, p.Uncommitted[9].Control = 8, 1 }))
	f("held back at a foreign marker", true, and(open(9, 7), func(p *PartitionReading) { p.Uncommitted[7].Control = 1 }), OtherResponse, Lost)
	f("held back before it", true, open(9, 4), OtherResponse, Lost)
	f("at its own aborted record", true, open(9, 5), OtherResponse, Lost)
	f("held back at a missing record", true, and(open(9, 7), func(p *PartitionReading) { p.Uncommitted = without(p.Uncommitted, 7) }), OtherResponse, Lost)
	f("an earlier record is missing", true, and(open(9, 7), func(p *PartitionReading) { p.Committed = without(p.Committed, 3) }), Lost)
}

// Without a fault there are no violations, and the fixtures contain batches of idempotent producers.
func TestFixturesWithoutFault(t *testing.T) {
	resent := 0
	for _, s := range fixtures(t) {
		r, err := s.Run()
		if err != nil {
			t.Fatal(err)
		}
		for _, o := range append(r.Violations, s.alarms...) {
			if o.Rule != Repeated { // the producers of old directories expire
				t.Errorf("%s: %v", s.Name, o)
			}
		}
		if !strings.Contains(s.Name, "torn") {
			for f := range s.findings {
				if strings.HasPrefix(f, string(check.Damage)) {
					t.Errorf("%s: %s", s.Name, f)
				}
			}
		}
		resent += len(s.resent)
	}
	if resent == 0 {
		t.Errorf("%d batches of idempotent producers, want some", resent)
	}
}

// Committed records that an open transaction has hidden from read_committed consumers may appear once it has ended.
func TestCheckerAboveLastStable(t *testing.T) {
	baseline := someReading().Partitions[touched]
	baseline.LastStable = 4
	baseline.Committed = baseline.Committed[:4]
	for offset, want := range map[int64]bool{3: false, 4: true, 5: false, 9: true} {
		if got := baseline.commits(byOffset(baseline.Uncommitted)[offset]); got != want {
			t.Errorf("offset %d: %v, want %v", offset, got, want)
		}
	}
	var offsets []int64
	for _, r := range baseline.toBeCommitted() {
		offsets = append(offsets, r.Offset)
	}
	if want := []int64{0, 1, 2, 3, 4, 7, 8, 9}; !slices.Equal(offsets, want) {
		t.Errorf("to be committed: %v, want %v", offsets, want)
	}
	baseline.Uncommitted[6].Control = 1
	if !baseline.commits(baseline.Uncommitted[5]) {
		t.Error("offset 5 is committed at 6")
	}
}
