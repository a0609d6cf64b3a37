package operator

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"strings"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/storage/logmatch"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// An entry is a record or a transaction marker. Compaction changes none of its fields.
type entry struct {
	offset, time, producer int64
	kind                   entryKind
	key, value             string
	substitute             bool // a copy has written this marker, because its source no longer had the original
}

type entryKind string

const (
	plainEntry   entryKind = "record"
	txnEntry     entryKind = "transactional record"
	commitMarker entryKind = "commit"
	abortMarker  entryKind = "abort"
)

func (e entry) String() string {
	return fmt.Sprintf("%s %q=%q of producer %d at offset %d", e.kind, e.key, e.value, e.producer, e.offset)
}

func (e entry) isMarker() bool { return e.kind == commitMarker || e.kind == abortMarker }

// A logView is a partition as one disk holds it, or as a consumer has read it.
type logView struct {
	entries    []entry // in the order of their offsets
	start, end int64
	epochs     []int32 // of the batches
}

// add appends the intact batches of a set.
func (v *logView) add(set []byte) {
	for b := range intactBatches(set) {
		v.end, v.epochs = max(v.end, b.NextOffset()), append(v.epochs, b.LeaderEpoch())
		for r, err := range b.Records() {
			must(err)
			e := entry{r.Offset, r.Timestamp, b.ProducerID(), kindOf(b), string(r.Key), string(r.Value), logmatch.IsSubstitute(b)}
			if e.isMarker() {
				e.key, e.value = "", ""
			}
			v.entries = append(v.entries, e)
		}
	}
}

func kindOf(b record.Batch) entryKind {
	control, isControl := b.ControlType()
	switch {
	case isControl && control == record.ControlCommit:
		return commitMarker
	case isControl:
		return abortMarker
	case b.IsTransactional():
		return txnEntry
	}
	return plainEntry
}

func (v *logView) at(offset int64) (entry, bool) {
	i, found := slices.BinarySearchFunc(v.entries, offset, func(e entry, offset int64) int { return cmp.Compare(e.offset, offset) })
	if !found {
		return entry{}, false
	}
	return v.entries[i], true
}

func (v *logView) has(e entry) bool {
	found, _ := v.at(e.offset)
	return found == e
}

// conflict returns an error if both logs have an offset, and different entries there.
func (v *logView) conflict(other *logView) error {
	for _, e := range v.entries {
		theirs, found := other.at(e.offset)
		if found && theirs != e {
			return fmt.Errorf("%v differs from %v", e, theirs)
		}
	}
	return nil
}

// originals omits the substitute markers, which the logs of the other site do not have.
func (v *logView) originals() *logView {
	return &logView{entries: slices.DeleteFunc(slices.Clone(v.entries), func(e entry) bool { return e.substitute })}
}

// marker returns the marker that ends the transaction of e, or the zero value.
func (v *logView) marker(e entry) entry {
	i := slices.IndexFunc(v.entries, func(m entry) bool { return m.offset > e.offset && m.producer == e.producer && m.isMarker() })
	if i < 0 {
		return entry{}
	}
	return v.entries[i]
}

// scanLogs reads a partition from the disks that have it, by host, while all other goroutines are blocked.
func (s *site) scanLogs(p topic.Partition) map[string]*logView {
	synctest.Wait()
	logs := map[string]*logView{}
	for _, n := range s.nodes {
		v := new(logView)
		for _, file := range files(n.disk(), path.Join(logDir, p.String())) {
			if path.Ext(file) == ".log" {
				v.add(readFile(n.disk(), file))
				logs[n.host] = v
			}
		}
		// After a crash during compaction, segments can overlap.
		slices.SortStableFunc(v.entries, func(a, b entry) int { return cmp.Compare(a.offset, b.offset) })
	}
	return logs
}

// scanSetAside returns the entries of a partition that any disk has set aside.
func (s *site) scanSetAside(p topic.Partition) []entry {
	synctest.Wait()
	var v logView
	for _, n := range s.nodes {
		for _, file := range files(n.disk(), logDir) {
			if strings.Contains(file, p.String()) && strings.Contains(file, ".log") && (strings.Contains(file, "-stray") || strings.Contains(file, ".aside")) {
				v.add(readFile(n.disk(), file))
			}
		}
	}
	return v.entries
}

