package sim

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
)

var (
	sweepDir = flag.String("sweep", "", "run TestSweep, which keeps the output of each failed seed in this directory")
	workers  = flag.Int("workers", runtime.GOMAXPROCS(0), "number of processes of TestSweep")
	isWorker = flag.Bool("worker", false, "run the seeds on standard input, for TestSweep")
)

const (
	progressEvery = 30 * time.Second
	resultPrefix  = "RESULT "

	// seedTimeout is the real time after which a seed counts as hanging. Virtual time stands still during a deadlock on
	// mutexes, so nothing in the bubble can notice one.
	seedTimeout = 5 * time.Minute
)

// TestSweep runs seeds in one process per processor, and continues after failures, panics and deadlocks. On SIGINT or
// SIGTERM it finishes the seeds that have begun, so that the finished seeds are always a range, and prints the totals.
//
// A process with one processor is faster than threads, because a bubble rarely has two goroutines that can run.
func TestSweep(t *testing.T) {
	if *isWorker {
		work(t)
		return
	}
	if *sweepDir == "" {
		t.Skip("needs -sweep; see make sim")
	}
	if err := os.MkdirAll(*sweepDir, 0o755); err != nil {
		t.Fatal(err)
	}
	ctx, stop := signal.NotifyContext(t.Context(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	var taken atomic.Uint64
	var running sync.WaitGroup
	results := make(chan Result)
	for i := range *workers {
		running.Go(func() {
			w := &worker{output: filepath.Join(*sweepDir, fmt.Sprintf("worker-%d-%d.log", os.Getpid(), i))}
			if err := w.runAll(ctx, &taken, results); err != nil {
				t.Error(err)
			}
		})
	}
	go func() {
		running.Wait()
		close(results)
	}()
	sum, printed := newTotals(), time.Now()
	for r := range results {
		sum.add(r)
		if r.Violation != "" {
			t.Error(r.Violation)
		}
		if time.Since(printed) > progressEvery {
			printed = time.Now()
			fmt.Fprintln(t.Output(), sum.progress())
		}
	}
	sum.report(t, profiles[profile])
}

// work is the main loop of a worker process. It writes the results to standard output, and the history to standard
// error, where the runtime also reports a panic.
func work(t *testing.T) {
	signal.Ignore(os.Interrupt, syscall.SIGTERM) // the end of the input stops it
	for {
		var seed uint64
		if _, err := fmt.Scanln(&seed); err != nil {
			return
		}
		watchdog := time.AfterFunc(seedTimeout, func() {
			debug.SetTraceback("all")
			panic("the seed hangs")
		})
		result, err := json.Marshal(runSeed(t, seed, profiles[profile], os.Stderr))
		watchdog.Stop()
		if err != nil {
			t.Fatal(err)
		}
		fmt.Printf("%s%s\n", resultPrefix, result)
	}
}

// A worker controls one worker process at a time.
type worker struct {
	output  string    // path of the file with the history of the current seed
	process *exec.Cmd // nil if none is running
	seeds   io.WriteCloser
	results *bufio.Reader
}

// runAll runs the seeds that no other worker has taken, until ctx ends.
func (w *worker) runAll(ctx context.Context, taken *atomic.Uint64, results chan<- Result) error {
	defer os.Remove(w.output)
	defer w.stop()
	for ctx.Err() == nil {
		n := taken.Add(1) - 1
		if n >= seedCount() {
			break
		}
		r, err := w.run(*first + n)
		if err != nil {
			return fmt.Errorf("cannot run seed %d: %w", *first+n, err)
		}
		results <- r
	}
	return nil
}

// run runs one seed. If the seed fails, run keeps its output in a file, and the next seed gets a new process.
func (w *worker) run(seed uint64) (r Result, err error) {
	if w.process == nil {
		err = w.start()
	} else {
		err = os.Truncate(w.output, 0)
	}
	if err != nil {
		return r, err
	}
	fmt.Fprintln(w.seeds, seed) // if this fails, so does the read
	for {
		line, err := w.results.ReadString('\n')
		if err != nil {
			r.Violation = "the process has crashed" + r.Violation
			break
		}
		if result, ok := strings.CutPrefix(line, resultPrefix); ok {
			if err := json.Unmarshal([]byte(result), &r); err != nil || r.Violation == "" {
				return r, err
			}
			break
		}
		r.Violation += "; " + strings.TrimSpace(line)
	}
	w.stop()
	kept := filepath.Join(*sweepDir, fmt.Sprintf("seed-%d.log", seed))
	r.Violation = fmt.Sprintf("seed %d: %s; see %s", seed, r.Violation, kept)
	return r, os.Rename(w.output, kept)
}

func (w *worker) start() error {
	output, err := os.OpenFile(w.output, os.O_WRONLY|os.O_CREATE|os.O_TRUNC|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	defer output.Close()
	process := exec.Command(os.Args[0], "-test.run=^TestSweep$", "-test.timeout=0", "-worker", "-profile="+profile)
	process.Env, process.Stderr = append(os.Environ(), "GOMAXPROCS=1"), output
	seeds, errIn := process.StdinPipe()
	results, errOut := process.StdoutPipe()
	if err := errors.Join(errIn, errOut); err != nil {
		return err
	}
	if err := process.Start(); err != nil {
		return err
	}
	w.process, w.seeds, w.results = process, seeds, bufio.NewReader(results)
	return nil
}

func (w *worker) stop() {
	if w.process != nil {
		w.seeds.Close()
		_ = w.process.Wait() // run has reported a crash
		w.process = nil
	}
}
