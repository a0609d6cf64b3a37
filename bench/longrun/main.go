//go:build linux

package main

import (
	"context"
	"crypto/tls"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/support/backoff"
)

var (
	archive      = flag.String("archive", "", "the release archive to test, a .tar.gz file")
	binaryFlag   = flag.String("binary", "", "the binary to test, instead of -archive")
	previous     = flag.String("previous", "", "the binary of the previous release")
	python       = flag.String("python", "python3", "a Python that has the package confluent-kafka; Java needs Kafka's jars in CLASSPATH")
	dir          = flag.String("dir", os.TempDir(), "where to create the directory of the run, which needs 30 GB; the data in it is kept only after a failure")
	port         = flag.Int("port", 23000, "the first of 20 free ports")
	duration     = flag.Duration("duration", 90*time.Minute, "length of the fault phase")
	interval     = flag.Duration("interval", 3*time.Minute, "time from the start of one fault to the next, unless the recovery and the checks take longer")
	seed         = flag.Uint64("seed", 1, "seed of the faults")
	faultsFlag   = flag.String("faults", defaultFaults, "the faults to inject; lose deletes acknowledged records, so that the run must fail")
	rate         = flag.Float64("rate", 2, "MiB per second for the partition with full-size segments")
	smallRate    = flag.Float64("records", 10, "records per second for each other partition without transactions")
	retention    = flag.Duration("retention", 15*time.Minute, "retention of the topics, from which their roll times and the time between backups follow")
	memoryMiB    = flag.Int64("memory", 1024, "memory limit of each node in MiB, which includes the page cache")
	cgroup       = flag.String("cgroup", "", "the cgroup directory in which the nodes get their own (default: that of this process, or else GOMEMLIMIT)")
	stallLimit   = flag.Duration("stall", 5*time.Second, "a longer time without an acknowledgement for a partition is a stall")
	stallWindow  = flag.Duration("window", 30*time.Second, "a stall that ends later than this after an injection is unexplained")
	settingsFlag = flag.String("set", "", "for -trial: further KEY=VALUE settings of all nodes, separated by spaces")
	trial        = flag.Bool("trial", false, "exit with 0 even if the run is too short for some checks")
)

// A run is the state of the program. Fields without a comment on concurrency belong to the goroutine of the phases.
type run struct {
	dir, binary             string
	tls                     *tls.Config
	commands                *log.Logger
	main, standby, restored *cluster
	admin                   *kadm.Client
	ledger                  *ledger
	clients                 map[string]client // complete before the idempotent producers start
	killClients             context.CancelFunc
	application             *application
	random                  *rand.Rand
	abort                   context.CancelCauseFunc // ends the run; any goroutine may call it

	tasks, producers sync.WaitGroup
	draining         atomic.Bool  // the producers are to stop
	disturbances     atomic.Int64 // odd from the start of an injection until the cluster is healthy

	softLimit               bool      // a node runs without a cgroup
	loaded                  time.Time // when all clients were running
	faultPhase              period
	injections              []injection
	replaced                int                 // consumers so far
	synced                  map[partition]int64 // the acknowledged records that the standby had before the last power loss
	injected                map[string]int
	shortened               map[string]bool // the topics in which an audit has seen retention or compaction
	uploaded, fullSegment   atomic.Bool     // the tier has had a segment, and one of full size
	backups, partialBackups int             // belong to the goroutine of the backups during the fault phase
}

func main() {
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	r, err := newRun()
	if err != nil {
		log.Print(err)
		os.Exit(2)
	}
	results := r.execute(ctx)
	code := exitCode(results, *trial)
	var report strings.Builder
	fmt.Fprintln(&report, "longrun", strings.Join(os.Args[1:], " "))
	for _, result := range results {
		fmt.Fprintf(&report, "%-10s  %s: %s\n", result.status, result.check, result.detail)
	}
	fmt.Fprintf(&report, "exit status %d; the logs and samples.csv are in %s\n", code, r.dir)
	fmt.Print(&report)
	err = os.WriteFile(r.path("report.log"), []byte(report.String()), 0o644)
	if code == 0 {
		err = errors.Join(err, os.RemoveAll(r.path("data")))
	}
	if err != nil {
		log.Print(err)
	}
	os.Exit(code)
}

