package mirrors

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

// withSettings is like WithSites for two single nodes that have further settings.
func withSettings(t *testing.T, ofSource, ofTarget string, test func(source, target *harness.Site)) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		test(c.StartSite(11, 1, ofSource), c.StartSite(1, 1, ofTarget))
	})
}

// wantStored waits for two rounds, and checks a group's offsets, such as "t-0:5 u-1:2".
func wantStored(s *harness.Site, group, want string) {
	s.Helper()
	time.Sleep(11 * time.Second)
	var got []string
	for _, o := range s.StoredOffsets(group) {
		got = append(got, fmt.Sprintf("%s-%d:%d", o.Topic, o.Partition, o.At))
	}
	s.Want("offsets of "+group, strings.Join(got, " "), want)
}

// offsetsWritten returns the number of records that __consumer_offsets has received.
func offsetsWritten(s *harness.Site) (n int64) {
	s.Admin(func(a *kadm.Client) {
		ends, err := a.ListEndOffsets(s.Context(), topic.ConsumerOffsets)
		s.Must(err)
		ends.Each(func(o kadm.ListedOffset) { n += o.Offset })
	})
	return n
}

// readInGroup returns the values that a member of a group gets. It commits nothing.
func readInGroup(s *harness.Site, group, name string, opts ...kgo.Opt) string {
	client := s.Kafka(append(opts, kgo.ConsumerGroup(group), kgo.ConsumeTopics(name), kgo.DisableAutoCommit())...)
	defer client.Close()
	return strings.Join(harness.PollAll(s.Context(), client), " ")
}

// KAFKA-14666 and KAFKA-14545.
func TestMirrorCopiesGroupOffsets(t *testing.T) {
	harness.WithSites(t, 3, 3, func(source, target *harness.Site) {
		source.Create("t", 2)
		source.Create("skipped", 1)
		source.Write("t", "a", "b", "c", "d")
		source.StoreOffset("other", "t", 0, 1)
		source.StoreOffset("g1", "skipped", 0, 0)
		plan := target.MirrorFrom(source, func(d *mirroring.Definition) { d.Exclude, d.Groups = "skipped", "g.*" })
		target.Want("groups of the plan", *plan.Groups, 1)
		target.AwaitCaughtUp()
		target.WantCode("the offsets topic while there is nothing to copy", target.Topic(1, topic.ConsumerOffsets).ErrorCode, kerr.UnknownTopicOrPartition)

		for n := range int64(5) {
			source.StoreOffset(fmt.Sprint("g", n), "t", 0, n)
		}
		for n := range 5 {
			wantStored(target, fmt.Sprint("g", n), fmt.Sprint("t-0:", n))
		}
		wantStored(target, "other", "")
		o := target.StoredOffsets("g3")[0]
		target.Want("epoch and metadata", []any{o.LeaderEpoch, o.Metadata}, "[0 note]")
		target.Want("epoch without a preceding record", target.StoredOffsets("g0")[0].LeaderEpoch, -1)
		g := target.Status().Groups
		target.Want("status", []any{g.Copied, g.TakenOver, g.Error, g.Unserved, time.Since(time.UnixMilli(g.Synced)) < 6*time.Second}, "[5 []  [] true]")

		written := offsetsWritten(target)
		source.StoreOffset("g3", "t", 0, 3)
		wantStored(target, "g3", "t-0:3")
		target.Want("records after rounds without a change", offsetsWritten(target), written)
		source.StoreOffset("g3", "t", 0, 1)
		wantStored(target, "g3", "t-0:1")

		source.StoreOffset("g3", "t", 0, 2)
		target.Mirror(mirroring.Promote)
		source.StoreOffset("g3", "t", 0, 4)
		wantStored(target, "g3", "t-0:2")
		target.Want("records after the cutover", readInGroup(target, "g3", "t"), "c d")
	})
}

// KAFKA-12468.
func TestMirrorLowersOffsetOfGroupAhead(t *testing.T) {
	harness.WithSites(t, 1, 1, func(source, target *harness.Site) {
		source.Create("t", 1)
		source.Write("t", "a")
		source.StoreOffset("g", "t", 0, 3)
		target.MirrorFrom(source, nil)
		wantStored(target, "g", "t-0:1")
		written := offsetsWritten(target)
		wantStored(target, "g", "t-0:1")
		target.Want("records while the copy does not grow", offsetsWritten(target), written)
		source.Write("t", "b")
		wantStored(target, "g", "t-0:2")
		target.CutFrom(source)
		target.Mirror(mirroring.Failover)
		target.Write("t", "new")
		target.Want("records after the failover", readInGroup(target, "g", "t"), "new")
	})
}

