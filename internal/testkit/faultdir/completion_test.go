package faultdir

import (
	"testing"

	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// An extra record at the log end is accepted only if it is a marker that commits nothing, and only if the coordinator
// has lost state.
func TestRepeatedCompletion(t *testing.T) {
	id := topic.Partition{Topic: "t"}
	data, marker := Record{Producer: 7, Control: -1}, Record{Producer: 7, Control: 1}
	f := func(lostTopic string, last, extra Record, wantAccepted bool) {
		t.Helper()
		extra.Offset = 1
		c := newChecker(&Scope{Lost: map[topic.Partition]offsetRanges{{Topic: lostTopic}: {{3, 20}}}}, nil)
		c.partition(id, &PartitionReading{End: 1, Uncommitted: []Record{last}}, &PartitionReading{End: 2, Uncommitted: []Record{last, extra}})
		if accepted := len(c.list) == 0; accepted != wantAccepted {
			t.Errorf("accepted: got %t, want %t; violations: %v", accepted, wantAccepted, c.list)
		}
	}
	f(topic.TransactionState, marker, marker, true)
	f(topic.TransactionState, data, marker, false)
	f(topic.TransactionState, data, Record{Producer: 7}, true)
	f(topic.ConsumerOffsets, data, Record{Producer: 7}, false)
	f(topic.TransactionState, marker, data, false)
	f(topic.ConsumerOffsets, marker, marker, false)
}

// A new marker is accepted only if it is an ABORT, replaces a lost one, and reuses no offset that a file attests.
func TestAbortOfUndecided(t *testing.T) {
	id := topic.Partition{Topic: "t"}
	data, commit := Record{Producer: 7, Control: -1}, Record{Offset: 1, Digest: 1, Producer: 7, Control: 1}
	f := func(lost offsetRange, minEnd int64, extra Record, wantAccepted bool) {
		t.Helper()
		want := &PartitionReading{End: 2, Uncommitted: []Record{data, commit}}
		have := &PartitionReading{Uncommitted: []Record{data, extra}}
		if !(offsetRanges{lost}).has(commit.Offset) {
			have.Uncommitted = []Record{data, commit, extra}
		}
		c := newChecker(&Scope{Touched: map[topic.Partition]bool{id: true}, Lost: map[topic.Partition]offsetRanges{id: {lost}}, MinEnd: map[topic.Partition]int64{id: minEnd}}, nil)
		c.records(id, want, have, c.scope.Lost[id])
		if accepted := len(c.list) == 0; accepted != wantAccepted {
			t.Errorf("%+v accepted: got %t, want %t; violations: %v", extra, accepted, wantAccepted, c.list)
		}
	}
	f(offsetRange{1, 2}, 2, Record{Offset: 2, Producer: 7}, true)
	f(offsetRange{1, 2}, 1, Record{Offset: 1, Producer: 7}, true)
	f(offsetRange{1, 2}, 2, Record{Offset: 1, Producer: 7}, false)
	f(offsetRange{1, 2}, 2, Record{Offset: 2, Producer: 7, Control: 1}, false)
	f(offsetRange{1, 2}, 2, Record{Offset: 2, Producer: 8}, false)
	f(offsetRange{}, 2, Record{Offset: 2, Producer: 7}, false)
}
