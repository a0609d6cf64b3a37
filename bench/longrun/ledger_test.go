//go:build linux

package main

import (
	"hash/crc32"
	"strings"
	"testing"
	"time"
)

// A fixture is a ledger in which the first partition of each topic has 200 acknowledged records, or 10 transactions.
type fixture struct {
	*ledger
	txnStreams []*stream
}

func newFixture() fixture {
	f := fixture{ledger: newLedger(5 * time.Second)}
	f.addStreams()
	for _, topic := range []string{plainTopic, compactedTopic} {
		for range 200 {
			m, _ := f.next(f.streams[partition{topic, 0}], 1, at(0))
			f.acknowledge(m.partition, m.seq, at(0))
		}
	}
	f.txnStreams = f.selected(func(s *stream) bool { return s.txns != nil && s.library == "java" })
	for range 10 {
		txn, _ := f.begin(f.txnStreams, at(0))
		f.end(f.txnStreams, txn, planned(txn), at(0))
	}
	return f
}

func (f fixture) record(p partition, offset, seq int64) record {
	return record{p, offset, seq, crc32.ChecksumIEEE(f.value(f.streams[p], seq))}
}

// read delivers the numbers from one up to another to the group g, at offsets that equal them.
func (f fixture) read(p partition, from, to int64) {
	for seq := from; seq < to; seq++ {
		f.consume("g", f.record(p, seq, seq))
	}
}

func TestViolations(t *testing.T) {
	plain, compacted, txn0, txn1 := partition{plainTopic, 0}, partition{compactedTopic, 0}, partition{txnTopic, 0}, partition{txnTopic, 1}
	// Transaction 10 has the numbers 30 to 32 and the given outcome, and transaction 11 is committed.
	withOutcome := func(f fixture, o outcome) {
		for _, o := range []outcome{o, committed} {
			txn, _ := f.begin(f.txnStreams, at(0))
			f.end(f.txnStreams, txn, o, at(0))
		}
		for _, p := range []partition{txn0, txn1} {
			f.read(p, 0, 12)
			f.read(p, 15, 27)
		}
	}
	for _, test := range []struct {
		name, want string
		run        func(f fixture)
	}{
		{"all records", "", func(f fixture) { f.read(plain, 0, 200) }},
		{"lost first record", "record 0 of load.plain-0 is lost", func(f fixture) { f.read(plain, 1, 200) }},
		{"lost record", "record 7 of load.plain-0 is lost", func(f fixture) { f.read(plain, 0, 7); f.read(plain, 8, 9) }},
		{"duplicate", "duplicated", func(f fixture) { f.read(plain, 0, 7); f.consume("g", f.record(plain, 7, 6)) }},
		{"changed value", "not sent", func(f fixture) { f.consume("g", record{plain, 0, 0, 1}) }},
		{"unknown number", "not sent", func(f fixture) { f.read(plain, 0, 201) }},
		{"rewind", "without an assignment", func(f fixture) { f.read(plain, 0, 7); f.read(plain, 3, 7) }},
		{"rewind after an assignment", "", func(f fixture) { f.read(plain, 0, 7); f.assign("g", plain); f.read(plain, 3, 9) }},
		{"rewind before the commit", "had committed 5", func(f fixture) {
			f.read(plain, 0, 7)
			f.commit("g", plain, 5)
			f.assign("g", plain)
			f.read(plain, 3, 9)
		}},
		{"truncated log", "replaced", func(f fixture) { f.read(plain, 0, 7); f.assign("g", plain); f.consume("g", f.record(plain, 5, 7)) }},
		{"acknowledgement out of order", "instead of 200", func(f fixture) { f.acknowledge(plain, 201, at(0)) }},
		{"aborted record", "aborted", func(f fixture) { f.read(txn0, 0, 13) }},
		{"lost transaction", "is lost", func(f fixture) { f.read(txn0, 0, 3); f.read(txn0, 6, 7) }},
		{"failed transaction is skipped", "", func(f fixture) { withOutcome(f, aborted); f.read(txn0, 33, 36) }},
		{"failed transaction is read", "aborted", func(f fixture) { withOutcome(f, aborted); f.read(txn0, 30, 36) }},
		{"unresolved transaction is read", "", func(f fixture) { withOutcome(f, unresolved); f.read(txn0, 30, 36); f.read(txn1, 30, 36) }},
		{"unresolved transaction is skipped", "", func(f fixture) { withOutcome(f, unresolved); f.read(txn0, 33, 36); f.read(txn1, 33, 36) }},
		{"unresolved transaction is split", "is lost", func(f fixture) { withOutcome(f, unresolved); f.read(txn0, 30, 36); f.read(txn1, 33, 36) }},
		{"read before the abort", "the opposite", func(f fixture) {
			txn, _ := f.begin(f.txnStreams, at(0))
			f.reread("audit", &cursor{seq: 30}, f.record(txn0, 30, 30), false)
			f.end(f.txnStreams, txn, aborted, at(0))
		}},
		{"audit after retention", "", func(f fixture) { f.reread("audit", &cursor{}, f.record(plain, 50, 50), true) }},
		{"audit after a loss", "is lost", func(f fixture) { f.reread("audit", &cursor{}, f.record(plain, 50, 50), false) }},
		{"audit after compaction", "", func(f fixture) { f.reread("audit", &cursor{}, f.record(compacted, 100, 100), false) }},
		{"audit lacks a key", "record 100 of", func(f fixture) { f.reread("audit", &cursor{}, f.record(compacted, 101, 101), true) }},
	} {
		t.Run(test.name, func(t *testing.T) {
			f := newFixture()
			test.run(f)
			if err := f.err(); (err == nil) != (test.want == "") || err != nil && !strings.Contains(err.Error(), test.want) {
				t.Errorf("got %v, want %q", err, test.want)
			}
		})
	}
}

