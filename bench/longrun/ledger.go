//go:build linux

package main

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"sync"
	"time"
)

const (
	transactionSize = 3       // records that a transaction writes to each of its partitions
	abortEvery      = 5       // the producer aborts every fifth transaction on purpose
	maxShareBacklog = 100_000 // records that the share group may receive after one that it has not received
	maxViolations   = 20      // the ledger keeps the text of this many
)

type partition struct {
	topic string
	index int32
}

func (p partition) String() string { return fmt.Sprint(p.topic, "-", p.index) }

// A record is what a consumer has received. seq is -1 if the record has no sequence number.
type record struct {
	partition
	offset, seq int64
	checksum    uint32 // the CRC-32 of the value
}

// A stream is a partition with one producer, which numbers its records from 0. The number determines the key and the
// value, so a few counters describe all that was sent.
type stream struct {
	partition
	library string        // "" if the stream is not part of the continuous load
	size    int           // of a value
	keys    int64         // the number of different keys if the topic is compacted, and otherwise 0
	avro    bool          // values have the prefix of schema 1, which is Avro's "bytes"
	txns    *transactions // nil unless the producer is transactional

	// The ledger's mutex guards these fields.
	sent     int64              // the next number to send
	acked    int64              // one more than the highest number that was acknowledged, or committed in a transaction
	count    int64              // acknowledged records
	lastAck  time.Time          // zero from a restart of the producer until its first acknowledgement
	inFlight span               // the unacknowledged numbers that no replica had on disk after a power loss of all nodes
	cursors  map[string]*cursor // by consumer group
	shared   int64              // the share group has received all lower numbers
	backlog  map[int64]bool     // the higher numbers that the share group has received
}

// A span is the half-open range [from, to) of sequence numbers.
type span struct{ from, to int64 }

func (s span) has(seq int64) bool { return s.from <= seq && seq < s.to }

// A cursor is the position of one consumer in a stream.
type cursor struct {
	seq, offset int64 // one more than those of the last record
	assigned    bool  // the partition was assigned again, so the consumer may repeat records
	replay      int64 // while the consumer repeats records, one more than the offset of the last one; otherwise 0
	committed   int64 // the group is known to have committed this offset
}

type outcome string

const (
	committed  outcome = "committed"
	aborted    outcome = "aborted"
	unresolved outcome = "unresolved" // the producer has no response to its commit
)

// transactions has the outcomes of one producer's transactions. It stores only those that differ from the plan.
type transactions struct{ unplanned map[int64]outcome }

func planned(txn int64) outcome {
	if txn%abortEvery == abortEvery-1 {
		return aborted
	}
	return committed
}

// agree reports whether a transaction can have the outcome. The first observation decides an unresolved transaction,
// so that all consumers must see the same outcome in all of its partitions.
func (t *transactions) agree(txn int64, o outcome) bool {
	known, ok := t.unplanned[txn]
	switch {
	case !ok:
		return o == planned(txn)
	case known != unresolved:
		return o == known
	case o == planned(txn):
		delete(t.unplanned, txn)
	default:
		t.unplanned[txn] = o
	}
	return true
}

// A ledger compares what consumers receive with what producers have sent. Its memory grows with the number of failed
// transactions and stalls, but not with the number of records. Its methods may be called concurrently.
type ledger struct {
	streams    map[partition]*stream // does not change once the clients run
	pool       []byte                // values are slices of these random bytes
	stallLimit time.Duration

	mu         sync.Mutex
	stalls     []stall
	violations []string
	violated   int
	failedTxns int
	repeated   int64 // records that a group received again after an assignment
}

func newLedger(stallLimit time.Duration) *ledger {
	l := &ledger{streams: map[partition]*stream{}, pool: make([]byte, 4<<20), stallLimit: stallLimit}
	rand.NewChaCha8([32]byte{}).Read(l.pool)
	return l
}

func (l *ledger) add(s *stream) *stream {
	s.cursors, s.backlog = map[string]*cursor{}, map[int64]bool{}
	l.streams[s.partition] = s
	return s
}

// A message is a record to produce.
type message struct {
	partition
	seq   int64
	key   string
	value []byte
}

func (l *ledger) message(s *stream, seq int64) message {
	key := seq
	if s.keys > 0 {
		key %= s.keys
	}
	return message{s.partition, seq, fmt.Sprint(key), l.value(s, seq)}
}

func (l *ledger) value(s *stream, seq int64) []byte {
	source := rand.NewPCG(uint64(crc32.ChecksumIEEE([]byte(s.String()))), uint64(seq))
	value := l.pool[source.Uint64()%uint64(len(l.pool)-s.size):][:s.size]
	if s.avro {
		return append(binary.AppendVarint([]byte{0, 0, 0, 0, 1}, int64(len(value))), value...)
	}
	return value
}

