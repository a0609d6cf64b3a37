package clustertest

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/admin/records"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/vfs"
)

// withSegments runs a test on a site whose topic t has the records a, b, c and d, each in its own segment.
func withSegments(t *testing.T, nodes int, policy string, test func(*site)) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newCluster(t).startSite(1, nodes, withHTTP+segmentPerSecond)
		s.create("t", 1, "cleanup.policy="+policy, "min.compaction.lag.ms=86400000")
		s.writeSegments("a", "b", "c", "d")
		test(s)
	})
}

// writeSegments writes each value to a new segment of t, with itself as the key.
func (s *site) writeSegments(values ...string) {
	s.Helper()
	client := s.kafka(kgo.DefaultProduceTopic("t"))
	defer client.Close()
	for _, v := range values {
		time.Sleep(2 * time.Second)
		s.Must(client.ProduceSync(s.Context(), kgo.KeyStringRecord(v, v)).FirstErr())
	}
}

// restartWithout restarts the site, and removes the segments of t below end from some nodes. 0 removes the directory.
func (s *site) restartWithout(down func(...int), end int64, nodes ...int) {
	time.Sleep(2 * time.Minute) // for the checkpoints
	down(s.nodes...)
	for _, id := range nodes {
		if end == 0 {
			s.Must(vfs.RemoveAll(s.Node(id).Disk, "/data/t-0"))
		} else {
			s.removeFilesBelow(id, end)
		}
	}
	s.Start(s.nodes...)
}

// firstValues returns what a consumer of t reads from a position. If that is out of range, it skips all records.
func (s *site) firstValues(from kgo.Offset, count int) string {
	s.Helper()
	client := s.kafka(kgo.ConsumeTopics("t"), kgo.ConsumeStartOffset(from), kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()))
	defer client.Close()
	var values []string
	ctx, cancel := context.WithTimeout(s.Context(), time.Minute)
	defer cancel()
	for len(values) < count {
		fetches := client.PollFetches(ctx)
		s.Must(fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) { values = append(values, string(r.Value)) })
	}
	return strings.Join(values, " ")
}

// fetchAt sends a consumer's Fetch for t to its leader.
func (s *site) fetchAt(offset int64, opts ...kgo.Opt) kmsg.FetchResponseTopicPartition {
	s.Helper()
	client := s.kafka(opts...)
	defer client.Close()
	found, req := s.topic(1, "t"), fetchRequest(t0, offset)
	req.Topics[0].TopicID = found.TopicID
	resp, err := client.Broker(int(found.Partitions[0].Leader)).Request(s.Context(), req)
	s.Must(err)
	return resp.(*kmsg.FetchResponse).Topics[0].Partitions[0]
}

func TestConsumersStartAfterMissingOldestSegments(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		for _, policy := range []string{"delete", "compact"} {
			for _, end := range []int64{2, 0} {
				for _, how := range []string{"stop", "kill"} {
					t.Run(fmt.Sprint(nodes, " ", policy, " ", end, " ", how), func(t *testing.T) {
						skipInShortUnless(t, policy == "compact" && how == "stop")
						withSegments(t, nodes, policy, func(s *site) {
							s.restartWithout(map[string]func(...int){"stop": s.Stop, "kill": s.Kill}[how], end, s.nodes...)
							s.wantStartAfter(end)
						})
					})
				}
			}
		}
	}
}

// wantStartAfter checks a site that has just started without the segments below end, or without any.
func (s *site) wantStartAfter(end int64) {
	began, earliest, want := time.Now(), end, "c d e"
	if end == 0 {
		earliest, want = 4, "e"
	}
	s.awaitISR(1, "t", len(s.nodes), time.Minute)
	s.writeSegments("e")
	s.want("from the beginning", s.firstValues(kgo.NewOffset().AtStart(), len(want)/2+1), want)
	s.want("from a time", s.firstValues(kgo.NewOffset().AfterMilli(1), len(want)/2+1), want)
	if took := time.Since(began); took > 25*time.Second {
		s.Errorf("consumers waited for %v", took)
	}
	s.wantCode("a fetch of a missing offset", s.fetchAt(earliest-1).ErrorCode, kerr.OffsetOutOfRange)
	s.want("log start offset in a response", s.fetchAt(earliest).LogStartOffset, earliest)
	s.want("the same for an earlier release's mirror", s.fetchAt(earliest, kgo.ClientID(extension.MirrorClientPrefix+"m")).LogStartOffset, int64(0))
	s.wantHealth(1, true, fmt.Sprintf("-%d of t-0", earliest-1))
	for _, id := range s.nodes {
		s.want("the log's own start offset", s.logStart("t", int32(id)), int64(0))
	}
	if len(s.nodes) > 1 { // the next leader does not wait for the one that has gone
		time.Sleep(time.Minute)
		s.Stop(int(s.partition(1, "t").Leader))
		began = time.Now()
		s.want("after a failover", s.firstValues(kgo.NewOffset().AtStart(), len(want)/2+1), want)
		s.want("consumers waited", time.Since(began) > 15*time.Second, false)
	}
}

// Each node in turn is the only one that has the segments, whichever leads first.
func TestConsumersWaitForRepairOfOldestSegments(t *testing.T) {
	for intact, others := range map[int][]int{1: {2, 3}, 2: {1, 3}, 3: {1, 2}} {
		t.Run(fmt.Sprint(intact), func(t *testing.T) {
			withSegments(t, 3, "delete", func(s *site) {
				s.restartWithout(s.Stop, 2, others...)
				s.want("from the beginning", s.firstValues(kgo.NewOffset().AtStart(), 4), "a b c d")
			})
		})
	}
}

