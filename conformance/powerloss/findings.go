//go:build linux

package main

import (
	"fmt"
	"slices"
	"strings"
)

// A kind is a way in which a power loss can affect clients or operators.
type kind int

const (
	lost kind = iota
	lostFromDisk
	duplicated
	reusedOffsets
	repeated
	skipped
	notRedelivered
	abortedRead
	partialTransactions
	openTransactions
	fatalErrors
	runningStuck
	newStuck
	notCompacted
	unfinishedMoves
	unhealthy
	kindCount
)

// A promise says in which cells gregor must not show a kind.
type promise int

const (
	always      promise = iota
	unlessLossy         // where a replica survives or syncs each record, and elsewhere if Kafka does not show it
)

var kinds = [kindCount]struct {
	name    string
	promise promise
}{
	lost:                {"acknowledged or consumed records lost", unlessLossy},
	lostFromDisk:        {"records lost that were on disk", always},
	duplicated:          {"records stored twice", unlessLossy},
	reusedOffsets:       {"offsets assigned again", always},
	repeated:            {"records received again after their commit", unlessLossy},
	skipped:             {"records that a group skipped", unlessLossy},
	notRedelivered:      {"unacknowledged records that a share group did not receive again", always},
	abortedRead:         {"aborted records or offsets read", always},
	partialTransactions: {"transactions visible in part", unlessLossy},
	openTransactions:    {"partitions with a transaction that stays open", always},
	fatalErrors:         {"fatal errors of clients", unlessLossy},
	runningStuck:        {"running clients that do not resume", always},
	newStuck:            {"new clients that do not work", always},
	notCompacted:        {"partitions that are no longer compacted", always},
	unfinishedMoves:     {"moves between log directories that do not end", always},
	unhealthy:           {"failed health checks", always},
}

// findings has a description of each occurrence of each kind.
type findings [kindCount][]string

func (f *findings) add(k kind, format string, args ...any) {
	f[k] = append(f[k], fmt.Sprintf(format, args...))
}

// describe returns the first occurrences of a kind, each on one line.
func (f *findings) describe(k kind, limit int) (lines []string) {
	for _, text := range f[k][:min(limit, len(f[k]))] {
		lines = append(lines, strings.ReplaceAll(strings.TrimSpace(text), "\n", "; "))
	}
	return lines
}

// An audit is the final content of the cluster.
type audit struct {
	stored  map[record][]int64 // the offsets at which a read_uncommitted consumer finds each record
	visible map[record]bool    // what a read_committed consumer gets
	stable  map[partition]int64
	offsets map[string]int64 // what each transactional client has committed for its group
}

// isGone reports whether a record can never be read. A record after an open transaction may still become visible.
func (a audit) isGone(r record) bool {
	return !a.visible[r] && !slices.ContainsFunc(a.stored[r], func(offset int64) bool { return offset >= a.stable[r.partition] })
}

// isSuperseded reports whether a later record has the same key.
func (a audit) isSuperseded(r record) bool {
	writer, sequence := r.origin()
	for later := sequence + 1; later/4 == sequence/4; later++ {
		if a.visible[record{r.partition, fmt.Sprint(writer, ":", later)}] {
			return true
		}
	}
	return false
}

// compare adds the differences between what the clients were told and what the cluster has.
func (h *history) compare(a audit, f *findings) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.compareWrites(a, f)
	h.compareOffsets(a, f)
	h.compareTransactions(a, f)
	h.compareGroupOffsets(a, f)
	h.compareReads(a, f)
	f[fatalErrors] = slices.Clone(h.fatal)
	for _, found := range f {
		slices.Sort(found)
	}
}

// isCompactedAway reports whether compaction may have removed a record.
func (a audit) isCompactedAway(r record) bool {
	return r.partition.topic == compacted && a.isSuperseded(r)
}

// compareOffsets looks for offsets under which producers, consumers and the audit have not all seen the same record.
func (h *history) compareOffsets(a audit, f *findings) {
	type position struct {
		partition partition
		offset    int64
	}
	values := map[position][]string{}
	add := func(s sighting) {
		at := position{s.record.partition, s.offset}
		if s.offset >= 0 && !slices.Contains(values[at], s.record.value) { // the response to a retried batch may have no offset
			values[at] = append(values[at], s.record.value)
		}
	}
	for _, ack := range h.acked {
		add(ack.sighting)
	}
	for s := range h.consumed {
		add(s)
	}
	for r, offsets := range a.stored {
		for _, offset := range offsets {
			add(sighting{r, offset})
		}
	}
	for at, all := range values {
		if len(all) > 1 {
			f.add(reusedOffsets, "%d of %v for %v", at.offset, at.partition, all)
		}
	}
}