// violate records a violation. The caller holds mu.
func (l *ledger) violate(format string, args ...any) {
	l.violated++
	if len(l.violations) < maxViolations {
		l.violations = append(l.violations, fmt.Sprintf(format, args...))
	}
}

// next returns the next record of a stream, unless that many are waiting for their acknowledgements.
func (l *ledger) next(s *stream, inFlight int64, now time.Time) (message, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if s.sent-s.acked >= inFlight {
		return message{}, false
	}
	return l.take(s, now), true
}

// take is next without a limit. The caller holds mu.
func (l *ledger) take(s *stream, now time.Time) message {
	if s.sent == 0 {
		s.lastAck = now
	}
	s.sent++
	return l.message(s, s.sent-1)
}

// acknowledge records the acknowledgement of a record outside of a transaction.
func (l *ledger) acknowledge(p partition, seq int64, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.streams[p]
	if seq != s.acked {
		l.violate("%v: record %d was acknowledged instead of %d", p, seq, s.acked)
	}
	s.acked = seq + 1
	s.count++
	l.endGap(s, now)
}

// endGap records a stall if the previous acknowledgement is too long ago. The caller holds mu.
func (l *ledger) endGap(s *stream, now time.Time) {
	if s.library != "" && !s.lastAck.IsZero() && now.Sub(s.lastAck) > l.stallLimit {
		l.stalls = append(l.stalls, stall{fmt.Sprint(s.library, " on ", s.partition), period{s.lastAck, now}})
	}
	s.lastAck = now
}

// endOpenGaps records the stalls of the producers that are still waiting for an acknowledgement.
func (l *ledger) endOpenGaps(now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range l.streams {
		if s.sent > s.acked {
			l.endGap(s, now)
		}
	}
}

// resume returns the next number of a stream whose producer starts. The time without a producer is no stall.
func (l *ledger) resume(s *stream) int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	s.lastAck = time.Time{}
	return s.sent
}

// interrupt accepts the loss of the records that were in flight when the nodes and their clients lost their power. kept has
// the end of the longest copy of each partition on the disks. No client may be running.
func (l *ledger) interrupt(kept logEnds) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for p, end := range kept {
		s := l.streams[p]
		s.inFlight = span{max(end.seq, s.acked), s.sent}
		if s.txns == nil { // the marker of a committed transaction may be written after the restart
			if s.acked > end.seq {
				l.violate("no disk has the acknowledged records %d to %d of %v", end.seq, s.acked-1, p)
			}
			s.acked = s.sent
		}
		for group, c := range s.cursors {
			if c.seq > end.seq {
				l.violate("%s has read the records %d to %d of %v, which no disk has", group, end.seq, c.seq-1, p)
			}
		}
	}
}

// begin returns the number and the records of the next transaction of a producer's streams.
func (l *ledger) begin(streams []*stream, now time.Time) (txn int64, messages []message) {
	l.mu.Lock()
	defer l.mu.Unlock()
	txn = streams[0].sent / transactionSize
	if planned(txn) == committed {
		streams[0].txns.unplanned[txn] = unresolved
	}
	for _, s := range streams {
		for range transactionSize {
			messages = append(messages, l.take(s, now))
		}
	}
	return txn, messages
}

// end records the outcome that the producer reports for a transaction.
func (l *ledger) end(streams []*stream, txn int64, o outcome, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if o != planned(txn) {
		l.failedTxns++
	}
	if o != unresolved && !streams[0].txns.agree(txn, o) {
		l.violate("%v: transaction %d was %s, but a consumer has seen the opposite", streams[0].partition, txn, o)
	}
	if o != committed {
		return
	}
	for _, s := range streams {
		s.acked = (txn + 1) * transactionSize
		s.count += transactionSize
		l.endGap(s, now)
	}
}

// genuine returns the stream of a record, or nil after a violation if no producer has sent it. The caller holds mu.
func (l *ledger) genuine(reader string, r record) *stream {
	s := l.streams[r.partition]
	if s == nil || r.seq < 0 || r.seq >= s.sent || r.checksum != crc32.ChecksumIEEE(l.value(s, r.seq)) {
		l.violate("%s: offset %d of %v has a record that was not sent (number %d)", reader, r.offset, r.partition, r.seq)
		return nil
	}
	return s
}

// advance checks that r is the next committed record after c. Numbers below removed may be absent. The caller holds mu.
func (l *ledger) advance(reader string, s *stream, c *cursor, r record, removed int64) {
	if r.seq < c.seq {
		l.violate("%s: offset %d of %v has record %d, which is duplicated or out of order after %d", reader, r.offset, r.partition, r.seq, c.seq-1)
		return
	}
	for seq := max(c.seq, removed); seq < r.seq; seq++ {
		if s.inFlight.has(seq) {
			continue
		}
		if s.txns == nil || !s.txns.agree(seq/transactionSize, aborted) {
			l.violate("%s: record %d of %v is lost; offset %d has record %d", reader, seq, r.partition, r.offset, r.seq)
			break
		}
	}
	if s.txns != nil && !s.txns.agree(r.seq/transactionSize, committed) {
		l.violate("%s: offset %d of %v has record %d of an aborted transaction", reader, r.offset, r.partition, r.seq)
	}
	c.seq, c.offset = r.seq+1, r.offset+1
}

