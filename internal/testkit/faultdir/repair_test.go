package faultdir

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math"
	"path"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/offline/check"
	"github.com/gregor-kafka/gregor/internal/offline/repair"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/race"
	"github.com/gregor-kafka/gregor/internal/testkit/testsize"
	"github.com/gregor-kafka/gregor/vfs"
)

var repairCount = flag.Int("repair.count", 0, "number of faults for TestRepair; the default depends on LONG")

// TestRepair repairs each fault twice, alone and from an intact copy, and lets a broker serve both results. It has the
// flags -faults.seed, -faults.fixture, -faults.files and -faults.one of TestFaults.
func TestRepair(t *testing.T) {
	if *one != "" {
		*only, _, _ = strings.Cut(*one, ": ")
	}
	m := &Sweep{Fixtures: slices.DeleteFunc(fixtures(t), func(s *Fixture) bool { return s.Corrupt }), Faults: 1}
	if *files != "" {
		for kind := range strings.SplitSeq(*files, ",") {
			m.Files = append(m.Files, FileKind(kind))
		}
	}
	count := cmp.Or(*repairCount, testsize.Of(4, 16))
	if race.Enabled {
		count /= 4
	}
	var mu sync.Mutex
	var running sync.WaitGroup
	var next atomic.Int64
	totals, copies := map[string]int{}, map[*Fixture]func() ([]repair.Source, error){}
	for _, s := range m.Fixtures {
		copies[s] = sync.OnceValues(s.sources)
	}
	work := func() {
		for i := next.Add(1) - 1; i < int64(count); i = next.Add(1) - 1 {
			s, run := m.run(*seed + uint64(i))
			counted := repairBothWays(t, s, run, copies[s])
			mu.Lock()
			for _, what := range counted {
				totals[what]++
			}
			totals["faults"]++
			if totals["faults"]%50 == 0 {
				t.Logf("%d faults", totals["faults"])
			}
			mu.Unlock()
		}
	}
	if *one != "" {
		if len(m.Fixtures) == 0 {
			t.Fatalf("no fixture %q", *only)
		}
		fault, err := m.Fixtures[0].parseFault(strings.TrimPrefix(*one, *only+": "))
		if err != nil {
			t.Fatalf("invalid -faults.one: %v", err)
		}
		repairBothWays(t, m.Fixtures[0], Run{Fixture: *only, Faults: []Fault{fault}}, copies[m.Fixtures[0]])
		return
	}
	for range *workers {
		running.Go(work)
	}
	running.Wait()
	for _, what := range slices.Sorted(maps.Keys(totals)) {
		t.Logf("%s: %d", what, totals[what])
	}
}

// repairBothWays returns the outcomes to count. It skips the copy if the fault has touched no batch and needs no operator.
func repairBothWays(t *testing.T, s *Fixture, run Run, sources func() ([]repair.Source, error)) (counted []string) {
	for _, fromCopy := range []bool{false, true} {
		r := &repairRun{Fixture: s, fault: run.Faults[0], fromCopy: fromCopy, copies: sources}
		if problems := r.run(); len(problems) > 0 {
			t.Errorf("-faults.one='%v', from a copy: %v\n%s\n%+v", run, fromCopy, strings.Join(problems, "\n"), r.report)
			break
		}
		counted = append(counted, r.counted...)
		if !r.touched && r.report != nil && r.report.Complete() {
			break
		}
	}
	return counted
}

func TestRepairLeavesIntactDirectoriesAlone(t *testing.T) {
	for _, s := range allFixtures(t) {
		fs, err := s.Tree.Mem()
		if err != nil {
			t.Fatal(err)
		}
		plan, err := repairOn(fs, s.Dirs, repair.Options{DryRun: true})
		if err != nil || !s.Corrupt && (len(plan.Steps) > 0 || !plan.Complete()) {
			t.Errorf("%s: got %+v, %v, want an empty plan", s.Name, plan, err)
		}
	}
}

func repairOn(fs vfs.FS, dirs []string, o repair.Options) (*repair.Report, error) {
	o.FS = fs
	r, err := repair.New(context.Background(), dirs, o)
	if err != nil {
		return nil, err
	}
	report := r.Plan
	if !o.DryRun {
		report, err = r.Execute(context.Background())
	}
	return report, errors.Join(err, r.Close())
}

// A repairRun is the repair of one fault.
type repairRun struct {
	*Fixture
	fault    Fault
	fromCopy bool
	copies   func() ([]repair.Source, error)

	touched  bool // the fault has changed a .log file of a topic
	counted  []string
	report   *repair.Report
	problems []string
}

func (r *repairRun) count(what string) {
	r.counted = append(r.counted, map[bool]string{false: "alone, ", true: "from a copy, "}[r.fromCopy]+what)
}

func (r *repairRun) fail(format string, args ...any) {
	r.problems = append(r.problems, fmt.Sprintf(format, args...))
}

