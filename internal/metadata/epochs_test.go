package metadata

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestCleanUntil(t *testing.T) {
	// Each letter is a clean or an unclean election. want has the result for each epoch, with -1 for none.
	f := func(elections string, want ...int32) {
		t.Helper()
		img, _ := mustApply(t, NewImage("c"), newTopic("t", 1, 1)...)
		for _, kind := range elections {
			change := &PartitionChangeRecord{TopicID: id(1), Leader: 1, LeaderRecoveryState: Recovered}
			if kind == 'u' {
				change.LeaderRecoveryState = Recovering
			}
			img, _ = mustApply(t, img, change)
		}
		fromSnapshot, _ := mustApply(t, NewImage("c"), slices.Collect(img.Records())...)
		var got []int32
		for epoch := range int32(len(elections)) + 1 {
			last, ok := fromSnapshot.Topic("t").Partitions[0].CleanUntil(epoch)
			if !ok {
				last = -1
			}
			got = append(got, last)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", elections, got, want)
		}
	}
	f("cc", -1, -1, -1)
	f("ccuc", 2, 2, 2, -1, -1)
	f("cuuccu", 1, 1, -1, 5, 5, 5, -1)
	f("cucucucucu", -1, -1, 3, 3, 5, 5, 7, 7, 9, 9, -1)
}

func TestInherited(t *testing.T) {
	// In elections, c is clean, u is unclean, and 1@50 is won by a log that ends at offset 50 with a record of epoch 1.
	f := func(elections string, lastEpoch int32, end int64, want bool) {
		t.Helper()
		img, _ := mustApply(t, NewImage("c"), newTopic("t", 1, 1)...)
		for i, kind := range strings.Fields(elections) {
			change := &PartitionChangeRecord{TopicID: id(1), Leader: 1, LeaderRecoveryState: Recovering}
			e := PartitionChangeRecordElectedLog{LeaderEpoch: int32(i + 1)}
			if _, err := fmt.Sscanf(kind, "%d@%d", &e.LastEpoch, &e.EndOffset); err == nil {
				change.ElectedLogs = append(change.ElectedLogs, e)
			} else if kind == "c" {
				change.LeaderRecoveryState = Recovered
			}
			img, _ = mustApply(t, img, change)
		}
		fromSnapshot, _ := mustApply(t, NewImage("c"), slices.Collect(img.Records())...)
		if got := fromSnapshot.Topic("t").Partitions[0].Inherited(lastEpoch, end); got != want {
			t.Errorf("%d@%d after %s: got %t", lastEpoch, end, elections, got)
		}
	}
	f("c c", 0, 50, true)
	f("c u", 0, 50, false)
	f("0@50 c", 0, 50, true)
	f("0@50", 0, 51, false)
	f("0@50 u", 0, 50, false)
	f("0@50", -1, 50, false)
	f("c 0@50", 1, 40, false)
	f("c 1@50", 0, 60, true) // the clean election has shown that the tail was not committed
	f("u 1@50", 0, 40, false)
	f("0@50 0@50", 0, 50, true)
	f("0@50 0@49", 0, 50, false)
	f("0@50 c 2@60", 0, 50, true)
	f("0@49 c 2@60", 0, 50, false)
	f("0@50 1@51 2@52 3@53", 0, 50, true)
	f("0@50 1@51 2@52 3@53 4@54", 0, 50, false)
	f("1@50 u", 1, 50, false) // the winner's log was newer than the metadata

	if recovered := (&Partition{LeaderEpoch: RecoveryEpoch(3)}); recovered.CleanBetween(3, 3) {
		t.Error("an epoch from before a recovery is trusted")
	}
}
