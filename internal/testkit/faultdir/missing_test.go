package faultdir

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/offline/repair"
	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// syncedFixtures returns a plain and a compacted log whose segments are all below the checkpointed recovery point,
// after a clean shutdown and after a kill.
func syncedFixtures(t *testing.T) []*Fixture {
	w := &writer{t: t, dirs: []string{"data"}, now: time.Now().Add(-time.Hour).UnixMilli()}
	w.fs = w.mem(created(t, w.dirs, map[string]int32{"plain": 1, "compacted": 1}, ownTopics, 0))
	w.plain(w.log("plain", 0), record.None, 60)
	w.plain(w.log("compacted", 0), record.None, 60)
	written, err := ReadTree(w.fs, w.dirs...)
	w.must(err)
	clean := served(t, written, w.dirs...)
	b, err := start(w.mem(clean), w.dirs, nil, stepTimeout)
	w.must(err)
	killed, err := b.tree()
	w.must(err)
	w.must(b.stop(stepTimeout))
	return []*Fixture{{Name: "clean", Dirs: w.dirs, Tree: clean}, {Name: "killed", Dirs: w.dirs, Tree: killed}}
}

// The broker, gregor check and gregor repair all report each kind of missing segment, the latter two with its offsets.
func TestMissingSegmentsAreReported(t *testing.T) {
	for _, s := range syncedFixtures(t) {
		if err := s.Prepare(); err != nil {
			t.Fatal(err)
		}
		for _, topic := range []string{"plain", "compacted"} {
			logs := s.Tree.logsIn("data/" + topic + "-0")
			f := func(name string, fault Fault, first, end int64) {
				t.Run(s.Name+"/"+topic+"/"+name, func(t *testing.T) { wantReported(t, s, fault, first, end) })
			}
			base := func(i int) int64 { return offsetIn(logs[i]) }
			cut := spansOf(s.Tree.Files[logs[1]].Data, base(1))[2]
			f("first segment", Fault{Kind: Vanished, Path: logs[0], Size: 1}, 0, base(1))
			f("middle .log file", Fault{Kind: Missing, Path: logs[1]}, base(1), base(2))
			f("middle segment", Fault{Kind: Vanished, Path: logs[1], Size: 1}, base(1), base(2))
			f("cut between batches", Fault{Kind: Truncated, Path: logs[1], At: cut.from}, cut.base, base(2))
			f("two middle segments", Fault{Kind: Vanished, Path: logs[1], Size: 2}, base(1), base(3))
		}
	}
}

func wantReported(t *testing.T, s *Fixture, fault Fault, first, end int64) {
	r, err := s.Run(fault)
	if err != nil {
		t.Fatal(err)
	}
	for _, v := range r.Violations {
		t.Error(v)
	}
	if !r.brokerReportsLoss() {
		t.Errorf("the broker has logged only %q", r.Warnings)
	}
	want := fmt.Sprintf("offsets %d-%d are missing", first, end-1)
	namesLoss := func(finding string) bool {
		return strings.HasPrefix(finding, "damage") && strings.Contains(finding, want)
	}
	if !slices.ContainsFunc(r.Findings, namesLoss) {
		t.Errorf("check has found %q, want %q", r.Findings, want)
	}
	broken, err := fault.Apply(s.Tree, nil)
	if err != nil {
		t.Fatal(err)
	}
	fs, err := broken.Mem()
	if err != nil {
		t.Fatal(err)
	}
	report, err := repairOn(fs, s.Dirs, repair.Options{})
	if err != nil || len(report.Lost) != 1 || report.Lost[0].First != first || report.Lost[0].Last != end-1 {
		t.Errorf("repair has reported %+v, %v, want the loss of offsets %d-%d", report, err, first, end-1)
	}
}
