package faultdir

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// A Rule names a guarantee that a run can violate.
type Rule string

// The rules.
const (
	Wrong         Rule = "wrong record"       // a record has other content, or is at an offset that had none
	Aborted       Rule = "aborted record"     // a read_committed consumer received an uncommitted record
	Repeated      Rule = "written twice"      // a batch that an idempotent producer retried was appended again
	Reused        Rule = "offset reused"      // a new record got an offset that was already used
	Lost          Rule = "record lost"        // a record outside the fault's scope is missing
	Hangs         Rule = "hangs"              // a step took too long
	StartupFailed Rule = "startup failed"     // startup failed, although the fault affects at most a partition
	Unnamed       Rule = "file not named"     // the startup error does not name the faulty file
	Unseen        Rule = "missed by check"    // a client notices the fault, but "gregor check" does not report it
	Unreported    Rule = "missed by broker"   // a client notices that segments have vanished, but the broker logs nothing
	OtherResponse Rule = "different response" // from ListOffsets, OffsetForLeaderEpoch or OffsetFetch
	Unavailable   Rule = "unavailable"        // a partition cannot be read or written
	Changed       Rule = "changed by restart" // clients read something else after a restart
	FalseAlarm    Rule = "false alarm"        // "gregor check" reports corruption in what the broker has written
	Fails         Rule = "broker failure"     // the broker exits, or cannot shut down
)

// A Violation is a broken rule and its details.
type Violation struct {
	Rule Rule
	What string
}

func (o Violation) String() string { return string(o.Rule) + ": " + o.What }

// A checker compares readings with the baseline, and collects the violations.
type checker struct {
	scope    *Scope
	baseline *Reading
	list     []Violation
	noticed  []string // differences that a client would notice, whether allowed or not

	skipped  bool
	heldBack bool                     // a transaction whose marker may be lost counts as open
	foreign  bool                     // a record of another partition was read
	repeated map[topic.Partition]bool // the last batch of a producer was written twice
}

func newChecker(s *Scope, baseline *Reading) *checker {
	return &checker{scope: s, baseline: baseline, repeated: map[topic.Partition]bool{}}
}

// perRule limits how many violations of one rule are kept.
const perRule = 5

func (c *checker) violate(r Rule, format string, args ...any) {
	what := fmt.Sprintf(format, args...)
	if r != FalseAlarm {
		c.notice("%s", what)
	}
	n := 0
	for _, o := range c.list {
		if o.Rule == r {
			n++
		}
	}
	if n < perRule {
		c.list = append(c.list, Violation{r, what})
	}
}

// notice records a difference that a client would notice. Only the first few are kept.
func (c *checker) notice(format string, args ...any) {
	if len(c.noticed) < perRule {
		c.noticed = append(c.noticed, fmt.Sprintf(format, args...))
	}
}

// checkReading checks what clients read from a directory with a fault.
func (c *checker) checkReading(got *Reading) {
	if got.ClusterID != c.baseline.ClusterID {
		c.notice("cluster id %s, was %s", got.ClusterID, c.baseline.ClusterID)
	}
	for _, id := range c.baseline.partitions() {
		want, have := c.baseline.Partitions[id], got.Partitions[id]
		switch {
		case have == nil && c.scope.MayFailStartup: // the metadata no longer has it; Fixture.exercise checks that its files are kept
			c.notice("%v: the broker knows no such partition", id)
			c.skipped = true
		case have == nil:
			c.violate(Unavailable, "%v: the broker knows no such partition", id)
		case have.Err != want.Err && c.scope.MaySkip[id] && notServed(have.Err):
			c.notice("%v: %s", id, have.Err)
			c.skipped = true
		case have.Err != want.Err:
			c.violate(Unavailable, "%v: %s", id, have.Err)
		default:
			c.partition(id, want, have)
		}
	}
	for _, id := range got.partitions() {
		if c.baseline.Partitions[id] == nil {
			c.violate(Wrong, "%v: this partition was never created", id)
		}
	}
	c.groups(got)
	for name, want := range c.baseline.Configs {
		if have, ok := got.Configs[name]; ok && have != want {
			c.violate(OtherResponse, "topic %q: %s, was %s", name, have, want)
		}
	}
}

