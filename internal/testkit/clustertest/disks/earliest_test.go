package disks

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
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/internal/testkit/testsize"
	"github.com/gregor-kafka/gregor/vfs"
)

// withSegments runs a test on a site whose topic t has the records a, b, c and d, each in its own segment.
func withSegments(t *testing.T, nodes int, policy string, test func(*harness.Site)) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := harness.New(t).StartSite(1, nodes, harness.WithHTTP+segmentPerSecond)
		s.Create("t", 1, "cleanup.policy="+policy, "min.compaction.lag.ms=86400000")
		writeSegments(s, "a", "b", "c", "d")
		test(s)
	})
}

// writeSegments writes each value to a new segment of t, with itself as the key.
func writeSegments(s *harness.Site, values ...string) {
	s.Helper()
	client := s.Kafka(kgo.DefaultProduceTopic("t"))
	defer client.Close()
	for _, v := range values {
		time.Sleep(2 * time.Second)
		s.Must(client.ProduceSync(s.Context(), kgo.KeyStringRecord(v, v)).FirstErr())
	}
}

// restartWithout restarts the site, and removes the segments of t below end from some nodes. 0 removes the directory.
func restartWithout(s *harness.Site, down func(...int), end int64, nodes ...int) {
	time.Sleep(2 * time.Minute) // for the checkpoints
	down(s.Nodes...)
	for _, id := range nodes {
		if end == 0 {
			s.Must(vfs.RemoveAll(s.Node(id).Disk, "/data/t-0"))
		} else {
			removeFilesBelow(s.TestCluster, id, end)
		}
	}
	s.Start(s.Nodes...)
}

// firstValues returns what a consumer of t reads from a position. If that is out of range, it skips all records.
func firstValues(s *harness.Site, from kgo.Offset, count int) string {
	s.Helper()
	client := s.Kafka(kgo.ConsumeTopics("t"), kgo.ConsumeStartOffset(from), kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()))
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
func fetchAt(s *harness.Site, offset int64, opts ...kgo.Opt) kmsg.FetchResponseTopicPartition {
	s.Helper()
	client := s.Kafka(opts...)
	defer client.Close()
	found, req := s.Topic(1, "t"), harness.FetchRequest(harness.T0, offset)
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
						testsize.SkipInShortUnless(t, (policy == "compact") == (how == "stop") && (nodes == 1) == (end == 2))
						withSegments(t, nodes, policy, func(s *harness.Site) {
							restartWithout(s, map[string]func(...int){"stop": s.Stop, "kill": s.Kill}[how], end, s.Nodes...)
							wantStartAfter(s, end)
						})
					})
				}
			}
		}
	}
}

// wantStartAfter checks a site that has just started without the segments below end, or without any.
func wantStartAfter(s *harness.Site, end int64) {
	began, earliest, want := time.Now(), end, "c d e"
	if end == 0 {
		earliest, want = 4, "e"
	}
	s.AwaitISR(1, "t", len(s.Nodes), time.Minute)
	writeSegments(s, "e")
	s.Want("from the beginning", firstValues(s, kgo.NewOffset().AtStart(), len(want)/2+1), want)
	s.Want("from a time", firstValues(s, kgo.NewOffset().AfterMilli(1), len(want)/2+1), want)
	if took := time.Since(began); took > 25*time.Second {
		s.Errorf("consumers waited for %v", took)
	}
	s.WantCode("a fetch of a missing offset", fetchAt(s, earliest-1).ErrorCode, kerr.OffsetOutOfRange)
	s.Want("log start offset in a response", fetchAt(s, earliest).LogStartOffset, earliest)
	s.Want("the same for a mirror", fetchAt(s, earliest, kgo.ClientID(extension.MirrorClientPrefix+"m")).LogStartOffset, int64(0))
	s.WantHealth(1, true, fmt.Sprintf("-%d of t-0", earliest-1))
	for _, id := range s.Nodes {
		s.Want("the log's own start offset", s.LogStart("t", int32(id)), int64(0))
	}
	if len(s.Nodes) > 1 { // the next leader does not wait for the one that has gone
		time.Sleep(time.Minute)
		s.Stop(int(s.FirstPartition(1, "t").Leader))
		began = time.Now()
		s.Want("after a failover", firstValues(s, kgo.NewOffset().AtStart(), len(want)/2+1), want)
		s.Want("consumers waited", time.Since(began) > 15*time.Second, false)
	}
}

// Each node in turn is the only one that has the segments, whichever leads first.
func TestConsumersWaitForRepairOfOldestSegments(t *testing.T) {
	for intact, others := range map[int][]int{1: {2, 3}, 2: {1, 3}, 3: {1, 2}} {
		t.Run(fmt.Sprint(intact), func(t *testing.T) {
			withSegments(t, 3, "delete", func(s *harness.Site) {
				restartWithout(s, s.Stop, 2, others...)
				s.Want("from the beginning", firstValues(s, kgo.NewOffset().AtStart(), 4), "a b c d")
			})
		})
	}
}