func (s *stream) cursor(group string) *cursor {
	if s.cursors[group] == nil {
		s.cursors[group] = &cursor{}
	}
	return s.cursors[group]
}

// consume checks a record that a consumer group has received. The group may repeat records only after an assignment,
// and only from its committed offset on.
func (l *ledger) consume(group string, r record) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.genuine(group, r)
	if s == nil {
		return
	}
	c := s.cursor(group)
	switch {
	case r.offset >= c.offset:
		c.replay = 0
		l.advance(group, s, c, r, 0)
	case c.assigned && r.offset < c.committed:
		l.violate("%s: %v resumed at offset %d, but the group had committed %d", group, r.partition, r.offset, c.committed)
		c.replay = r.offset + 1
	case r.seq >= c.seq:
		l.violate("%s: offset %d of %v was replaced by record %d", group, r.offset, r.partition, r.seq)
	case s.txns != nil && !s.txns.agree(r.seq/transactionSize, committed):
		l.violate("%s: offset %d of %v has record %d of an aborted transaction", group, r.offset, r.partition, r.seq)
	case c.assigned, c.replay > 0 && r.offset >= c.replay:
		c.replay = r.offset + 1
		l.repeated++
	default:
		l.violate("%s: %v went back from offset %d to %d without an assignment", group, r.partition, c.offset, r.offset)
		c.replay = r.offset + 1
	}
	c.assigned = false
}

func (l *ledger) assign(group string, p partition) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.streams[p].cursor(group).assigned = true
}

// commit records an offset that the coordinator has returned for a group.
func (l *ledger) commit(group string, p partition, offset int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	c := l.streams[p].cursor(group)
	c.committed = max(c.committed, offset)
}

// commits returns the offsets that were passed to commit.
func (l *ledger) commits(group string) map[partition]int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	offsets := map[partition]int64{}
	for p, s := range l.streams {
		offsets[p] = s.cursor(group).committed
	}
	return offsets
}

// share checks a record that the share group has received, which may happen in any order and more than once.
func (l *ledger) share(r record) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.genuine(shareGroup, r)
	if s == nil || r.seq < s.shared {
		return
	}
	s.backlog[r.seq] = true
	if len(s.backlog) > maxShareBacklog {
		l.violate("%s: record %d of %v was not delivered", shareGroup, s.shared, r.partition)
		s.backlog[s.shared] = true
	}
	for ; s.backlog[s.shared] || s.inFlight.has(s.shared); s.shared++ {
		delete(s.backlog, s.shared)
	}
}

// acknowledged returns the field acked of each stream that has an acknowledged record.
func (l *ledger) acknowledged() map[partition]int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	ends := map[partition]int64{}
	for p, s := range l.streams {
		if s.acked > 0 {
			ends[p] = s.acked
		}
	}
	return ends
}

// delivered returns an error unless the groups and the share group have received the continuous load up to ends.
func (l *ledger) delivered(groups []string, ends map[partition]int64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for p, end := range ends {
		s := l.streams[p]
		for _, group := range groups {
			if at := s.cursor(group).seq; s.library != "" && at < end {
				return fmt.Errorf("%s has not received the acknowledged records %d to %d of %v", group, at, end-1, p)
			}
		}
		if p.topic == plainTopic && s.shared < end {
			return fmt.Errorf("%s has not received the acknowledged record %d of %v", shareGroup, s.shared, p)
		}
	}
	return nil
}

// settled returns an error while a record of an idempotent producer has no acknowledgement.
func (l *ledger) settled() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for p, s := range l.streams {
		if s.txns == nil && s.acked < s.sent {
			return fmt.Errorf("record %d of %v has no acknowledgement", s.acked, p)
		}
	}
	return nil
}

// reread checks a record that an audit has read, and reports whether records before it are absent. Retention may have
// removed them if expired is set, and compaction may have removed those whose key was sent again.
func (l *ledger) reread(reader string, c *cursor, r record, expired bool) (skipped bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.genuine(reader, r)
	if s == nil {
		return false
	}
	var removed int64
	switch {
	case s.keys > 0:
		removed = s.sent - s.keys
	case expired:
		removed = r.seq
	}
	skipped = min(removed, r.seq) > c.seq
	l.advance(reader, s, c, r, removed)
	return skipped
}

// err returns the first violation.
func (l *ledger) err() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.violated == 0 {
		return nil
	}
	return failf("%s", l.violations[0])
}
