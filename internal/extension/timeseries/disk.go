package timeseries

import (
	"maps"
	"slices"
	"sync"
	"time"
)

// The time series of a disk has at most diskPointsMax points. When it is full, its step doubles, up to diskStepMax. It then covers
// almost six days, because a forecast needs more than the last hour.
const (
	diskPointsMax = 256
	diskStepMin   = 30 * time.Second
	diskStepMax   = 32 * time.Minute
)

// A Disk is the time series of the free space of a log directory's volume. Sizes are in bytes.
type Disk struct {
	Path    string  `json:"path"`
	Total   int64   `json:"total"`
	Reserve int64   `json:"reserve"` // the broker rejects appends when less is free
	StepMs  int64   `json:"stepMs"`
	AgeMs   int64   `json:"ageMs"` // of the start of the last step
	Free    []int64 `json:"free"`  // the lowest value in each step, oldest first; Unknown for a step without a measurement
}

// Step returns the time between two values of Free.
func (d *Disk) Step() time.Duration { return time.Duration(d.StepMs) * time.Millisecond }

// Disks keeps the free space of log directories. It is safe for concurrent use, and the zero value is empty.
type Disks struct {
	mu struct {
		sync.Mutex
		byPath map[string]*diskSeries
	}
}

type diskSeries struct {
	start time.Time // of the first step
	step  time.Duration
	total int64
	free  []int64
}

// Observe stores one measurement. A volume that was resized starts a new time series.
func (d *Disks) Observe(now time.Time, path string, total, free int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	s := d.mu.byPath[path]
	// The size of a ZFS or Btrfs volume varies slightly with its contents.
	if s == nil || max(total-s.total, s.total-total) > total/20 || now.Sub(s.start) > 2*diskPointsMax*diskStepMax {
		s = (&diskSeries{start: now, step: diskStepMin})
		if d.mu.byPath == nil {
			d.mu.byPath = map[string]*diskSeries{}
		}
		d.mu.byPath[path] = s
	}
	for now.Sub(s.start) >= time.Duration(len(s.free))*s.step || len(s.free) == 0 {
		s.extend()
	}
	last := &s.free[len(s.free)-1]
	s.total, *last = total, lowest(*last, free)
}

// extend adds a step, or makes room for one.
func (s *diskSeries) extend() {
	switch {
	case len(s.free) < diskPointsMax:
		s.free = append(s.free, Unknown)
	case s.step < diskStepMax:
		for i := range diskPointsMax / 2 {
			s.free[i] = lowest(s.free[2*i], s.free[2*i+1])
		}
		s.free, s.step = s.free[:diskPointsMax/2], 2*s.step
	default:
		s.free, s.start = slices.Delete(s.free, 0, 1), s.start.Add(s.step)
	}
}

// lowest returns the lower of two values that may be Unknown.
func lowest(a, b int64) int64 {
	if a == Unknown || b == Unknown {
		return max(a, b)
	}
	return min(a, b)
}

// List returns the time series, sorted by path and without their Reserve.
func (d *Disks) List(now time.Time) (list []Disk) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, path := range slices.Sorted(maps.Keys(d.mu.byPath)) {
		s := d.mu.byPath[path]
		age := now.Sub(s.start) - time.Duration(len(s.free)-1)*s.step
		list = append(list, Disk{Path: path, Total: s.total, StepMs: s.step.Milliseconds(), AgeMs: age.Milliseconds(), Free: slices.Clone(s.free)})
	}
	return list
}
