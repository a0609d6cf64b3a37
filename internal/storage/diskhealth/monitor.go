package diskhealth

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/dirmap"
	"github.com/gregor-kafka/gregor/internal/support/filemode"
	"github.com/gregor-kafka/gregor/vfs"
)

// Interval is how often Monitor.Check must be called, unless the Monitor is idle.
const Interval = 250 * time.Millisecond

// ProbeFile is written to a directory, synced and removed, to find out whether the disk has recovered or how fast it is.
const ProbeFile = "gregor-disk-probe"

const (
	probeInterval = time.Second
	// A probe is as large as the last write that found no space, within these limits.
	probeBytesMin, probeBytesMax = 4 << 10, 1 << 20
)

// A State describes what is wrong with a disk. The zero value is a healthy disk.
type State struct {
	Stalled bool   // clients have waited for an operation for the timeout
	NoSpace bool   // an operation failed with ENOSPC or EDQUOT
	Slow    string // unless Stalled, the path of a background operation that has exceeded the timeout
	// SlowSyncs means that most syncs have been slow for a while, and that the disk has not stalled.
	SlowSyncs bool
}

// A Monitor watches the disks of some directories.
type Monitor struct {
	awaited atomic.Pointer[Awaited]
	fs      vfs.FS
	timeout time.Duration
	disks   dirmap.Map[*disk]
	all     []*disk
	probes  sync.WaitGroup
	used    chan struct{} // capacity 1; see Used
}

// A disk is one watched directory.
//
// Operations do not read the clock. One that clients always wait for counts itself in the current of two generations, and
// Check switches to the other generation whenever that one is empty.
// A generation that does not become empty contains a hung operation.
type disk struct {
	path string
	used chan<- struct{} // Monitor.used

	generation atomic.Uint32
	inFlight   [stripes]stripe
	opened     atomic.Uint32 // counts files, to spread them over the stripes
	background backgroundCalls
	syncs      syncTimer

	symptoms    atomic.Int64 // counts overdue operations and those that found no space
	noSpace     atomic.Bool
	failedBytes atomic.Int64 // size of the last write that found no space

	probing  atomic.Bool
	probedOK atomic.Int64 // the value of symptoms before the last successful probe

	// The remaining fields belong to Check.
	stalled    bool
	waited     time.Duration // for the previous generation to become empty
	sinceProbe time.Duration
}

const stripes = 32

// A stripe counts the running operations on some of a disk's files, so that appends to different files rarely share a counter.
type stripe struct {
	_            [120]byte // keeps the preceding fields out of this cache line
	byGeneration [2]atomic.Int32
}

// running returns the number of operations of a generation.
func (d *disk) running(generation uint32) (n int32) {
	for i := range d.inFlight {
		n += d.inFlight[i].byGeneration[generation].Load()
	}
	return n
}

// New returns a Monitor for directories of fsys. A timeout of 0 disables the detection of stalls.
func New(fsys vfs.FS, dirs []string, timeout time.Duration) *Monitor {
	m := &Monitor{fs: fsys, timeout: timeout, used: make(chan struct{}, 1)}
	m.SetAwaited(func(string) (int64, bool) { return 0, true })
	m.disks = dirmap.New(dirs, func(path string) *disk {
		d := &disk{path: path, used: m.used}
		m.all = append(m.all, d)
		return d
	})
	return m
}

// SetAwaited sets how the Monitor learns whether clients wait. Until it is called, they wait for every operation.
func (m *Monitor) SetAwaited(f Awaited) { m.awaited.Store(&f) }

// watched returns the disk of a watched directory.
func (m *Monitor) watched(dir string) *disk { return m.diskOf(filepath.Clean(dir)) }

// diskOf returns the innermost watched directory that contains a path, or nil.
func (m *Monitor) diskOf(path string) *disk {
	d, _ := m.disks.Find(path)
	return d
}

