package clustertest

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/logtest"
	"github.com/gregor-kafka/gregor/vfs"
)

func (s *site) newProducerID() int64 {
	s.Helper()
	r := request[*kmsg.InitProducerIDResponse](s.testCluster, s.running(), 9092, 4, &kmsg.InitProducerIDRequest{ProducerID: -1, ProducerEpoch: -1})
	s.wantCode("InitProducerID", r.ErrorCode, nil)
	return r.ProducerID
}

// sendSequence sends one batch to the leader of t-0, or to any node if there is no such partition.
func (s *site) sendSequence(id int64, sequence int32, value string) kmsg.ProduceResponseTopicPartition {
	node := s.running()
	if list := s.topic(node, "t").Partitions; len(list) > 0 {
		node = int(list[0].Leader)
	}
	b := logtest.Values(s, record.BuilderOptions{Producer: &record.Producer{ID: id, BaseSequence: sequence}}, value)
	return request[*kmsg.ProduceResponse](s.testCluster, node, 9092, 9, &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 10_000, Topics: []kmsg.ProduceRequestTopic{
		{Topic: "t", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: b}}},
	}}).Topics[0].Partitions[0]
}

// wantOrderKept sends a producer's second batch to the empty topic t before its first.
func (s *site) wantOrderKept(id int64) {
	s.Helper()
	s.wantCode("overtaking batch", s.sendSequence(id, 1, "second").ErrorCode, kerr.OutOfOrderSequenceNumber)
	s.wantCode("first batch", s.sendSequence(id, 0, "first").ErrorCode, nil)
	s.wantCode("second batch", s.sendSequence(id, 1, "second").ErrorCode, nil)
	s.want("records", s.committed("t"), "first second")
}

func TestFirstBatchIsNotOvertaken(t *testing.T) {
	for name, between := range map[string]func(s *site, id *int64){
		"new topic": func(*site, *int64) {},
		"shutdown":  func(s *site, _ *int64) { s.restart(s.Stop) },
		"undelete":  func(s *site, _ *int64) { s.drop("t"); s.undelete("t", "") },
		"new producer after a crash": func(s *site, id *int64) {
			s.restart(s.Kill)
			*id = s.newProducerID()
		},
		"new producer of a reused name": func(s *site, id *int64) {
			s.wantCode("batch", s.sendSequence(*id, 0, "old").ErrorCode, nil)
			s.drop("t")
			s.create("t", 1)
			*id = s.newProducerID()
		},
	} {
		t.Run(name, func(t *testing.T) {
			withGracePeriod(t, 1, "auto.create.topics.enable=false", func(s *site) {
				id := s.newProducerID()
				s.wantCode("before the creation", s.sendSequence(id, 0, "first").ErrorCode, kerr.UnknownTopicOrPartition)
				s.create("t", 1)
				between(s, &id)
				s.wantOrderKept(id)
			})
		})
	}
}

func TestFirstBatchIsNotOvertakenAtANewLeader(t *testing.T) {
	withGracePeriod(t, 3, "", func(s *site) {
		id := s.newProducerID()
		s.create("t", 1)
		s.Kill(int(s.partition(1, "t").Leader))
		time.Sleep(15 * time.Second)
		s.wantOrderKept(id)
	})
}

// A producer continues with its next sequence if its acknowledged batches are gone.
func TestProducerContinuesInAnEmptyLog(t *testing.T) {
	for name, lose := range map[string]func(*site){
		"recreated":       func(s *site) { s.drop("t"); s.create("t", 1) },
		"recreated twice": func(s *site) { s.drop("t"); s.create("t", 1); s.drop("t"); s.create("t", 1) },
		"records deleted": func(s *site) {
			s.admin(func(a *kadm.Client) {
				_, err := a.DeleteRecords(s.Context(), offsetOfT(1))
				s.Must(err)
			})
		},
		"power loss": func(s *site) {
			s.restart(func(nodes ...int) {
				s.Kill(nodes...)
				s.Node(1).Disk = s.Node(1).Disk.CrashClone(nil)
			})
		},
		"directory lost": func(s *site) {
			s.restart(func(nodes ...int) {
				s.Kill(nodes...)
				s.Must(vfs.RemoveAll(s.Node(1).Disk, "/data/t-0"))
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			withGracePeriod(t, 1, "", func(s *site) {
				s.create("t", 1)
				id := s.newProducerID()
				s.wantCode("first batch", s.sendSequence(id, 0, "a").ErrorCode, nil)
				lose(s)
				s.wantCode("next batch", s.sendSequence(id, 1, "b").ErrorCode, nil)
			})
		})
	}
}

func TestProducerContinuesAfterFailoverToAnEmptyCopy(t *testing.T) {
	withSites(t, 1, 1, func(source, target *site) {
		source.create("t", 1)
		target.mirrorFrom(source, nil)
		target.awaitCaughtUp()
		target.cutFrom(source)
		id := source.newProducerID()
		source.wantCode("first batch", source.sendSequence(id, 0, "a").ErrorCode, nil)
		target.mirror(mirroring.Failover)
		time.Sleep(time.Second)
		target.wantCode("next batch", target.sendSequence(id, 1, "b").ErrorCode, nil)
	})
}

func TestRetryGetsItsOriginalAppendTime(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newCluster(t).startSite(1, 3, "")
		s.create("t", 1, "message.timestamp.type=LogAppendTime")
		id, before := s.newProducerID(), time.Now().UnixMilli()
		first := s.sendSequence(id, 0, "a")
		if first.ErrorCode != 0 || first.LogAppendTime < before {
			t.Fatalf("first copy: %+v, sent at %d", first, before)
		}
		retry := func(when string) {
			time.Sleep(15 * time.Second)
			r := s.sendSequence(id, 0, "a")
			s.want("error, offset and time "+when, []int64{int64(r.ErrorCode), r.BaseOffset, r.LogAppendTime}, []int64{0, 0, first.LogAppendTime})
		}
		retry("at the same leader")
		leader := int(s.partition(1, "t").Leader)
		s.Kill(leader)
		retry("at a new leader")
		s.Start(leader)
		s.restart(s.Kill)
		retry("after a crash")
		s.restart(s.Stop)
		retry("after a shutdown")
	})
}