func checkFlags() error {
	for name := range strings.SplitSeq(*faultsFlag, ",") {
		if faults[name] == nil {
			return fmt.Errorf("-faults: %q is not one of %v", name, slices.Sorted(maps.Keys(faults)))
		}
	}
	switch {
	case flag.NArg() > 0:
		return fmt.Errorf("unexpected argument %q", flag.Arg(0))
	case os.Geteuid() != 0:
		return errors.New("the run needs root, because it mounts loop devices")
	case (*archive == "") == (*binaryFlag == "") || *previous == "":
		return errors.New("pass -previous, and either -archive or -binary; bench/longrun/run.sh builds them")
	case min(*duration, *interval, *stallLimit, *stallWindow) <= 0 || *memoryMiB <= 0:
		return errors.New("-duration, -interval, -stall, -window and -memory must be positive")
	case *rate < 0.02 || *smallRate < 1 || *retention < time.Minute:
		return errors.New("-rate must be at least 0.02, -records at least 1, and -retention at least 1m")
	case *settingsFlag != "" && !*trial:
		return errors.New("-set needs -trial, because the long run is a test of the default settings")
	}
	return nil
}

func newRun() (*run, error) {
	if err := checkFlags(); err != nil {
		return nil, err
	}
	parent, err := filepath.Abs(*dir)
	if err != nil {
		return nil, err
	}
	if err := os.MkdirAll(parent, 0o755); err != nil {
		return nil, err
	}
	r := &run{binary: *binaryFlag, ledger: newLedger(*stallLimit), random: rand.New(rand.NewPCG(*seed, 0)),
		clients: map[string]client{}, injected: map[string]int{}, shortened: map[string]bool{}}
	r.ledger.addStreams()
	if r.dir, err = os.MkdirTemp(parent, "longrun"); err != nil {
		return nil, err
	}
	err = errors.Join(os.MkdirAll(r.path("data", "tier"), 0o755), r.writeSecrets(), os.WriteFile(r.path("password"), []byte(password), 0o600))
	if err != nil {
		return nil, err
	}
	events, err := r.openLog("run")
	if err != nil {
		return nil, err
	}
	log.SetOutput(io.MultiWriter(os.Stderr, events))
	commands, err := r.openLog("commands")
	if err != nil {
		return nil, err
	}
	r.commands = log.New(commands, "", log.LstdFlags)
	if *archive != "" {
		if output, err := exec.Command("tar", "-xzf", *archive, "-C", r.path("data"), "--strip-components=1", "--wildcards", "--no-wildcards-match-slash", "*/gregor").CombinedOutput(); err != nil {
			return nil, fmt.Errorf("unpacking %s: %w: %s", *archive, err, output)
		}
		r.binary = r.path("data", "gregor")
	}
	for _, binary := range []string{*previous, r.binary} {
		version, err := exec.Command(binary, "version").Output()
		if err != nil {
			return nil, fmt.Errorf("%s version: %w", binary, err)
		}
		log.Printf("%s: %s", binary, version)
	}
	r.main = r.newCluster("main", 3, 0, *previous, "gregor.tier=file://"+r.path("data", "tier"))
	r.standby = r.newCluster("standby", 1, 3, *previous, "gregor.mirror.secrets.dirs="+r.path("secrets"))
	for _, n := range slices.Concat(r.main.nodes, r.standby.nodes) {
		n.settings = append(n.settings, "gregor.registry.listener="+n.address(registryPort), "gregor.registry.tls=true")
	}
	r.restored = r.newCluster("restored", 1, 4, r.binary)
	log.Printf("the run is in %s; the fault phase does not restart %s", r.dir, r.survivor().name)
	client, err := r.main.client(adminUser, kgo.MetadataMinAge(time.Second))
	r.admin = kadm.NewClient(client)
	return r, err
}

func (r *run) path(names ...string) string { return filepath.Join(r.dir, filepath.Join(names...)) }

