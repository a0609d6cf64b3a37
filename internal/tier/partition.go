package tier

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/human/listsort"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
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

	tracking  sync.Mutex // held while the tiered end is computed and set
	confirmed confirmation
}

// A tenure is the work of a leader in one leader epoch, or the work on a deleted topic.
type tenure struct {
	epoch  int32
	began  time.Time
	ctx    context.Context // ends with the tenure
	cancel context.CancelFunc
	loaded atomic.Bool // the catalog has the records of all earlier leaders

	mu       sync.Mutex // guards the fields below
	progress progress
}

// progress is what the jobs of a tenure report.
type progress struct {
	uploading     *remote.Segment // nil if no upload is running
	throttled     bool            // the next upload waits for the quota
	stopped       bool            // copying has failed in a way that a retry would repeat
	untieredSince time.Time       // when the survey first found tiering switched off, or zero

	// behindSince is when the current backlog of due segments began, or zero. backlog is the size of the sealed segments
	// that are not uploaded, and firstBacklog what it was then.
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
		f.err, f.last = err, now
	})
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

// load is the first job of a tenure. It waits until the catalog has what earlier leaders have written.
func (m *Manager) load(p *partition) error {
	t := p.tenure.Load()
	if t == nil || t.loaded.Load() {
		return nil
	}
	ctx, cancel := context.WithTimeout(t.ctx, catalogTimeout)
	defer cancel()
	view, err := m.o.Catalog.Await(ctx, p.id)
	if err == nil {
		err = p.recoverEpochs(view)
	}
	if t.record(loading, err, m.o.Now()); err == nil {
		t.loaded.Store(true)
		m.surveys.wake(p)
	}
	return err
}

// recoverEpochs gives a log that has lost leader-epoch-checkpoint the epochs of its remote records. Without them, the
// remote segments would look like those of another lineage, and retention would delete them.
func (p *partition) recoverEpochs(view *catalog.View) error {
	log, err := p.replica.Log()
	if err != nil || !log.LacksRemoteEpochs() {
		return err
	}
	known := checkpoint.EpochEntry{Epoch: p.latestEpoch(), StartOffset: log.Offsets().LocalStart()}
	if own := log.Epochs(); len(own) > 0 {
		known = own[0]
	}
	if earlier := epochsBefore(known, slices.Collect(view.All())); len(earlier) > 0 {
		return log.AddRemoteEpochs(earlier)
	}
	return nil
}

func (p *partition) latestEpoch() int32 {
	epoch, _ := p.replica.LeaderEpoch()
	return epoch
}

// epochsBefore returns the leader epochs of the offsets before a known entry, as far as finished segments have them. If
// segments disagree about an offset, the highest possible epoch wins, because its leader has replaced the others' records.
func epochsBefore(known checkpoint.EpochEntry, segments []remote.Segment) (list []checkpoint.EpochEntry) {
	var all []checkpoint.EpochEntry
	for _, seg := range segments {
		if seg.State == remote.CopyFinished {
			all = append(all, seg.Epochs...)
		}
	}
	listsort.SortFunc(all, func(a, b checkpoint.EpochEntry) int { // highest epoch first, and in it the lowest offset
		if a.Epoch != b.Epoch {
			return int(b.Epoch) - int(a.Epoch)
		}
		return int(max(min(a.StartOffset-b.StartOffset, 1), -1))
	})
	for _, e := range all {
		if e.Epoch <= known.Epoch && e.StartOffset < known.StartOffset {
			list, known = append(list, e), e
		}
	}
	slices.Reverse(list)
	return list
}

// trackTieredEnd sets the log's tiered end from the catalog, and returns it.
func (m *Manager) trackTieredEnd(p *partition, log *commitlog.Log) (int64, error) {
	p.tracking.Lock()
	defer p.tracking.Unlock()
	log.LimitLocalRetention(func(wanted int64) int64 { return m.deletableEnd(p, wanted) })
	for {
		o, epochs := log.Offsets(), log.Epochs()
		view, err := m.o.Catalog.Partition(p.id)
		if err != nil {
			return -1, err
		}
		end := tieredEnd(view, catalog.History{Epochs: epochs, End: o.End}, o.LocalStart())
		c := p.confirmed.update(m.o.Gate.Place(), func(c *confirmed) { c.end = min(c.end, end+1) })
		if max(c.end, o.LocalStart()) <= end {
			m.confirmations.wake(p)
		}
		if log.SetTieredEnd(end); slices.Equal(epochs, log.Epochs()) { // otherwise a follower may have truncated its log
			return end, nil
		}
	}
}