func (c *checker) partition(id topic.Partition, want, have *PartitionReading) {
	lost := c.scope.Lost[id]
	have = c.withoutRepeatedCompletion(id, want, c.withoutMargins(id, want, have))
	for _, e := range have.Errors {
		if !c.scope.Touched[id] && len(want.Errors) == 0 && !(c.scope.Longer[id] && e.Offset >= want.End) && !(c.scope.Gaps[id] && !want.has(e.Offset)) {
			c.violate(Unavailable, "%v: %v", id, e)
		}
	}
	c.bounds(id, want, have)
	c.records(id, want, have, lost)
	c.committed(id, want, have, lost)
	c.times(id, want, have, lost)
	c.epochs(id, want, have)
}

// notServed reports whether an error says that a partition is not served.
func notServed(err string) bool {
	return err == kerr.KafkaStorageError.Message || err == kerr.LeaderNotAvailable.Message
}

// epochs checks the end offsets of leader epochs. If the fault has destroyed the epochs, an end offset past the true
// one is harmless, because a consumer just continues.
func (c *checker) epochs(id topic.Partition, want, have *PartitionReading) {
	for epoch, expected := range want.Epochs {
		got := have.Epochs[epoch]
		if got == expected {
			continue
		}
		if c.scope.Unclean && expected.End < 0 && got == (EpochEnd{epoch, want.End}) {
			continue // a new leader epoch begins after a crash
		}
		c.notice("%v: epoch %d: %v, was %v", id, epoch, got, expected)
		if c.scope.Touched[id] || c.scope.Starts[id] || c.scope.Longer[id] || c.scope.MayFailStartup || c.scope.Epochs[id] && (expected.End < 0 || got.End >= expected.End || c.scope.OtherEpochs[id]) {
			continue
		}
		c.violate(OtherResponse, "%v: epoch %d: %v, was %v", id, epoch, got, expected)
	}
}

// bounds checks the log start offset, the log end offset and the last stable offset.
func (c *checker) bounds(id topic.Partition, want, have *PartitionReading) {
	if have.Start != want.Start {
		c.notice("%v: the log begins at %d, was %d", id, have.Start, want.Start)
		switch {
		case c.scope.Starts[id]:
		case have.Start < want.Start:
			c.violate(Wrong, "%v: the log begins at %d, below its start %d", id, have.Start, want.Start)
		case c.scope.Gaps[id] && !slices.ContainsFunc(want.Uncommitted, func(r Record) bool { return r.Offset < have.Start }):
			// The files are the same as if the first segment had lost its records.
		case !c.scope.Touched[id]:
			c.violate(Lost, "%v: the log begins at %d, was %d", id, have.Start, want.Start)
		}
	}
	if have.End != want.End {
		c.notice("%v: the log ends at %d, was %d", id, have.End, want.End)
		if have.End < c.minEnd(id, want) {
			c.violate(Reused, "%v: the log ends at %d, was %d", id, have.End, want.End)
		} else if !c.scope.Touched[id] && !c.scope.Longer[id] {
			c.violate(OtherResponse, "%v: the log ends at %d, was %d", id, have.End, want.End)
		}
	}
	if have.LastStable != want.LastStable {
		c.notice("%v: the last stable offset is %d, was %d", id, have.LastStable, want.LastStable)
		if c.pinned(id, want, have) {
			c.heldBack = true
		} else if have.LastStable < min(want.LastStable, have.End) || !c.scope.Touched[id] && !c.scope.Longer[id] {
			c.violate(OtherResponse, "%v: the last stable offset is %d, was %d", id, have.LastStable, want.LastStable)
		}
	}
}

// pinned reports whether the last stable offset is legitimately held back. That is the case for a transaction whose
// marker may have been lost with the end of the log, because the broker cannot know that it has ended. It is also the
// case for a transaction whose records came with another partition's segment.
func (c *checker) pinned(id topic.Partition, want, have *PartitionReading) bool {
	if have.LastStable >= want.LastStable {
		return false
	}
	if r, ok := byOffset(have.Uncommitted)[have.LastStable]; ok && c.scope.Foreign[id] && byOffset(want.Uncommitted)[r.Offset].Digest != r.Digest {
		return r.Producer >= 0 && r.Control < 0 && !have.ends(r)
	}
	if r, ok := byOffset(want.Uncommitted)[have.LastStable]; ok {
		return c.undecided(want, r, c.scope.Lost[id])
	}
	// Compaction has removed the transaction's first record, so its producer is unknown.
	return slices.ContainsFunc(want.Uncommitted, func(m Record) bool {
		return m.Control >= 0 && m.Offset > have.LastStable && c.scope.Lost[id].has(m.Offset)
	})
}