// Check returns the state of a watched directory, and starts a probe if one is due. A single goroutine must call it for
// each directory once per Interval. It measures time by counting calls, so that a suspended process does not mistake
// the lost time for a stalled disk.
func (m *Monitor) Check(dir string) State {
	d := m.watched(dir)
	slowSyncs, needsSample := d.syncs.check(d.probing.Load())
	slow, blocking := d.background.check(m.timeout, *m.awaited.Load())
	if d.overdue(m.timeout) || blocking {
		d.stalled = true
		d.symptoms.Add(1)
		return State{Stalled: true, NoSpace: d.noSpace.Load()}
	}
	symptoms := d.symptoms.Load()
	if d.probedOK.Load() == symptoms {
		d.stalled, d.sinceProbe = false, 0
		d.noSpace.Store(false)
		if needsSample {
			m.startProbe(d, func() { _ = m.probe(d, probeBytesMin) }) // the next check repeats one that fails
		}
		return State{Slow: slow, SlowSyncs: slowSyncs}
	}
	if d.sinceProbe += Interval; d.sinceProbe >= probeInterval && !d.probing.Load() {
		d.sinceProbe = 0
		m.startProbe(d, func() {
			defer d.begin().end(nil) // a probe that exceeds the timeout is a symptom
			if m.probe(d, min(max(d.failedBytes.Load(), probeBytesMin), probeBytesMax)) == nil {
				d.probedOK.Store(symptoms)
			}
		})
	}
	if d.stalled {
		return State{Stalled: true, NoSpace: d.noSpace.Load()}
	}
	return State{NoSpace: true, Slow: slow, SlowSyncs: slowSyncs}
}

// startProbe runs probe in the background. The caller must be Check, and no probe may be running on the disk.
func (m *Monitor) startProbe(d *disk, probe func()) {
	d.probing.Store(true)
	m.probes.Go(func() {
		defer d.probing.Store(false)
		probe()
	})
}

// Idle reports whether no operation is running in the directories and none has left a symptom. Check then need not be
// called until Used receives. It belongs to the goroutine that calls Check.
func (m *Monitor) Idle() bool {
	select {
	case <-m.used:
	default:
	}
	return !slices.ContainsFunc(m.all, func(d *disk) bool {
		busy := d.running(0)+d.running(1) > 0 || d.background.running()
		return busy || d.probedOK.Load() != d.symptoms.Load() || !d.syncs.idle()
	})
}

// Used returns a channel that receives if an operation has begun since the last call of Idle.
func (m *Monitor) Used() <-chan struct{} { return m.used }

// signalUse takes no lock if the signal is already pending.
func (d *disk) signalUse() {
	select {
	case d.used <- struct{}{}:
	default:
	}
}

// overdue reports whether an operation has been running for the timeout or longer.
func (d *disk) overdue(timeout time.Duration) bool {
	current := d.generation.Load()
	if d.running(1-current) == 0 {
		d.generation.Store(1 - current)
		d.waited = 0
		return false
	}
	d.waited += Interval
	return exceeds(d.waited, timeout)
}

func exceeds(waited, timeout time.Duration) bool { return timeout > 0 && waited >= timeout }

// probe writes and syncs a file of the given size.
func (m *Monitor) probe(d *disk, size int64) error {
	fsys, path := m.FS(), filepath.Join(d.path, ProbeFile)
	f, err := fsys.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_TRUNC, filemode.File)
	if err != nil {
		return err
	}
	if _, err = f.WriteAt(make([]byte, size), 0); err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close(), fsys.Remove(path))
}

// Wait waits for running probes. Check must not be called afterwards.
func (m *Monitor) Wait() { m.probes.Wait() }

// An operation is a file system call in progress. Its disk is nil outside the watched directories.
type operation struct {
	disk       *disk
	inFlight   *atomic.Int32 // nil for a background operation
	background int           // the index in disk.background
}

// begin starts an operation that clients wait for.
func (d *disk) begin() operation { return d.beginIn(0) }

func (d *disk) beginIn(stripe uint32) operation {
	if d == nil {
		return operation{}
	}
	inFlight := &d.inFlight[stripe%stripes].byGeneration[d.generation.Load()]
	inFlight.Add(1)
	d.signalUse()
	return operation{disk: d, inFlight: inFlight}
}

// beginBackground starts an operation for which the Awaited function decides whether clients wait.
func (d *disk) beginBackground(path string) operation {
	if d == nil {
		return operation{}
	}
	defer d.signalUse()
	return operation{disk: d, background: d.background.add(path)}
}

func (d *disk) beginEither(awaited bool, stripe uint32, path string) operation {
	if awaited {
		return d.beginIn(stripe)
	}
	return d.beginBackground(path)
}

// end records the result of the operation and returns it.
func (o operation) end(err error) error {
	if o.disk == nil {
		return err
	}
	if err != nil && vfs.IsFull(err) { // first, so that the disk is never idle in between
		o.disk.noSpace.Store(true)
		o.disk.symptoms.Add(1)
	}
	if o.inFlight != nil {
		o.inFlight.Add(-1)
	} else {
		o.disk.background.remove(o.background)
	}
	return err
}