func TestMirrorLowersOffsetsAfterRecovery(t *testing.T) {
	harness.WithSites(t, 1, 1, func(source, target *harness.Site) {
		source.Create("t", 1)
		source.Write("t", "a")
		source.StoreOffset("ahead", "t", 0, 3)
		restore := snapshot(source)
		source.Write("t", "b", "c")
		source.StoreOffset("lost", "t", 0, 3)
		target.MirrorFrom(source, nil)
		wantStored(target, "lost", "t-0:3")
		restore()
		target.AwaitFailure("")
		wantStored(target, "ahead", "t-0:3")
		target.Mirror(mirroring.Recover)
		target.AwaitCaughtUp()
		wantStored(target, "ahead", "t-0:1")
		wantStored(target, "lost", "t-0:1")
	})
}

func TestMirrorIgnoresOffsetsOfRecreatedTopic(t *testing.T) {
	harness.WithSites(t, 1, 1, func(source, target *harness.Site) {
		source.Create("t", 1)
		source.Write("t", "a", "b", "c")
		source.StoreOffset("g", "t", 0, 1)
		target.MirrorFrom(source, nil)
		wantStored(target, "g", "t-0:1")
		source.Drop("t")
		source.Create("t", 1)
		source.StoreOffset("g", "t", 0, 2)
		wantStored(target, "g", "t-0:1")
	})
}

// Each client comes and goes between two rounds of the mirror.
func TestGroupFollowsTheClusterThatUsedItLast(t *testing.T) {
	harness.WithSites(t, 1, 3, func(source, target *harness.Site) {
		groups := []string{"classic", "committed", "consumer", "transactional", "untouched"}
		storeAll := func(offset int64) {
			for _, name := range []string{"t", "u"} {
				for _, group := range groups {
					source.StoreOffset(group, name, 0, offset)
				}
			}
		}
		for _, name := range []string{"t", "u"} {
			source.Create(name, 1)
			source.Write(name, "a", "b", "c", "d")
		}
		storeAll(1)
		target.MirrorFrom(source, nil)
		wantStored(target, "classic", "t-0:1 u-0:1")
		target.Mirror(mirroring.Pause)
		target.Want("classic member", readInGroup(target, "classic", "t"), "b c d")
		target.Want("member of a consumer group", readInGroup(target, "consumer", "t", kgo.ServerSideBalancer()), "b c d")
		target.Want("a group of this cluster", readInGroup(target, "local", "t"), "a b c d")
		target.StoreOffset("committed", "t", 0, 0)
		commit := target.HoldOffset("transactional", "t", 4)
		source.StoreOffset("transactional", "t", 0, 2)
		target.Mirror(mirroring.Resume)
		wantStored(target, "transactional", "t-0:1 u-0:1")
		commit()

		target.Stop(target.Nodes...)
		target.Start(target.Nodes...)
		target.AwaitCaughtUp()
		for i, offset := range []int{1, 0, 1, 4, 1} {
			wantStored(target, groups[i], fmt.Sprintf("t-0:%d u-0:1", offset))
		}
		target.Want("groups that are taken over", target.Status().Groups.TakenOver, groups[:4])

		target.Admin(func(a *kadm.Client) {
			_, err := a.DeleteGroup(target.Context(), "classic")
			target.Must(err)
		})
		wantStored(target, "classic", "t-0:1 u-0:1")
		target.Want("after the deletion of a group", target.Status().Groups.TakenOver, groups[1:4])

		target.Stop(target.Nodes...)
		storeAll(3)
		target.Start(target.Nodes...)
		target.AwaitCaughtUp()
		for _, group := range groups {
			wantStored(target, group, "t-0:3 u-0:3")
		}
		g := target.Status().Groups
		target.Want("after the source has moved on", []any{g.TakenOver, g.Problems}, "[[] []]")
	})
}

func TestPromotionWaitsForTransactionalOffsets(t *testing.T) {
	harness.WithSites(t, 1, 1, func(source, target *harness.Site) {
		source.Create("t", 1)
		source.Write("t", "a", "b")
		source.StoreOffset("g", "t", 0, 1)
		commit := source.HoldOffset("g", "t", 2)
		target.MirrorFrom(source, nil)
		wantStored(target, "g", "t-0:1")
		wantObstacle(target, "an open transaction is committing offsets")
		commit()
		target.Mirror(mirroring.Promote)
		wantStored(target, "g", "t-0:2")
	})
}

