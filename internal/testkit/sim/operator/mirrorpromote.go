package operator

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

const (
	earlyProducers = 3

	// promoteDelay is how long a planned promotion watches the source before it changes anything.
	promoteDelay = time.Second
)

// issueEarlyProducers takes producer IDs at the target, which the source is likely to use too.
func (m *mirrorRun) issueEarlyProducers() {
	for range earlyProducers {
		m.early = append(m.early, m.target.newProducer(nil))
	}
	m.target.newProducer(new(transactionalID))
}

func (s *site) newProducer(txnID *string) (p record.Producer) {
	s.await("taking a producer ID", patience, func() (err error) {
		p, err = s.operator.initProducer(s.ctx, txnID)
		return err
	})
	return p
}

// promoteAsPlanned first tries a promotion in whatever state the mirror is, with faults, and sometimes under load. Then it
// follows the manual.
func (m *mirrorRun) promoteAsPlanned() {
	promote, underLoad := mirroring.Request{Action: mirroring.Promote}, oneIn(m.rng, 4)
	if oneIn(m.rng, 2) {
		end := m.beginFaults(false, false)
		m.pass(upTo(m.rng, 3*time.Second))
		if !underLoad {
			m.load.stop()
		}
		began := time.Now()
		_, _ = m.command(promote) // the state tells the outcome
		end()
		if m.hasBegun() {
			m.record(fmt.Sprint("promotion at the first attempt, under load: ", underLoad))
			report := m.complete(mirroring.Promote)
			m.load.stop()
			m.auditPlanned(report, began, underLoad, true)
			return
		}
	}
	m.load.stop()
	m.catchUp()
	if !m.transactionsEnd() {
		m.record("a transaction hangs at the source")
		m.failOver()
		return
	}
	began := time.Now()
	_, _ = m.riskyCommand(promote, promoteDelay) // complete repeats it
	m.auditPlanned(m.complete(mirroring.Promote), began, false, false)
}

// transactionsEnd reports whether the open transactions of the source time out. One whose marker the source has lost does not.
func (m *mirrorRun) transactionsEnd() bool {
	return poll(3*txnTimeout, func() error {
		for _, v := range m.readSource() {
			if slices.ContainsFunc(v.entries, func(e entry) bool { return e.kind == txnEntry && !v.marker(e).isMarker() }) {
				return errors.New("a transaction is open")
			}
		}
		return nil
	}) == nil
}

func (m *mirrorRun) hasBegun() (begun bool) {
	m.target.await("describing the mirror", patience, func() error {
		status, err := m.describe()
		begun = slices.ContainsFunc(status.Topics, func(t mirroring.Topic) bool { return t.State == mirroring.Promoting || t.State == mirroring.Promoted })
		return err
	})
	return begun
}

// complete repeats a promotion until it is done, and returns its last report.
func (m *mirrorRun) complete(action mirroring.Action) (report *mirroring.Promotion) {
	m.target.await(fmt.Sprint("mirror ", action), catchUpTimeout, func() error {
		resp, err := m.command(mirroring.Request{Action: action})
		report = resp.Promotion
		if err == nil && !report.Done {
			return fmt.Errorf("it is not done: %s", marshal(report))
		}
		if err != nil && !m.hasBegun() && action == mirroring.Promote {
			m.catchUp()
		}
		return err
	})
	return report
}

// auditPlanned checks that a promotion has lost nothing that was acknowledged before it began. If the clients had stopped, the
// group continues where it was. Without faults, which can commit a write after its timeout, both sides are equal then.
func (m *mirrorRun) auditPlanned(report *mirroring.Promotion, began time.Time, underLoad, faults bool) {
	ends := m.auditPromoted(report)
	for _, p := range m.partitions() {
		want := m.load.endBefore(p, began)
		if ends[p] < want {
			m.violate("%v was promoted at offset %d, although the source had acknowledged offset %d", p, ends[p], want-1)
		}
	}
	m.wentBack = underLoad || faults
	if underLoad {
		return
	}
	possible, got := []int64{m.source.groupOffset()}, m.target.groupOffset()
	if faults {
		possible = append(possible, m.load.lastCommits()...)
	}
	if possible[0] >= 0 && !slices.ContainsFunc(possible, func(offset int64) bool { return min(offset, ends[groupPartition]) == got }) {
		m.violate("the group continues at offset %d, but was at %v at the source", got, possible)
	}
	if faults {
		return
	}
	for p, source := range m.readSource() {
		m.target.await("comparing the promoted topics", patience, func() error { return cmp.Or(m.compare(p, source), m.compareCommitted(p)) })
	}
}

