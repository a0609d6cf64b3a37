package check

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/offline/files"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// A BucketReport is a Report whose findings name objects instead of files.
type BucketReport struct {
	Report
	Segments int
}

// A bucketRun holds the state of one call to Bucket.
type bucketRun struct {
	checkRun
	storage *remote.Storage
	workers chan struct{}
}

// Bucket checks the remote segments that args select; see files.SelectRemote. It only lists and reads. An error means
// that the store failed or that a key is missing, and the report is then incomplete. Options.FS and Wait are not used.
func Bucket(ctx context.Context, storage *remote.Storage, args []string, o Options) (*BucketReport, error) {
	b := &bucketRun{
		o: o, began: time.Now(),
		storage: storage,
		workers: make(chan struct{}, max(1, o.Workers)),
	}
	report := &BucketReport{}
	backups, err := readBackups(ctx, storage) // before the listing; see checkEnds
	if err != nil {
		return report, err
	}
	var others otherObjects
	list, err := files.SelectRemote(ctx, storage, args, func(o objectstore.Object) {
		if !storage.IsState(o.Key) {
			others.add(o)
		}
	})
	if err != nil {
		return &BucketReport{}, err
	}
	for _, l := range list {
		b.sum += l.Objects[0].Size
	}
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	partitions := newRemotePartitions(list, args)
	b.checkSegments(ctx, stop, partitions)
	var noKey error
	spans := map[remote.Partition]span{}
	for _, p := range partitions {
		id := p.listed[0].Segment.Partition // listAgain may leave no segment
		found := p.findings()
		if found.damaged() && ctx.Err() == nil {
			if err := p.listAgain(ctx, storage); err != nil {
				stop(err)
			}
			b.checkSegments(ctx, stop, []*remotePartition{p})
			found = p.findings()
		}
		if err := b.checkHistories(ctx, p, found); err != nil {
			stop(err)
		}
		if p.whole {
			spans[id] = p.span()
		}
		report.Findings = append(report.Findings, found.take(p.name)...)
		report.Partitions++
		for _, l := range p.listed {
			if r := p.results[l.Segment.ID]; r != nil && l.Committed() && r.err == nil {
				report.Segments++
			} else if r != nil {
				noKey = cmp.Or(noKey, r.err)
			}
		}
	}
	found := &collector{}
	if err := b.checkEnds(ctx, backups, spans, args, found); err != nil {
		stop(err)
	}
	if len(args) == 0 && ctx.Err() == nil { // these objects belong to no selection of segments
		others.report(found)
		for _, err := range backups.skipped {
			if errors.Is(err, remote.ErrNoKey) {
				noKey = cmp.Or(noKey, err)
			} else {
				found.damage(remote.StatePrefix, -1, -1, "%v", err)
			}
		}
	}
	report.Findings = append(report.Findings, found.take(remote.StatePrefix)...)
	report.Bytes = b.done.Load()
	report.Elapsed = time.Since(b.began)
	return report, cmp.Or(context.Cause(ctx), noKey)
}

// checkSegments checks the listed segments that have no result yet. A failure of the store stops the run.
func (b *bucketRun) checkSegments(ctx context.Context, stop context.CancelCauseFunc, partitions []*remotePartition) {
	var running sync.WaitGroup
	defer running.Wait()
	for _, p := range partitions {
		for _, l := range p.listed {
			if ctx.Err() != nil {
				return
			}
			if p.results[l.Segment.ID] != nil {
				continue
			}
			r := &remoteResult{objects: len(l.Objects)}
			p.results[l.Segment.ID] = r
			b.workers <- struct{}{}
			running.Go(func() {
				defer func() { <-b.workers }()
				// A missing key affects only the segments that need it, so the others are still checked.
				if r.err = b.checkSegment(ctx, l, r); r.err != nil && !errors.Is(r.err, remote.ErrNoKey) {
					stop(r.err)
				}
			})
		}
		b.finished.Add(1)
	}
}

// A remotePartition holds the segments of one partition and their results.
type remotePartition struct {
	name    string
	listed  []remote.Listed
	whole   bool // all its segments are selected
	results map[uuid.UUID]*remoteResult
}

// newRemotePartitions groups the segments that args have selected by partition.
func newRemotePartitions(list []remote.Listed, args []string) (partitions []*remotePartition) {
	isNamed := func(l remote.Listed) bool {
		return slices.ContainsFunc(args, func(arg string) bool { return strings.Contains(arg, l.Segment.ID.String()) })
	}
	for _, listed := range files.ByPartition(list) {
		partitions = append(partitions, &remotePartition{
			listed:  listed,
			whole:   !slices.ContainsFunc(listed, isNamed), // gaps can be found only if all segments are selected
			results: map[uuid.UUID]*remoteResult{},
		})
	}
	return partitions
}

// listAgain replaces the listing, because a running cluster may have uploaded or deleted segments during the check. It
// drops the results of segments whose objects have changed.
func (p *remotePartition) listAgain(ctx context.Context, storage *remote.Storage) error {
	var now []remote.Listed
	err := storage.ListPartition(ctx, p.listed[0].Segment.Partition, func(l remote.Listed) error {
		r := p.results[l.Segment.ID]
		if r != nil && r.objects != len(l.Objects) {
			delete(p.results, l.Segment.ID)
		}
		if r != nil || p.whole {
			now = append(now, l)
		}
		return nil
	})
	if err == nil {
		p.listed = now
	}
	return err
}

// findings returns those of the segments, and the gaps between them. Segments may overlap, because replicas roll at
// different offsets.
func (p *remotePartition) findings() *collector {
	found := &collector{}
	var before *remoteResult // the segment that reaches furthest, or nil if the end of a segment is unknown
	for _, l := range p.listed {
		p.name = l.Segment.Partition.String()
		r := p.results[l.Segment.ID]
		if r == nil {
			break // the run was stopped
		}
		for _, f := range r.findings {
			found.add(f)
		}
		if !l.Committed() {
			continue
		}
		if start := l.Segment.Start; p.whole && before != nil && start > before.end+1 {
			missing := fmt.Sprintf("offsets %d-%d are missing before this segment", before.end+1, start-1)
			// An end that was derived from the objects is too low if compaction has removed the last records.
			if before.endUnrecorded && (before.compacted || r.compacted) {
				found.note(l.Objects[0].Key, -1, before.end+1, "%s; compaction may have removed them", missing)
			} else {
				found.damage(l.Objects[0].Key, -1, before.end+1,
					"%s; they are lost unless the log start offset is at least %d", missing, start)
			}
		}
		if !r.described {
			before = nil
		} else if before == nil || r.end > before.end {
			before = r
		}
	}
	return found
}

// otherObjects sums up the objects that belong to no segment.
type otherObjects struct {
	count int
	size  int64
	first string // the lowest key
}

func (o *otherObjects) add(object objectstore.Object) {
	if o.count == 0 || object.Key < o.first {
		o.first = object.Key
	}
	o.count++
	o.size += object.Size
}

func (o *otherObjects) report(found *collector) {
	if o.count > 0 {
		name := strconv.Quote(o.first) // a key may contain control characters
		found.note(name[1:len(name)-1], -1, -1,
			"belongs to no segment (%s of %s in all); the bucket may be shared, or the prefix may be wrong",
			human.Count(o.count, "such object"), human.Bytes(o.size))
	}
}
