package sim

import (
	"bytes"
	"cmp"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/collector"
	"github.com/gregor-kafka/gregor/internal/testkit/testsize"
)

var (
	first       = flag.Uint64("first", 1, "the first seed")
	seeds       = flag.Uint64("seeds", 0, "number of seeds; the default depends on LONG")
	history     = flag.Bool("history", false, "print the faults and broker logs of each failed run")
	maxFailures = flag.Int("failures", 1, "number of failed seeds after which to stop")
)

func TestMain(m *testing.M) {
	collector.Relax()
	m.Run()
}

func TestSeeds(t *testing.T) { testSeeds(t, profiles[profile]) }

func TestFeatureSeeds(t *testing.T) { testSeeds(t, Options{Features: true}) }

func TestFocusedSeeds(t *testing.T) { testSeeds(t, Options{Focused: true}) }

func TestStatusSeeds(t *testing.T) { testSeeds(t, Options{Status: true}) }

func TestPowerCutSeeds(t *testing.T) { testSeeds(t, Options{PowerCut: true}) }

func TestOperatorSeeds(t *testing.T) { testSeeds(t, Options{Operator: true}) }

func TestTieredOperatorSeeds(t *testing.T) { testSeeds(t, Options{Operator: true, Tiered: true}) }

func TestRegistrySeeds(t *testing.T) { testSeeds(t, Options{Registry: true}) }

// TestRegistry runs seeds with a leader of _schemas that is cut off, with damage to all its replicas, and with a recovery from a
// stale node. TestSeeds runs others with -profile=registry.
func TestRegistry(t *testing.T) {
	for _, c := range []struct {
		seed   uint64
		action string
	}{{6, "disturb the registry"}, {8, "schemas accept-loss"}, {35, "read the notice of skipped schema IDs"}} {
		r := runSeed(t, c.seed, Options{Registry: true}, nil)
		if r.Violation != "" || r.Faults[c.action] == 0 {
			t.Errorf("seed %d: got violation %q after %v, want none after %q", c.seed, r.Violation, r.Faults, c.action)
		}
	}
}

// TestMirrorSeeds runs few seeds, because each has two clusters. TestSeeds runs more with -profile=mirror.
func TestMirrorSeeds(t *testing.T) {
	for seed := range min(seedCount(), 6) {
		r := runSeed(t, *first+seed, Options{Mirror: true}, nil)
		if r.Violation != "" || r.Acknowledged == 0 {
			t.Errorf("seed %d: got violation %q and %d records, want no violation and some records", *first+seed, r.Violation, r.Acknowledged)
		}
	}
}

// TestRaceSeeds runs few seeds. TestSeeds runs more with -profile=races.
func TestRaceSeeds(t *testing.T) {
	for seed := range min(seedCount(), 3) {
		r := runSeed(t, *first+seed, Options{Races: true}, nil)
		if r.Violation != "" || r.Faults["crash of a candidate"] == 0 {
			t.Errorf("seed %d: got violation %q after %v, want none after the crash of a candidate", *first+seed, r.Violation, r.Faults)
		}
	}
}

// TestUndeleteSeeds runs few seeds. TestSeeds runs more with -profile=undelete.
func TestUndeleteSeeds(t *testing.T) {
	for seed := range min(seedCount(), 4) {
		if r := runSeed(t, *first+seed, Options{Undelete: true}, nil); r.Violation != "" {
			t.Errorf("seed %d: %s", *first+seed, r.Violation)
		}
	}
}

// In this seed, all controllers and one broker lose their disks, and form an empty cluster beside the surviving brokers.
func TestAccidentalClusterIsUnhealthy(t *testing.T) {
	r := runSeed(t, 1197, Options{Operator: true}, nil)
	if r.Violation != "" || r.Faults["empty a disk of an accidental cluster"] == 0 {
		t.Errorf("got violation %q after %v, want none after an accidental cluster", r.Violation, r.Faults)
	}
}

func seedCount() uint64 { return cmp.Or(*seeds, testsize.Of[uint64](1, 16)) }

