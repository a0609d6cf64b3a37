package tier

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
	"github.com/gregor-kafka/gregor/internal/tier/catalog"
	"github.com/gregor-kafka/gregor/internal/tier/owner"
)

// catalogTimeout limits the wait for one record of the metadata topic, or for its replay.
const catalogTimeout = 30 * time.Second

// errWaiting makes a lane run a job again later. It is not reported.
var errWaiting = errors.New("not possible yet")

// A partition is a replica that is tiered or still has remote segments, or a partition of a deleted topic.
type partition struct {
	id       remote.Partition
	replica  Replica // nil for a deleted topic
	orphan   *orphan // nil unless the topic is deleted
	counters *Counters

	tenure  atomic.Pointer[tenure] // nil unless this broker leads; replaced under Manager.mu
	watched *commitlog.Log         // the log that wakes the copy job; only the survey uses it

	hasGap      atomic.Bool // the last survey has found a gap, so local retention waits
	switchedOff atomic.Bool // with remote.log.delete.on.disable, which may have been removed since

	tracking  sync.Mutex // held while the tiered end is computed and set
	confirmed confirmation
}

// A tenure is the work of a leader in one leader epoch, or the work on a deleted topic.
type tenure struct {
	// Invariant: ctx is canceled when the tenure is removed from partition.tenure, and a tenure never returns there.
	// loaded is never reset.
	epoch  int32
	began  time.Time
	ctx    context.Context // ends with the tenure
	cancel context.CancelFunc
	loaded atomic.Bool // the catalog has the records of all earlier leaders
	search search      // only the load job uses it

	mu       sync.Mutex // guards the fields below
	progress progress
}

// progress is what the jobs of a tenure report.
type progress struct {
	uploading *remote.Segment // nil if no upload is running
	throttled bool            // the next upload waits for the quota
	stopped   bool            // copying has failed in a way that a retry would repeat
	mismatch  mismatch

	// behindSince is when the current backlog of due segments began, or zero. backlog is the size of the sealed
	// segments that are not uploaded, and firstBacklog what it was then.
	behindSince           time.Time
	firstBacklog, backlog int64

	dueSegments int
	dueBytes    int64
	checkTime   time.Duration
	retention   string // see PartitionStatus.Retention

	failures [jobKinds]failure
}

// A jobKind indexes progress.failures.
type jobKind int

const (
	loading jobKind = iota
	copying
	deleting
	jobKinds
)

// A failure is a series of failed attempts.
type failure struct {
	err         error // nil if the last attempt succeeded
	since, last time.Time
}

func newTenure(ctx context.Context, epoch int32) *tenure {
	t := &tenure{epoch: epoch, began: time.Now()}
	t.ctx, t.cancel = context.WithCancel(ctx)
	return t
}

func (t *tenure) get() progress {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.progress
}

func (t *tenure) set(change func(*progress)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	change(&t.progress)
}

// record stores the outcome of a job.
func (t *tenure) record(kind jobKind, err error, now time.Time) {
	t.set(func(p *progress) {
		f := &p.failures[kind]
		if f.err == nil {
			f.since = now
		}
		f.err = err
		f.last = now
	})
}

// progress returns that of the current tenure, or the zero value.
func (p *partition) progress() progress {
	if t := p.tenure.Load(); t != nil {
		return t.get()
	}
	return progress{}
}

func (p *partition) lead(ctx context.Context, epoch int32) {
	p.resign()
	p.tenure.Store(newTenure(ctx, epoch))
}

func (p *partition) resign() {
	if t := p.tenure.Swap(nil); t != nil {
		t.cancel()
	}
}

// leads reports whether a tenure continues. It asks the replica, because the Manager learns of a change later.
func (p *partition) leads(t *tenure) bool {
	epoch, leads := p.replica.LeaderEpoch()
	return leads && epoch == t.epoch && t.ctx.Err() == nil
}

// leading returns the tenure and the log if this broker may copy and delete the partition's segments, or else nil.
func (p *partition) leading() (*tenure, *commitlog.Log) {
	t := p.tenure.Load()
	if t == nil || !t.loaded.Load() || !p.leads(t) {
		return nil, nil
	}
	log, err := p.replica.Log()
	if err != nil {
		return nil, nil
	}
	return t, log
}

