package clustertest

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

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/records"
	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/topic"
)

// withSettings is like withSites for two single nodes that have further settings.
func withSettings(t *testing.T, ofSource, ofTarget string, test func(source, target *site)) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		test(c.startSite(11, 1, ofSource), c.startSite(1, 1, ofTarget))
	})
}

// storeOffset commits an offset without joining the group, with a leader epoch that no partition has.
func (s *site) storeOffset(group, name string, partition int32, offset int64) {
	s.Helper()
	s.admin(func(a *kadm.Client) {
		var offsets kadm.Offsets
		offsets.Add(kadm.Offset{Topic: name, Partition: partition, At: offset, LeaderEpoch: 77_777, Metadata: "note"})
		s.Must(a.CommitAllOffsets(s.Context(), group, offsets))
	})
}

func (s *site) storedOffsets(group string) (list []kadm.OffsetResponse) {
	s.Helper()
	s.admin(func(a *kadm.Client) {
		found, err := a.FetchOffsets(s.Context(), group)
		if err != kerr.GroupIDNotFound {
			s.Must(err)
		}
		list = found.Sorted()
	})
	return list
}

// wantStored waits for two rounds, and checks a group's offsets, such as "t-0:5 u-1:2".
func (s *site) wantStored(group, want string) {
	s.Helper()
	time.Sleep(11 * time.Second)
	var got []string
	for _, o := range s.storedOffsets(group) {
		got = append(got, fmt.Sprintf("%s-%d:%d", o.Topic, o.Partition, o.At))
	}
	s.want("offsets of "+group, strings.Join(got, " "), want)
}

// offsetsWritten returns the number of records that __consumer_offsets has received.
func (s *site) offsetsWritten() (n int64) {
	s.admin(func(a *kadm.Client) {
		ends, err := a.ListEndOffsets(s.Context(), topic.ConsumerOffsets)
		s.Must(err)
		ends.Each(func(o kadm.ListedOffset) { n += o.Offset })
	})
	return n
}

// readInGroup returns the values that a member of a group gets. It commits nothing.
func (s *site) readInGroup(group, name string, opts ...kgo.Opt) string {
	client := s.kafka(append(opts, kgo.ConsumerGroup(group), kgo.ConsumeTopics(name), kgo.DisableAutoCommit())...)
	defer client.Close()
	return strings.Join(pollAll(s.Context(), client), " ")
}

// KAFKA-14666 and KAFKA-14545.
func TestMirrorCopiesGroupOffsets(t *testing.T) {
	withSites(t, 3, 3, func(source, target *site) {
		source.create("t", 2)
		source.create("skipped", 1)
		source.write("t", "a", "b", "c", "d")
		source.storeOffset("other", "t", 0, 1)
		source.storeOffset("g1", "skipped", 0, 0)
		plan := target.mirrorFrom(source, func(d *mirroring.Definition) { d.Exclude, d.Groups = "skipped", "g.*" })
		target.want("groups of the plan", *plan.Groups, 1)
		target.awaitCaughtUp()
		target.wantCode("the offsets topic while there is nothing to copy", target.topic(1, topic.ConsumerOffsets).ErrorCode, kerr.UnknownTopicOrPartition)

		for n := range int64(5) {
			source.storeOffset(fmt.Sprint("g", n), "t", 0, n)
		}
		for n := range 5 {
			target.wantStored(fmt.Sprint("g", n), fmt.Sprint("t-0:", n))
		}
		target.wantStored("other", "")
		o := target.storedOffsets("g3")[0]
		target.want("epoch and metadata", []any{o.LeaderEpoch, o.Metadata}, "[0 note]")
		target.want("epoch without a preceding record", target.storedOffsets("g0")[0].LeaderEpoch, -1)
		g := target.status().Groups
		target.want("status", []any{g.Copied, g.TakenOver, g.Error, g.Unserved, time.Since(time.UnixMilli(g.Synced)) < 6*time.Second}, "[5 []  [] true]")

		written := target.offsetsWritten()
		source.storeOffset("g3", "t", 0, 3)
		target.wantStored("g3", "t-0:3")
		target.want("records after rounds without a change", target.offsetsWritten(), written)
		source.storeOffset("g3", "t", 0, 1)
		target.wantStored("g3", "t-0:1")

		source.storeOffset("g3", "t", 0, 2)
		target.mirror(mirroring.Promote)
		source.storeOffset("g3", "t", 0, 4)
		target.wantStored("g3", "t-0:2")
		target.want("records after the cutover", target.readInGroup("g3", "t"), "c d")
	})
}

