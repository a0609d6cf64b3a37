package clustertest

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
	"github.com/gregor-kafka/gregor/internal/topic"
)

const oneOffsetsPartition = " offsets.topic.num.partitions=1 "

// wantOffsetNames checks the topic names under which Kafka would find committed or pending offsets in __consumer_offsets, and
// the number of topics whose offsets it would skip.
func (s *site) wantOffsetNames(want string, skipped int) {
	s.Helper()
	visible, hidden := map[string]bool{}, map[string]bool{}
	for _, b := range s.batches(1, topic.Partition{Topic: topic.ConsumerOffsets}) {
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
	s.want("names with offsets", strings.Join(slices.Sorted(maps.Keys(visible)), " "), want)
	s.want("topics with parked offsets", len(hidden), skipped)
}

// Kafka ignores the topic ID of an offset, and its tools fail on an unknown topic, so it must find no offset of a deleted one.
func TestDeletedOffsetsLeaveTheirName(t *testing.T) {
	withGracePeriod(t, 1, oneOffsetsPartition, func(s *site) {
		s.create("t", 1)
		s.create("other", 1)
		s.commitAt("g", "t", 7)
		s.commitAt("g", "other", 1)
		s.drop("t")
		s.wantOffsetNames("other", 1)
		s.wantGroupOffsets("g", "other=1")
		s.restart(s.Stop)
		s.undelete("t", "")
		s.wantGroupOffsets("g", "other=1 t=7")
		s.wantOffsetNames("other t", 0)
		s.drop("t")
		time.Sleep(11 * time.Minute)
		s.wantOffsetNames("other", 0)
	})
}

func TestPendingOffsetsMoveInTheirTransaction(t *testing.T) {
	for _, committed := range []bool{false, true} {
		for _, endsFirst := range []bool{false, true} {
			t.Run(fmt.Sprintf("earlier commit %v, ends before the undelete %v", committed, endsFirst), func(t *testing.T) {
				withGracePeriod(t, 1, oneOffsetsPartition, func(s *site) {
					s.create("t", 1)
					before := ""
					if committed {
						s.commitAt("g", "t", 3)
						before = "t=3"
					}
					s.transact("g", "t", new(kgo.TryCommit), "a").Close() // so that the next transaction does not have epoch 0
					commit := s.holdOffset("g", "t", 7)
					s.drop("t")
					s.wantOffsetNames("", 1)
					s.restart(s.Kill)
					if endsFirst {
						commit()
					}
					s.undelete("t", "")
					if !endsFirst {
						s.wantGroupOffsets("g", before)
						commit()
					}
					s.wantGroupOffsets("g", "t=7")
					s.wantOffsetNames("t", 0)
					s.restart(s.Kill)
					s.wantGroupOffsets("g", "t=7")
				})
			})
		}
	}
}

// A subscription keeps offsets from expiring, also while they have the parking name.
func TestParkedOffsetsOfASubscriberDoNotExpire(t *testing.T) {
	withGracePeriod(t, 1, "offsets.retention.minutes=1 offsets.retention.check.interval.ms=10000 auto.create.topics.enable=false", func(s *site) {
		s.create("t", 1)
		s.commitAt("g", "t", 0)
		member := s.kafka(kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit())
		defer member.Close()
		time.Sleep(2 * time.Minute)
		s.drop("t")
		time.Sleep(30 * time.Second)
		s.undelete("t", "")
		s.wantGroupOffsets("g", "t=0")
	})
}