// load is the first job of a tenure. It waits until the catalog has what earlier leaders have written, and then
// compares the end of the log with that of the tier.
func (m *Manager) load(p *partition) error {
	t := p.tenure.Load()
	if t == nil || t.loaded.Load() {
		return nil
	}
	view, err := m.awaitCatalog(p, t)
	waived := m.accepts(lossOfEnd, p.id.TopicID, t.began)
	if err == nil {
		err = m.resume(p, t, view, waived)
	} else if waived || m.servesWithoutCatalog(p, t, err) {
		err = errors.Join(err, p.replica.Resume(t.epoch, nil))
	}
	t.record(loading, err, m.o.Now())
	if err == nil {
		t.loaded.Store(true)
		m.surveys.wake(p)
	}
	return err
}

// trackTieredEnd sets the log's tiered end from the catalog, and returns it.
func (m *Manager) trackTieredEnd(p *partition, log *commitlog.Log) (int64, error) {
	p.tracking.Lock()
	defer p.tracking.Unlock()
	log.LimitLocalRetention(func(wanted int64) int64 {
		if p.hasGap.Load() {
			return 0 // a gap freezes deletion in both tiers
		}
		return m.deletableEnd(p, wanted)
	})
	for {
		o := log.Offsets()
		epochs := log.Epochs()
		view, err := m.o.Catalog.Partition(p.id)
		if err != nil {
			return -1, err
		}
		end := tieredEnd(view, catalog.LogEpochs{Epochs: epochs, End: o.End}, o.LocalStart())
		// A confirmation does not count for offsets that the tier no longer has.
		c := p.confirmed.update(m.o.Gate.Place(), func(c *confirmed) { c.end = min(c.end, end+1) })
		if max(c.end, o.LocalStart()) <= end {
			m.confirmations.wake(p)
		}
		log.SetTieredEnd(end)
		if slices.Equal(epochs, log.Epochs()) { // otherwise a follower may have truncated its log
			return end, nil
		}
	}
}

// tieredEnd returns the offset up to which the store has the log. It stops at a gap in the range that is still local,
// which remains if tiering is switched on again during a deletion, so that the range is uploaded again.
func tieredEnd(view *catalog.View, h catalog.LogEpochs, localStart int64) int64 {
	next := localStart
	for seg := range view.Lineage(h, localStart) {
		if seg.Start > next {
			break
		}
		next = h.SharedEnd(&seg) + 1
	}
	return min(view.TieredEnd(h), next-1)
}

// survey is the job that needs neither the store nor a write to the catalog. It tracks the tiered end. On the leader it
// also applies remote retention to the log start offset, and wakes the other jobs.
func (m *Manager) survey(p *partition) error {
	log, err := p.replica.Log()
	if err != nil {
		return nil // the next round tries again
	}
	if log != p.watched {
		p.watched = log
		log.NotifyUploads(func() {
			if p.tenure.Load() != nil {
				m.copies.wake(p)
			}
		})
	}
	t, _ := p.leading()
	err = m.compare(p, t, log)
	if err == nil {
		_, err = m.trackTieredEnd(p, log)
	}
	if errors.Is(err, catalog.ErrNotReady) {
		return nil // the catalog reports when it is ready
	}
	if err != nil {
		return err
	}
	if m.hasLeftTier(p, t, log) {
		m.untrack(p, log)
		return nil
	}
	if t == nil {
		return nil
	}
	m.copies.wake(p)
	return m.applyRetention(p, t, log)
}

// hasLeftTier reports whether a partition is known to be untiered and to have no remote segments. t is the result of
// leading.
func (m *Manager) hasLeftTier(p *partition, t *tenure, log *commitlog.Log) bool {
	view, err := m.o.Catalog.Partition(p.id)
	isEmpty := err == nil && view.Len() == 0
	if !isEmpty || log.Tiered() {
		return false
	}
	// Until a tenure is loaded, the catalog may lack the segments of earlier leaders.
	return t != nil || p.tenure.Load() == nil
}

// untrack forgets a partition that is not tiered and has no remote segments.
func (m *Manager) untrack(p *partition, log *commitlog.Log) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !log.Tiered() {
		m.untrackLocked(p)
	}
}