// minEnd returns the lowest acceptable log end offset. That is the original one, unless the fault has destroyed every
// trace of it.
func (c *checker) minEnd(id topic.Partition, want *PartitionReading) int64 {
	if !c.scope.Touched[id] {
		return want.End
	}
	return min(want.endBeforeMargins(), c.scope.MinEnd[id])
}

// mayBeAssigned reports whether a new record may have an offset although the baseline ends after it. Either no file shows
// that a lost record had it, or it follows the margin that a shortened log skips after a crash.
func (c *checker) mayBeAssigned(id topic.Partition, want *PartitionReading, offset int64) bool {
	end := c.minEnd(id, want)
	lostWithoutTrace := c.scope.Lost[id].has(offset) && offset >= end
	afterMargin := c.scope.Touched[id] && offset >= end+topic.OffsetMargin && !want.has(offset)
	return lostWithoutTrace || afterMargin
}

// hidden reports whether an offset is below a changed log start offset that no other file contradicts.
func (c *checker) hidden(id topic.Partition, have *PartitionReading, offset int64) bool {
	return c.scope.Starts[id] && offset < have.Start
}

func (c *checker) records(id topic.Partition, want, have *PartitionReading, lost offsetRanges) {
	found := byOffset(have.Uncommitted)
	for _, r := range want.Uncommitted {
		if _, ok := found[r.Offset]; !ok {
			c.notice("%v: no record at %d", id, r.Offset)
			if !lost.has(r.Offset) && !c.hidden(id, have, r.Offset) {
				c.violate(Lost, "%v: offset %d; %s", id, r.Offset, firstOf(have.Errors))
			}
		}
	}
	baseline := byOffset(want.Uncommitted)
	last := int64(-1)
	for _, r := range have.Uncommitted {
		if r.Offset <= last {
			c.violate(Wrong, "%v: offset %d comes after %d", id, r.Offset, last)
		}
		last = r.Offset
		r.Offset = c.scope.Shifted[id].written(r.Offset)
		if w, ok := baseline[r.Offset]; ok && w.Digest == r.Digest || r.Offset < want.Start && c.scope.Starts[id] {
			continue
		}
		if w := baseline[r.Offset]; c.scope.Markers[id] && lost.has(r.Offset) && r.Control >= 0 && w.Control == r.Control && w.Producer == r.Producer {
			continue
		}
		if id.Topic == topic.TransactionState && c.mayBeAssigned(id, want, r.Offset) {
			c.notice("%v: the coordinator has stored at offset %d what it learned from a partition", id, r.Offset)
			continue
		}
		if c.abortsUndecided(id, want, have, r) {
			c.notice("%v: offset %d aborts a transaction whose marker is lost", id, r.Offset)
			continue
		}
		if _, ok := baseline[r.Offset]; !ok && c.scope.Returned[id] {
			c.notice("%v: offset %d is there again", id, r.Offset)
			continue
		}
		if c.scope.Foreign[id] {
			c.notice("%v: offset %d is another partition's", id, r.Offset)
			c.foreign = true
			continue
		}
		c.violate(Wrong, "%v: offset %d (timestamp %d) is not what was written", id, r.Offset, r.Timestamp)
	}
}

func (c *checker) committed(id topic.Partition, want, have *PartitionReading, lost offsetRanges) {
	got, baseline, all := byOffset(have.Committed), byOffset(want.Committed), byOffset(want.Uncommitted)
	for _, r := range have.Committed {
		r.Offset = c.scope.Shifted[id].written(r.Offset)
		if w, ok := baseline[r.Offset]; ok && w.Digest == r.Digest || r.Offset < want.Start && c.scope.Starts[id] {
			continue
		}
		if w, ok := all[r.Offset]; ok && w.Digest == r.Digest && !want.commits(w) {
			c.violate(Aborted, "%v: offset %d", id, r.Offset)
		} // any other unexpected record is reported by records
	}
	for _, r := range want.Committed {
		if _, ok := got[r.Offset]; ok {
			continue
		}
		c.notice("%v: no record at %d for read_committed consumers", id, r.Offset)
		held := r.Offset >= have.LastStable && c.pinned(id, want, have)
		if !lost.has(r.Offset) && !c.hidden(id, have, r.Offset) && !c.undecided(want, r, lost) && !held {
			c.violate(Lost, "%v: offset %d for read_committed consumers; %s", id, r.Offset, firstOf(have.Errors))
		}
	}
}

