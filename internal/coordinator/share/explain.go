package share

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"
)

// The most ranges that an Explanation lists for one partition.
const inFlightShown, redeliveredShown = 200, 10

// Explain describes the records that a group has in flight on this broker. A group without sessions has no partitions.
func (m *Manager) Explain(groupID string) *Explanation {
	var partitions []*partition
	m.mu.Lock()
	if g := m.groups[groupID]; g != nil {
		partitions = slices.Collect(maps.Values(g.partitions))
	}
	m.mu.Unlock()
	s := m.o.Settings(m.o.Metadata(), groupID)
	e := &Explanation{
		Group: groupID, Now: m.o.Now(), DeliveryCountLimit: s.DeliveryCountLimit, MaxRecordLocks: s.MaxRecordLocks,
		Partitions: []PartitionExplanation{},
	}
	if groupID != "" {
		e.Repairs = m.o.Repairs.RecentRepairs(groupID)
	}
	origin := e.Now.Add(-m.now())
	for _, p := range partitions {
		if pe, ok := p.explain(&s, origin); ok {
			e.Partitions = append(e.Partitions, pe)
		}
	}
	slices.SortFunc(e.Partitions, func(a, b PartitionExplanation) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return e
}

// explain reports false if the partition is not loaded. origin is the wall clock time at which the manager's clock was 0.
func (p *partition) explain(s *Settings, origin time.Time) (e PartitionExplanation, ok bool) {
	log, err := p.log()
	p.mu.Lock()
	defer p.mu.Unlock()
	if err != nil || !p.loaded {
		return e, false
	}
	w := &p.window
	e = PartitionExplanation{
		Topic: p.source.ID().Topic, Partition: p.key.Partition, StartOffset: w.start, EndOffset: w.end,
		HighWatermark: log.Offsets().Limit(isolation(s)), Full: w.room(s) <= 0, Waiting: p.waiters.Waiting(), InFlight: []RecordRange{},
	}
	var repeated []*span
	for i := range w.spans {
		switch sp := &w.spans[i]; {
		case isTerminal(sp.state):
			continue
		case len(e.InFlight) < inFlightShown:
			e.InFlight = append(e.InFlight, sp.explain(origin))
		default:
			e.Omitted++
		}
		if sp := &w.spans[i]; sp.count > 1 {
			repeated = append(repeated, sp)
		}
	}
	slices.SortStableFunc(repeated, func(a, b *span) int { return cmp.Compare(b.count, a.count) })
	for _, sp := range repeated[:min(len(repeated), redeliveredShown)] {
		e.Redelivered = append(e.Redelivered, sp.explain(origin))
	}
	return e, true
}

func (s *span) explain(origin time.Time) RecordRange {
	r := RecordRange{First: s.first, Last: s.last, State: strings.ToLower(s.state.String()), DeliveryCount: int(s.count)}
	if s.holder != nil {
		r.Member, r.ClientID, r.ClientHost = s.holder.ID, s.holder.ClientID, s.holder.ClientHost
	}
	if s.state == acquired {
		r.LockExpires = origin.Add(s.expires)
	}
	return r
}