func TestLateReplicaRestoresOldestSegments(t *testing.T) {
	withTwoBrokers(t, segmentPerSecond, func(c *harness.TestCluster) {
		produceSegment(c, "second")
		c.Stop(5)
		c.Stop(4)
		removeFilesBelow(c, 4, 1)
		c.Start(4)
		c.AwaitLeader(1, "t", 4, time.Minute)
		fetch := func() int16 {
			return harness.Request[*kmsg.FetchResponse](c, 4, 9092, 12, harness.FetchRequest(harness.T0, 0)).Topics[0].Partitions[0].ErrorCode
		}
		if err := kerr.ErrorForCode(fetch()); err != nil && !kerr.IsRetriable(err) || err == kerr.CorruptMessage {
			c.Errorf("got %v while broker 5 may still return", err)
		}
		time.Sleep(time.Minute)
		c.WantCode("a fetch after the wait", fetch(), kerr.OffsetOutOfRange)
		c.WantValues("t", "second")
		c.Start(5)
		time.Sleep(time.Minute)
		c.WantValues("t", "first", "second")
		c.WantHealth(1, true, "")
	})
}

func TestOldestSegmentsCanBePutBack(t *testing.T) {
	withSegments(t, 1, "delete", func(s *harness.Site) {
		const first = "/data/t-0/00000000000000000000.log"
		saved, err := vfs.ReadFile(s.Node(1).Disk, first, 1<<10)
		s.Must(err)
		restartWithout(s, s.Stop, 1, 1)
		s.Want("without the file", s.Committed("t"), "b c d")
		s.Stop(1)
		s.Must(vfs.WriteFileAtomic(s.Node(1).Disk, first, saved))
		s.Start(1)
		s.Want("with the file", s.Committed("t"), "a b c d")
	})
}

func TestMissingLaterSegmentStaysAnError(t *testing.T) {
	withSegments(t, 1, "delete", func(s *harness.Site) {
		s.Stop(1)
		removeFilesBelow(s.TestCluster, 1, 1)
		s.Must(s.Node(1).Disk.Remove("/data/t-0/00000000000000000002.log"))
		s.Start(1)
		s.WantCode("offset 0", fetchAt(s, 0).ErrorCode, kerr.OffsetOutOfRange)
		s.WantCode("offset 2", fetchAt(s, 2).ErrorCode, kerr.CorruptMessage)
		s.WantHealth(1, false, "the first is offsets 2-2 of t-0")
	})
}

func TestShareGroupSkipsMissingOldestSegments(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startShareCluster(t, 1)
		c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "segment.ms", "1000")
		produceSegment(c, "a")
		produceSegment(c, "b")
		c.Stop(1)
		removeFilesBelow(c, 1, 1)
		c.Start(1)
		c.Want("delivered", c.WorkOn("t", "workers", records.Accept), []string{"b"})
	})
}

func TestBackupKeepsMissingOldestSegments(t *testing.T) {
	t.Run("some segments", func(t *testing.T) {
		withSegments(t, 1, "delete", func(s *harness.Site) {
			repository := s.NewRepository()
			s.BackUp(repository)
			restartWithout(s, s.Stop, 2, 1)
			m, err := repository.Load(s.Context(), s.BackUp(repository).ID)
			s.Must(err)
			s.Want("the start of the next backup", m.Topic("t").Partitions[0].Start, int64(0))
			s.BackUp(s.NewRepository())
		})
	})
	t.Run("the directory", func(t *testing.T) {
		withSegments(t, 1, "compact", func(s *harness.Site) {
			repository := s.NewRepository()
			first := s.BackUp(repository)
			restartWithout(s, s.Stop, 0, 1)
			wantPartialBackup(s, repository, "offsets 0 to 3 of t-0")
			wantHeld(s, repository, first.ID)
		})
	})
	t.Run("group offsets", func(t *testing.T) {
		withSegments(t, 1, "delete", func(s *harness.Site) {
			s.CommitAt("g", "t", 1)
			repository := s.NewRepository()
			first := s.BackUp(repository)
			s.Stop(1)
			for i := range 3 {
				s.Must(vfs.RemoveAll(s.Node(1).Disk, fmt.Sprint("/data/__consumer_offsets-", i)))
			}
			s.Start(1)
			s.WantHealth(1, true, "of __consumer_offsets-")
			wantPartialBackup(s, repository, "the offsets of 1 group")
			wantHeld(s, repository, first.ID)
			s.CommitAt("g", "t", 2)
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
				c := harness.New(t)
				source, target := c.StartSite(11, 1, segmentPerSecond), c.StartSite(1, 1, "")
				source.Create("t", 1)
				writeSegments(source, "a", "b")
				target.MirrorFrom(source, func(d *mirroring.Definition) { d.Properties = map[string]string{"client.id": "custom"} })
				target.AwaitCaughtUp()
				heal := target.CutFrom(source)
				writeSegments(source, "c", "d")
				restartWithout(source, source.Stop, test.end, 11)
				heal()
				writeSegments(source, "e")
				target.AwaitCaughtUp()
				target.Want("the copy", target.Committed("t"), test.want)
			})
		})
	}
}
