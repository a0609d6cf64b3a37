package replica

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/storage/discard"
)

// A copyAge says when the records of a directory that is set aside were written.
type copyAge struct {
	newest    time.Time
	lastEpoch int32
}

// readAge reads a whole directory. Records that cannot be read or have no timestamp are as old as the directory.
func readAge(ctx context.Context, e *discard.Entry) (_ copyAge, known bool) {
	newestMs, epoch, size := int64(-1), int32(-1), int64(0)
	for b, err := range e.Batches() {
		if err != nil || ctx.Err() != nil {
			break
		}
		newestMs, epoch, size = max(newestMs, b.MaxTimestamp()), max(epoch, b.LeaderEpoch()), size+int64(b.Size())
	}
	if newestMs < 0 || size < e.Size || e.Lost {
		newestMs = max(newestMs, cmp.Or(e.Time, time.Now()).UnixMilli())
	}
	return copyAge{time.UnixMilli(newestMs), epoch}, e.Err == nil && ctx.Err() == nil
}

func (m *Manager) forgetRemoved(entries []*discard.Entry) {
	for path := range m.copyAges.Range {
		if _, found := slices.BinarySearchFunc(entries, path.(string), func(e *discard.Entry, path string) int { return strings.Compare(e.Path, path) }); !found {
			m.copyAges.Delete(path)
		}
	}
}

// isOfLiveTopic reports whether e was a part of a topic that still exists, so that the settings of that topic apply to it.
func (m *Manager) isOfLiveTopic(e *discard.Entry) bool {
	t := m.Image().Topic(e.Topic)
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
	pastRetention := c.Delete && c.RetentionMs >= 0 && time.Since(age.(copyAge).newest).Milliseconds() > c.RetentionMs
	return pastRetention && e.MayExpire() && m.MayExpire(e.Topic)
}

// NeedsOperator reports whether e may have committed records that the cluster lacks, and whose loss the topic's settings do not
// accept. m may be nil. It does not wait for a disk.
func (m *Manager) NeedsOperator(e *discard.Entry) bool {
	switch {
	case e.Empty(): // at most the note of a loss, so there is nothing to save
		return false
	case !e.Unserved() || m == nil || !m.isOfLiveTopic(e):
		return e.Unserved()
	case e.Reason == discard.Diverged || e.Lost:
		return m.o.UncleanElections == nil || !m.o.UncleanElections(e.Topic)
	}
	// Clean elections have passed on all committed records, unless a comparison has found some that the cluster cannot serve.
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