func (r *run) openLog(name string) (*os.File, error) {
	return os.OpenFile(r.path(name+".log"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
}

// background runs a task that is meant to last until ctx ends. If it returns earlier, its error ends the run.
func (r *run) background(ctx context.Context, task func() error) {
	r.tasks.Go(func() {
		err := task()
		if ctx.Err() == nil {
			r.abort(err)
		}
	})
}

// execute runs the phases until one fails, stops all processes, and returns the results of all checks.
func (r *run) execute(ctx context.Context) (results []result) {
	ctx, r.abort = context.WithCancelCause(ctx)
	r.background(ctx, func() error { return r.sample(ctx) })
	r.background(ctx, func() error {
		for r.ledger.err() == nil && backoff.Sleep(ctx, time.Second) == nil {
		}
		return r.ledger.err()
	})
	var err error
	for _, phase := range []struct {
		name string
		run  func(context.Context) error
	}{
		{"previous release", r.begin}, {"rolling upgrade", r.upgrade},
		{"first power losses of whole clusters", r.cutClusters}, {"faults", r.injectFaults}, {"last power losses of whole clusters", r.cutClusters},
		{"final audit", r.finish}, {"restored backup", r.restoreBackup}, {"promotion of the Streams applications", r.promote},
		{"power loss of the nodes and their clients, and failover", r.loseSite}, {"return of the main cluster", r.restoreSite},
		{"health of the main cluster", r.main.step("cluster", "health", "--probe")},
		{"health of the standby", r.standby.step("cluster", "health", "--probe")}, {"shutdown", r.shutDown},
	} {
		if err != nil {
			results = append(results, result{status: notJudged, check: phase.name, detail: "not reached"})
			continue
		}
		log.Print("phase: ", phase.name)
		began := time.Now()
		err = phase.run(ctx)
		if ctx.Err() != nil {
			err = context.Cause(ctx)
		}
		switch {
		case err == nil:
			results = append(results, result{status: passed, check: phase.name, detail: time.Since(began).Round(time.Second).String()})
		case errors.As(err, new(failure)):
			results = append(results, result{status: failed, check: phase.name, detail: err.Error()})
		default:
			results = append(results, result{status: notJudged, check: phase.name, detail: err.Error()})
		}
	}
	ended := time.Now()
	r.ledger.endOpenGaps(ended)
	r.abort(errors.New("the run has ended"))
	r.main.close()
	r.standby.close()
	r.restored.close()
	r.tasks.Wait()
	return append(results, r.results(ended, err == nil)...)
}

// results evaluates what the run has recorded. Unless it is complete, a check without a finding is not judged.
func (r *run) results(ended time.Time, complete bool) []result {
	samples, err := readSamples(r.path("samples.csv"))
	l := r.ledger
	l.mu.Lock()
	defer l.mu.Unlock()
	var count int64
	for _, s := range l.streams {
		count += s.count
	}
	records := result{status: passed, check: "records", detail: fmt.Sprintf("%d acknowledged, %d violations, %d repeated after an assignment, %d transactions failed",
		count, l.violated, l.repeated, l.failedTxns)}
	if l.violated > 0 {
		records.status, records.detail = failed, records.detail+"\n    "+strings.Join(l.violations, "\n    ")
	}
	results := []result{records}
	if !r.loaded.IsZero() { // earlier gaps are the startup of the clients
		stalls := slices.DeleteFunc(l.stalls, func(s stall) bool { return s.to.Before(r.loaded) })
		results = append(results, stallRule{*stallLimit, *stallWindow}.check(period{r.loaded, ended}, stalls, r.injections, samples))
	}
	if err != nil {
		results = append(results, result{status: notJudged, check: "samples", detail: err.Error()})
	}
	if !complete {
		for i := range results {
			if results[i].status == passed {
				results[i].status = notJudged
			}
		}
		return results
	}
	written := l.streams[partition{bulkTopic, 0}].count * bulkSize
	short := func(index int) string { return tooShort(index, r.faultPhase.length(), *retention, written) }
	injected := result{status: passed, check: "all faults injected", detail: fmt.Sprint(r.injected)}
	if slices.ContainsFunc(strings.Split(defaultFaults, ","), func(name string) bool { return r.injected[name] == 0 }) {
		injected.status, injected.needsLongRun = notJudged, true
	}
	results = append(results, injected, r.memoryLimit(samples),
		happened(fmt.Sprintf("periodic backup (%d complete with the last, %d incomplete)", r.backups, r.partialBackups), r.backups > 1, short(residentBytes)),
		happened("upload to the tier", r.uploaded.Load(), short(diskBytes)),
		happened("roll and upload of a full-size segment", r.fullSegment.Load(), short(diskBytes)))
	for _, topic := range loadTopics {
		results = append(results, happened("retention or compaction of "+topic, r.shortened[topic], short(diskBytes)))
	}
	for _, s := range r.subjects() {
		for index := range resources {
			if index == diskBytes && s.dir != "" || index != diskBytes && s.pid != nil {
				results = append(results, levelsOff(samples, s.name, s.restarted, index, r.faultPhase, short(index)))
			}
		}
	}
	return results
}

func (r *run) memoryLimit(samples []sample) result {
	var peak int64
	for _, s := range samples {
		if s.subject != "verifier" {
			peak = max(peak, s.values[anonymousBytes])
		}
	}
	res := result{status: passed, check: "memory limit of a cgroup", detail: fmt.Sprintf("%d MiB; the largest sample of anonymous memory is %d MiB", *memoryMiB, peak>>20)}
	if r.softLimit {
		res.check = "memory limit with GOMEMLIMIT, because no cgroup could be created"
	}
	if peak > *memoryMiB<<20 {
		res.status = failed
	}
	return res
}

// await repeats try until it succeeds. It returns a failure if that takes longer than limit.
func await(ctx context.Context, what string, limit time.Duration, try func() error) error {
	for began := time.Now(); ctx.Err() == nil; backoff.Sleep(ctx, time.Second) {
		err := try()
		if err == nil {
			return nil
		}
		if time.Since(began) > limit {
			return failf("waiting %v for %s: %w", limit, what, err)
		}
	}
	return context.Cause(ctx)
}
