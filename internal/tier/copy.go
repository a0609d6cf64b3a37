package tier

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
	"github.com/gregor-kafka/gregor/internal/support/throttle"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/tier/catalog"
	"github.com/gregor-kafka/gregor/internal/tier/owner"
)

const (
	// An upload that has read nothing from its segment for uploadSlow makes the monitor check the store. After
	// uploadStalled it is canceled.
	uploadSlow    = 15 * time.Second
	uploadStalled = 5 * time.Minute

	// cleanupTimeout limits the removal of a failed upload's objects, which the sweep repeats later.
	cleanupTimeout = 10 * time.Second
)

var (
	errStalled  = fmt.Errorf("the upload has made no progress for %v", uploadStalled)
	errReplaced = errors.New("the segment is no longer to be uploaded by this broker")
)

// copyNext is the job that uploads one segment. It then queues itself again, so that partitions take turns.
func (m *Manager) copyNext(p *partition) error {
	t, log := p.leading()
	if t == nil || t.get().stopped {
		return nil
	}
	if c := log.Config(); !c.Tiered || c.CopyDisabled {
		t.recordBacklog(false, 0)
		t.record(copying, nil, m.o.Now())
		return nil
	}
	end, err := m.trackTieredEnd(p, log)
	if err != nil {
		return err
	}
	unwritable, _ := m.monitor.failure()
	if unwritable || m.o.Gate.Permits(owner.Upload) != nil {
		t.recordBacklog(false, 0) // the backlog of an outage says nothing about the store's speed
		return errWaiting
	}
	if p.hasGap.Load() && log.LacksRemoteEpochs() {
		return errWaiting // a restore would take the first uploaded leader epoch for the log start
	}
	release, err := m.reserveUpload(t.ctx, log)
	if err != nil {
		return errWaiting // the leadership has ended
	}
	defer release()
	u, err := log.NextUpload(t.ctx, end+1, m.o.Now())
	t.recordBacklog(u != nil, log.UploadLag().Bytes)
	switch {
	case err != nil:
	case u == nil:
		err = m.limitLag(log)
	default:
		err = m.copySegment(p, t, log, u)
		u.Release()
	}
	switch {
	case errors.Is(err, errReplaced), errors.Is(err, owner.ErrFrozen):
		return errWaiting
	case err != nil && !p.leads(t):
		return errWaiting // the end of a tenure cancels its upload, which is no failure
	case err != nil:
		m.count(p, func(c *Counters) { c.CopyErrors.Add(1) })
		m.report(p, t, copying, err)
		return err
	}
	t.record(copying, nil, m.o.Now())
	if u == nil {
		return nil
	}
	newEnd, err := m.trackTieredEnd(p, log)
	isStillNext := newEnd <= end && log.Offsets().LogStart <= u.Segment.End
	if err != nil || isStillNext {
		return errWaiting // without a backoff, the same segment would be uploaded in a loop
	}
	m.copies.wake(p)
	if log.UploadLag().Segments == 0 {
		m.surveys.wake(p) // for retention.bytes
	}
	return nil
}

// recordBacklog records whether a segment is due for upload, and the size of all that are not uploaded.
func (t *tenure) recordBacklog(due bool, bytes int64) {
	t.set(func(s *progress) {
		s.backlog = bytes
		if !due {
			s.behindSince = time.Time{}
		} else if s.behindSince.IsZero() {
			s.behindSince = time.Now()
			s.firstBacklog = bytes
		}
	})
}

// limitLag rolls an active segment whose oldest record would exceed gregor.tier.upload.lag.max.ms before the next
// check. It does not roll while sealed segments are waiting, because that would not speed up the upload.
func (m *Manager) limitLag(log *commitlog.Log) error {
	limit := m.Settings().UploadLagMax
	if limit <= 0 || log.UploadLag().Segments > 0 {
		return nil
	}
	_, err := log.RollOlderThan(limit-lagCheckInterval(limit), m.o.Now())
	return err
}

// copySegment uploads a segment between its two records. A failed upload stays in state COPY_SEGMENT_STARTED until the
// grace period has passed.
func (m *Manager) copySegment(p *partition, t *tenure, log *commitlog.Log, u *commitlog.Upload) error {
	if err := m.awaitQuota(t, u.Segment.Size); err != nil {
		return err
	}
	place := m.o.Gate.Place()
	wanted := func() bool {
		leadsTieredLog := p.leads(t) && log.Tiered()
		return leadsTieredLog && !u.Stale() && m.o.Gate.Place() == place
	}
	if !wanted() {
		return errReplaced
	}
	seg := u.Segment
	seg.ID = uuid.From(m.o.Random)
	seg.BrokerID = m.o.NodeID
	seg.EventTimestamp = m.o.Now().UnixMilli()
	// Retention must not take this upload for an abandoned one, however long it runs.
	t.set(func(s *progress) { s.uploading = new(seg) })
	defer t.set(func(s *progress) { s.uploading = nil })
	m.count(p, func(c *Counters) { c.CopyRequests.Add(1) })

	ctx, cancel := context.WithTimeout(t.ctx, catalogTimeout)
	defer cancel()
	// The record comes first, because only segments in the catalog are ever deleted.
	if err := m.o.Catalog.Add(ctx, seg); err != nil {
		return fmt.Errorf("%v: record %v: %w", seg, remote.CopyStarted, err)
	}
	custom, err := m.upload(t.ctx, &seg, u.Files, wanted)
	switch limit := m.Settings().CustomMetadataMax; {
	case err != nil:
	case len(custom) > limit:
		t.set(func(s *progress) { s.stopped = true })
		err = fmt.Errorf("the custom metadata has %d bytes, but remote.log.metadata.custom.metadata.max.bytes is %d; "+
			"copying has stopped until you raise the limit and restart the broker", len(custom), limit)
	case !wanted():
		err = errReplaced
	default:
		seg.Custom = custom
		err = m.transition(t.ctx, &seg, remote.CopyFinished)
		if err != nil && !errors.Is(err, catalog.ErrTransition) {
			return err // the record may still be written, so the objects must stay
		}
	}
	if err != nil {
		m.maybeDeleteFailedUpload(p, t, &seg)
		return err
	}
	m.confirmUpload(p, place, seg, log.Offsets().LocalStart())
	m.count(p, func(c *Counters) { c.CopyBytes.Add(seg.Size) })
	m.o.Logger.Info("segment uploaded",
		"partition", p.id, "first", seg.Start, "last", seg.End, "bytes", seg.Size, "id", seg.ID)
	return nil
}