// KAFKA-12468.
func TestMirrorLowersOffsetOfGroupAhead(t *testing.T) {
	withSites(t, 1, 1, func(source, target *site) {
		source.create("t", 1)
		source.write("t", "a")
		source.storeOffset("g", "t", 0, 3)
		target.mirrorFrom(source, nil)
		target.wantStored("g", "t-0:1")
		written := target.offsetsWritten()
		target.wantStored("g", "t-0:1")
		target.want("records while the copy does not grow", target.offsetsWritten(), written)
		source.write("t", "b")
		target.wantStored("g", "t-0:2")
		target.cutFrom(source)
		target.mirror(mirroring.Failover)
		target.write("t", "new")
		target.want("records after the failover", target.readInGroup("g", "t"), "new")
	})
}

func TestMirrorLowersOffsetsAfterRecovery(t *testing.T) {
	withSites(t, 1, 1, func(source, target *site) {
		source.create("t", 1)
		source.write("t", "a")
		source.storeOffset("ahead", "t", 0, 3)
		restore := source.snapshot()
		source.write("t", "b", "c")
		source.storeOffset("lost", "t", 0, 3)
		target.mirrorFrom(source, nil)
		target.wantStored("lost", "t-0:3")
		restore()
		target.awaitFailure("")
		target.wantStored("ahead", "t-0:3")
		target.mirror(mirroring.Recover)
		target.awaitCaughtUp()
		target.wantStored("ahead", "t-0:1")
		target.wantStored("lost", "t-0:1")
	})
}

func TestMirrorIgnoresOffsetsOfRecreatedTopic(t *testing.T) {
	withSites(t, 1, 1, func(source, target *site) {
		source.create("t", 1)
		source.write("t", "a", "b", "c")
		source.storeOffset("g", "t", 0, 1)
		target.mirrorFrom(source, nil)
		target.wantStored("g", "t-0:1")
		source.drop("t")
		source.create("t", 1)
		source.storeOffset("g", "t", 0, 2)
		target.wantStored("g", "t-0:1")
	})
}

// Each client comes and goes between two rounds of the mirror.
func TestMirrorStopsCopyingGroupsThatAreTakenOver(t *testing.T) {
	withSites(t, 1, 3, func(source, target *site) {
		groups := []string{"classic", "committed", "consumer", "transactional", "untouched"}
		storeAll := func(offset int64) {
			for _, name := range []string{"t", "u"} {
				for _, group := range groups {
					source.storeOffset(group, name, 0, offset)
				}
			}
		}
		for _, name := range []string{"t", "u"} {
			source.create(name, 1)
			source.write(name, "a", "b", "c", "d")
		}
		storeAll(1)
		target.mirrorFrom(source, nil)
		target.wantStored("classic", "t-0:1 u-0:1")
		target.mirror(mirroring.Pause)
		target.want("classic member", target.readInGroup("classic", "t"), "b c d")
		target.want("member of a consumer group", target.readInGroup("consumer", "t", kgo.ServerSideBalancer()), "b c d")
		target.want("a group of this cluster", target.readInGroup("local", "t"), "a b c d")
		target.storeOffset("committed", "t", 0, 2)
		commit := target.holdOffset("transactional", "t", 2)
		storeAll(3)
		target.mirror(mirroring.Resume)
		target.wantStored("transactional", "t-0:1 u-0:3")
		commit()

		target.Stop(target.nodes...)
		target.Start(target.nodes...)
		storeAll(4)
		target.awaitCaughtUp()
		for i, offset := range []int{1, 2, 1, 2, 4} {
			target.wantStored(groups[i], fmt.Sprintf("t-0:%d u-0:4", offset))
		}
		target.want("groups that are taken over", target.status().Groups.TakenOver, groups[:4])

		target.admin(func(a *kadm.Client) {
			_, err := a.DeleteGroup(target.Context(), "classic")
			target.Must(err)
		})
		target.wantStored("classic", "t-0:4 u-0:4")
		target.want("after the deletion of a group", target.status().Groups.TakenOver, groups[1:4])
	})
}