// KAFKA-17232 and KAFKA-17233.
func TestMirrorFetchesOffsetsInBatches(t *testing.T) {
	withSettings(t, harness.WithHTTP, "", func(source, target *harness.Site) {
		source.Create("t", 1)
		source.Write("t", "a")
		source.Admin(func(a *kadm.Client) {
			var offsets kadm.Offsets
			offsets.AddOffset("t", 0, 1, -1)
			for n := range 1000 {
				source.Must(a.CommitAllOffsets(source.Context(), fmt.Sprint("g", n), offsets))
			}
		})
		target.MirrorFrom(source, nil)
		wantStored(target, "g999", "t-0:1")
		const sample = `kafka_network_requestmetrics_requests_total{request="OffsetFetch",version="9"}`
		before := source.Metric(11, sample)
		time.Sleep(5 * time.Second)
		target.Want("requests of a round", source.Metric(11, sample)-before, 10)

		synced := target.Status().Groups.Synced
		target.CutFrom(source)
		g := target.AwaitStatus(func(m mirroring.Mirror) bool { return m.Groups.Error != "" }).Groups
		target.Want("after a timeout", []any{g.Copied, g.Synced}, []any{1000, synced})
		wantStored(target, "g999", "t-0:1")
	})
}

// A source omits the groups of a coordinator that is down, without an error.
func TestPromotionNoticesUnavailableGroups(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		source, target := c.StartSite(11, 3, "offsets.topic.replication.factor=1"), c.StartSite(1, 1, "")
		source.Create("t", 1)
		source.Write("t", "a")
		source.StoreOffset("g", "t", 0, 1)
		target.MirrorFrom(source, nil)
		wantStored(target, "g", "t-0:1")
		partitions := source.Topic(11, topic.ConsumerOffsets).Partitions
		i := slices.IndexFunc(partitions, func(p kmsg.MetadataResponseTopicPartition) bool { return p.Partition == topic.PartitionFor("g", 3) })
		source.Stop(int(partitions[i].Leader))
		target.AwaitCaughtUp()
		wantObstacle(target, `group "g"`)
		wantStored(target, "g", "t-0:1")
		source.Start(int(partitions[i].Leader))
		target.AwaitCaughtUp()
		target.Mirror(mirroring.Promote)
	})
}

func TestCopiedOffsetsExpireOnlyAfterPromotion(t *testing.T) {
	withSettings(t, "", "offsets.retention.minutes=1 offsets.retention.check.interval.ms=5000", func(source, target *harness.Site) {
		source.Create("t", 1)
		source.Write("t", "a", "b")
		source.StoreOffset("g", "t", 0, 1)
		source.StoreOffset("moved", "t", 0, 1)
		target.MirrorFrom(source, nil)
		wantStored(target, "g", "t-0:1")
		target.StoreOffset("moved", "t", 0, 2)
		source.Admin(func(a *kadm.Client) {
			_, err := a.DeleteGroup(source.Context(), "g")
			source.Must(err)
		})
		time.Sleep(2 * time.Minute)
		wantStored(target, "moved", "t-0:2")
		target.Mirror(mirroring.Promote)
		time.Sleep(40 * time.Second)
		wantStored(target, "g", "t-0:1")
		time.Sleep(10 * time.Second)
		wantStored(target, "g", "")
	})
}

func TestFailbackReplacesEarlierOffsets(t *testing.T) {
	harness.WithSites(t, 1, 1, func(source, target *harness.Site) {
		source.Create("t", 1)
		source.Write("t", "a", "b")
		source.Want("records of a member", readInGroup(source, "g", "t"), "a b")
		source.StoreOffset("g", "t", 0, 1)
		source.Create("u", 1)
		target.MirrorFrom(source, nil)
		target.AwaitCaughtUp()
		target.Mirror(mirroring.Promote)
		source.StoreOffset("g", "u", 0, 0)
		time.Sleep(time.Second)
		target.Write("t", "c", "d")
		target.StoreOffset("g", "t", 0, 3)
		source.MirrorFrom(target, func(d *mirroring.Definition) { d.Failback = true })
		wantStored(source, "g", "t-0:3")
		source.Want("groups that are taken over", source.Status().Groups.TakenOver, "[]")
		source.Mirror(mirroring.Promote)
		source.Want("records after the failback", readInGroup(source, "g", "t"), "d")
	})
}

