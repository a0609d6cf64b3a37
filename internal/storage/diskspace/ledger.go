package diskspace

import (
	"sync/atomic"

	"github.com/gregor-kafka/gregor/internal/storage/dirmap"
	"github.com/gregor-kafka/gregor/vfs"
)

const (
	coarseGrain = 256 << 10
	ampleRoom   = coarseGrain << 16 // one unit for each file that a broker keeps open
)

// A Ledger counts what a node writes to its directories. It is safe for concurrent use.
//
// Each write counts against all directories, because device numbers do not show which of them share a pool or a quota.
// The estimate is therefore too low at times, and a directory is measured again before it rejects a write.
type Ledger struct {
	fs      vfs.FS
	reserve int64
	dirs    dirmap.Map[*Dir]

	written atomic.Int64 // bytes of all completed writes, in the units of Dir.grain
	pending atomic.Int64 // bytes between Take and Done
}

// A Dir is the account of one directory. It admits every write until its first measurement.
type Dir struct {
	ledger     *Ledger
	path       string
	last       atomic.Pointer[measurement]
	exhausted  atomic.Bool  // from Load until the reserve file exists
	conserving atomic.Bool  // see Conserve
	spooled    atomic.Int64 // the bytes of the open spool files
	file       reserveFile
}

// A measurement is a result of Dir.space.
type measurement struct {
	total, free int64
	spooled     int64 // the part of free that spool files occupy
	written     int64 // Ledger.written before the call
}

// New returns a Ledger for directories of fsys. reserve is gregor.disk.reserve.bytes, and 0 disables all limits.
func New(fsys vfs.FS, dirs []string, reserve int64) *Ledger {
	l := &Ledger{fs: fsys, reserve: reserve}
	l.dirs = dirmap.New(dirs, func(path string) *Dir {
		d := &Dir{ledger: l, path: path}
		d.file.init(fsys, path)
		return d
	})
	return l
}

// Dir returns the innermost directory that contains a clean path, or nil.
func (l *Ledger) Dir(path string) *Dir {
	d, _ := l.dirs.Find(path)
	return d
}

// Measure reads the free space of the file system. It must be called periodically, because only it notices freed space.
func (d *Dir) Measure() (Level, error) {
	written := d.ledger.written.Load()
	total, free, spooled, err := d.space(d.path)
	if err != nil {
		return Level{}, err
	}
	m := &measurement{total, free, spooled, written}
	if d.level(m).Reserve > 0 { // some FUSE file systems report a size of 0
		d.last.Store(m)
	}
	return d.level(m), nil
}

// space counts the directory's spool files as free. Otherwise a request could make the disk full, and be rejected for that.
func (d *Dir) space(path string) (total, free, spooled int64, err error) {
	before := d.spooled.Load()
	total, free, err = d.ledger.fs.Space(path)
	spooled = max(before, d.spooled.Load()) // a file may have grown or been closed meanwhile
	return total, free + spooled, spooled, err
}

func (d *Dir) level(m *measurement) Level {
	return Level{
		Total: m.total, Free: m.free, Reserve: ReserveOf(d.ledger.reserve, m.total), Held: d.file.size.Load(),
		spooled: m.spooled, exhausted: d.exhausted.Load(),
	}
}

// Full reports whether the last measurement found less free space than the reserve. It does not access the disk.
func (d *Dir) Full() bool {
	m := d.last.Load()
	return m != nil && d.level(m).Full()
}

// HasRoomForPartitions reports whether a metadata log in this directory may take the records of count new partitions.
// It does not access the disk.
func (d *Dir) HasRoomForPartitions(count int) bool {
	m := d.last.Load()
	if m == nil {
		return true
	}
	level := d.level(m)
	return !level.Full() || level.admits(NewPartitions, int64(count)*partitionRoom)
}

// Conserve applies the limit of Rebuildable until the caller calls end. It is for loading or closing all logs.
func (d *Dir) Conserve() (end func()) {
	d.conserving.Store(true)
	return func() { d.conserving.Store(false) }
}

// grain returns the unit in which the growth of segments is counted. It is larger than a block while the disk has so much room
// that each open segment could exceed its count by one unit. Most appends then change no counter of the Ledger.
func (d *Dir) grain() int64 {
	m := d.last.Load()
	if m != nil && m.free-d.ledger.reserve >= ampleRoom {
		return coarseGrain
	}
	return blockSize
}

// Take reports whether size bytes may be written. If so, the caller must pass taken to Done after the write. Until then the
// bytes count as used, unless they are too few to matter; see grain.
func (d *Dir) Take(u Use, size int64) (taken int64, ok bool) {
	var others int64
	if size < coarseGrain && d.grain() == coarseGrain {
		others = d.ledger.pending.Load()
	} else {
		taken, others = size, d.ledger.pending.Add(size)-size
	}
	if u > Completion {
		others = 0 // the earlier uses stop before the space of this one
	}
	if d.admits(u, size, others) {
		return taken, true
	}
	d.Done(taken)
	return 0, false
}

// Done ends a write that Take has admitted, whether or not it succeeded.
func (d *Dir) Done(taken int64) {
	if taken > 0 {
		d.ledger.pending.Add(-taken)
	}
}

// admits decides by the estimate if that is recent and leaves room, and otherwise by a new measurement. An estimate is recent
// for an eighth of the reserve, so that several nodes can share a file system.
func (d *Dir) admits(u Use, size, pending int64) bool {
	m := d.last.Load()
	if m == nil {
		return true
	}
	level, since := d.level(m), d.ledger.written.Load()-m.written
	wasFull := level.Full()
	if wasFull && u <= NewRecords {
		return false
	}
	level.Free -= since + pending
	if since <= level.Reserve/8 && level.Full() == wasFull && level.admits(u, size) {
		return true
	}
	level, err := d.Measure()
	level.Free -= pending
	return err != nil || level.admits(u, size) // the write reports what is wrong with the disk
}