func testSeeds(t *testing.T, o Options) {
	sum := newTotals()
	for seed := *first; seed < *first+seedCount() && sum.failed < *maxFailures; seed++ {
		var lines bytes.Buffer
		var to io.Writer
		if *history {
			to = &lines
		}
		r := runSeed(t, seed, o, to)
		sum.add(r)
		if r.Violation != "" {
			t.Errorf("seed %d: %v\n%s", seed, r.Violation, &lines)
		}
	}
	sum.report(t, o)
}

// runSeed runs one seed in a bubble of its own. history may be nil.
func runSeed(t *testing.T, seed uint64, o Options, history io.Writer) (r Result) {
	handler := slog.DiscardHandler
	if history != nil {
		handler = slog.NewTextHandler(history, nil)
	}
	bubble.Test(t, func(*testing.T) { r = Run(seed, o, slog.New(handler)) })
	return r
}

// totals are the sums of the counts, and the maximums of the waiting times, of several results.
type totals struct {
	Result
	finished, failed int
	began            time.Time
}

func newTotals() *totals {
	return &totals{Faults: map[string]int{}, Outages: map[string]time.Duration{}, began: time.Now()}
}

func (s *totals) add(r Result) {
	s.finished++
	if r.Violation != "" {
		s.failed++
	}
	s.Acknowledged += r.Acknowledged
	s.Commits += r.Commits
	s.Transactions += r.Transactions
	s.Shares += r.Shares
	s.DeadLetters += r.DeadLetters
	s.Tasks += r.Tasks
	s.Tier.add(r.Tier)
	s.Virtual += r.Virtual
	s.Recovered, s.Degraded = max(s.Recovered, r.Recovered), max(s.Degraded, r.Degraded)
	for name, n := range r.Faults {
		s.Faults[name] += n
	}
	for name, d := range r.Outages {
		s.Outages[name] = max(s.Outages[name], d)
	}
}

func (s *totals) progress() string {
	return fmt.Sprintf("%d seeds finished in %v, %d failed", s.finished, time.Since(s.began).Round(time.Second), s.failed)
}

func (s *totals) report(t *testing.T, o Options) {
	var b strings.Builder
	fmt.Fprintln(&b, "faults:")
	for _, name := range slices.Sorted(maps.Keys(s.Faults)) {
		fmt.Fprintf(&b, "%10d  %s\n", s.Faults[name], name)
	}
	if o.Status && s.Faults[statusChecked] == 0 {
		t.Error("no fault caused an outage")
	}
	if o.Operator || o.Registry || o.Mirror || o.Undelete || o.Status || o.PowerCut || o.Races {
		fmt.Fprintf(t.Output(), "%s%v of virtual time, %d records acknowledged\n%s\n", &b, s.Virtual.Round(time.Second), s.Acknowledged, s.progress())
		return
	}
	if !o.Focused {
		fmt.Fprintln(&b, "longest time without service after a single fault:")
		for _, name := range slices.Sorted(maps.Keys(s.Outages)) {
			fmt.Fprintf(&b, "%10v  %s\n", s.Outages[name].Round(time.Millisecond), name)
		}
		fmt.Fprintf(&b, "all clients were served within %v after a disk was degraded\n", s.Degraded)
		fmt.Fprintf(&b, "%d commits, %d records acknowledged by share consumers, %d dead letters, %d streams tasks assigned\n", s.Commits, s.Shares, s.DeadLetters, s.Tasks)
	}
	fmt.Fprintf(&b, "all partitions were served within %v after the last fault\n", s.Recovered)
	fmt.Fprintf(&b, "%v of virtual time, %d records acknowledged, %d transactions committed\n", s.Virtual.Round(time.Second), s.Acknowledged, s.Transactions)
	fmt.Fprintf(&b, "with tiered storage:\n%v", s.Tier)
	fmt.Fprintf(t.Output(), "%s%s\n", &b, s.progress())
	if s.Transactions == 0 || !o.Focused && (s.Commits == 0 || s.Shares == 0 || s.DeadLetters == 0 || s.Tasks == 0) {
		t.Error("no offset commit, transaction, share acknowledgement, dead letter or streams task was verified")
	}
	if s.Faults[tieredSeed] > 0 && (s.Tier.Uploads == 0 || s.Tier.RemoteReads == 0) {
		t.Error("no segment was uploaded, or no remote record was read")
	}
}