// failOver promotes the copy while the source is down, cut off or running.
func (m *mirrorRun) failOver() {
	m.recordSourceEpochs()
	end := pick(m.rng, []func() func(){m.loseSource, m.loseSource, m.cutSites, m.slowSites})()
	m.pass(pick(m.rng, []time.Duration{0, time.Second, 3 * time.Second, 6 * time.Second}))
	before, _ := m.describe() // the report of an interrupted failover is lost
	asked := time.Now()
	resp, err := m.riskyCommand(mirroring.Request{Action: mirroring.Failover}, 0)
	report, repeated := resp.Promotion, err != nil || !resp.Promotion.Done // a partition that is promoted already has no lag
	if repeated {
		report = m.complete(mirroring.Failover)
	}
	m.load.stop()
	if warnsOfDeletedKeys(before) || warnsOfDeletedKeys(report) {
		m.acceptDeletedKeys()
	}
	ends := m.auditPromoted(report)
	for p, s := range statuses(report.Topics) {
		known := m.load.endBefore(p, time.UnixMilli(s.LastContact).Add(-requestTimeout))
		if ends[p] < known && s.SourceEnd < known {
			m.violate("%v was promoted at offset %d; the report says that the source ended at %d, but it had acknowledged offset %d", p, ends[p], s.SourceEnd, known-1)
		}
		old := m.load.endBefore(p, asked.Add(-zeroLagMax))
		if ends[p] < old && !repeated && s.Lag.Records != nil && *s.Lag.Records == 0 {
			m.violate("%v was promoted at offset %d with a lag of zero, but the source had acknowledged offset %d long before", p, ends[p], old-1)
		}
	}
	end()
	m.wentBack = true
}

func (m *mirrorRun) loseSource() (end func()) {
	m.record("source: lose all nodes")
	kill(m.source.nodes...)
	m.unreachableSince = time.Now()
	return func() {
		if m.failback && m.name == firstMirror {
			start(m.source.nodes...)
		}
	}
}

// auditPromoted checks the report of a promotion against the logs, and returns the first offsets that were not copied.
func (m *mirrorRun) auditPromoted(report *mirroring.Promotion) map[topic.Partition]int64 {
	m.target.settle()
	m.auditCopy()
	ends := map[topic.Partition]int64{}
	for p, s := range statuses(report.Topics) {
		if s.PromotedAt == nil {
			m.violate("the report of a complete promotion has no offset for %v: %s", p, marshal(s))
		}
		ends[p] = *s.PromotedAt
		m.target.await("checking the report", patience, func() error { return m.checkReport(p, s) })
	}
	offset := m.target.groupOffset()
	if offset > ends[groupPartition] {
		m.violate("the group would skip new records: its offset is %d, and %v was promoted at %d", offset, groupPartition, ends[groupPartition])
	}
	for _, n := range m.target.nodes {
		for key, epoch := range m.target.epochsAt(m.target.ctx, n) {
			seen, copied := m.sourceEpochs[key]
			if copied && epoch <= seen {
				m.violate("%v has the leader epoch %d, but clients have seen %d at the source", key.partition, epoch, seen)
			}
		}
	}
	return ends
}

