package operator

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// auditCopy checks a target whose replicas are in sync. The mirror may be in any state.
func (m *mirrorRun) auditCopy() {
	recovering := m.recovered && m.isRecovering()
	for _, p := range m.partitions() {
		m.auditDisks(p)
		m.target.await("reading the copy", patience, func() error {
			err := m.auditServed(p)
			if m.corrupt && errors.Is(err, kerr.CorruptMessage) {
				return nil // catchUp must end that
			}
			return err
		})
	}
	m.recovered = recovering
}

// auditDisks checks that the replicas agree, and that each is a part of one history of the source.
func (m *mirrorRun) auditDisks(p topic.Partition) {
	m.recordHistory(m.source, p)
	logs := m.target.scanLogs(p)
	for host, v := range logs {
		err := m.histories[p].explain(v)
		if err != nil {
			m.violate("%v at %s mixes two histories: %v", p, host, err)
		}
		for otherHost, other := range logs {
			err := v.conflict(other)
			if err != nil {
				m.violate("the replicas of %v at %s and %s disagree: %v", p, host, otherHost, err)
			}
		}
	}
}

// auditServed returns an error if a record that the target has served is missing without a reason.
func (m *mirrorRun) auditServed(p topic.Partition) error {
	c := m.copyOf(p)
	v, err := m.target.read(m.target.ctx, p, -1)
	if errors.Is(err, kerr.UnknownTopicOrPartition) {
		maps.DeleteFunc(c.served, func(e entry, _ bool) bool { return m.isDropped(p, e) })
	}
	if err != nil && len(c.served) == 0 {
		return nil // the mirror may not have created the partition yet
	}
	if err != nil {
		return err
	}
	if !slices.IsSorted(v.epochs) {
		m.violate("the leader epochs of the batches of %v decrease: %v", p, slices.Compact(v.epochs))
	}
	missing := slices.DeleteFunc(slices.Collect(maps.Keys(c.served)), func(e entry) bool { return v.has(e) || m.mayDisappear(p, e, v) })
	if len(missing) > 0 && m.recovered {
		setAside := m.target.scanSetAside(p)
		missing = slices.DeleteFunc(missing, func(e entry) bool { return slices.Contains(setAside, e) })
	}
	if len(missing) > 0 {
		first := slices.MinFunc(missing, func(a, b entry) int { return cmp.Compare(a.offset, b.offset) })
		return fmt.Errorf("%d entries have disappeared from %v, which has the offsets %d to %d; the first is %v", len(missing), p, v.start, v.end, first)
	}
	clear(c.served)
	c.add(v)
	return m.auditCommitted(p)
}

// isDropped reports whether the source deleted the topic of an entry more than the delay ago.
func (m *mirrorRun) isDropped(p topic.Partition, e entry) bool {
	return slices.ContainsFunc(m.dropped, func(d droppedTopic) bool {
		return d.name == p.Topic && e.time <= d.ended.UnixMilli() && time.Since(d.began) > m.delay
	})
}

// mayDisappear reports whether a deletion at the source or compaction accounts for an entry that the copy v lacks.
func (m *mirrorRun) mayDisappear(p topic.Partition, e entry, v *logView) bool {
	due := time.Now().Add(-m.delay)
	if m.isDropped(p, e) {
		return true
	}
	if p != tablePartition {
		return slices.ContainsFunc(m.deleted[p], func(d deletion) bool { return e.offset < d.before && d.time <= due.UnixMilli() })
	}
	if e.offset >= v.end && !m.recovered {
		return false
	}
	if e.kind == txnEntry { // its key is unique
		return !m.histories[p].keep(e) || v.marker(e).kind == abortMarker || m.copyOf(p).servedMarker(e).kind == abortMarker
	}
	// All other keys are deleted soon, and tombstones and markers expire.
	var n int64
	_, err := fmt.Sscanf(e.key, "k%d", &n)
	return e.value == "" || err == nil && 2*(n+keysAlive) <= m.keys.Load()
}

// deletedBefore returns the highest log start offset that the operator has requested.
func (m *mirrorRun) deletedBefore(p topic.Partition) (offset int64) {
	for _, d := range m.deleted[p] {
		offset = max(offset, d.before)
	}
	return offset
}

// auditCommitted checks that a read_committed consumer gets no aborted record, and no deleted key unless the mirror warns of that.
func (m *mirrorRun) auditCommitted(p topic.Partition) error {
	if p.Topic == plainTopic {
		return nil
	}
	records, err := m.target.readCommitted(p)
	if err != nil || len(records) == 0 {
		return err
	}
	for _, r := range records {
		_, requested := m.commits.Load(string(r.Value))
		if r.Attrs.IsTransactional() && !requested && !m.histories[p].commit(r.Offset, string(r.Value)) {
			m.violate("a read_committed consumer gets %q at offset %d of %v, whose transaction was aborted", r.Value, r.Offset, p)
		}
	}
	if p != tablePartition || len(m.deletedKeysIn(records)) == 0 {
		return nil
	}
	status, err := m.describe()
	if err != nil || !status.Ready && warnsOfDeletedKeys(status) {
		m.record("the copy has deleted keys until its repair")
		return err
	}
	again, err := m.target.readCommitted(p) // a repair may have ended before the description
	for _, key := range m.deletedKeysIn(records) {
		if slices.Contains(m.deletedKeysIn(again), key) {
			m.violate("the copy has the key %q although it reaches past its tombstone, and its risks are %v", key, status.Risks)
		}
	}
	return err
}