// holdOffset stores an offset of partition 0 in a transaction, which stays open until commit is called.
func (s *site) holdOffset(group, name string, offset int64) (commit func()) {
	s.Helper()
	client := s.kafka(kgo.TransactionalID(group), kgo.TransactionTimeout(10*time.Minute))
	id, epoch, err := client.ProducerID(s.Context())
	s.Must(err)
	req := kmsg.NewPtrTxnOffsetCommitRequest()
	req.TransactionalID, req.Group, req.ProducerID, req.ProducerEpoch = group, group, id, epoch
	req.Topics = []kmsg.TxnOffsetCommitRequestTopic{
		{Topic: name, TopicID: s.topic(s.running(), name).TopicID, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: offset}}},
	}
	resp, err := req.RequestWith(s.Context(), client)
	s.Must(err)
	s.wantCode("TxnOffsetCommit", resp.Topics[0].Partitions[0].ErrorCode, nil)
	return func() {
		ended, err := (&kmsg.EndTxnRequest{TransactionalID: group, ProducerID: id, ProducerEpoch: epoch, Commit: true}).RequestWith(s.Context(), client)
		s.Must(err)
		s.wantCode("EndTxn", ended.ErrorCode, nil)
		client.Close()
		time.Sleep(time.Second)
	}
}

func TestPromotionWaitsForTransactionalOffsets(t *testing.T) {
	withSites(t, 1, 1, func(source, target *site) {
		source.create("t", 1)
		source.write("t", "a", "b")
		source.storeOffset("g", "t", 0, 1)
		commit := source.holdOffset("g", "t", 2)
		target.mirrorFrom(source, nil)
		target.wantStored("g", "t-0:1")
		target.wantObstacle("an open transaction is committing offsets")
		commit()
		target.mirror(mirroring.Promote)
		target.wantStored("g", "t-0:2")
	})
}

// KAFKA-17232 and KAFKA-17233.
func TestMirrorFetchesOffsetsInBatches(t *testing.T) {
	withSettings(t, withHTTP, "", func(source, target *site) {
		source.create("t", 1)
		source.write("t", "a")
		source.admin(func(a *kadm.Client) {
			var offsets kadm.Offsets
			offsets.AddOffset("t", 0, 1, -1)
			for n := range 1000 {
				source.Must(a.CommitAllOffsets(source.Context(), fmt.Sprint("g", n), offsets))
			}
		})
		target.mirrorFrom(source, nil)
		target.wantStored("g999", "t-0:1")
		const sample = `kafka_network_requestmetrics_requests_total{request="OffsetFetch",version="9"}`
		before := source.metric(11, sample)
		time.Sleep(5 * time.Second)
		target.want("requests of a round", source.metric(11, sample)-before, 10)

		synced := target.status().Groups.Synced
		target.cutFrom(source)
		g := target.awaitStatus(func(m mirroring.Mirror) bool { return m.Groups.Error != "" }).Groups
		target.want("after a timeout", []any{g.Copied, g.Synced}, []any{1000, synced})
		target.wantStored("g999", "t-0:1")
	})
}

// A source omits the groups of a coordinator that is down, without an error.
func TestPromotionNoticesUnavailableGroups(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		source, target := c.startSite(11, 3, "offsets.topic.replication.factor=1"), c.startSite(1, 1, "")
		source.create("t", 1)
		source.write("t", "a")
		source.storeOffset("g", "t", 0, 1)
		target.mirrorFrom(source, nil)
		target.wantStored("g", "t-0:1")
		partitions := source.topic(11, topic.ConsumerOffsets).Partitions
		i := slices.IndexFunc(partitions, func(p kmsg.MetadataResponseTopicPartition) bool { return p.Partition == topic.PartitionFor("g", 3) })
		source.Stop(int(partitions[i].Leader))
		target.awaitCaughtUp()
		target.wantObstacle(`group "g"`)
		target.wantStored("g", "t-0:1")
		source.Start(int(partitions[i].Leader))
		target.awaitCaughtUp()
		target.mirror(mirroring.Promote)
	})
}