// commits reports whether a record at or above the last stable offset is committed. It becomes readable once the open
// transactions before it have ended.
func (p *PartitionReading) commits(r Record) bool {
	if r.Offset < p.LastStable || r.Producer < 0 {
		return r.Offset >= p.LastStable
	}
	for _, m := range p.Uncommitted {
		if m.Offset > r.Offset && m.Control >= 0 && m.Producer == r.Producer {
			return m.Control == int16(record.ControlCommit)
		}
	}
	return false
}

// toBeCommitted returns the records that read_committed consumers get now, and those that they will get once no
// transaction holds back the last stable offset.
func (p *PartitionReading) toBeCommitted() []Record {
	list := slices.Clone(p.Committed)
	for _, r := range p.Uncommitted {
		if r.Control == -1 && p.commits(r) {
			list = append(list, r)
		}
	}
	return list
}

// ends reports whether a marker after the record ends its transaction.
func (p *PartitionReading) ends(r Record) bool {
	return slices.ContainsFunc(p.Uncommitted, func(m Record) bool {
		return m.Offset > r.Offset && m.Control >= 0 && m.Producer == r.Producer
	})
}

// undecided reports whether the marker that ended a record's transaction may be lost.
func (c *checker) undecided(want *PartitionReading, r Record, lost offsetRanges) bool {
	if r.Producer < 0 {
		return false
	}
	for _, m := range want.Uncommitted {
		if m.Offset > r.Offset && m.Control >= 0 && m.Producer == r.Producer {
			return lost.has(m.Offset)
		}
	}
	return false
}

// times checks lookups by timestamp. The result must be unchanged, unless its record may be lost.
func (c *checker) times(id topic.Partition, want, have *PartitionReading, lost offsetRanges) {
	for query, expected := range want.Times {
		got := have.Times[query]
		if got == expected {
			continue
		}
		c.notice("%v: time %d is at %v, was %v", id, query, got, expected)
		if lost.has(expected.Offset) || c.scope.Foreign[id] || c.scope.Starts[id] && (expected.Offset < have.Start || got.Offset < want.Start) {
			continue
		}
		if query == maxTimestamp && c.scope.Touched[id] && 0 <= expected.Offset && expected.Offset < want.Start {
			continue // as in Kafka, the result was a deleted record, which a repair does not restore
		}
		if r, ok := byOffset(have.Uncommitted)[got.Offset]; ok && c.abortsUndecided(id, want, have, r) && (query == maxTimestamp || expected.Offset < 0) {
			continue
		}
		c.violate(OtherResponse, "%v: time %d is at %v, was %v", id, query, got, expected)
	}
}

func (c *checker) groups(got *Reading) {
	for name, want := range c.baseline.Groups {
		have := got.Groups[name]
		for id, offset := range want {
			if have[id] == offset {
				continue
			}
			c.notice("group %s: %v: committed %s, was %s", name, id, have[id], offset)
			if at := coordinatorOf(name, c.baseline); !c.scope.Touched[at] && !c.scope.MaySkip[at] {
				c.violate(OtherResponse, "group %s: %v: committed %s, was %s", name, id, have[id], offset)
			}
		}
	}
	for name := range got.Groups {
		if _, ok := c.baseline.Groups[name]; ok {
			continue
		}
		c.notice("group %s: was not there", name)
		if !c.scope.Touched[coordinatorOf(name, c.baseline)] { // the group's tombstone may be among the lost records
			c.violate(OtherResponse, "group %q was never created", name)
		}
	}
}

// coordinatorOf returns the partition that has a group's offsets.
func coordinatorOf(group string, r *Reading) topic.Partition {
	count := int32(0)
	for id := range r.Partitions {
		if id.Topic == topic.ConsumerOffsets {
			count++
		}
	}
	hash := int32(0)
	for _, c := range group { // Java's String.hashCode; the group names in tests are ASCII
		hash = 31*hash + c
	}
	return topic.Partition{Topic: topic.ConsumerOffsets, Partition: max(hash, -hash) % max(count, 1)}
}

// has reports whether a partition has a record at an offset.
func (p *PartitionReading) has(offset int64) bool {
	_, ok := byOffset(p.Uncommitted)[offset]
	return ok
}

func byOffset(list []Record) map[int64]Record {
	m := make(map[int64]Record, len(list))
	for _, r := range list {
		m[r.Offset] = r
	}
	return m
}

func firstOf(list []FetchError) string {
	if len(list) == 0 {
		return "no error"
	}
	return list[0].String()
}

// rules lists which rules were broken.
func (c *checker) rules() (list []Rule) {
	for _, o := range c.list {
		if !slices.Contains(list, o.Rule) {
			list = append(list, o.Rule)
		}
	}
	return list
}
