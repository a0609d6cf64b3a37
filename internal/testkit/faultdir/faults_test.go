package faultdir

import (
	"cmp"
	"flag"
	"os"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/gregor-kafka/gregor/internal/support/invariant"
	"github.com/gregor-kafka/gregor/internal/testkit/collector"
	"github.com/gregor-kafka/gregor/internal/testkit/race"
	"github.com/gregor-kafka/gregor/internal/testkit/testsize"
)

var (
	seed    = flag.Uint64("faults.seed", 1, "seed of the first run")
	count   = flag.Int("faults.count", 0, "number of runs; the default depends on LONG")
	atOnce  = flag.Int("faults.atonce", 1, "simultaneous faults per run")
	workers = flag.Int("faults.workers", 2, "number of concurrent runs")
	only    = flag.String("faults.fixture", "", "use only the fixtures whose name contains this text")
	files   = flag.String("faults.files", "", "inject faults only into these comma-separated kinds of files")
	one     = flag.String("faults.one", "", "repeat one run, given as FIXTURE: FAULT[: FAULT]")
)

func TestMain(m *testing.M) {
	collector.Relax()
	invariant.Enable()
	m.Run()
}

// cached holds all fixtures once they are built.
var cached []*Fixture

// allFixtures returns gregor's and Kafka's directories. With the race detector, which is ten times slower, it
// returns only a few.
func allFixtures(t *testing.T) []*Fixture {
	t.Helper()
	if cached != nil {
		return cached
	}
	cached = append(ownFixtures(t), goldenFixtures(t)...)
	if race.Enabled {
		cached = slices.DeleteFunc(cached, func(s *Fixture) bool {
			return !strings.HasPrefix(s.Name, "gregor") && !strings.HasPrefix(s.Name, "kafka-4.4.0-kraft-dynamic")
		})
	}
	return cached
}

// fixtures returns the fixtures that -faults.fixture selects. It prepares each of them once, two at a time.
func fixtures(t *testing.T) (list []*Fixture) {
	t.Helper()
	var preparing sync.WaitGroup
	slots := make(chan bool, 2)
	for _, s := range allFixtures(t) {
		if !strings.Contains(s.Name, *only) {
			continue
		}
		list = append(list, s)
		preparing.Go(func() {
			slots <- true
			defer func() { <-slots }()
			if err := s.Prepare(); err != nil {
				t.Errorf("%s: %v", s.Name, err)
			}
		})
	}
	preparing.Wait()
	if t.Failed() {
		t.FailNow()
	}
	return list
}

func TestFaults(t *testing.T) {
	if *one != "" {
		*only, _, _ = strings.Cut(*one, ": ")
	}
	list := fixtures(t)
	if *one != "" {
		repeatRun(t, list, *one)
		return
	}
	runs := cmp.Or(*count, testsize.Of(12, 60))
	if race.Enabled {
		runs /= 5
	}
	m := &Sweep{Fixtures: list, Seed: *seed, Count: runs, Faults: *atOnce, Workers: *workers, Out: os.Stdout}
	for kind := range strings.SplitSeq(*files, ",") {
		if kind != "" {
			m.Files = append(m.Files, FileKind(kind))
		}
	}
	for _, run := range m.All() {
		t.Errorf("make faults FAULT='%s'", run)
	}
	if testing.Verbose() {
		m.Summary(os.Stdout)
	}
}