func (r *repairRun) run() []string {
	r.count("runs")
	broken, err := r.fault.Apply(r.Tree, r.Older)
	if err != nil {
		return []string{err.Error()}
	}
	scope := scopeOf(r.fault, r.Tree, broken)
	r.touched = len(scope.Touched) > 0
	repaired, err := r.repair(broken)
	if err != nil && r.fromCopy && scope.Kind == MetaProperties && strings.Contains(err.Error(), "belongs to cluster") {
		r.count("source rejected because cluster.id has changed")
		return nil
	}
	if err != nil {
		return []string{err.Error()}
	}
	r.checkSegments(repaired)
	r.checkNothingDeleted(broken, repaired)
	r.checkReport(scope)
	if err := r.checkServed(scope, repaired); err != nil {
		r.fail("%v", err)
	}
	return r.problems
}

// repair plans and executes the repair, and verifies that another one would have nothing to do.
func (r *repairRun) repair(broken *Tree) (*Tree, error) {
	fs, err := broken.Mem()
	if err != nil {
		return nil, err
	}
	var o repair.Options
	if r.fromCopy {
		if o.Sources, err = r.copies(); err != nil {
			return nil, err
		}
	}
	o.FS = fs
	fs.SetHook(func(op vfs.Op) error {
		if op.Kind.Changes() && path.Base(op.Name) != checkpoint.LockFile {
			r.fail("the planning has performed %v", op)
		}
		return nil
	})
	work, err := repair.New(context.Background(), r.Dirs, o)
	fs.SetHook(nil)
	if err != nil {
		return nil, err
	}
	plan := work.Plan
	r.report, err = work.Execute(context.Background())
	if err := errors.Join(err, work.Close()); err != nil || len(r.report.Steps) == 0 {
		return broken, err
	}
	if !reflect.DeepEqual(plan.Lost, r.report.Lost) || !reflect.DeepEqual(plan.Restored, r.report.Restored) {
		r.fail("the plan was different: %+v", plan)
	}
	fs = fs.CrashClone(nil) // the result must be durable
	o.DryRun = true
	again, err := repairOn(fs, r.Dirs, o)
	if err != nil {
		return nil, err
	}
	if len(again.Steps) > 0 {
		r.fail("a second repair has steps: %+v", again.Steps)
	}
	return ReadTree(fs, r.Dirs...)
}

// sources returns an intact copy of the fixture.
func (s *Fixture) sources() (list []repair.Source, _ error) {
	intact := &Tree{Files: map[string]File{}, Dirs: map[string]time.Time{}}
	for name, f := range s.Tree.Files {
		intact.Files[path.Join("copy", name)] = f
	}
	for name, modified := range s.Tree.Dirs {
		intact.Dirs[path.Join("copy", name)] = modified
	}
	fs, err := intact.Mem()
	if err != nil {
		return nil, err
	}
	return repair.DirSources(fs, "copy")
}

// checkSegments verifies what Kafka needs in order to keep a whole log: valid batches with increasing offsets.
func (r *repairRun) checkSegments(t *Tree) {
	for name, f := range t.Files {
		if _, live := partitionOf(name); !live || kindOf(name) != LogFile {
			continue
		}
		next := offsetIn(name)
		for b, err := range record.Batches(f.Data) {
			if err == nil {
				err = b.Verify()
			}
			if err != nil || b.LastOffset() < next || b.NextOffset() > nextBase(t, name) {
				r.fail("%s is still corrupt after offset %d: %v", name, next, err)
				break
			}
			next = b.NextOffset()
		}
	}
}

// checkNothingDeleted verifies that every byte of a .log file is still in a segment or in an .aside file of its directory.
func (r *repairRun) checkNothingDeleted(before, after *Tree) {
	for name, f := range before.Files {
		if !strings.Contains(path.Base(name), ".log") || strings.HasSuffix(name, ".cleaned") || bytes.Equal(f.Data, after.Files[name].Data) {
			continue
		}
		var kept [][]byte
		patched := false
		for _, other := range after.Names() {
			data := after.Files[other].Data
			switch {
			case path.Dir(other) != path.Dir(name) || len(data) == 0:
			case strings.HasSuffix(other, ".aside"):
				kept = append(kept, data)
				patched = patched || len(data) == 4 || kindOf(name) == MetadataLog // overwritten in place
			case strings.HasSuffix(other, ".log"):
				for b, err := range record.Batches(data) {
					if err == nil {
						kept = append(kept, b)
					}
				}
			}
		}
		if patched && len(after.Files[name].Data) == len(f.Data) {
			continue
		}
		slices.SortStableFunc(kept, func(a, b []byte) int { return len(b) - len(a) })
		for rest := f.Data; len(rest) > 0; {
			i := slices.IndexFunc(kept, func(part []byte) bool { return bytes.HasPrefix(rest, part) })
			if i < 0 {
				r.fail("%s: the bytes from %d on are gone", name, len(f.Data)-len(rest))
				break
			}
			rest = rest[len(kept[i]):]
		}
	}
}

