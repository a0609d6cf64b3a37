package create

import (
	"context"
	"fmt"
	"hash/crc32"
	"math"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/backup/archive"
)

// This file rewrites the objects of earlier backups, so that neither their number nor erased records accumulate.

const (
	// renewalAge is the longest time for which new backups keep a record that the cluster has removed.
	renewalAge = 7 * 24 * time.Hour
	// smallObject is the size up to which rewriting an object costs little more than the request.
	smallObject = 64 << 10
	// mergedMin is the least number of objects that are merged.
	mergedMin = 4
)

func (p *partition) renewalIsDue() bool { return time.Since(p.log.Renewed).Abs() >= renewalAge }

// renew is the first copy of a partition in a backup. It can leave the partition short of end.
func (f *fetcher) renew(ctx context.Context, p *partition, end int64) error {
	stale, err := f.hasErasedKeys(ctx, p, end)
	if err != nil {
		return err
	}
	if stale {
		f.r.moveStart(p, p.log.Start, false)
	}
	began, before := time.Now(), p.log
	var last archive.Object
	if n := len(before.Objects); n > 0 {
		last = before.Objects[n-1]
	}
	if err := f.copy(ctx, p, end); err != nil {
		return err
	}
	// The last object of the earlier backup stays, because it shows cheaply that this log continues that one.
	for _, run := range mergeable(p.log.Objects[:max(0, slices.Index(p.log.Objects, last))]) {
		if err := f.rewrite(ctx, p, run[0], run[1]); err != nil {
			return err
		}
	}
	due, objects := p.renewalIsDue(), p.log.Objects
	if len(objects) > 0 && objects[0].First < p.log.Start && (due || p.log.Start > before.Start && objects[0].Size <= smallObject) {
		err = f.rewrite(ctx, p, 0, 1)
	}
	f.r.mu.Lock()
	defer f.r.mu.Unlock()
	if due && err == nil && !p.compacted {
		p.log.Renewed = began.UTC()
	}
	return err
}

// hasErasedKeys reports whether a compacted partition must be copied again. Compaction reaches the first tombstone before any
// other, so one fetch finds all deleted keys. Overwritten values leave no such sign.
func (f *fetcher) hasErasedKeys(ctx context.Context, p *partition, end int64) (bool, error) {
	if !p.compacted || p.renewalIsDue() {
		return p.compacted, nil
	}
	for _, o := range p.log.Objects {
		if o.Tombstone.Digest == "" || o.Tombstone.Offset < p.log.Start {
			continue
		}
		for b, err := range f.readable(ctx, p, o.Tombstone.Offset, o.Tombstone.Offset, end) {
			return err == nil && archive.Digest(b) != o.Tombstone.Digest, err
		}
	}
	return false, nil
}

// mergeable returns the first and end indexes of the runs of objects to merge, the last run first. A large object joins only
// later ones of half its size, so a record is rewritten only a few times.
func mergeable(objects []archive.Object) (runs [][2]int) {
	for end := len(objects); end > 0; {
		first, size := end-1, objects[end-1].Size
		for first > 0 && objects[first-1].Size <= min(max(smallObject, 2*size), archive.ObjectSize-size) {
			first--
			size += objects[first].Size
		}
		// The length varies, so that the partitions do not all merge in the same backup.
		if end-first >= mergedMin+int(crc32.ChecksumIEEE([]byte(objects[first].Key))%mergedMin) {
			runs = append(runs, [2]int{first, end})
		}
		end = first
	}
	return runs
}

// rewrite replaces some objects with as few as possible, without the batches below the log start offset. If one cannot be read, the
// partition ends before them, so that the next copy takes their records from the cluster.
func (f *fetcher) rewrite(ctx context.Context, p *partition, first, end int) error {
	r, log := f.r, &p.log
	var written []archive.Object
	out := r.appender(p, func(o archive.Object) { written = append(written, o) })
	defer out.Close()
	part := &archive.Partition{Start: log.Start, End: math.MaxInt64, Objects: log.Objects[first:end]}
	var unread error
	for b, err := range r.Repository.Batches(ctx, part, 0) {
		if err != nil {
			unread = err
		} else if err := out.Add(ctx, b); err != nil {
			return err
		}
	}
	switch {
	case unread == nil:
		if err := out.Flush(ctx); err != nil {
			return err
		}
	case archive.IsLost(unread):
		r.addNote(fmt.Sprintf("%v; this backup has copied its records again", unread))
		written, end = nil, len(log.Objects)
	default:
		return unread
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	log.Objects = slices.Replace(log.Objects, first, end, written...)
	log.End = min(log.End, p.next())
	if unread != nil {
		p.readAt, p.lost, log.FirstLost = time.Time{}, nil, nil
	}
	return nil
}