// TestFaultCases repeats faults that random runs seldom reach.
func TestFaultCases(t *testing.T) {
	all := allFixtures(t)
	for _, run := range []string{
		"gregor clean: missing data-a/transactions-0",
		"compaction-4.4.0/before2 killed: flip before2/c-lag-0/00000000000000000663.log 13 3",
		"compaction-4.4.0/before killed: flip before/c-txn-1/00000000000000000142.log 1219 5",
		"kafka-0.8.2.2/data clean: flip data/replication-offset-checkpoint 116 1",
		"kafka-0.8.2.2/data clean: copied data/compact-gzip-0/00000000000000000000.index data/compact-gzip-0/00000000000000000043.index",
		"kafka-4.4.0-three-nodes/data3 clean: swapped data3/two-1/leader-epoch-checkpoint data3/epochs-lz4-0/leader-epoch-checkpoint",
		"kafka-4.4.0-kraft/data killed: swapped data/compact-txn-0/00000000000000000000.log data/compact-txn-0/00000000000000000009.log",
		"kafka-4.4.0-crash/data killed: empty data/load-plain-0/00000000000000000384.log",
		"kafka-4.4.0-crash/data killed: older data/load-txn-1/00000000000000000009.log",
		"kafka-4.4.0-crash/data killed: zero data/txn-1/00000000000000000006.log 449 915",
		"kafka-4.4.0-crash/data killed: truncated data/txn-1/00000000000000000006.log 1887",
		"kafka-4.4.0-crash/data killed: truncated data/__transaction_state-3/00000000000000000000.log 14535",
		"kafka-4.4.0-kraft/data clean: truncated data/__consumer_offsets-2/00000000000000000000.log 383",
		"kafka-4.4.0-old-formats/data killed: flip data/k0.10.2.2.format-v0-0/00000000000000000294.log 477 0",
		"kafka-4.4.0-old-formats/data clean: zero data/k1.1.1.up-gzip-0/00000000000000000000.log 3189 2481",
		"kafka-4.4.0-three-nodes/data1 clean: copied data1/two-1/00000000000000000000.log data1/two-1/00000000000001000000.log",
		"kafka-4.4.0-three-nodes/data3 killed: swapped data3/epochs-0/partition.metadata data3/__transaction_state-0/partition.metadata",
		"kafka-4.4.0-old-formats/data clean: missing data/k1.1.1.down-lz4-0/leader-epoch-checkpoint",
		"compaction-4.4.0/after3 killed: flip after3/c-txn-open-1/leader-epoch-checkpoint 11 0",
		"kafka-4.4.0-kraft/data killed: swapped data/broker-snappy-0/partition.metadata data/compact-zstd-0/partition.metadata",
		"gregor killed: empty data-b/gregor-clean-state",
		"kafka-4.4.0-three-nodes/diverged-at-node1 killed: missing diverged-at-node1/diverged-0/partition.metadata",
		"kafka-4.4.0-three-nodes/diverged-at-node1 killed: vanished diverged-at-node1/diverged-0/00000000000000000000.log 1",
		"kafka-4.4.0-crash/data killed: swapped data/retained-0/00000000000000000000.log data/__consumer_offsets-1/00000000000000000000.log",
	} {
		name, _, _ := strings.Cut(run, ": ")
		i := slices.IndexFunc(all, func(s *Fixture) bool { return s.Name == name })
		if i < 0 && race.Enabled {
			continue // these runs have fewer fixtures
		}
		t.Run(name, func(t *testing.T) {
			if i < 0 {
				t.Fatal("no such fixture")
			}
			if err := all[i].Prepare(); err != nil {
				t.Fatal(err)
			}
			repeatRun(t, all, run)
		})
	}
}

// parseFault parses a fault, and finds its partitions in whichever log directory has them. A broker distributes them
// differently each time that a fixture is built.
func (s *Fixture) parseFault(text string) (Fault, error) {
	f, err := ParseFault(text)
	for _, name := range []*string{&f.Path, &f.Other} {
		_, rest, _ := strings.Cut(*name, "/")
		partition, _, _ := strings.Cut(rest, "/")
		for _, dir := range s.Dirs {
			if _, ok := s.Tree.Dirs[path.Join(dir, partition)]; ok && partition != "" {
				*name = path.Join(dir, rest)
			}
		}
	}
	return f, err
}

// repeatRun repeats one run and logs all its details.
func repeatRun(t *testing.T, list []*Fixture, run string) {
	words := strings.Split(run, ": ")
	for _, s := range list {
		if s.Name != words[0] {
			continue
		}
		var faults []Fault
		for _, w := range words[1:] {
			f, err := s.parseFault(w)
			if err != nil {
				t.Fatal(err)
			}
			faults = append(faults, f)
		}
		r, err := s.Run(faults...)
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range r.Findings[:min(10, len(r.Findings))] {
			t.Log("check: " + f)
		}
		for _, w := range r.Warnings {
			t.Log("log: " + strings.TrimSpace(w))
		}
		for _, n := range r.Noticed {
			t.Log("noticed: " + n)
		}
		for _, o := range r.Violations {
			t.Error(o)
		}
		return
	}
	t.Fatalf("no fixture %q", words[0])
}
