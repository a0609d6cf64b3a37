package replication

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

const oneOffsetsPartition = " offsets.topic.num.partitions=1 "

// wantOffsetNames checks the topic names under which Kafka would find committed or pending offsets in __consumer_offsets, and
// the number of topics whose offsets it would skip.
func wantOffsetNames(s *harness.Site, want string, skipped int) {
	s.Helper()
	visible, hidden := map[string]bool{}, map[string]bool{}
	for _, b := range s.Batches(1, topic.Partition{Topic: topic.ConsumerOffsets}) {
		for r, err := range b.Records() {
			s.Must(err)
			var key kmsg.OffsetCommitKey
			if b.IsControl() || key.ReadFrom(r.Key) != nil || key.Version != 1 && key.Version != extension.ParkedOffsetType {
				continue
			}
			names := hidden
			if key.Version == 1 {
				names = visible
			}
			names[key.Topic] = true
			if r.Value == nil {
				delete(names, key.Topic)
			}
		}
	}
	s.Want("names with offsets", strings.Join(slices.Sorted(maps.Keys(visible)), " "), want)
	s.Want("topics with parked offsets", len(hidden), skipped)
}

// Kafka ignores the topic ID of an offset, and its tools fail on an unknown topic, so it must find no offset of a deleted one.
func TestDeletedOffsetsLeaveTheirName(t *testing.T) {
	harness.WithGracePeriod(t, 1, oneOffsetsPartition, func(s *harness.Site) {
		s.Create("t", 1)
		s.Create("other", 1)
		s.CommitAt("g", "t", 7)
		s.CommitAt("g", "other", 1)
		s.Drop("t")
		wantOffsetNames(s, "other", 1)
		s.WantGroupOffsets("g", "other=1")
		s.Restart(s.Stop)
		s.Undelete("t", "")
		s.WantGroupOffsets("g", "other=1 t=7")
		wantOffsetNames(s, "other t", 0)
		s.Drop("t")
		time.Sleep(11 * time.Minute)
		wantOffsetNames(s, "other", 0)
	})
}

func TestPendingOffsetsMoveInTheirTransaction(t *testing.T) {
	for _, committed := range []bool{false, true} {
		for _, endsFirst := range []bool{false, true} {
			t.Run(fmt.Sprintf("earlier commit %v, ends before the undelete %v", committed, endsFirst), func(t *testing.T) {
				harness.WithGracePeriod(t, 1, oneOffsetsPartition, func(s *harness.Site) {
					s.Create("t", 1)
					before := ""
					if committed {
						s.CommitAt("g", "t", 3)
						before = "t=3"
					}
					s.Transact("g", "t", new(kgo.TryCommit), "a").Close() // so that the next transaction does not have epoch 0
					commit := s.HoldOffset("g", "t", 7)
					s.Drop("t")
					wantOffsetNames(s, "", 1)
					s.Restart(s.Kill)
					if endsFirst {
						commit()
					}
					s.Undelete("t", "")
					if !endsFirst {
						s.WantGroupOffsets("g", before)
						commit()
					}
					s.WantGroupOffsets("g", "t=7")
					wantOffsetNames(s, "t", 0)
					s.Restart(s.Kill)
					s.WantGroupOffsets("g", "t=7")
				})
			})
		}
	}
}

// A subscription keeps offsets from expiring, also while they have the parking name.
func TestParkedOffsetsOfASubscriberDoNotExpire(t *testing.T) {
	harness.WithGracePeriod(t, 1, "offsets.retention.minutes=1 offsets.retention.check.interval.ms=10000 auto.create.topics.enable=false", func(s *harness.Site) {
		s.Create("t", 1)
		s.CommitAt("g", "t", 0)
		member := s.Kafka(kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit())
		defer member.Close()
		time.Sleep(2 * time.Minute)
		s.Drop("t")
		time.Sleep(30 * time.Second)
		s.Undelete("t", "")
		s.WantGroupOffsets("g", "t=0")
	})
}