// tieredEnd returns the offset up to which the store has the log. It stops at a gap in the range that is still local, which
// remains if tiering is switched on again during a deletion, so that the range is uploaded again.
func tieredEnd(view *catalog.View, h catalog.History, localStart int64) int64 {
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
	if _, err := m.trackTieredEnd(p, log); err != nil {
		return nil // the catalog reports when it is ready
	}
	t, _ := p.leading()
	if view, err := m.o.Catalog.Partition(p.id); err == nil && view.Len() == 0 && !log.Tiered() && (t != nil || p.tenure.Load() == nil) {
		m.untrack(p, log)
		return nil
	}
	if t == nil {
		return nil
	}
	m.copies.wake(p)
	return m.applyRetention(p, t, log)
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
	if !m.o.Cluster.Current() || m.o.Gate.Permits(owner.Destroy) != nil {
		return errWaiting
	}
	rules, view, err := m.policy(p, t, log)
	if err != nil {
		return err
	}
	began := time.Now()
	plan := rules.plan(view.All())
	took := time.Since(began)
	if plan.logStart > rules.logStart {
		if _, err := p.replica.AdvanceLogStart(t.epoch, plan.logStart); err != nil {
			if p.leads(t) {
				m.report(p, t, deleting, err)
			}
			return err
		}
	}
	t.set(func(s *progress) {
		s.dueSegments, s.dueBytes, s.retention = plan.dueSegments, plan.dueBytes, rules.explain(&plan)
		s.checkTime = took
	})
	if plan.dueSegments > 0 {
		m.deletions.wake(p)
	} else {
		t.record(deleting, nil, rules.now)
	}
	return nil
}

// policy returns the inputs of remote retention. The view is newer than the log's offsets, so it has every segment that
// local retention has relied on.
func (m *Manager) policy(p *partition, t *tenure, log *commitlog.Log) (*policy, *catalog.View, error) {
	uploaded := log.TieredEnd()
	pending := log.UploadLag().OnlyLocal
	epochs := log.Epochs() // before the offsets, because raising the log start offset shortens them
	c, s, o, now := log.Config(), m.Settings(), log.Offsets(), m.o.Now()
	rules := &policy{
		extent: extent{logStart: o.LogStart, localStart: o.LocalStart(), end: o.End, epochs: epochs},
		now:    now, leaderEpoch: t.epoch, retentionMs: -1, retentionBytes: -1, pendingBytes: pending,
	}
	if c.Tiered && c.Delete {
		rules.retentionMs, rules.retentionBytes = c.RetentionMs, c.RetentionBytes
	}
	if time.Since(t.began) >= s.rounds(2) { // gives the former leader time to end its upload
		rules.abandonedBefore = now.Add(-s.grace()).UnixMilli()
	}
	off := !c.Tiered && !asksForTiering(m.o.Cluster.Image(), p.id.Topic)
	t.set(func(state *progress) {
		if !off {
			state.untieredSince = time.Time{}
		} else if state.untieredSince.IsZero() {
			state.untieredSince = time.Now()
		}
		// Switching off needs remote.log.delete.on.disable, but the key may have been removed since.
		rules.dropAll = off && (c.DeleteOnDisable || time.Since(state.untieredSince) >= s.grace())
		if state.uploading != nil {
			rules.uploading = state.uploading.ID
		}
	})
	view, err := m.o.Catalog.Partition(p.id)
	if err == nil && c.Tiered && tieredEnd(view, catalog.History{Epochs: epochs, End: o.End}, o.LocalStart()) != uploaded {
		rules.pendingBytes = 0 // an upload has just finished, and must not count twice
	}
	return rules, view, err
}

// asksForTiering reports whether a topic has remote.storage.enable=true, even if that has no effect on its logs.
func asksForTiering(img *metadata.Image, topicName string) bool {
	return strings.EqualFold(strings.TrimSpace(img.TopicConfigs(topicName)["remote.storage.enable"]), "true")
}

// report records the failure of a job, and logs it unless a similar line was logged recently.
func (m *Manager) report(p *partition, t *tenure, kind jobKind, err error) {
	t.record(kind, err, m.o.Now())
	reports, text := &m.uploadReports, "cannot upload a segment; it stays on the local disk, and the upload is retried"
	if kind == deleting {
		reports, text = &m.dropReports, "cannot delete remote segments; the deletion is retried"
	}
	if suppressed, ok := reports.allow(); ok {
		m.o.Logger.Warn(text, "partition", p.id, "err", err, "suppressed", suppressed)
	}
}
