package lag

import (
	"testing"

	"github.com/gregor-kafka/gregor/internal/coordinator/group"
)

func TestTotalIsPartialWithoutCommittedOffsets(t *testing.T) {
	total := func(ends []int64, groups ...group.Detail) (int64, bool) {
		offsets := []group.Committed{{Partition: 1, Offset: 2}}
		topic := &Topic{unused: make([]bool, len(ends)), starts: make([]int64, len(ends)), ends: ends}
		topic.markUnused(offsets)
		return (&Snapshot{Groups: groups, Topics: []GroupTopic{{Group: "g", Topic: topic, Offsets: offsets}}}).Total()
	}
	f := func(name string, want bool, ends []int64, groups ...group.Detail) {
		t.Helper()
		if records, partial := total(ends, groups...); records != 3 || partial != want {
			t.Errorf("%s: got %d and partial=%t, want 3 and partial=%t", name, records, partial, want)
		}
	}
	f("the other partitions are empty", false, []int64{0, 5, 0})
	f("another partition has records", true, []int64{0, 5, 5000})
	f("the end of another partition is unknown", true, []int64{unknown, 5, 0})
	f("a consumer has never committed", true, []int64{0, 5}, group.Detail{Type: "classic", ProtocolType: "consumer", Members: 1})
	f("Connect workers never commit", false, []int64{0, 5}, group.Detail{Type: "classic", ProtocolType: "connect", Members: 1})
}
