package metadata

import (
	"slices"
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
