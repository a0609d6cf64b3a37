//go:build linux

package main

import (
	"cmp"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"
)

// A maximum is the largest of the values that several goroutines have observed.
type maximum struct {
	mu    sync.Mutex
	value int64
}

func (m *maximum) observe(value int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.value = max(m.value, value)
}

// take returns the maximum and resets it.
func (m *maximum) take() int64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	value := m.value
	m.value = 0
	return value
}

// phase runs a load with a disk latency, and reports the resources that the broker used meanwhile.
func (a *agedNode) phase(name string, latency time.Duration, load func() error) error {
	a.disk.SetLatency(latency)
	defer a.disk.SetLatency(0)
	a.longest.take()
	read, cpu := a.disk.BytesRead(), a.processorTime(1)

	var anonymousKiB, threads float64
	var samplingErr error
	var sampler sync.WaitGroup
	done := make(chan struct{})
	sampler.Go(func() {
		for last := false; !last && samplingErr == nil; {
			select {
			case <-done:
				last = true
			case <-time.After(20 * time.Millisecond):
			}
			status, readErr := os.ReadFile(fmt.Sprintf("/proc/%d/status", a.processes[1].Process.Pid))
			size, sizeErr := numberAfter(status, "RssAnon:")
			count, countErr := numberAfter(status, "Threads:")
			anonymousKiB, threads, samplingErr = max(anonymousKiB, size), max(threads, count), cmp.Or(readErr, sizeErr, countErr)
		}
	})
	err := load()
	read, cpu = a.disk.BytesRead()-read, a.processorTime(1)-cpu
	close(done)
	sampler.Wait()
	if err != nil || samplingErr != nil {
		return fmt.Errorf("%s: %w", name, cmp.Or(err, samplingErr))
	}
	a.reportMemory(name+": read from the disk", read)
	a.reportTime(name+": CPU time", cpu)
	a.reportMemory(name+": peak anonymous memory", int64(anonymousKiB)<<10)
	a.report(name+": peak threads", "count", threads)
	a.reportTime(name+": slowest request", time.Duration(a.longest.take()))
	return nil
}

// numberAfter returns the second word of the line whose first word is key. It reads /proc, cgroup files and metrics.
func numberAfter(text []byte, key string) (float64, error) {
	for line := range strings.Lines(string(text)) {
		words := strings.Fields(line)
		if len(words) >= 2 && words[0] == key {
			return strconv.ParseFloat(words[1], 64)
		}
	}
	return 0, fmt.Errorf("the broker's statistics lack %q", key)
}
