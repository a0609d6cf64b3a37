package faultdir

import (
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"text/tabwriter"
	"time"
)

// A Sweep injects a series of random faults into fixtures, and counts the outcomes.
type Sweep struct {
	Fixtures []*Fixture
	Seed     uint64
	Count    int
	Faults   int // faults per run
	Workers  int
	Files    []FileKind // restricts faults to these kinds of files, unless it is empty
	Out      io.Writer  // receives progress and violations; may be nil

	mu     sync.Mutex
	done   int
	counts map[[2]string]*tally
	rules  map[Rule]int
	failed []string
}

// A tally counts the outcomes of one kind of fault in one kind of file.
type tally struct{ all, startupFailed, skipped, heldBack, foreign, shifted, noticed, failed int }

// A Run identifies the faults of one run, so that it can be repeated.
type Run struct {
	Seed    uint64
	Fixture string
	Faults  []Fault
}

func (r Run) String() string {
	var s strings.Builder
	s.WriteString(r.Fixture)
	for _, f := range r.Faults {
		s.WriteString(": " + f.String())
	}
	return s.String()
}

// run chooses the faults of a seed.
func (m *Sweep) run(seed uint64) (*Fixture, Run) {
	rng := rand.New(rand.NewPCG(seed, 9))
	s := pick(rng, m.Fixtures)
	r := Run{Seed: seed, Fixture: s.Name}
	for len(r.Faults) < m.Faults {
		if f := s.chooser.choose(rng); len(m.Files) == 0 || slices.Contains(m.Files, kindOfPath(f.Path, s.Tree)) {
			r.Faults = append(r.Faults, f)
		}
	}
	return s, r
}

// All performs all runs, and returns the names of those with violations.
func (m *Sweep) All() []string {
	m.counts, m.rules = map[[2]string]*tally{}, map[Rule]int{}
	seeds := make(chan uint64)
	var workers sync.WaitGroup
	for range max(1, m.Workers) {
		workers.Go(func() {
			for seed := range seeds {
				m.one(seed)
			}
		})
	}
	began := time.Now()
	for i := range m.Count {
		seeds <- m.Seed + uint64(i)
		if i > 0 && i%500 == 0 {
			m.mu.Lock()
			m.printf("%d of %d faults, %d with violations, %v\n", m.done, m.Count, len(m.failed), time.Since(began).Round(time.Second))
			m.mu.Unlock()
		}
	}
	close(seeds)
	workers.Wait()
	return m.failed
}

func (m *Sweep) printf(format string, args ...any) {
	if m.Out != nil {
		fmt.Fprintf(m.Out, format, args...)
	}
}

// one performs the run of a seed.
func (m *Sweep) one(seed uint64) {
	s, run := m.run(seed)
	result, err := s.Run(run.Faults...)
	if err != nil && m.Faults > 1 {
		return // the second fault is in a file that the first has removed
	}
	if err != nil {
		result = &Result{Fault: run.Faults[0], Scope: &Scope{}, Violations: []Violation{{Fails, err.Error()}}}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.done++
	key := [2]string{string(result.Scope.Kind), string(result.Fault.Kind)}
	t := m.counts[key]
	if t == nil {
		t = &tally{}
		m.counts[key] = t
	}
	t.all++
	if result.StartupErr != nil {
		t.startupFailed++
	}
	if result.HeldBack {
		t.heldBack++
	}
	if result.Foreign {
		t.foreign++
	}
	if len(result.Scope.Shifted) > 0 {
		t.shifted++
	}
	if result.Skipped {
		t.skipped++
	}
	if len(result.Noticed) > 0 {
		t.noticed++
	}
	if len(result.Violations) == 0 {
		return
	}
	t.failed++
	m.failed = append(m.failed, run.String())
	m.printf("--- SEED=%d %v\n", seed, run)
	for _, o := range result.Violations {
		m.rules[o.Rule]++
		m.printf("    %v\n", o)
	}
	for _, f := range result.Findings[:min(3, len(result.Findings))] {
		m.printf("      check: %s\n", f)
	}
	for _, w := range result.Warnings[:min(3, len(result.Warnings))] {
		m.printf("      log: %s\n", strings.TrimSpace(w))
	}
}

// always reports whether a rule also holds under several simultaneous faults.
func (r Rule) always() bool { return r == Wrong || r == Aborted || r == Hangs || r == Fails }

// Summary prints a table by kind of file and kind of fault.
func (m *Sweep) Summary(w io.Writer) {
	tw := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(tw, "file\tfault\truns\tnoticed by clients\tstartup failed\tpartition skipped\ttransaction held open\tforeign .log served\tbatch shifted in a gap\twith violations")
	var sum tally
	for _, key := range slices.SortedFunc(maps.Keys(m.counts), func(a, b [2]string) int {
		return strings.Compare(a[0]+" "+a[1], b[0]+" "+b[1])
	}) {
		t := m.counts[key]
		fmt.Fprintf(tw, "%s\t%s\t%d\t%d\t%d\t%d\t%d\t%d\t%d\t%d\n", key[0], key[1], t.all, t.noticed, t.startupFailed, t.skipped, t.heldBack, t.foreign, t.shifted, t.failed)
		sum.all += t.all
		sum.noticed += t.noticed
		sum.startupFailed += t.startupFailed
		sum.skipped += t.skipped
		sum.foreign += t.foreign
		sum.shifted += t.shifted
		sum.heldBack += t.heldBack
		sum.failed += t.failed
	}
	fmt.Fprintf(tw, "all\t\t%d\t%d\t%d\t%d\t%d\t%d\t%d\t%d\n", sum.all, sum.noticed, sum.startupFailed, sum.skipped, sum.heldBack, sum.foreign, sum.shifted, sum.failed)
	tw.Flush()
	for _, r := range slices.Sorted(maps.Keys(m.rules)) {
		fmt.Fprintf(w, "%s: %d\n", r, m.rules[r])
	}
}
