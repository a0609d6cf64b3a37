package diskqueue

import "math"

// Resources are the limits of the process from which the number of threads follows.
type Resources struct {
	CPUs    int
	Threads int   // 0 means no limit
	Heap    int64 // bytes; 0 means no limit
}

const (
	threadsDefault = 80
	threadsPerCPU  = 4
	// heapPerThread keeps threads, at about 64 KiB of stacks each, within a sixteenth of the heap limit.
	heapPerThread = 1 << 20
	// heapPerDelayedStep keeps delayed steps within a tenth of a container's memory, which includes its page cache.
	heapPerDelayedStep = 8 * writeBackStep
)

// limits divides the threads and the page cache.
type limits struct {
	reserved int // for each lane
	slots    int
	shared   int

	// How many of the shared threads each may borrow.
	perDir, perColdLane, perFile int

	delayedSteps int // how many steps of a directory may wait until they are due
}

// limitsFor returns the limits for a number of directories. Each lane gets a thread even if that exceeds the resources.
func limitsFor(r Resources, dirs int) limits {
	lanes := max(dirs, 1) * int(kinds)
	total := max(threadsDefault, threadsPerCPU*r.CPUs, 3*lanes)
	if r.Threads > 0 {
		total = min(total, (r.Threads-r.CPUs)/2)
	}
	if r.Heap > 0 {
		total = int(min(int64(total), r.Heap/heapPerThread))
	}
	l := limits{reserved: max(total/3/lanes, 2)}
	if total < 2*lanes {
		l.reserved = 1
	}
	l.shared = max(total-l.reserved*lanes, 0)
	l.slots = min(2*r.CPUs, l.shared/2)
	l.shared -= l.slots
	l.perDir = l.shared
	if dirs > 1 {
		l.perDir = l.shared * 2 / 3
	}
	l.perColdLane = l.perDir * 2 / 3
	l.perFile = min(max(7, r.CPUs), l.perDir/3)
	l.delayedSteps = math.MaxInt
	if r.Heap > 0 {
		l.delayedSteps = int(min(r.Heap/heapPerDelayedStep, math.MaxInt32)) / max(dirs, 1)
	}
	return l
}