func TestLateReplicaRestoresOldestSegments(t *testing.T) {
	withTwoBrokers(t, segmentPerSecond, func(c *testCluster) {
		c.produceSegment("second")
		c.Stop(5)
		c.Stop(4)
		c.removeFilesBelow(4, 1)
		c.Start(4)
		c.awaitLeader(1, "t", 4, time.Minute)
		fetch := func() int16 {
			return request[*kmsg.FetchResponse](c, 4, 9092, 12, fetchRequest(t0, 0)).Topics[0].Partitions[0].ErrorCode
		}
		if err := kerr.ErrorForCode(fetch()); err != nil && !kerr.IsRetriable(err) || err == kerr.CorruptMessage {
			c.Errorf("got %v while broker 5 may still return", err)
		}
		time.Sleep(time.Minute)
		c.wantCode("a fetch after the wait", fetch(), kerr.OffsetOutOfRange)
		c.wantValues("t", "second")
		c.Start(5)
		time.Sleep(time.Minute)
		c.wantValues("t", "first", "second")
		c.wantHealth(1, true, "")
	})
}

func TestOldestSegmentsCanBePutBack(t *testing.T) {
	withSegments(t, 1, "delete", func(s *site) {
		const first = "/data/t-0/00000000000000000000.log"
		saved, err := vfs.ReadFile(s.Node(1).Disk, first, 1<<10)
		s.Must(err)
		s.restartWithout(s.Stop, 1, 1)
		s.want("without the file", s.committed("t"), "b c d")
		s.Stop(1)
		s.Must(vfs.WriteFileAtomic(s.Node(1).Disk, first, saved))
		s.Start(1)
		s.want("with the file", s.committed("t"), "a b c d")
	})
}

func TestMissingLaterSegmentStaysAnError(t *testing.T) {
	withSegments(t, 1, "delete", func(s *site) {
		s.Stop(1)
		s.removeFilesBelow(1, 1)
		s.Must(s.Node(1).Disk.Remove("/data/t-0/00000000000000000002.log"))
		s.Start(1)
		s.wantCode("offset 0", s.fetchAt(0).ErrorCode, kerr.OffsetOutOfRange)
		s.wantCode("offset 2", s.fetchAt(2).ErrorCode, kerr.CorruptMessage)
		s.wantHealth(1, false, "the first is offsets 2-2 of t-0")
	})
}

func TestShareGroupSkipsMissingOldestSegments(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startShareCluster(t, 1)
		c.setConfig(kmsg.ConfigResourceTypeTopic, "t", "segment.ms", "1000")
		c.produceSegment("a")
		c.produceSegment("b")
		c.Stop(1)
		c.removeFilesBelow(1, 1)
		c.Start(1)
		c.want("delivered", c.workOn("t", "workers", records.Accept), []string{"b"})
	})
}

func TestBackupKeepsMissingOldestSegments(t *testing.T) {
	t.Run("some segments", func(t *testing.T) {
		withSegments(t, 1, "delete", func(s *site) {
			repository := s.newRepository()
			s.backUp(repository)
			s.restartWithout(s.Stop, 2, 1)
			m, err := repository.Load(s.Context(), s.backUp(repository).ID)
			s.Must(err)
			s.want("the start of the next backup", m.Topic("t").Partitions[0].Start, int64(0))
			s.backUp(s.newRepository())
		})
	})
	t.Run("the directory", func(t *testing.T) {
		withSegments(t, 1, "compact", func(s *site) {
			repository := s.newRepository()
			first := s.backUp(repository)
			s.restartWithout(s.Stop, 0, 1)
			s.wantPartialBackup(repository, "offsets 0 to 3 of t-0")
			s.wantHeld(repository, first.ID)
		})
	})
	t.Run("group offsets", func(t *testing.T) {
		withSegments(t, 1, "delete", func(s *site) {
			s.commitAt("g", "t", 1)
			repository := s.newRepository()
			first := s.backUp(repository)
			s.Stop(1)
			for i := range 3 {
				s.Must(vfs.RemoveAll(s.Node(1).Disk, fmt.Sprint("/data/__consumer_offsets-", i)))
			}
			s.Start(1)
			s.wantHealth(1, true, "of __consumer_offsets-")
			s.wantPartialBackup(repository, "the offsets of 1 group")
			s.wantHeld(repository, first.ID)
			s.commitAt("g", "t", 2)
		})
	})
}

func TestMirrorKeepsMissingOldestSegments(t *testing.T) {
	for name, test := range map[string]struct {
		end  int64
		want string
	}{
		"copied":         {1, "a b c d e"},
		"not yet copied": {3, "a b d e"},
		"the directory":  {0, "a b e"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				c := newCluster(t)
				source, target := c.startSite(11, 1, segmentPerSecond), c.startSite(1, 1, "")
				source.create("t", 1)
				source.writeSegments("a", "b")
				target.mirrorFrom(source, func(d *mirroring.Definition) { d.Properties = map[string]string{"client.id": "custom"} })
				target.awaitCaughtUp()
				heal := target.cutFrom(source)
				source.writeSegments("c", "d")
				source.restartWithout(source.Stop, test.end, 11)
				heal()
				source.writeSegments("e")
				target.awaitCaughtUp()
				target.want("the copy", target.committed("t"), test.want)
			})
		})
	}
}
