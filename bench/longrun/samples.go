//go:build linux

package main

import (
	"context"
	"encoding/csv"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/backoff"
)

const sampleInterval = 5 * time.Second

// A sample is a row of samples.csv. The file is the only copy until the run ends, so that samples take no memory.
type sample struct {
	at        time.Time
	subject   string
	hostDelay time.Duration         // the longest since the previous sample
	values    [len(resources)]int64 // -1 if unknown
}

// A subject is a process, a directory, or both.
type subject struct {
	name string
	pid  func() int // nil without a process; returns 0 while the process is down
	dir  string     // "" without a directory

	restarted bool // faults restart the process
}

func (r *run) subjects() []subject {
	list := []subject{{name: "verifier", pid: os.Getpid}, {name: "tier", dir: r.path("data", "tier")}, {name: "backups", dir: r.backupDir()}}
	for _, n := range append([]*node{r.standby.nodes[0]}, r.main.nodes...) {
		list = append(list, subject{n.name, n.pid, n.data, n.cluster == r.main && n != r.survivor()})
	}
	return list
}

// sample writes samples until ctx ends, and once more then.
func (r *run) sample(ctx context.Context) error {
	file, err := os.Create(r.path("samples.csv"))
	if err != nil {
		return err
	}
	defer file.Close()
	var delay atomic.Int64
	go measureDelay(ctx, &delay)
	w, header := csv.NewWriter(file), []string{"time", "subject", "host_delay_ms"}
	for _, res := range resources {
		header = append(header, res.name)
	}
	w.Write(header)
	for running := true; running && w.Error() == nil; w.Flush() {
		running = backoff.Sleep(ctx, sampleInterval) == nil
		at, delayed := time.Now().Format(time.RFC3339Nano), time.Duration(delay.Swap(0))
		for _, s := range r.subjects() {
			row := []string{at, s.name, fmt.Sprint(delayed.Milliseconds())}
			for _, value := range r.measure(s) {
				row = append(row, fmt.Sprint(value))
			}
			w.Write(row)
		}
	}
	return w.Error()
}

// measureDelay raises longest to the time by which a short sleep ends too late.
func measureDelay(ctx context.Context, longest *atomic.Int64) {
	const interval = 20 * time.Millisecond
	for last := time.Now(); backoff.Sleep(ctx, interval) == nil; {
		now := time.Now()
		if late := int64(now.Sub(last) - interval); late > longest.Load() {
			longest.Store(late)
		}
		last = now
	}
}

func (r *run) measure(s subject) [len(resources)]int64 {
	values := [...]int64{-1, -1, -1, -1, -1}
	if s.pid != nil {
		proc := fmt.Sprint("/proc/", s.pid())
		text, _ := os.ReadFile(proc + "/status")
		for line := range strings.Lines(string(text)) {
			var key string
			var n int64
			fmt.Sscan(line, &key, &n)
			switch key {
			case "VmRSS:":
				values[residentBytes] = n << 10
			case "RssAnon:":
				values[anonymousBytes] = n << 10
			}
		}
		values[threads] = threadsInUse(proc)
		if open, err := os.ReadDir(proc + "/fd"); err == nil {
			values[descriptors] = int64(len(open))
		}
	}
	if s.dir == "" {
		return values
	}
	filepath.WalkDir(s.dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return nil // files are deleted concurrently
		}
		if info, err := entry.Info(); err == nil {
			values[diskBytes] = max(0, values[diskBytes]) + info.Sys().(*syscall.Stat_t).Blocks*512
			if s.name == "tier" && strings.HasSuffix(path, ".log") {
				r.uploaded.Store(true)
				r.fullSegment.CompareAndSwap(false, info.Size() > segmentBytes*99/100)
			}
		}
		return nil
	})
	return values
}

// threadsInUse returns the number of a process's threads that are not idle, or -1. The total is no sign of a leak, because
// Go's runtime keeps every thread that it has once needed. Its idle threads wait for a futex. A broker locks no goroutine to
// a thread, so a thread that it has leaked is running or in another system call.
func threadsInUse(proc string) (n int64) {
	files, _ := filepath.Glob(proc + "/task/*/syscall")
	known := false
	for _, name := range files {
		text, err := os.ReadFile(name)
		if err != nil {
			continue // the process has ended
		}
		known = true
		if !strings.HasPrefix(string(text), fmt.Sprint(syscall.SYS_FUTEX, " ")) {
			n++
		}
	}
	if !known {
		return -1
	}
	return n
}

func readSamples(path string) (samples []sample, _ error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	rows, err := csv.NewReader(file).ReadAll()
	if err != nil || len(rows) == 0 {
		return nil, err
	}
	for _, row := range rows[1:] {
		s := sample{subject: row[1]}
		if s.at, err = time.Parse(time.RFC3339Nano, row[0]); err != nil {
			return nil, err
		}
		if s.hostDelay, err = time.ParseDuration(row[2] + "ms"); err != nil {
			return nil, err
		}
		for i := range s.values {
			if s.values[i], err = strconv.ParseInt(row[3+i], 10, 64); err != nil {
				return nil, err
			}
		}
		samples = append(samples, s)
	}
	return samples, nil
}