const small = "share.coordinator.state.topic.num.partitions=1"

func TestMirrorCopiesShareGroups(t *testing.T) {
	withSettings(t, small, small, func(source, target *harness.Site) {
		source.Create("t", 1)
		source.Write("t", "a", "b", "c")
		source.ResetShares("workers", "t", 0)
		source.ResetShares("reset", "t", 0)
		target.MirrorFrom(source, nil)
		target.AwaitCaughtUp()
		target.ResetShares("reset", "t", 2)
		source.Want("at the source", source.AcceptInGroup("workers", "t"), "a b c")
		source.Write("t", "d")
		target.AwaitCaughtUp()
		g := target.Status().Groups
		target.Want("status", []any{g.Copied, g.TakenOver, g.Error}, "[1 [reset] ]")
		target.Want("at the target", target.AcceptInGroup("workers", "t"), "d")
		target.AwaitCaughtUp()
		target.Want("groups that are taken over", target.Status().Groups.TakenOver, "[reset workers]")
		target.Want("a second member", target.AcceptInGroup("workers", "t"), "")
		target.Want("after the operator's reset", target.AcceptInGroup("reset", "t"), "c d")

		target.AwaitCaughtUp()
		target.Stop(1)
		source.ResetShares("workers", "t", 1)
		target.Start(1)
		time.Sleep(11 * time.Second)
		target.RestartWith(small)
		time.Sleep(11 * time.Second)
		target.Want("after the source has moved on", target.Status().Groups.TakenOver, "[reset]")
		target.Want("a group that follows again", target.AcceptInGroup("workers", "t"), "b c d")
	})
}

func TestFailbackResetsShareGroupOnce(t *testing.T) {
	withSettings(t, small, small, func(source, target *harness.Site) {
		source.Create("t", 1)
		source.Write("t", "a", "b")
		source.ResetShares("workers", "t", 1)
		target.MirrorFrom(source, nil)
		target.AwaitCaughtUp()
		target.Mirror(mirroring.Promote)
		source.Want("before the failback", source.AcceptInGroup("workers", "t"), "b")
		source.MirrorFrom(target, func(d *mirroring.Definition) { d.Failback = true })
		time.Sleep(11 * time.Second)
		source.Mirror(mirroring.Pause)
		source.Want("after the failback", source.AcceptInGroup("workers", "t"), "b")
		source.RestartWith(small)
		source.Mirror(mirroring.Resume)
		time.Sleep(11 * time.Second)
		source.Want("after the group has moved", source.AcceptInGroup("workers", "t"), "")
	})
}

func TestGroupInUseOnBothClustersIsReported(t *testing.T) {
	harness.WithSites(t, 1, 1, func(source, target *harness.Site) {
		source.Create("t", 1)
		source.Write("t", "a", "b", "c")
		source.StoreOffset("g", "t", 0, 1)
		target.MirrorFrom(source, nil)
		wantStored(target, "g", "t-0:1")
		member := target.Kafka(kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit())
		harness.PollAll(target.Context(), member)
		source.StoreOffset("g", "t", 0, 3)
		time.Sleep(40 * time.Second)
		target.WantProblem("in use on both clusters, and would repeat 2 records")
		wantObstacle(target, "would repeat 2 records")
		member.Close()
		wantStored(target, "g", "t-0:3")
		target.WantHealth(1, true, "")
	})
}

func TestGroupProblemsBlockOnlyTheirTopics(t *testing.T) {
	harness.WithSites(t, 1, 1, func(source, target *harness.Site) {
		for _, name := range []string{"deleted", "held", "t"} {
			source.Create(name, 1)
			source.Write(name, "a")
			source.StoreOffset("g", name, 0, 1)
		}
		target.MirrorFrom(source, nil)
		wantStored(target, "g", "deleted-0:1 held-0:1 t-0:1")
		source.Drop("deleted")
		target.RestartWith("")
		defer source.HoldOffset("g", "held", 0)()
		wantStored(target, "g", "deleted-0:1 held-0:1 t-0:1")
		g := target.Status().Groups
		target.Want("status", []any{g.Error, len(g.Problems), g.Problems[0].Topics}, "[ 1 [held]]")
		for name, done := range map[string]bool{"held": false, "t": true} {
			p := target.TryMirror(mirroring.Request{Action: mirroring.Promote, Name: target.Status().Name, Topics: name, Execute: true}).Promotion
			target.Want("promotion of "+name, p.Done, done)
		}
	})
}