func (h *history) compareWrites(a audit, f *findings) {
	reported := map[record]bool{}
	for _, ack := range h.acked {
		r := ack.record
		if a.isCompactedAway(r) {
			continue
		}
		if a.isGone(r) && (r.partition.topic != transactions || h.committed[r.value]) {
			f.add(lost, "%v at %d, acknowledged before cut %d", r, ack.offset, ack.cuts+1)
			reported[r] = true
		}
		if ack.onDisk && len(a.stored[r]) == 0 {
			f.add(lostFromDisk, "%v at %d", r, ack.offset)
		}
	}
	for s := range h.consumed {
		r := s.record
		writer, _ := r.origin()
		judgedElsewhere := reported[r] || h.isAborted(r) || writer == lastWriter // all records of lastWriter have one key
		if !judgedElsewhere && a.isGone(r) && !a.isCompactedAway(r) {
			f.add(lost, "%v at %d, which a consumer has read", r, s.offset)
			reported[r] = true
		}
	}
	for r, offsets := range a.stored {
		if len(offsets) > 1 {
			f.add(duplicated, "%v at %v", r, offsets)
		}
	}
}

func (h *history) isAborted(r record) bool {
	writer, _ := r.origin()
	return r.partition.topic == transactions && writer != lastWriter && !h.committing[r.value]
}

func (h *history) compareTransactions(a audit, f *findings) {
	for value := range h.committing {
		var visible, gone []partition
		for _, p := range partitionsOf(transactions) {
			if r := (record{p, value}); a.visible[r] {
				visible = append(visible, p)
			} else if a.isGone(r) {
				gone = append(gone, p)
			}
		}
		if len(visible) > 0 && len(gone) > 0 {
			f.add(partialTransactions, "%s is in %v but not in %v", value, visible, gone)
		}
	}
	for name, offset := range a.offsets {
		if !h.committing[fmt.Sprint(name, ":", offset)] {
			f.add(abortedRead, "the offset %d of the group %s", offset, name)
		}
		if next := fmt.Sprint(name, ":", offset+2); h.committed[next] {
			f.add(lost, "the offset that %s has committed", next)
		}
	}
}

// compareGroupOffsets checks that the offset of a group always belonged to the last transaction whose records are visible.
// The next transaction overwrites the offset, so the audit alone would miss what the earlier cuts have done to it.
func (h *history) compareGroupOffsets(a audit, f *findings) {
	for _, reading := range h.offsets {
		value := func(sequence int) string { return fmt.Sprint(reading.writer, ":", sequence) }
		want := reading.transaction
		for want >= 0 && a.isGone(record{partition{transactions, 0}, value(want)}) {
			want--
		}
		switch {
		case reading.offset >= 0 && !h.committing[value(reading.offset)]:
			f.add(abortedRead, "the offset %d of the group %s", reading.offset, reading.writer)
		case reading.offset != want:
			f.add(partialTransactions, "after %s the group had the offset %d, but the records are those of %d",
				value(reading.transaction), reading.offset, want)
		}
	}
}

func (h *history) compareReads(a audit, f *findings) {
	aborted := map[record]bool{}
	for r := range a.visible {
		aborted[r] = h.isAborted(r)
	}
	for id, g := range h.groups {
		for r := range g.received {
			aborted[r] = h.isAborted(r)
		}
		for _, r := range g.repeated {
			f.add(repeated, "%s: %v", id, r)
		}
		for _, r := range g.outstanding() {
			f.add(notRedelivered, "%s: %v", id, r)
		}
	}
	for r, is := range aborted {
		if is {
			f.add(abortedRead, "%v at %v", r, a.stored[r])
		}
	}
	for _, c := range h.clients {
		for r := range a.visible {
			if writer, _ := r.origin(); writer != lastWriter && c.atEnd[r.partition] && !c.group.received[r] && !c.group.withheld[r] {
				f.add(skipped, "%s: %v at %v", c.id, r, a.stored[r])
			}
		}
	}
}

// count stores in a result how much the clients have done.
func (h *history) count(r *result) {
	h.mu.Lock()
	defer h.mu.Unlock()
	r.acked, r.offsets = len(h.acked), len(h.offsets)
	for _, g := range h.groups {
		r.withheld += len(g.withheld)
	}
}

// A result is the outcome of a cell.
type result struct {
	cell
	err      error // why the cell could not be run
	findings findings

	// What the cell has exercised.
	cuts, cutsInMoves, cutsOnFullDisks int
	acked, withheld, offsets           int
}

// violation returns why a result of gregor must not have the kind, or "". Chance decides some kinds in a single cell, so
// the result is compared with all those of Kafka that are equally lossy.
func (r result) violation(k kind, all []result) string {
	if len(r.findings[k]) == 0 {
		return ""
	}
	if p := kinds[k].promise; p == always || p == unlessLossy && !r.lossy() {
		return "gregor promises none"
	}
	reason := ""
	for _, other := range all {
		if other.broker == kafka && other.err == nil && other.lossy() == r.lossy() {
			if len(other.findings[k]) > 0 {
				return ""
			}
			reason = "Kafka has none"
		}
	}
	return reason
}
