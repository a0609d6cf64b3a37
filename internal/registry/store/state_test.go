package store

import (
	"fmt"
	"runtime"
	"testing"
	"time"
)

func TestCheckpointIsReadAsWritten(t *testing.T) {
	// The fields have no names, so that a new one must be added here.
	want := Checkpoint{1, 2, 3, 4, 5, true, true, time.Unix(6, 7).UTC(), 8, 9, "FULL", true}
	if got, _ := apply(New(), []Record{noop(checkpointSubject, want)}).Checkpoint(); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestCopiesKeepTheDefaultLevel(t *testing.T) {
	source := NewWithLevel("FULL")
	for name, records := range map[string][]Record{"mirror": source.Begin().Records(), "backup": source.Snapshot()} {
		if got := apply(New(), records).DefaultLevel(); got != "FULL" {
			t.Errorf("%s: got %s, want FULL", name, got)
		}
	}
}

func TestSizeIsCloseToTheHeap(t *testing.T) {
	const count = 10_000
	heap := func() int64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.GC() // empties the pools
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	for _, c := range []struct{ text, perSubject int }{{20, 1}, {300, 10}, {1000, 10}} {
		before, s := heap(), New()
		for i := range count {
			apply(s, parseLines([]byte(version(fmt.Sprint("subject-", i/c.perSubject), i%c.perSubject+1, i+1, fmt.Sprintf("%*d", c.text, i), ""))))
		}
		used, size := heap()-before, s.Size()
		t.Logf("%+v: %d bytes per version, estimated %d", c, used/count, size/count)
		if size < used*4/5 || size > used*5/4 {
			t.Errorf("%+v: got the size %d, want about %d", c, size, used)
		}
	}
}