// maybeDeleteFailedUpload deletes the objects of the tenure's running upload, which will never be recorded as finished.
func (m *Manager) maybeDeleteFailedUpload(p *partition, t *tenure, seg *remote.Segment) {
	if !p.leads(t) || !m.o.Cluster.Current() {
		return // the next leader may lack these records, and either records the upload or sweeps it
	}
	if invariant.Enabled() {
		invariant.Assert(t.checkOwnUnfinished(seg))
	}
	ctx, cancel := context.WithTimeout(m.ctx, cleanupTimeout)
	defer cancel()
	_ = m.o.Storage.Delete(ctx, seg) // the sweep repeats it after the grace period
}

// checkOwnUnfinished checks that a segment is the tenure's running upload, and has not become part of the log.
func (t *tenure) checkOwnUnfinished(seg *remote.Segment) error {
	running := t.get().uploading
	switch {
	case running == nil || running.ID != seg.ID:
		return fmt.Errorf("%v would be deleted as a failed upload, but is not the running one", seg)
	case seg.State == remote.CopyFinished:
		return fmt.Errorf("%v would be deleted as a failed upload, but is finished", seg)
	}
	return nil
}

// transition writes a segment's new state to the catalog.
func (m *Manager) transition(ctx context.Context, seg *remote.Segment, to remote.State) error {
	ctx, cancel := context.WithTimeout(ctx, catalogTimeout)
	defer cancel()
	if err := m.o.Catalog.Update(ctx, seg, to); err != nil {
		return fmt.Errorf("record %v for segment %d: %w", to, seg.Start, err)
	}
	return nil
}

// awaitQuota waits until the copy quota has paid for the earlier uploads, and then charges this one.
func (m *Manager) awaitQuota(t *tenure, size int64) error {
	if m.Settings().CopyBytesPerSecond == 0 {
		return nil
	}
	began := time.Now()
	t.set(func(s *progress) { s.throttled = true })
	defer func() {
		t.set(func(s *progress) { s.throttled = false })
		m.throttled.Add(int64(time.Since(began)))
	}()
	select {
	case m.quotaTurn <- struct{}{}:
		defer func() { <-m.quotaTurn }()
	case <-t.ctx.Done():
		return t.ctx.Err()
	}
	if err := m.quota.Use(t.ctx, 0); err != nil {
		return err
	}
	m.quota.Charge(int(size))
	return nil
}

// upload stores a segment's objects. It gives up when the upload stalls or is no longer wanted.
func (m *Manager) upload(
	parent context.Context, seg *remote.Segment, files remote.Files, wanted func() bool,
) ([]byte, error) {
	ctx, cancel := context.WithCancelCause(parent)
	source := &uploadSource{ctx: ctx, file: files.Log, pace: &m.pace}
	files.Log = source
	var watchdog sync.WaitGroup
	watchdog.Go(func() { cancel(m.watch(source, wanted)) })
	custom, err := m.o.Storage.Upload(ctx, seg, files)
	if err != nil && ctx.Err() != nil {
		err = fmt.Errorf("upload %v: %w", seg, context.Cause(ctx))
	}
	cancel(nil)
	watchdog.Wait()
	wasGivenUp := parent.Err() != nil || errors.Is(err, errReplaced)
	if err != nil && !wasGivenUp {
		m.monitor.suspect()
	}
	return custom, err
}

// watch returns why an upload must be canceled, or nil when it has ended.
func (m *Manager) watch(source *uploadSource, wanted func() bool) error {
	ticker := time.NewTicker(uploadSlow)
	defer ticker.Stop()
	var idle time.Duration
	var seen int64
	for {
		select {
		case <-source.ctx.Done():
			return nil
		case <-ticker.C:
		}
		switch reads := source.reads.Load(); {
		case !wanted():
			return errReplaced
		case reads > seen || source.paced.Load() > 0: // a wait for the rate limit is not the store's fault
			idle = 0
			seen = reads
		case idle >= uploadStalled:
			return errStalled
		default:
			idle += uploadSlow
			m.monitor.suspect()
		}
	}
}

// An uploadSource is the log of an upload. It counts the reads, and limits their rate.
type uploadSource struct {
	ctx  context.Context
	file io.ReaderAt
	pace *throttle.Throttler

	reads   atomic.Int64
	paced   atomic.Int32 // reads that are waiting for pace
	charged atomic.Int64 // highest position read; a store may read the bytes once more for their checksum
}

func (s *uploadSource) ReadAt(p []byte, position int64) (int, error) {
	s.reads.Add(1)
	n, err := s.file.ReadAt(p, position)
	for end := position + int64(n); ; {
		charged := s.charged.Load()
		if end <= charged {
			return n, err
		}
		if s.charged.CompareAndSwap(charged, end) {
			s.paced.Add(1)
			defer s.paced.Add(-1)
			if err := s.pace.Use(s.ctx, int(end-charged)); err != nil {
				return 0, err
			}
			return n, err
		}
	}
}
