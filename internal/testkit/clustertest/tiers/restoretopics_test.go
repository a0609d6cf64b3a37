package tiers

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/backup/archive"
	"github.com/gregor-kafka/gregor/internal/backup/create"
	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/source"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/storetest"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

func mirrorNames(s *harness.Site) (names []string) {
	for _, m := range s.TryMirror(mirroring.Request{Action: mirroring.List}).Mirrors {
		names = append(names, m.Name)
	}
	return names
}

// joinGroup runs a member of group g until it is closed.
func joinGroup(s *harness.Site, name string) *kgo.Client {
	member := s.Kafka(kgo.ConsumerGroup("g"), kgo.ConsumeTopics(name), kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()))
	time.Sleep(30 * time.Second)
	return member
}

// A group without its offsets would start at the end of the restored topic, and skip its unread records.
func TestRestoreGivesRunningGroupsTheirOffsets(t *testing.T) {
	harness.WithSites(t, 1, 1, func(source, target *harness.Site) {
		source.Create("t", 1)
		source.Write("t", "a", "b", "c")
		b := source.StoreTopics(func(m *archive.Manifest) { m.Groups[0].Offsets[0].Metadata = []byte("note") }, "t")
		target.Create("other", 1)
		wantOffset := func(name string) {
			t.Helper()
			var found []string
			for _, o := range target.StoredOffsets("g") {
				if o.Topic == name {
					found = append(found, fmt.Sprint(o.At, " ", o.Metadata))
				}
			}
			target.Want("the offset in "+name, found, "[2 note]")
		}

		client := target.Kafka()
		join := kmsg.NewPtrConsumerGroupHeartbeatRequest()
		join.Group, join.MemberID, join.RebalanceTimeoutMillis = "g", "m", 60_000
		join.SubscribedTopicNames, join.Topics = []string{"t"}, []kmsg.ConsumerGroupHeartbeatRequestTopic{}
		joined, err := join.RequestWith(target.Context(), client)
		target.Must(err)
		target.WantCode("the join", joined.ErrorCode, nil)
		target.WantRestoreError(b, `group "g" has members that subscribe to t`)
		target.Want("mirrors", mirrorNames(target), "[]")
		time.Sleep(time.Minute) // the member's session expires

		subscriber := joinGroup(target, "other")
		b.Restore.Suffix = ".old"
		result, err := target.RestoreTopics(b)
		target.Must(err)
		target.Want("groups", result.Groups, "[g]")
		wantOffset("t.old")
		subscriber.Close()

		// This consumer joins when the topic has already been created.
		b.Restore.Suffix = ""
		putBack := b.HideObjects(target, "t")
		target.WantRestoreError(b, "data/t.topic/0/")
		putBack()
		subscriber = joinGroup(target, "t")
		target.WantRestoreError(b, `group "g" has members that subscribe to a restored topic`)
		subscriber.Close()
		_, err = target.RestoreTopics(b)
		target.Must(err)
		wantOffset("t")
	})
}

func TestRestoreBesideLiveTopics(t *testing.T) {
	harness.WithSites(t, 1, 3, func(source, target *harness.Site) {
		source.Create("t", 1)
		copied, local := source.Kafka(), target.Kafka()
		source.Must(copied.ProduceSync(source.Context(), &kgo.Record{Topic: "t", Value: []byte("deleted")}, &kgo.Record{Topic: "t", Value: []byte("a")}).FirstErr())
		source.Transact("x", "t", new(kgo.TryAbort), "aborted")
		source.Transact("x", "t", new(kgo.TryCommit), "b")
		source.Transact("x", "t", nil, "open")
		source.Must(source.DeleteBefore("t", 1))
		target.Create("t", 1)
		target.Must(harness.WriteWith(target.Context(), local, "t", "live"))
		target.StoreOffset("g", "t", 0, 1)
		b := source.StoreTopics(nil, "t")

		target.WantRestoreError(b, "it already exists")
		target.Want("mirrors", mirrorNames(target), "[]")
		b.Restore.Suffix = ".old"
		result, err := target.RestoreTopics(b)
		target.Must(err)
		target.Want("groups", result.Groups, "[g]")
		target.Must(harness.WriteWith(target.Context(), local, "t.old", "new")) // it has the producer ID of the first record
		for _, node := range target.Nodes {
			target.LeadWith("t.old", int32(node))
			target.Want("restored records", target.Committed("t.old"), "a b new")
		}
		theirStart, theirs, _ := source.Fetch(topic.Partition{Topic: "t"}, 0)
		ourStart, ours, _ := target.Fetch(topic.Partition{Topic: "t.old"}, 0)
		target.Want("log start", ourStart, theirStart)
		target.Want("equal batches", slices.EqualFunc(ours[:len(theirs)], theirs, slices.Equal[record.Batch]), true)
		target.Want("live records", target.Committed("t"), "live")
		target.Want("config", target.TopicConfig("t.old", "unclean.leader.election.enable"), "true")
		var offsets []string
		for _, o := range target.StoredOffsets("g") {
			offsets = append(offsets, fmt.Sprint(o.Topic, "=", o.At))
		}
		target.Want("offsets", slices.Sorted(slices.Values(offsets)), "[t.old=2 t=1]")
		target.Want("mirrors", mirrorNames(target), "[]")
		target.WantHealth(1, true, "")
		target.WantRestoreError(b, "it already exists")
	})
}