// applyRetention raises the log start offset past the remote segments that have expired, and wakes their deletion.
func (m *Manager) applyRetention(p *partition, t *tenure, log *commitlog.Log) error {
	if m.isHeld(p.id.Topic) || m.o.Gate.Permits(owner.Expire) != nil {
		return errWaiting
	}
	rules, view, err := m.policy(p, t, log)
	if err != nil {
		return err
	}
	began := time.Now()
	plan := rules.plan(view.All())
	took := time.Since(began)
	log.SetLateRemote(rules.late(&plan))
	reachesLocal := plan.logStart >= rules.localStart && rules.localStart < rules.end
	if !reachesLocal && m.o.Gate.Permits(owner.Destroy) != nil {
		return errWaiting // it would free no disk space, and the tier may yet show that the configs have gone back
	}
	if plan.logStart > rules.logStart {
		if invariant.Enabled() {
			invariant.Assert(rules.checkPlan(&plan))
		}
		if _, err := p.replica.AdvanceLogStart(t.epoch, plan.logStart); err != nil {
			if p.leads(t) {
				m.report(p, t, deleting, err)
			}
			return err
		}
		m.o.Logger.Info("log start offset passes remote segments",
			"partition", p.id, "offset", plan.logStart, "reason", plan.reason)
	}
	t.set(func(s *progress) {
		s.dueSegments = plan.dueSegments
		s.dueBytes = plan.dueBytes
		s.retention = rules.explain(&plan)
		s.checkTime = took
	})
	if plan.dueSegments > 0 {
		m.deletions.wake(p)
	} else if !t.get().mismatch.skippable { // otherwise the failure may be that of skipGap, which is still due
		t.record(deleting, nil, rules.now)
	}
	return nil
}

// policy returns the inputs of remote retention. The view is newer than the log's offsets, so it has every segment that
// local retention has relied on.
func (m *Manager) policy(p *partition, t *tenure, log *commitlog.Log) (*policy, *catalog.View, error) {
	uploaded := log.TieredEnd()
	pending := log.UploadLag().OnlyLocal
	c := log.Config()
	settings := m.Settings()
	x := extentOf(log)
	now := m.o.Now()
	rules := &policy{
		extent:         x,
		now:            now,
		leaderEpoch:    t.epoch,
		retentionMs:    -1,
		retentionBytes: -1,
		pendingBytes:   pending,
		clockSuspect:   m.clockSuspect(),
		leadsSinceMs:   now.Add(-time.Since(t.began)).UnixMilli(),
	}
	if c.Tiered && c.Delete {
		rules.retentionMs = c.RetentionMs
		rules.retentionBytes = c.RetentionBytes
	}
	// The former leader needs time to end its upload.
	leadsLongEnough := time.Since(t.began) >= settings.rounds(2)
	if leadsLongEnough && !rules.clockSuspect {
		rules.abandonedBefore = now.Add(-settings.grace()).UnixMilli()
	}
	// A log is also untiered if its config was lost, so that alone is no reason to delete.
	disabledOnPurpose := !c.Tiered && (c.DeleteOnDisable || p.switchedOff.Load())
	if disabledOnPurpose && !asksForTiering(m.o.Cluster.Image(), p.id.Topic) {
		rules.dropAll = switchedOff
	}
	if running := t.get().uploading; running != nil {
		rules.uploading = running.ID
	}
	view, err := m.o.Catalog.Partition(p.id)
	if err != nil {
		return nil, nil, err
	}
	rules.frozen = p.lostTiering(log, view) || x.firstGap(view.All()).exists()
	if c.Tiered && tieredEnd(view, catalog.LogEpochs{Epochs: x.epochs, End: x.end}, x.localStart) != uploaded {
		rules.pendingBytes = 0 // an upload has just finished, and must not count twice
	}
	return rules, view, nil
}

// asksForTiering reports whether a topic has remote.storage.enable=true, even if that has no effect on its logs.
func asksForTiering(img *metadata.Image, topicName string) bool {
	return strings.EqualFold(strings.TrimSpace(img.TopicConfigs(topicName)["remote.storage.enable"]), "true")
}

// report records the failure of a job, and logs it unless a similar line was logged recently.
func (m *Manager) report(p *partition, t *tenure, kind jobKind, err error) {
	t.record(kind, err, m.o.Now())
	reports := &m.uploadReports
	text := "cannot upload a segment; it stays on the local disk, and the upload is retried"
	if kind == deleting {
		reports = &m.dropReports
		text = "cannot delete remote segments; the deletion is retried"
	}
	if suppressed, ok := reports.allow(); ok {
		m.o.Logger.Warn(text, "partition", p.id, "err", err, "suppressed", suppressed)
	}
}