func warnsOfDeletedKeys(report any) bool {
	return strings.Contains(string(marshal(report)), "missed tombstones")
}

// acceptDeletedKeys is for a failover that has warned of them. They stay, because no source is left for a repair.
func (m *mirrorRun) acceptDeletedKeys() {
	m.record("failover before a repair")
	for n := range m.keys.Load() / 2 {
		m.disputedKeys = append(m.disputedKeys, fmt.Sprint("k", n))
	}
}

// deletedKeysIn returns the keys that a copy of tablePartition has although it reaches past their tombstones.
func (m *mirrorRun) deletedKeysIn(records []*kgo.Record) (keys []string) {
	if len(records) == 0 {
		return nil
	}
	table, last := tableOf(records), records[len(records)-1]
	for _, w := range m.load.ackedBefore(tablePartition, last.Timestamp) { // the last record is newer, so it is of the same history
		r := table[w.key]
		if w.value == "" && r != nil && r.Offset < w.offset && w.offset < last.Offset {
			keys = append(keys, w.key)
		}
	}
	return onlyIn(keys, m.disputedKeys)
}

// checkCause reports a failure of a partition for which nothing has happened.
func (m *mirrorRun) checkCause(p topic.Partition, reason string) {
	if strings.HasPrefix(reason, "recovering: ") {
		return // this has replaced the reason, which the response of recover has had
	}
	for _, cause := range []struct {
		text     string
		happened bool
	}{
		{"deleted the topic", slices.Contains(m.recreated, p.Topic)},
		{"no record in common", m.name != firstMirror && m.deletedBefore(p) > 0},
		{"was truncated", m.wentBack},
		{"was restored", m.wentBack},
		{"are corrupt", m.corrupt},
	} {
		if cause.happened && strings.Contains(reason, cause.text) {
			m.record("failure: "+cause.text, "partition", p, "reason", reason)
			return
		}
	}
	m.violate("%v has failed without a cause: %s", p, reason)
}

// readSource returns what a consumer gets at the source.
func (m *mirrorRun) readSource() map[topic.Partition]*logView {
	logs := map[topic.Partition]*logView{}
	for _, p := range m.partitions() {
		m.source.await("reading the source", patience, func() (err error) {
			logs[p], err = m.source.read(m.source.ctx, p, -1)
			return err
		})
	}
	return logs
}

// compare returns an error unless the copy has everything that the source had, and nothing else at those offsets.
func (m *mirrorRun) compare(p topic.Partition, source *logView) error {
	copied, err := m.target.read(m.target.ctx, p, -1)
	if err != nil {
		return err
	}
	if copied.end < source.end {
		return fmt.Errorf("the copy of %v ends at offset %d, and the source at %d", p, copied.end, source.end)
	}
	err = copied.originals().conflict(source.originals())
	if err != nil {
		return fmt.Errorf("in the copy of %v, %w at the source", p, err)
	}
	for _, e := range source.entries {
		deleted := slices.ContainsFunc(m.deleted[p], func(d deletion) bool { return e.offset < d.before && e.time <= d.time })
		if p != tablePartition && !deleted && !copied.has(e) {
			return fmt.Errorf("the copy of %v has the offsets %d to %d, but lacks %v", p, copied.start, copied.end, e)
		}
	}
	return nil
}

// compareCommitted returns an error unless a read_committed consumer gets the same from both sides. Both must be idle.
func (m *mirrorRun) compareCommitted(p topic.Partition) error {
	theirs, errTheirs := m.source.readCommitted(p)
	ours, errOurs := m.target.readCommitted(p)
	if errTheirs != nil || errOurs != nil {
		return cmp.Or(errTheirs, errOurs)
	}
	visible := func(records []*kgo.Record) (list []string) {
		if p == tablePartition {
			records = slices.Collect(maps.Values(tableOf(records)))
		}
		for _, r := range records {
			if r.Offset >= m.deletedBefore(p) && !slices.Contains(m.disputedKeys, string(r.Key)) {
				list = append(list, fmt.Sprintf("%s=%s at %d", r.Key, r.Value, r.Offset))
			}
		}
		return list
	}
	a, b := visible(theirs), visible(ours)
	onlySource, onlyCopy := onlyIn(a, b), onlyIn(b, a)
	if len(onlySource)+len(onlyCopy) > 0 {
		return fmt.Errorf("a read_committed consumer of %v gets %q only from the source, and %q only from the copy", p, onlySource, onlyCopy)
	}
	return nil
}

func onlyIn(a, b []string) []string {
	return slices.DeleteFunc(slices.Clone(a), func(s string) bool { return slices.Contains(b, s) })
}

// isRecovering reports whether a recovery may still set records aside.
func (m *mirrorRun) isRecovering() bool {
	status, err := m.describe()
	return err != nil || status.State == mirroring.Failed
}