// One partition is empty, and compaction has removed the last offsets of the other.
func TestRestoreReusesNoOffset(t *testing.T) {
	harness.WithSites(t, 1, 3, func(source, target *harness.Site) {
		source.Create("empty", 1)
		source.Create("gap", 1)
		source.Write("gap", "a")
		b := source.StoreTopics(func(m *archive.Manifest) {
			m.Topics[0].Partitions[0].Start, m.Topics[1].Partitions[0].End = 1<<40, 10
		}, "empty", "gap")
		_, err := target.RestoreTopics(b)
		target.Must(err)
		for name, want := range map[string]int64{"empty": 1 << 40, "gap": 10} {
			r, err := target.Kafka().ProduceSync(target.Context(), &kgo.Record{Topic: name, Value: []byte("new")}).First()
			target.Must(err)
			target.Want("the next offset of "+name, r.Offset, want)
		}
		target.Want("records", target.Committed("gap"), "a new")
	})
}

func TestRestoreIntoClusterNeedsConsentToExpiry(t *testing.T) {
	harness.WithSites(t, 1, 1, func(source, target *harness.Site) {
		source.Create("t", 1)
		source.Write("t", "a")
		b := source.StoreTopics(func(m *archive.Manifest) { m.Topics[0].Configs["retention.ms"] = "1000" }, "t")
		target.WantRestoreError(b, "--keep-all")
		b.Restore.Consent.KeepAll = true
		_, err := target.RestoreTopics(b)
		target.Must(err)
		time.Sleep(time.Minute)
		target.Want("records", target.Committed("t"), "a")
	})
}

func TestInterruptedRestoreIntoCluster(t *testing.T) {
	harness.WithSites(t, 1, 3, func(source, target *harness.Site) {
		var large []string
		for i := range 5 {
			large = append(large, fmt.Sprint(i, strings.Repeat("x", 400_000)))
		}
		source.Create("t", 1)
		source.Create("u", 1)
		source.Must(harness.WriteWith(source.Context(), source.Kafka(kgo.ProducerBatchCompression(kgo.NoCompression())), "t", large...))
		source.Write("u", "a")
		b := source.StoreTopics(nil, "t", "u")
		putBack := b.HideObjects(target, "u")
		target.WantRestoreError(b, "data/u.topic/0/")
		target.WantProblem("incomplete and read-only")
		target.Want("a write", errors.Is(harness.WriteWith(target.Context(), target.Kafka(), "u", "early"), kerr.PolicyViolation), true)
		promote := mirroring.Request{Action: mirroring.Promote, Name: mirrorNames(target)[0], Execute: true}
		target.WantOne([]string{target.TryMirror(promote).Error}, "run it again")
		b.Restore.Consent.KeepAll = true
		target.WantRestoreError(b, "belongs to mirror "+promote.Name)
		b.Restore.Consent.KeepAll = false

		putBack()
		target.Stop(target.Nodes...)
		target.Start(target.Nodes...)
		target.LeadWith("u", 2)
		target.Node(2).Kill()
		result, err := target.RestoreTopics(b)
		target.Must(err)
		target.Want("resumed", result.Topics[0].Resumed, true)
		target.Start(2)
		target.Want("records", target.Committed("u"), "a")
		target.Want("equal records", target.Committed("t") == strings.Join(large, " "), true)
	})
}

func TestRestoreNoticesEarlyFailover(t *testing.T) {
	harness.WithSites(t, 1, 1, func(source, target *harness.Site) {
		source.Create("t", 1)
		source.Write("t", "a")
		b := source.StoreTopics(nil, "t")
		putBack := b.HideObjects(target, "t")
		target.WantRestoreError(b, "the restore is not complete")
		target.Want("failover", target.TryMirror(mirroring.Request{Action: mirroring.Failover, Name: mirrorNames(target)[0], Execute: true}).Error, "")
		target.Write("t", "b", "c")
		putBack()
		target.WantRestoreError(b, "made writable too early")
	})
}