// setGroupConfig sets a config of the group workers, or removes it if the value is empty.
func setGroupConfig(s *harness.Site, key, value string) {
	s.Helper()
	c := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: key, Value: &value}
	if value == "" {
		c.Op = kmsg.IncrementalAlterConfigOpDelete
	}
	req := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "workers", Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{c}},
	}}
	s.Must(kerr.ErrorForCode(harness.Request[*kmsg.IncrementalAlterConfigsResponse](s.TestCluster, s.Running(), 9092, 1, req).Resources[0].ErrorCode))
}

func TestMirrorCopiesGroupConfigs(t *testing.T) {
	withSettings(t, "group.consumer.max.session.timeout.ms=99000", small, func(source, target *harness.Site) {
		source.Create("t", 1)
		setGroupConfig(source, "share.isolation.level", "read_committed")
		setGroupConfig(source, "share.auto.offset.reset", "earliest")
		setGroupConfig(source, "consumer.session.timeout.ms", "99000")
		source.Transact("shop", "t", new(kgo.TryAbort), "aborted").Close()
		source.Write("t", "a")
		target.MirrorFrom(source, nil)
		time.Sleep(time.Minute)
		target.WantHealth(1, true, "")
		target.Want("records", target.AcceptInGroup("workers", "t"), "a")

		setGroupConfig(source, "share.isolation.level", "")
		source.Transact("shop", "t", new(kgo.TryAbort), "uncommitted").Close()
		target.WantOne(target.Mirror(mirroring.Promote).Promotion.Warnings, `cannot copy the group configs ["consumer.session.timeout.ms"]`)
		target.Want("records without the config", target.AcceptInGroup("workers", "t"), "uncommitted")
	})
}

func TestUnreadableConfigsOfShareGroupAreAProblem(t *testing.T) {
	withSettings(t, small+" "+harness.WithSuperUser, small, func(source, target *harness.Site) {
		source.Create("t", 1)
		source.ResetShares("workers", "t", 0)
		source.StoreOffset("plain", "t", 0, 0)
		source.ChangeACLs(true, "Allow ANONYMOUS All Topic t", "Allow ANONYMOUS Describe Group *", "Allow ANONYMOUS ClusterAction Cluster kafka-cluster")
		source.RestartWith(small + " " + harness.WithACLs)
		target.MirrorFrom(source, allowWiderAccess)
		time.Sleep(time.Minute)
		target.WantProblem("DescribeConfigs on the group")
		wantObstacle(target, "share.isolation.level")
		setGroupConfig(target, "share.isolation.level", "read_committed")
		time.Sleep(time.Minute)
		target.WantHealth(1, true, "")
	})
}

func TestMirrorDeletesGroupsAfterDelay(t *testing.T) {
	withSettings(t, small+" "+harness.WithSuperUser, small, func(source, target *harness.Site) {
		source.Create("t", 1)
		source.ResetShares("workers", "t", 0)
		source.StoreOffset("g", "t", 0, 0)
		source.StoreOffset("hidden", "t", 0, 0)
		source.ChangeACLs(true, "Allow ANONYMOUS All Topic t", "Allow ANONYMOUS All Group *", "Deny ANONYMOUS All Group hidden")
		target.MirrorFrom(source, func(d *mirroring.Definition) { d.DelayMs, d.AllowWiderAccess = new(int64(90_000)), true })
		wantStored(target, "g", "t-0:0")
		source.Admin(func(a *kadm.Client) {
			deleted, err := a.DeleteGroups(source.Context(), "g", "workers")
			source.Must(err)
			source.Must(deleted.Error())
		})
		source.RestartWith(small + " " + harness.WithACLs)
		time.Sleep(time.Minute)
		target.RestartWith(small)
		wantStored(target, "g", "t-0:0")
		target.Want("groups within the delay", target.Status().Groups.Copied, 3)
		time.Sleep(30 * time.Second)
		wantStored(target, "g", "")
		wantStored(target, "hidden", "t-0:0")
		target.Admin(func(a *kadm.Client) {
			listed, err := a.ListGroups(target.Context())
			target.Must(err)
			target.Want("the share group exists", slices.Contains(listed.Groups(), "workers"), false)
		})
	})
}
