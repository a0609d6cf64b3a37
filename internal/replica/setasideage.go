package replica

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/discard"
)

// A copyAge says when the records of a directory that is set aside were written.
type copyAge struct {
	commitlog.Age // the records have arrived before they were set aside
	lastEpoch     int32
}

// readAge reads a whole directory. Records that cannot be read or have no timestamp are as old as the directory.
func readAge(ctx context.Context, e *discard.Entry) (_ copyAge, known bool) {
	newestMs := int64(-1)
	epoch := int32(-1)
	size := int64(0)
	for b, err := range e.Batches() {
		if err != nil || ctx.Err() != nil {
			break
		}
		newestMs = max(newestMs, b.MaxTimestamp())
		epoch = max(epoch, b.LeaderEpoch())
		size += int64(b.Size())
	}
	// Records whose timestamps are unknown may be newer than all that were read, and must not expire with those.
	hasUnreadRecords := size < e.Size || e.Lost
	setAsideMs := cmp.Or(e.Time, time.Now()).UnixMilli()
	if newestMs < 0 || hasUnreadRecords {
		newestMs = max(newestMs, setAsideMs)
	}
	return copyAge{commitlog.Age{Largest: newestMs, Arrived: setAsideMs}, epoch}, e.Err == nil && ctx.Err() == nil
}

// forgetRemoved drops the cached ages of directories that no longer exist. entries must be sorted by path.
func (m *Manager) forgetRemoved(entries []*discard.Entry) {
	comparePath := func(e *discard.Entry, path string) int { return strings.Compare(e.Path, path) }
	for path := range m.copyAges.Range {
		if _, found := slices.BinarySearchFunc(entries, path.(string), comparePath); !found {
			m.copyAges.Delete(path)
		}
	}
}

// isOfLiveTopic reports whether e was a part of a topic that still exists, so that the settings of that topic apply to
// it.
func (m *Manager) isOfLiveTopic(e *discard.Entry) bool {
	t := m.Image().Topic(e.Topic)
	// A topic that was recreated under the same name has another ID, and settings that were not meant for e.
	return t != nil && t.ID == e.TopicID && followsTopic(e)
}

// heldAs returns the topic whose holds keep e.
func (m *Manager) heldAs(e *discard.Entry) string {
	if m.isOfLiveTopic(e) {
		return e.Topic
	}
	return hold.AnyTopic
}

// hasExpired reports whether the topic's retention.ms or its mirror would have deleted all records of e.
func (s *sweeper) hasExpired(ctx context.Context, e *discard.Entry) bool {
	m := s.m
	if !m.isOfLiveTopic(e) {
		return false
	}
	// The mirror follows a deletion at the source after its delay, which counts from when the records were set aside.
	if e.Reason == discard.SourceDeleted && !e.Time.IsZero() {
		img := m.Image()
		policy := mirrorstate.PolicyOf(img, img.Topic(e.Topic))
		if policy.FollowsStart && policy.Due(e.Time.UnixMilli(), time.Now()) {
			return m.MayExpire(e.Topic)
		}
	}
	age, known := m.copyAges.Load(e.Path)
	if !known {
		if age, known = readAge(ctx, e); !known {
			return false
		}
		m.copyAges.Store(e.Path, age)
	}
	c := m.o.LogConfig(e.Topic)
	pastRetention := c.Delete && age.(copyAge).Expired(c.RetentionMs, time.Now())
	// Release 0.4 promised to keep what it has set aside, so the note must allow the expiry, and so must the holds.
	return pastRetention && e.MayExpire() && m.MayExpire(e.Topic)
}

// NeedsOperator reports whether e may have committed records that the cluster lacks, and whose loss the topic's
// settings do not accept. m may be nil. It does not wait for a disk.
func (m *Manager) NeedsOperator(e *discard.Entry) bool {
	switch {
	case e.IsLostJournal(): // no partition's settings have accepted that loss
		return true
	case e.Empty(): // at most the note of a loss, so there is nothing to save
		return false
	case !e.Unserved():
		return false
	case m == nil || !m.isOfLiveTopic(e):
		return true // no topic's settings apply to e, so none accept its loss
	case e.Reason == discard.Diverged || e.Lost:
		// A topic that allows unclean elections accepts the loss of committed records.
		return m.o.UncleanElections == nil || !m.o.UncleanElections(e.Topic)
	}
	// Clean elections have passed on all committed records, unless a comparison has found some that the cluster cannot
	// serve.
	stored, known := m.copyAges.Load(e.Path)
	age, _ := stored.(copyAge)
	mp := m.Image().Partition(e.ID())
	electedCleanly := known && mp != nil && mp.CleanSince(age.lastEpoch)
	return !electedCleanly || !isFullyReplicated(mp) || m.wasCompared(e)
}

// wasCompared reports whether the sweeper has compared e with the cluster's log, and has kept it.
func (m *Manager) wasCompared(e *discard.Entry) bool {
	tried := m.comparedCopies.Load()
	if tried == nil {
		return false
	}
	_, compared := (*tried)[e.Path]
	return compared
}
