package replication

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/internal/testkit/logtest"
	"github.com/gregor-kafka/gregor/vfs"
)

func newProducerID(s *harness.Site) int64 {
	s.Helper()
	r := harness.Request[*kmsg.InitProducerIDResponse](s.TestCluster, s.Running(), 9092, 4, &kmsg.InitProducerIDRequest{ProducerID: -1, ProducerEpoch: -1})
	s.WantCode("InitProducerID", r.ErrorCode, nil)
	return r.ProducerID
}

// sendSequence sends one batch to the leader of t-0, or to any node if there is no such partition.
func sendSequence(s *harness.Site, id int64, sequence int32, value string) kmsg.ProduceResponseTopicPartition {
	node := s.Running()
	if list := s.Topic(node, "t").Partitions; len(list) > 0 {
		node = int(list[0].Leader)
	}
	b := logtest.Values(s, record.BuilderOptions{Producer: &record.Producer{ID: id, BaseSequence: sequence}}, value)
	return harness.Request[*kmsg.ProduceResponse](s.TestCluster, node, 9092, 9, &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 10_000, Topics: []kmsg.ProduceRequestTopic{
		{Topic: "t", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: b}}},
	}}).Topics[0].Partitions[0]
}

// wantOrderKept sends a producer's second batch to the empty topic t before its first.
func wantOrderKept(s *harness.Site, id int64) {
	s.Helper()
	s.WantCode("overtaking batch", sendSequence(s, id, 1, "second").ErrorCode, kerr.OutOfOrderSequenceNumber)
	s.WantCode("first batch", sendSequence(s, id, 0, "first").ErrorCode, nil)
	s.WantCode("second batch", sendSequence(s, id, 1, "second").ErrorCode, nil)
	s.Want("records", s.Committed("t"), "first second")
}

func TestFirstBatchIsNotOvertaken(t *testing.T) {
	harness.WithGracePeriod(t, 1, "auto.create.topics.enable=false", func(s *harness.Site) {
		id := newProducerID(s)
		s.WantCode("before the creation", sendSequence(s, id, 0, "first").ErrorCode, kerr.UnknownTopicOrPartition)
		s.Create("t", 1)
		wantOrderKept(s, id)
	})
}

// Some libraries do not reset their sequence when a batch fails.
func TestProducerContinuesWithoutItsFirstBatch(t *testing.T) {
	for name, giveUp := range map[string]func(*harness.Site, int64){
		"rejected for good": func(s *harness.Site, id int64) {
			s.Create("t", 1, "max.message.bytes=200")
			s.WantCode("first batch", sendSequence(s, id, 0, strings.Repeat("x", 200)).ErrorCode, kerr.MessageTooLarge)
		},
		"never retried": func(s *harness.Site, id int64) {
			s.WantCode("first batch", sendSequence(s, id, 0, "a").ErrorCode, kerr.UnknownTopicOrPartition)
			s.Create("t", 1)
			time.Sleep(5 * time.Second)
		},
	} {
		t.Run(name, func(t *testing.T) {
			harness.WithGracePeriod(t, 1, "auto.create.topics.enable=false", func(s *harness.Site) {
				id := newProducerID(s)
				giveUp(s, id)
				s.WantCode("next batch", sendSequence(s, id, 1, "b").ErrorCode, nil)
			})
		})
	}
}

// A producer continues with its next sequence if its acknowledged batches are gone.
func TestProducerContinuesInAnEmptyLog(t *testing.T) {
	for name, lose := range map[string]func(*harness.Site){
		"recreated":       func(s *harness.Site) { s.Drop("t"); s.Create("t", 1) },
		"recreated twice": func(s *harness.Site) { s.Drop("t"); s.Create("t", 1); s.Drop("t"); s.Create("t", 1) },
		"recreated and restarted": func(s *harness.Site) {
			s.Drop("t")
			s.Create("t", 1)
			s.Restart(s.Stop)
		},
		"records deleted": func(s *harness.Site) {
			s.Admin(func(a *kadm.Client) {
				_, err := a.DeleteRecords(s.Context(), harness.OffsetOfT(1))
				s.Must(err)
			})
		},
		"power loss": func(s *harness.Site) {
			s.Restart(func(nodes ...int) {
				s.Kill(nodes...)
				s.Node(1).Disk = s.Node(1).Disk.CrashClone(nil)
			})
		},
		"directory lost": func(s *harness.Site) {
			s.Restart(func(nodes ...int) {
				s.Kill(nodes...)
				s.Must(vfs.RemoveAll(s.Node(1).Disk, "/data/t-0"))
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			harness.WithGracePeriod(t, 1, "", func(s *harness.Site) {
				s.Create("t", 1)
				id := newProducerID(s)
				s.WantCode("first batch", sendSequence(s, id, 0, "a").ErrorCode, nil)
				lose(s)
				s.WantCode("next batch", sendSequence(s, id, 1, "b").ErrorCode, nil)
			})
		})
	}
}

func TestProducerContinuesAfterFailoverToAnEmptyCopy(t *testing.T) {
	harness.WithSites(t, 1, 1, func(source, target *harness.Site) {
		source.Create("t", 1)
		target.MirrorFrom(source, nil)
		target.AwaitCaughtUp()
		target.CutFrom(source)
		id := newProducerID(source)
		source.WantCode("first batch", sendSequence(source, id, 0, "a").ErrorCode, nil)
		target.Mirror(mirroring.Failover)
		time.Sleep(time.Second)
		target.WantCode("next batch", sendSequence(target, id, 1, "b").ErrorCode, nil)
	})
}

func TestRetryGetsItsOriginalAppendTime(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := harness.New(t).StartSite(1, 3, "")
		s.Create("t", 1, "message.timestamp.type=LogAppendTime")
		id, before := newProducerID(s), time.Now().UnixMilli()
		first := sendSequence(s, id, 0, "a")
		if first.ErrorCode != 0 || first.LogAppendTime < before {
			t.Fatalf("first copy: %+v, sent at %d", first, before)
		}
		retry := func(when string) {
			time.Sleep(15 * time.Second)
			r := sendSequence(s, id, 0, "a")
			s.Want("error, offset and time "+when, []int64{int64(r.ErrorCode), r.BaseOffset, r.LogAppendTime}, []int64{0, 0, first.LogAppendTime})
		}
		retry("at the same leader")
		leader := int(s.FirstPartition(1, "t").Leader)
		s.Kill(leader)
		retry("at a new leader")
		s.Start(leader)
		s.Restart(s.Kill)
		retry("after a crash")
		s.Restart(s.Stop)
		retry("after a shutdown")
	})
}