// fetch reads from the leader, because no follower responds to this version.
func (s *site) fetch(ctx context.Context, p topic.Partition, offset int64, isolation int8) (*kmsg.FetchResponseTopicPartition, error) {
	req, wanted := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	wanted.Partition, wanted.FetchOffset, wanted.PartitionMaxBytes = p.Partition, offset, 1<<20
	req.IsolationLevel, req.Topics = isolation, []kmsg.FetchRequestTopic{{Topic: p.Topic, Partitions: []kmsg.FetchRequestTopicPartition{wanted}}}
	resp, err := call(ctx, s.operator, p.String(), req, 10, func(r *kmsg.FetchResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
	if err != nil {
		return nil, fmt.Errorf("reading %v at offset %d in site %s: %w", p, offset, s.plan.site, err)
	}
	return &resp.Topics[0].Partitions[0], nil
}

func (s *site) logStart(ctx context.Context, p topic.Partition) (int64, error) {
	req := &kmsg.ListOffsetsRequest{ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{{
		Topic: p.Topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Partition: p.Partition, CurrentLeaderEpoch: -1, Timestamp: -2}},
	}}}
	resp, err := call(ctx, s.operator, p.String(), req, 7, func(r *kmsg.ListOffsetsResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
	if err != nil {
		return 0, fmt.Errorf("reading the log start of %v in site %s: %w", p, s.plan.site, err)
	}
	return resp.Topics[0].Partitions[0].Offset, nil
}

// read returns what a read_uncommitted consumer gets from an offset on. A negative offset stands for the log start.
func (s *site) read(ctx context.Context, p topic.Partition, from int64) (v *logView, err error) {
	if from < 0 {
		from, err = s.logStart(ctx, p)
	}
	for v = (&logView{start: from, end: from}); err == nil; {
		var got *kmsg.FetchResponseTopicPartition
		got, err = s.fetch(ctx, p, v.end, 0)
		if err != nil {
			break
		}
		v.add(got.RecordBatches)
		if len(got.RecordBatches) == 0 || v.end >= got.HighWatermark {
			v.end = got.HighWatermark
			break
		}
	}
	return v, err
}

// readCommitted returns what a read_committed consumer gets.
func (s *site) readCommitted(p topic.Partition) (records []*kgo.Record, _ error) {
	offset, err := s.logStart(s.ctx, p)
	if err != nil {
		return nil, err
	}
	for {
		got, err := s.fetch(s.ctx, p, offset, 1)
		if err != nil || len(got.RecordBatches) == 0 {
			return records, err
		}
		decoded, next := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Offset: offset, IsolationLevel: kgo.ReadCommitted()}, got, nil, nil)
		records, offset = append(records, decoded.Records...), next
		if decoded.Err != nil || next >= got.LastStableOffset {
			return records, decoded.Err
		}
	}
}

// tableOf returns the last record of each key that is not deleted.
func tableOf(records []*kgo.Record) map[string]*kgo.Record {
	table := map[string]*kgo.Record{}
	for _, r := range records {
		table[string(r.Key)] = r
		if r.Value == nil {
			delete(table, string(r.Key))
		}
	}
	return table
}

// histories are the states that the replicas of a partition have had at its sources.
type histories struct {
	logs    []*logView
	entries map[entry]bool // of all logs
}

// recordHistories scans the disks of a site. It must be called before the source loses records.
func (m *mirrorRun) recordHistories(s *site) {
	for _, p := range m.partitions() {
		m.recordHistory(s, p)
	}
}

func (m *mirrorRun) recordHistory(s *site, p topic.Partition) {
	if m.histories[p] == nil {
		m.histories[p] = &histories{entries: map[entry]bool{}}
	}
	h := m.histories[p]
	for _, v := range s.scanLogs(p) {
		h.logs = append(h.logs, v)
		for _, e := range v.entries {
			h.entries[e] = true
		}
	}
}

// explain returns nil if one history can account for a whole copy. It ignores the entries that no scan has found, because the
// source may have compacted or deleted them between two scans.
func (h *histories) explain(copied *logView) (err error) {
	known := &logView{entries: slices.DeleteFunc(slices.Clone(copied.entries), func(e entry) bool { return !h.entries[e] })}
	// A marker without a timestamp identifies no history, because two promotions can write it at the same offset.
	dated := slices.DeleteFunc(slices.Clone(known.entries), func(e entry) bool { return e.isMarker() && e.time < 0 })
	if len(dated) == 0 {
		return nil
	}
	last := dated[len(dated)-1]
	for _, v := range slices.Backward(h.logs) {
		if !v.has(last) {
			continue
		}
		err = known.originals().conflict(v.originals())
		if err == nil {
			return nil
		}
	}
	return fmt.Errorf("it ends with %v, but %w", last, err)
}

// commit reports whether a history commits the record at an offset. A source that has lost an abort marker can do that.
func (h *histories) commit(offset int64, value string) bool {
	return slices.ContainsFunc(h.logs, func(v *logView) bool {
		e, _ := v.at(offset)
		return e.value == value && v.marker(e).kind == commitMarker
	})
}

// keep reports whether the histories have a transactional record, and all that decide it commit it.
func (h *histories) keep(e entry) bool {
	aborts := func(v *logView) bool { return v.has(e) && v.marker(e).kind == abortMarker }
	return h.commit(e.offset, e.value) && !slices.ContainsFunc(h.logs, aborts)
}
