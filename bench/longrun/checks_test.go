//go:build linux

package main

import (
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"
)

func at(second int) time.Time     { return time.Unix(int64(1000+second), 0) }
func between(from, to int) period { return period{at(from), at(to)} }

func TestStallRule(t *testing.T) {
	rule, injections := stallRule{5 * time.Second, 30 * time.Second}, []injection{{"kill", between(100, 110)}}
	samples := []sample{{at: at(50), hostDelay: time.Hour}, {at: at(205), hostDelay: time.Second}, {at: at(215), hostDelay: time.Minute}, {at: at(220), hostDelay: time.Hour}}
	for stalled, want := range map[period]status{
		between(95, 140): passed, between(120, 130): passed,
		between(94, 105): failed, between(100, 141): failed, between(95, 100): failed, between(200, 210): failed,
	} {
		if got := rule.check(between(0, 450), []stall{{"java", stalled}}, injections, samples); got.status != want {
			t.Errorf("%v: got %v, want %s", stalled, got, want)
		}
	}
	got := rule.check(between(0, 450), []stall{{"java", between(200, 210)}}, injections, samples).detail
	if !strings.Contains(got, "host delay 1m0s, java: UNEXPLAINED") || !strings.Contains(got, "cover 10%") {
		t.Errorf("got %q", got)
	}
}

func TestLevelsOff(t *testing.T) {
	const mib = 1 << 20
	// audited returns descriptors that each audit raises for some seconds, and for another number of seconds in the last third.
	audited := func(second, atFirst, atLast int64) int64 {
		if second < 3600 && second%180 < atFirst || second >= 3600 && second%180 < atLast {
			return 300
		}
		return 120
	}
	for _, test := range []struct {
		name           string
		index, minutes int
		value          func(second int64) int64
		want           status
	}{
		{"warm-up", residentBytes, 90, func(s int64) int64 { return min(s, 1500) * mib }, passed},
		{"leak of 1 MiB a minute", residentBytes, 90, func(s int64) int64 { return 50*mib + s*mib/60 }, failed},
		{"leak of a descriptor a minute", descriptors, 90, func(s int64) int64 { return 80 + s/60 }, failed},
		{"longer audits", descriptors, 90, func(s int64) int64 { return audited(s, 80, 100) }, passed},
		{"leak and shorter audits", descriptors, 90, func(s int64) int64 { return audited(s, 100, 80) + s/30 }, failed},
		{"restarts", descriptors, 90, func(s int64) int64 { return 300 - s/1800%2*150 }, passed},
		{"no restarts", descriptors, 90, func(s int64) int64 { return 300 - s/1800%2*150 }, failed},
		{"restarts with growth", descriptors, 90, func(s int64) int64 { return 100 + s/10 }, failed},
		{"retention", diskBytes, 90, func(s int64) int64 { return segmentBytes + s*2*mib%segmentBytes }, passed},
		{"no retention", diskBytes, 90, func(s int64) int64 { return s * 2 * mib }, failed},
		{"short run", threads, 59, func(int64) int64 { return 10 }, notJudged},
		{"no samples", threads, 90, func(int64) int64 { return -1 }, notJudged},
	} {
		var samples []sample
		for second := 0; second < 60*test.minutes; second += 5 {
			s := sample{at: at(second), subject: "node"}
			s.values[test.index] = test.value(int64(second))
			samples = append(samples, s, sample{at: s.at, subject: "other"})
		}
		phase := between(0, 60*test.minutes)
		got := levelsOff(samples, "node", strings.HasPrefix(test.name, "restarts"), test.index, phase, tooShort(test.index, phase.length(), 15*time.Minute, 10*segmentBytes))
		if got.status != test.want || got.needsLongRun != (test.minutes < 60) {
			t.Errorf("%s: got %v, want %s", test.name, got, test.want)
		}
	}
	if tooShort(diskBytes, 2*time.Hour, time.Hour, 10*segmentBytes) == "" || tooShort(diskBytes, 2*time.Hour, time.Minute, segmentBytes) == "" {
		t.Error("disk use is judged although retention has had no time or no segments to act on")
	}
}

func TestThreadsInUse(t *testing.T) {
	const blocked = 50
	var pipe [2]int
	if err := syscall.Pipe(pipe[:]); err != nil {
		t.Fatal(err)
	}
	defer syscall.Close(pipe[0])
	await := func(what string, reached func(n int64) bool) {
		for deadline := time.Now().Add(time.Minute); !reached(threadsInUse("/proc/self")); runtime.Gosched() {
			if time.Now().After(deadline) {
				t.Fatalf("%d threads are in use %s", threadsInUse("/proc/self"), what)
			}
		}
	}
	for range blocked {
		go syscall.Read(pipe[0], make([]byte, 1))
	}
	await("while the reads block", func(n int64) bool { return n >= blocked })
	syscall.Close(pipe[1])
	await("after the reads have ended", func(n int64) bool { return n < blocked/2 })
	if n := threadsInUse("/proc/0"); n != -1 {
		t.Errorf("got %d threads for a missing process, want -1", n)
	}
}

func TestExitCode(t *testing.T) {
	ok, short, unknown, bad := happened("", true, ""), happened("", false, "too short"), result{status: notJudged}, happened("", false, "")
	for _, test := range []struct {
		results     []result
		full, trial int
	}{{[]result{ok}, 0, 0}, {[]result{ok, short}, 2, 0}, {[]result{unknown, short}, 2, 2}, {[]result{unknown, bad, short}, 1, 1}} {
		if full, trial := exitCode(test.results, false), exitCode(test.results, true); full != test.full || trial != test.trial {
			t.Errorf("%v: got %d, and %d in a trial", test.results, full, trial)
		}
	}
}
