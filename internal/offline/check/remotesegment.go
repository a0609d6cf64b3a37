package check

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/offline/files"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// A remoteResult is what the check of one remote segment has found.
type remoteResult struct {
	collector
	objects int   // how many were listed
	err     error // the segment could not be checked

	described     bool
	segment       remote.Segment
	end           int64 // last offset
	endUnrecorded bool  // end is derived from the objects, because the layout does not store it
	compacted     bool  // some offsets have no record
}

// endIsExact reports whether compaction cannot have hidden offsets after end.
func (r *remoteResult) endIsExact() bool { return !r.endUnrecorded || !r.compacted }

// corrupt reports a corrupt or missing object once.
func (r *remoteResult) corrupt(e *remote.CorruptError) {
	affected := fmt.Sprintf("offsets %d-%d", e.Start, e.End)
	if e.End < 0 {
		affected = fmt.Sprintf("the segment at offset %d", e.Start)
	}
	for _, f := range r.findings {
		if f.File == e.Object && errors.Is(e, remote.ErrMissing) {
			return
		}
	}
	r.damage(e.Object, e.Position, e.Start, "%v; this affects %s", e.Err, affected)
}

// checkSegment verifies all objects of a segment.
func (b *bucketRun) checkSegment(ctx context.Context, l remote.Listed, r *remoteResult) error {
	if !l.Committed() {
		r.note(l.Objects[0].Key, -1, l.Segment.Start, "incomplete segment of %s, last written at %s: %s is missing; "+
			"an upload or a deletion is running or was interrupted",
			human.Bytes(l.Size), l.Modified.UTC().Format(time.RFC3339), filepath.Base(l.Missing[len(l.Missing)-1]))
		return nil
	}
	seg, _, err := b.storage.Describe(ctx, l)
	if e, ok := errors.AsType[*remote.CorruptError](err); ok {
		r.corrupt(e)
		return nil
	} else if err != nil {
		return err
	}
	r.segment = seg
	r.described = true
	r.end = seg.End
	r.endUnrecorded = b.storage.Layout() == remote.Local
	for _, key := range l.Missing {
		r.corrupt(&remote.CorruptError{Object: key, Position: -1, Start: seg.Start, End: seg.End, Err: remote.ErrMissing})
	}
	format, err := b.storage.Format(ctx, &seg)
	if err != nil {
		return err
	}
	if log := l.Objects[0]; log.Key == b.storage.Object(&seg) && log.Size > format.StoredSize {
		r.damage(log.Key, format.StoredSize, -1, "object has %d bytes, but its manifest says %d",
			log.Size, format.StoredSize)
	}
	view, err := files.OpenRemote(ctx, b.storage, seg, r.corrupt)
	if err != nil {
		return err
	}
	p := b.partition(view.Dir)
	p.fs = view
	if err := p.checkRemote(ctx, view, &seg); err != nil {
		return err
	}
	r.compacted = p.holed || len(p.offsets.gaps) > 0
	r.adopt(view, p.take(view.Log))
	return nil
}

// adopt adds the findings about the files of a view as findings about its objects.
func (r *remoteResult) adopt(view *files.Remote, found []Finding) {
	if view.Skipped() { // the zeros in place of the unreadable range would be reported again
		found = nil
	}
	for _, e := range view.Mismatches {
		// A corrupt batch is more precise. It may start in an earlier block.
		if !slices.ContainsFunc(found, func(f Finding) bool {
			return f.File == view.Log && f.Severity == Damage && f.Position < e.Position+e.Length
		}) {
			r.corrupt(e)
		}
	}
	for _, f := range found {
		object := view.Object(f.File)
		if object == "" { // a corrupt index, which is reported already
			continue
		}
		if filepath.Ext(object) != filepath.Ext(f.File) { // one of several files in the object
			f.Position = -1
			f.Message = filepath.Base(f.File) + ": " + f.Message
		}
		f.File = object
		r.add(f)
	}
}

// checkRemote runs the checks of a local segment that need no neighbors, and compares the batches with the metadata.
func (p *partition) checkRemote(ctx context.Context, view *files.Remote, seg *remote.Segment) error {
	for _, kind := range files.IndexKinds() {
		size, err := view.AddIndex(kind)
		if err != nil {
			return err
		}
		if kind == remote.ProducerSnapshot && size > 0 {
			p.kinds[filepath.Base(view.IndexPath(kind))] = files.ProducerSnapshot
		}
		if kind == remote.TxnIndex && size > 0 && seg.TxnIndexEmpty {
			p.damage(view.IndexPath(kind), -1, -1, "the segment's metadata says that this index is empty; "+
				"read_committed consumers may receive aborted records")
		}
	}
	p.logs = []int64{seg.Start}
	p.clean = true // only closed segments are uploaded, so no crash explains a finding
	p.logStart = seg.Start
	p.epochs.entries = seg.Epochs
	if len(seg.Epochs) > 0 {
		p.logStart = seg.Epochs[0].StartOffset
	}
	p.losses.remoteEnd = seg.End + 1
	if err := p.loadProducers(); err != nil {
		return err
	}
	const active = false
	if err := p.walkSegment(ctx, seg.Start, active); err != nil {
		return err
	}
	switch w := &p.offsets; {
	case w.inconsistent || w.lost: // the end of the batches is unknown, and the cause is reported
	case w.expected > seg.End+1:
		p.damage(view.Log, w.prev.position, w.prev.first,
			"batch ends at offset %d, but the segment's metadata says that it ends at %d", w.prev.last, seg.End)
	case w.expected <= seg.End:
		w.gap(gap{view.Log, seg.Size, w.expected, seg.End + 1})
	}
	if gaps := p.offsets.gaps; len(gaps) > 0 && !p.holed {
		p.note(view.Log, gaps[0].position, gaps[0].from,
			"offsets %d-%d have no batch; compaction may have removed them before the topic was tiered",
			gaps[0].from, gaps[0].to-1)
	}
	p.reportOutOfOrder()
	for _, e := range p.epochs.mismatches {
		if len(seg.Epochs) > 0 {
			p.damage(e.path, e.position, e.offset, "batch has leader epoch %d, but the segment's metadata says %d",
				e.got, e.want)
		}
	}
	p.producers.pass(p, seg.End+1)
	return nil
}