// checkReport verifies that the report lists no intact record as lost, and leaves only what it cannot know to the operator.
func (r *repairRun) checkReport(scope *Scope) {
	lostRecords := false
	for _, lost := range r.report.Lost {
		id := topic.Partition{Topic: lost.Topic, Partition: lost.Partition}
		for _, rec := range r.baseline.Partitions[id].Uncommitted {
			if rec.Offset < lost.First || rec.Offset > lost.Last {
				continue
			}
			lostRecords = true
			if r.fromCopy && !r.servesForeign(scope) || !scope.Lost[id].has(rec.Offset) {
				r.fail("%v: offset %d is reported as lost", id, rec.Offset)
				break
			}
		}
	}
	if lostRecords {
		r.count("records lost")
	}
	if len(r.report.Restored) > 0 {
		r.count("records restored")
	}
	for _, p := range r.report.Unresolved {
		switch {
		case scope.Kind.identity():
			r.count("left to the operator: identity or metadata")
		case strings.Contains(p.Message, "lost its marker") && !r.fromCopy:
			r.count("left to the operator: transaction")
		case scope.Kind == PartitionMetadata && r.fault.Kind == Swapped, len(scope.Foreign) > 0, scope.Kind == OtherFile:
			r.count("left to the operator: " + string(r.fault.Kind) + " " + string(scope.Kind))
		case scope.Kind == PartitionDir && !r.fromCopy && r.Tree.Files[path.Join(path.Dir(r.fault.Path), checkpoint.RecoveryPoints)].Data == nil:
			r.count("left to the operator: missing directory of unknown length") // a new log would reuse its offsets
		default:
			r.fail("unresolved: %+v", p)
		}
	}
}

// checkServed applies the rules of TestFaults to the repaired directories. With a copy, the fault may cost no record.
func (r *repairRun) checkServed(scope *Scope, repaired *Tree) error {
	if r.fromCopy && r.copyMustRestore(scope) {
		clear(scope.Lost)
		for id := range scope.Touched {
			scope.MinEnd[id] = math.MaxInt64
		}
	}
	for _, step := range r.report.Steps {
		id, ok := partitionOf(step.File)
		if ok && step.Action == repair.WriteMarker {
			r.count("marker written")
			scope.Markers[id] = true
		}
		if ok && scope.Kind == PartitionDir { // nothing shows where the log started
			scope.Starts[id] = true
		}
	}
	c, result := newChecker(scope, r.baseline), &Result{Fault: r.fault, Scope: scope}
	if err := r.serve(c, result, repaired); err != nil {
		return err
	}
	for _, v := range c.list {
		r.fail("%v", v)
	}
	if result.StartupErr != nil {
		r.count("startup rejected")
		if r.report.Complete() && !scope.Silent && r.checkFinds(repaired) {
			r.fail("the report names no problem, but the startup fails: %v", result.StartupErr)
		}
	}
	return nil
}

// serve starts a broker once, reads everything and appends a record to each partition.
func (r *repairRun) serve(c *checker, result *Result, t *Tree) error {
	fs, err := t.Mem()
	if err != nil {
		return err
	}
	b, err := start(fs, r.Dirs, r.Set, stepTimeout)
	if err != nil {
		r.checkStartupError(c, result, err)
		return nil
	}
	reading, err := b.read(r.baseline)
	if err == nil {
		c.checkReading(reading)
		var appended map[topic.Partition]Record
		appended, err = b.append(reading)
		c.checkAppends(reading, appended)
	}
	return errors.Join(err, b.stop(stepTimeout))
}

// copyMustRestore reports whether an intact copy leaves no excuse for a lost record. The exceptions are the faults that no
// file of the directory reveals, so that the copy could be the wrong one just as well.
func (r *repairRun) copyMustRestore(scope *Scope) bool {
	switch {
	case r.servesForeign(scope):
		r.count("exception: swapped with a valid file of another partition")
	case len(scope.Shifted) > 0:
		r.count("exception: batch shifted within a compaction gap")
	case scope.Silent && len(scope.Touched) > 0 && len(r.report.Restored) == 0:
		r.count("exception: looks like compaction")
	default:
		return true
	}
	return false
}

// servesForeign reports whether a log has kept a .log file of another partition. The copy then has another history, and must
// not be used to continue it.
func (r *repairRun) servesForeign(scope *Scope) bool {
	return len(r.report.Restored) < len(scope.Foreign)
}

func (r *repairRun) checkFinds(t *Tree) bool {
	findings, err := checkTree(t, r.Dirs)
	return err != nil || slices.ContainsFunc(findings, func(f check.Finding) bool {
		return f.Severity == check.Damage && path.Base(f.File) != checkpoint.Losses
	})
}
