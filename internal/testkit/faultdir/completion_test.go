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