func TestLostLastRecord(t *testing.T) {
	f, p := newFixture(), partition{plainTopic, 0}
	delivered := func() error { return f.delivered([]string{"g"}, map[partition]int64{p: f.acknowledged()[p]}) }
	f.read(p, 0, 199)
	if err := delivered(); err == nil || !strings.HasPrefix(err.Error(), "g has not received") {
		t.Errorf("without the last record: %v", err)
	}
	f.read(p, 199, 200)
	for seq := int64(199); seq > 0; seq-- {
		f.share(f.record(p, seq, seq))
	}
	if err := delivered(); err == nil || !strings.HasPrefix(err.Error(), shareGroup) {
		t.Errorf("without the share group's first record: %v", err)
	}
	f.share(f.record(p, 0, 0))
	if err := delivered(); err != nil {
		t.Error(err)
	}
	if n := len(f.streams[p].backlog) + len(f.txnStreams[0].txns.unplanned); n > 0 {
		t.Errorf("the ledger keeps %d entries for finished records", n)
	}
}

func TestOnlyRetentionMayShortenALog(t *testing.T) {
	const retention = 20 * time.Minute
	if !mayHaveExpired(&cursor{}, 50, retention, retention) {
		t.Error("old records may not expire")
	}
	if mayHaveExpired(&cursor{}, 50, retention/2, retention) {
		t.Error("young records may expire")
	}
	if mayHaveExpired(&cursor{offset: 60}, 50, retention, retention) {
		t.Error("records after the log start may expire")
	}
}

func TestGapsBecomeStalls(t *testing.T) {
	f := newFixture()
	s := f.streams[partition{plainTopic, 0}]
	for _, second := range []int{5, 11} {
		m, _ := f.next(s, 1, at(second))
		f.acknowledge(m.partition, m.seq, at(second))
	}
	f.next(s, 1, at(12))
	f.endOpenGaps(at(30))
	var got []period
	for _, stall := range f.stalls {
		if strings.HasSuffix(stall.producer, s.String()) {
			got = append(got, stall.period)
		}
	}
	if len(got) != 2 || got[0] != between(5, 11) || got[1] != between(11, 30) {
		t.Errorf("got the stalls %v", got)
	}
}