// checkReport returns an error unless the promotion has ended all transactions, and has reported them and the gaps.
func (m *mirrorRun) checkReport(p topic.Partition, s mirroring.Partition) error {
	v, err := m.target.read(m.target.ctx, p, -1)
	if err != nil {
		return err
	}
	if v.end < *s.PromotedAt {
		return fmt.Errorf("%v ends at offset %d, but was promoted at %d", p, v.end, *s.PromotedAt)
	}
	for _, e := range v.entries {
		if e.offset >= *s.PromotedAt && e.kind != abortMarker {
			return fmt.Errorf("%v was promoted at offset %d, but has %v", p, *s.PromotedAt, e)
		}
		if e.kind != txnEntry {
			continue
		}
		marker := v.marker(e)
		reported := slices.ContainsFunc(s.Transactions, func(t mirroring.Transaction) bool { return t.ProducerID == e.producer && t.FirstOffset <= e.offset })
		if !marker.isMarker() || marker.offset >= *s.PromotedAt && !reported {
			return fmt.Errorf("the promotion has not aborted and reported %v in %v; it reports %v", e, p, s.Transactions)
		}
	}
	// The promotion's own markers do not count, because a consumer passes over some of them.
	copied := slices.DeleteFunc(slices.Clone(v.entries), func(e entry) bool { return e.offset >= *s.PromotedAt })
	if p != tablePartition && m.name == firstMirror && len(copied) > 0 {
		gaps := *s.PromotedAt - copied[0].offset - int64(len(copied))
		gaps %= topic.OffsetMargin // the source itself has skipped those
		if gaps > 0 && (s.Missed == nil || s.Missed.Records < gaps) {
			return fmt.Errorf("%v lacks %d offsets, but the report says %s", p, gaps, marshal(s.Missed))
		}
	}
	return nil
}

// checkNewProducers writes to the promoted topics with the early producers and with new clients, which keep running.
func (m *mirrorRun) checkNewProducers() {
	s := m.target
	for _, name := range m.topics { // a failover can precede the copy of a topic or a partition
		m.createTopic(s, name)
	}
	m.growPlainTopic(s)
	var writes []write
	for _, producer := range append(m.early, s.newProducer(nil)) {
		for _, p := range m.partitions() {
			w := m.newWrite(s, p)
			s.await(fmt.Sprint("writing to ", p, " as producer ", producer.ID), patience, func() error { return s.operator.write(s.ctx, &w, &producer, nil) })
			writes = append(writes, w)
		}
	}
	m.startLoad(s)
	began := time.Now()
	s.await("writing to the promoted topics", patience, func() error {
		for _, p := range m.partitions() {
			if m.load.endBefore(p, time.Now()) == 0 {
				return fmt.Errorf("%v accepts no records", p)
			}
		}
		return nil
	})
	for _, p := range m.partitions() {
		acked := m.load.ackedBefore(p, time.Now())
		s.await("reading the new records", patience, func() error { return s.hasWrites(p, slices.Concat(writes, acked), time.Since(began) > time.Second) })
	}
}

// hasWrites returns an error unless the writes to a partition are at their offsets. With compacted, those of a load may be gone.
func (s *site) hasWrites(p topic.Partition, writes []write, compacted bool) error {
	v, err := s.read(s.ctx, p, -1)
	for _, w := range writes {
		e, found := v.at(w.offset)
		if err == nil && w.partition == p && (e.key != w.key || e.value != w.value) && (found || p != tablePartition || !compacted) {
			return fmt.Errorf("%q was acknowledged at offset %d of %v, which has %v", w.value, w.offset, p, e)
		}
	}
	return err
}

// prepareFailback lets the new source move on, and removes what the manual lists as conflicts. diverged says whether the former
// source may have records that the promotion has not copied.
func (m *mirrorRun) prepareFailback(diverged bool) {
	m.wentBack = diverged
	for _, name := range m.topics {
		if m.target.topicID(name) != m.source.topicID(name) {
			m.deleteTopic(m.target, name)
		}
	}
	m.target.settle()
	m.watchCopies()
	time.Sleep(pick(m.rng, []time.Duration{0, 2 * time.Second, 14 * time.Second}))
	m.recordHistories(m.target)
}
