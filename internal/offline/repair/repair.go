package repair

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"slices"

	"github.com/gregor-kafka/gregor/internal/offline/check"
	"github.com/gregor-kafka/gregor/internal/offline/startup"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/vfs"
)

// Options configure a repair.
type Options struct {
	FS      vfs.FS   // nil means the host's file system
	Sources []Source // in order of preference

	// EndTransactions allows a transaction marker at a lost offset that may have held another record, and aborts the
	// undecided transactions.
	EndTransactions bool

	// DryRun only verifies that the directories are not locked, because a lock is a file. Execute is not allowed then.
	DryRun bool

	Progress func(check.Progress) // may be nil
}

// A Repair holds the locks of some log directories, and the plan for them.
type Repair struct {
	Plan *Report

	o        Options // until Execute, its FS is that of view
	disk     vfs.FS
	view     *startup.View
	dirs     []*logDir
	locks    []io.Closer
	findings []check.Finding
}

// New locks the log directories at or below the paths, and plans their repair. It changes nothing else. The caller must
// call Close.
func New(ctx context.Context, paths []string, o Options) (*Repair, error) {
	if o.FS == nil {
		o.FS = vfs.OS
	}
	r := &Repair{o: o, disk: o.FS}
	err := r.open(ctx, paths)
	if err == nil {
		r.Plan, err = r.rehearse(ctx)
	}
	if err != nil {
		return nil, errors.Join(err, r.Close())
	}
	return r, nil
}

// Close releases the locks.
func (r *Repair) Close() (err error) {
	for _, l := range r.locks {
		err = errors.Join(err, l.Close())
	}
	if r.view != nil {
		err = errors.Join(err, r.view.Close())
	}
	r.locks = nil
	r.view = nil
	return err
}

func (r *Repair) open(ctx context.Context, paths []string) error {
	located, err := locate(r.o.FS, paths)
	if err != nil {
		return err
	}
	for _, path := range located {
		note, _ := checkpoint.ReadRestoreNote(r.o.FS, path) // the check reports a corrupt note
		if note != nil && !note.Complete {
			return fmt.Errorf("%s cannot be repaired, because its restore is still running or was interrupted; "+
				"repeat gregor backup restore or gregor tier restore", path)
		}
	}
	for _, path := range located {
		if err := r.lock(path); err != nil {
			return err
		}
	}
	// The view has the records of the journals in their segments, so that they do not look lost.
	if r.view, err = startup.NewView(r.disk, located); err != nil {
		return err
	}
	r.o.FS = r.view.FS
	for _, path := range located {
		d, err := readLogDir(r.o.FS, path)
		if err != nil {
			return err
		}
		r.dirs = append(r.dirs, d)
	}
	if r.o.Sources, err = r.usableSources(); err != nil {
		return err
	}
	report, err := r.check(ctx)
	if err != nil {
		return err
	}
	r.findings = report.Findings
	return r.findPartitions(report)
}

func (r *Repair) check(ctx context.Context) (*check.Report, error) {
	var paths []string
	for _, d := range r.dirs {
		paths = append(paths, d.Path)
	}
	o := check.Options{FS: r.o.FS, Workers: runtime.GOMAXPROCS(0), Progress: r.o.Progress}
	report, err := check.Dirs(ctx, paths, o)
	if vfs.FaultOf(err) == vfs.DiskFault && ctx.Err() == nil && !errors.Is(err, os.ErrPermission) {
		return nil, fmt.Errorf(
			"%w; copy the disk to a healthy one with a tool that skips unreadable sectors, and repair the copy", err)
	}
	return report, err
}

// rehearse runs the repair without changing a file.
func (r *Repair) rehearse(ctx context.Context) (*Report, error) {
	total := newReport()
	for _, d := range r.dirs {
		var kept, largest int64
		reportReplay(d, r.view.Replays[d.Path], total)
		for _, p := range d.partitions {
			err := r.onOverlay(ctx, func(g *guard) error { return p.repair(g, &r.o) })
			if err != nil {
				return nil, err
			}
			total.add(p.result.Report)
			kept += p.result.bytesAdded
			largest = max(largest, p.result.largestSegment) // only one segment at a time exists twice
		}
		err := r.onOverlay(ctx, func(g *guard) error { return r.finishDir(g, d, total) })
		if err != nil {
			return nil, err
		}
		total.Partitions += len(d.partitions)
		for _, restored := range r.view.Replays[d.Path].Restored {
			kept += restored.Size
		}
		total.BytesNeeded += kept + largest
		if _, free, err := r.disk.Space(d.Path); err == nil && free < kept+largest {
			total.warn("%s: the repair needs about %s of free space, but only %s is free",
				d.Path, human.Bytes(kept+largest), human.Bytes(free))
		}
	}
	planned := r.plannedFiles(total)
	r.addUnresolved(total, slices.DeleteFunc(slices.Clone(r.findings), planned))
	return total, nil
}

func (r *Repair) onOverlay(ctx context.Context, work func(*guard) error) error {
	fsys := startup.NewOverlay(r.o.FS)
	return errors.Join(work(&guard{FS: fsys, ctx: ctx, dryRun: true}), fsys.Close())
}

// Execute carries out the plan, and checks the result. After an error, the report lists what was done until then, and a
// new Repair can continue.
func (r *Repair) Execute(ctx context.Context) (*Report, error) {
	if r.o.DryRun {
		panic("BUG: Execute without locks")
	}
	total := newReport()
	total.Executed = true
	total.Partitions = r.Plan.Partitions
	total.BytesNeeded = r.Plan.BytesNeeded
	r.o.FS = r.disk
	for _, d := range r.dirs {
		err := r.executeDir(&guard{FS: asOwnerOf(r.o.FS, d.Path), ctx: ctx}, d, total)
		if vfs.IsFull(err) {
			return total, fmt.Errorf("%w; free about %s in %s, and repeat the command",
				err, human.Bytes(max(total.BytesNeeded, 1<<20)), d.Path)
		}
		if err != nil {
			return total, fmt.Errorf("%w; the repair is incomplete, so repeat the command before you start a broker",
				err)
		}
	}
	findings := r.findings
	if len(total.Steps) > 0 {
		report, err := r.check(ctx)
		if err != nil {
			return total, err
		}
		findings = report.Findings
	}
	r.addUnresolved(total, findings)
	return total, nil
}

func (r *Repair) executeDir(g *guard, d *logDir, total *Report) error {
	if len(r.Plan.Steps) > 0 { // intact directories stay as they are
		if err := replayJournal(g, d, total); err != nil {
			return err
		}
	}
	for _, p := range d.partitions {
		var err error
		if len(p.result.Steps) > 0 { // otherwise the result of the rehearsal stands
			err = p.repair(g, &r.o)
		}
		total.add(p.result.Report)
		if err != nil {
			return err
		}
	}
	return r.finishDir(g, d, total)
}

// finishDir repairs what belongs to no partition of a topic.
func (r *Repair) finishDir(g *guard, d *logDir, out *Report) error {
	err := r.repairMetadataLog(g, d, out)
	if err != nil {
		return err
	}
	return d.writeCheckpoints(g, out)
}