func TestCopiedOffsetsExpireOnlyAfterPromotion(t *testing.T) {
	withSettings(t, "", "offsets.retention.minutes=1 offsets.retention.check.interval.ms=5000", func(source, target *site) {
		source.create("t", 1)
		source.write("t", "a", "b")
		source.storeOffset("g", "t", 0, 1)
		source.storeOffset("moved", "t", 0, 1)
		target.mirrorFrom(source, nil)
		target.wantStored("g", "t-0:1")
		target.storeOffset("moved", "t", 0, 2)
		source.admin(func(a *kadm.Client) {
			_, err := a.DeleteGroup(source.Context(), "g")
			source.Must(err)
		})
		time.Sleep(2 * time.Minute)
		target.wantStored("moved", "t-0:2")
		target.mirror(mirroring.Promote)
		time.Sleep(40 * time.Second)
		target.wantStored("g", "t-0:1")
		time.Sleep(10 * time.Second)
		target.wantStored("g", "")
	})
}

func TestFailbackReplacesEarlierOffsets(t *testing.T) {
	withSites(t, 1, 1, func(source, target *site) {
		source.create("t", 1)
		source.write("t", "a", "b")
		source.want("records of a member", source.readInGroup("g", "t"), "a b")
		source.storeOffset("g", "t", 0, 1)
		target.mirrorFrom(source, nil)
		target.awaitCaughtUp()
		target.mirror(mirroring.Promote)
		target.write("t", "c", "d")
		target.storeOffset("g", "t", 0, 3)
		source.mirrorFrom(target, func(d *mirroring.Definition) { d.Failback = true })
		source.wantStored("g", "t-0:3")
		source.want("groups that are taken over", source.status().Groups.TakenOver, "[]")
		source.mirror(mirroring.Promote)
		source.want("records after the failback", source.readInGroup("g", "t"), "d")
	})
}

// acceptInGroup returns the values that a member of a share group gets and accepts.
func (s *site) acceptInGroup(group, name string) string {
	s.Helper()
	var values []string
	s.Must(records.ConsumeShare(s.Context(), records.ShareOptions{
		Brokers: admin.Brokers{Addresses: s.addresses(), Dial: s.Dial}, Group: group, Topics: []string{name}, Ack: records.Accept, IdleTimeout: 12 * time.Second,
	}, func(r *kgo.Record) error {
		values = append(values, string(r.Value))
		return nil
	}))
	return strings.Join(values, " ")
}

func (s *site) resetShares(group, name string, offset int64) {
	s.Helper()
	req := &kmsg.AlterShareGroupOffsetsRequest{GroupID: group, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
		{Topic: name, Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{StartOffset: offset}}},
	}}
	client := s.kafka()
	var resp *kmsg.AlterShareGroupOffsetsResponse
	s.Await(time.Minute, func() (err error) { // a coordinator may still be starting
		resp, err = req.RequestWith(s.Context(), client)
		s.Must(err)
		if err = kerr.ErrorForCode(resp.ErrorCode); !kerr.IsRetriable(err) {
			s.Must(err)
		}
		return err
	})
	s.wantCode("reset of the partition", resp.Topics[0].Partitions[0].ErrorCode, nil)
}

func TestMirrorCopiesShareGroups(t *testing.T) {
	const small = "share.coordinator.state.topic.num.partitions=1"
	withSettings(t, small, small, func(source, target *site) {
		source.create("t", 1)
		source.write("t", "a", "b", "c")
		source.resetShares("workers", "t", 0)
		source.resetShares("reset", "t", 0)
		target.mirrorFrom(source, nil)
		target.awaitCaughtUp()
		target.resetShares("reset", "t", 2)
		source.want("at the source", source.acceptInGroup("workers", "t"), "a b c")
		source.write("t", "d")
		target.awaitCaughtUp()
		g := target.status().Groups
		target.want("status", []any{g.Copied, g.TakenOver, g.Error}, "[1 [reset] ]")
		target.want("at the target", target.acceptInGroup("workers", "t"), "d")
		target.awaitCaughtUp()
		target.want("groups that are taken over", target.status().Groups.TakenOver, "[reset workers]")
		target.want("a second member", target.acceptInGroup("workers", "t"), "")
		target.want("after the operator's reset", target.acceptInGroup("reset", "t"), "c d")
	})
}