func TestRestoreReportsMarkersAndProducers(t *testing.T) {
	harness.WithSites(t, 1, 1, func(_, s *harness.Site) {
		s.Create("t", 1)
		s.Must(harness.WriteWith(s.Context(), s.Kafka(), "t", "a"))
		b := s.StoreTopics(nil, "t")
		s.Admin(func(a *kadm.Client) {
			_, err := a.DeleteTopic(s.Context(), "t")
			s.Must(err)
		})
		for _, b.Restore.Suffix = range []string{"", ".r"} {
			result, err := s.RestoreTopics(b)
			s.Must(err)
			s.Want("offsets and markers", []int64{result.Topics[0].Offsets, result.Topics[0].Markers}, "[1 2]")
			s.Want("advice to restart producers", strings.Contains(fmt.Sprint(result.Warnings), "OUT_OF_ORDER_SEQUENCE_NUMBER"), b.Restore.Suffix == "")
			r, err := s.Kafka().ProduceSync(s.Context(), &kgo.Record{Topic: "t" + b.Restore.Suffix}).First()
			s.Must(err)
			s.Want("the next offset", r.Offset, 3)
		}
	})
}

func TestRestoreChecksPermissionsFirst(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := harness.New(t).StartSite(1, 1, harness.WithACLs+" allow.everyone.if.no.acl.found=true")
		s.Create("t", 1)
		s.Write("t", "a")
		b := s.StoreTopics(nil, "t")
		b.Restore.Suffix = ".r"
		for problem, others := range map[string]*kadm.ACLBuilder{
			`Describe on topic "t.r"`: kadm.NewACLs().Topics("t.r"), `Read on group "g"`: kadm.NewACLs().Groups("g"),
		} {
			others.Allow("User:other").AllowHosts("*").Operations(kadm.OpAll).ResourcePatternType(kadm.ACLPatternLiteral)
			s.Admin(func(a *kadm.Client) {
				_, err := a.CreateACLs(t.Context(), others)
				s.Must(err)
				time.Sleep(time.Second)
				_, err = s.Operator(1).RestoreTopics(t.Context(), b.Restore, false)
				s.WantOne([]string{fmt.Sprint(err)}, problem)
				s.WantRestoreError(b, problem)
				s.Want("mirrors", mirrorNames(s), "[]")
				_, err = a.DeleteACLs(t.Context(), others)
				s.Must(err)
				time.Sleep(time.Second)
			})
		}
		result, err := s.RestoreTopics(b)
		s.Must(err)
		s.Want("groups", result.Groups, "[g]")
	})
}

func TestBackupOfIncompleteRestoreIsPartial(t *testing.T) {
	harness.WithSites(t, 1, 1, func(from, target *harness.Site) {
		from.Create("t", 1)
		from.Write("t", "a")
		b := from.StoreTopics(nil, "t")
		putBack := b.HideObjects(target, "t")
		target.WantRestoreError(b, "the restore is not complete")
		repository, err := archive.Open(archive.Options{URL: "s3://bucket/q", Store: storetest.New()})
		target.Must(err)
		backUp := func() *create.Result {
			c := source.New(source.Options{Bootstrap: []string{cluster.Addr(1)}, Dial: target.Dial})
			defer c.Close()
			result, err := create.Run(target.Context(), create.Options{Cluster: c, Repository: repository})
			target.Must(err)
			return result
		}
		target.WantOne([]string{fmt.Sprint(backUp().Unread)}, "some records of topic t: its restore from backup")
		putBack()
		_, err = target.RestoreTopics(b)
		target.Must(err)
		target.Want("state", backUp().State, archive.Complete)
	})
}

func TestOnlyRestoresTakeRecordsFromClients(t *testing.T) {
	harness.WithSites(t, 1, 1, func(source, target *harness.Site) {
		source.Create("t", 1)
		target.MirrorFrom(source, nil)
		target.Mirror(mirroring.Pause)
		resp := target.TryMirror(mirroring.Request{Action: mirroring.Append, Batches: &mirroring.Batches{Topic: "t", LogStart: 5}})
		target.WantOne([]string{resp.Error}, "takes no records from clients")
	})
}

func TestRestoredTopicsKeepTheirReplicas(t *testing.T) {
	harness.WithSites(t, 1, 1, func(source, _ *harness.Site) {
		target := source.StartSite(21, 3, "default.replication.factor=1")
		names := []string{"a", "b", "c"}
		for _, name := range names {
			source.Create(name, 1)
		}
		b := source.StoreTopics(func(m *archive.Manifest) {
			m.Topics[1].Partitions[0].Replicas, m.Topics[2].Partitions[0].Replicas = []int32{1, 2}, []int32{1, 2, 3, 4}
		}, names...)
		for _, execute := range []bool{false, true} {
			result, err := target.Operator(21).RestoreTopics(target.Context(), b.Restore, execute)
			target.Must(err)
			target.Want("warnings", result.Warnings, "[topic c had 4 replicas and is restored with 3; "+
				"to add the others when enough brokers are running: gregor topics alter c --replicas 4]")
		}
		for i, name := range names {
			target.Want("replicas of "+name, len(target.FirstPartition(21, name).Replicas), i+1)
		}
	})
}
