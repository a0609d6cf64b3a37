package features

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/backup/archive"
	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/records"
	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

// The tests in this file use two features on the same topic. See internal/testkit/archtest/feature-pairs.md.

func TestValidationInTransactions(t *testing.T) {
	withFeatures(t, 1, harness.RegistryListener, func(s *harness.Site) {
		s.Create("t", 1, validationKey+"=true")
		valid := valueFor(s, "t", 1)
		producer := s.Transact("x", "t", nil, valid)
		wantError(s.TestCluster, harness.WriteWith(s.Context(), producer, "t", "invalid"), "INVALID_RECORD")
		s.Must(producer.EndTransaction(s.Context(), kgo.TryAbort))
		s.Transact("x", "t", new(kgo.TryCommit), valid+"2")
		s.Want("records", s.Committed("t"), valid+"2")
	})
}

func TestValidationAdmitsTombstones(t *testing.T) {
	withFeatures(t, 1, harness.RegistryListener, func(s *harness.Site) {
		s.Create("t", 1, append([]string{validationKey + "=true"}, compactedSoon...)...)
		valid := valueFor(s, "t", 1)
		for _, key := range []string{"kept", "deleted"} {
			s.Must(s.Kafka().ProduceSync(s.Context(), &kgo.Record{Topic: "t", Key: []byte(key), Value: []byte(valid)}).FirstErr())
		}
		wantError(s.TestCluster, tryWrite(s, "t", "kept=invalid"), "INVALID_RECORD")
		s.Write("t", "deleted=")
		awaitCompacted(s, "t", valid)
	})
}

func TestValidationOfTieredTopic(t *testing.T) {
	withFeatures(t, 1, harness.RegistryListener+ownTier+"a", func(s *harness.Site) {
		s.Create("t", 1, append([]string{validationKey + "=true"}, tieredSoon...)...)
		valid := valueFor(s, "t", 1)
		s.Write("t", valid)
		awaitOnlyRemote(s, "t")
		wantError(s.TestCluster, tryWrite(s, "t", "invalid"), "INVALID_RECORD")
		s.Want("records", s.Committed("t"), valid)
	})
}

// The result must not depend on which broker leads the dead letter topic.
func TestValidationOfDeadLetters(t *testing.T) {
	for name, leader := range map[string]int32{"same broker": 1, "other broker": 2} {
		t.Run(name, func(t *testing.T) {
			withFeatures(t, 2, harness.RegistryListener, func(s *harness.Site) {
				s.CreateForShares("t", 1)
				s.CreateForShares("dlq.t", leader)
				s.SetTopicConfig("dlq.t", deadLettersKey, "true")
				s.SetTopicConfig("dlq.t", validationKey, "true")
				sendDeadLettersTo(s, "dlq.t")
				valid := valueFor(s, "dlq.t", 1)
				s.Write("t", "invalid", valid)
				s.ResetShares("workers", "t", 0)
				wantRejected(s, "t", 2)
				s.Want("dead letters", s.Committed("dlq.t"), valid)
				s.WantProblem("is invalid for topic dlq.t")
				s.SetTopicConfig("dlq.t", validationKey, "false")
				time.Sleep(time.Minute)
				s.Want("dead letters", s.Committed("dlq.t"), valid+" invalid")
				s.Want("dropped", droppedLetters(s), 0.0)
			})
		})
	}
}

func TestValidationAfterUndelete(t *testing.T) {
	withFeatures(t, 1, harness.RegistryListener, func(s *harness.Site) {
		s.Create("t", 1, validationKey+"=true")
		valid := valueFor(s, "t", 1)
		s.Drop("t")
		wantError(s.TestCluster, s.TryUndelete("t", uuid.Zero, topic.Schemas), topic.Schemas)
		s.Undelete("t", "")
		wantError(s.TestCluster, tryWrite(s, "t", "invalid"), "INVALID_RECORD")
		s.Write("t", valid)

		s.Drop("t")
		s.Undelete("t", "other")
		wantError(s.TestCluster, tryWrite(s, "other", valid), "INVALID_RECORD") // the subject follows the name
		s.Want("value for the new subject", valueFor(s, "other", 1), valid)
		s.Write("other", valid)
		s.Want("records", s.Committed("other"), valid+" "+valid)
	})
}

// A mirror copies neither the config nor checks the records. The config can be set on the copy, for the time after the promotion.
func TestValidationOfMirroredTopic(t *testing.T) {
	withFeatures(t, 1, harness.RegistryListener, func(target *harness.Site) {
		source := secondSite(target, harness.RegistryListener)
		source.Create("t", 1, validationKey+"=true")
		valid := valueFor(source, "t", 1)
		target.MirrorFrom(source, nil)
		target.AwaitCaughtUp()
		target.Want("the copy's config", target.TopicConfig("t", validationKey), "false")
		target.SetTopicConfig("t", validationKey, "true")
		source.SetTopicConfig("t", validationKey, "false")
		source.Write("t", "unchecked")
		time.Sleep(time.Minute) // configs are copied again
		target.Mirror(mirroring.Promote)
		wantError(target.TestCluster, tryWrite(target, "t", "invalid"), "INVALID_RECORD")
		target.Write("t", valid)
		target.Want("records", target.Committed("t"), "unchecked "+valid)
	})
}

func TestValidationOfRestoredTopic(t *testing.T) {
	withFeatures(t, 1, harness.RegistryListener, func(s *harness.Site) {
		s.Create("t", 1)
		s.Write("t", "unchecked")
		s.SetTopicConfig("t", validationKey, "true")
		valid, backups := valueFor(s, "t", 1), s.NewRepository()
		s.BackUp(backups)
		mustRestoreAs(s, backups, "t", ".old")
		wantError(s.TestCluster, tryWrite(s, "t.old", valid), "INVALID_RECORD") // the subject follows the name
		s.Write("t.old", valueFor(s, "t.old", 1))
		s.Want("records", s.Committed("t.old"), "unchecked "+valid)
		_, err := restoreAs(s, backups, topic.Schemas, "")
		wantError(s.TestCluster, err, "internal topic cannot be restored")
	})
}

// Compaction removes a record that was released, and one that was never delivered.
func TestShareGroupOnCompactedTopic(t *testing.T) {
	withFeatures(t, 1, "", func(s *harness.Site) {
		s.Create("t", 1, compactedSoon...)
		s.Write("t", "a=1")
		s.ResetShares("workers", "t", 0)
		s.Must(records.ConsumeShare(s.Context(), records.ShareOptions{
			Brokers: admin.Brokers{Addresses: s.Addresses(), Dial: s.Dial}, Group: "workers", Topics: []string{"t"}, Ack: records.Release, Count: 1,
		}, func(*kgo.Record) error { return nil }))
		s.Write("t", "b=1", "c=1", "a=2", "c=2")
		awaitCompacted(s, "t", "b=1 a=2 c=2")
		delivered := slices.DeleteFunc(s.WorkOn("t", "workers", records.Accept), func(value string) bool { return value == "" })
		s.Want("delivered", delivered, "[b=1 a=2 c=2]")
		s.Want("lag", shareLag(s, "workers"), 0)
	})
}

func shareLag(s *harness.Site, group string) int64 {
	req := &kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: group}}}
	return harness.Request[*kmsg.DescribeShareGroupOffsetsResponse](s.TestCluster, 1, 9092, 1, req).Groups[0].Topics[0].Partitions[0].Lag
}

// A deleted dead letter topic counts as missing until it is undeleted.
func TestUndeleteOfDeadLetterTopic(t *testing.T) {
	withFeatures(t, 1, "", func(s *harness.Site) {
		s.Create("t", 1)
		s.Create("dlq.t", 1, deadLettersKey+"=true")
		sendDeadLettersTo(s, "dlq.t")
		s.ResetShares("workers", "t", 0)
		reject := func(value string) {
			s.Write("t", value)
			wantRejected(s, "t", 1)
		}
		reject("before")
		s.Drop("dlq.t")
		reject("meanwhile")
		s.Undelete("dlq.t", "")
		reject("after")
		s.Want("dead letters", s.Committed("dlq.t"), "before meanwhile after")
		s.Want("dropped", droppedLetters(s), 0.0)
	})
}

// No member of the group is left, so only the stored state tells each new leader about the letters.
func TestDeadLettersOutliveTheirLeader(t *testing.T) {
	withFeatures(t, 3, "", func(s *harness.Site) {
		const blocked = "gregor topics create dlq.t"
		s.CreateForShares("t", 2, 1)
		sendDeadLettersTo(s, "dlq.t")
		s.ResetShares("workers", "t", 0)
		s.Write("t", "a", "b")
		wantRejected(s, "t", 2)
		s.WantProblem(blocked)
		s.Stop(2)
		time.Sleep(time.Minute)
		s.WantProblem(blocked)
		s.Stop(1)
		s.Start(1)
		s.Start(2)
		time.Sleep(time.Minute)
		s.Create("dlq.t", 1, deadLettersKey+"=true")
		time.Sleep(time.Minute)
		s.Want("dead letters", s.Committed("dlq.t"), "a b")
		s.WantHealth(1, true, "")
		wantRejected(s, "t", 0)
	})
}

// A reset forgets the letters, as it forgets all other acknowledgements.
func TestResetEndsBlockedDeadLetters(t *testing.T) {
	withFeatures(t, 1, "", func(s *harness.Site) {
		s.Create("t", 1)
		sendDeadLettersTo(s, "dlq.t")
		s.ResetShares("workers", "t", 0)
		s.Write("t", "a")
		wantRejected(s, "t", 1)
		s.WantProblem("1 dead letter waiting")
		s.ResetShares("workers", "t", 1)
		time.Sleep(time.Minute)
		s.Want("pending", s.Metric(1, `gregor_share_dead_letters_pending{group="workers"}`), 0.0)
	})
}

// The topic is deleted while the dead letter of one of its records waits for a leader.
func TestUndeleteKeepsPendingDeadLetters(t *testing.T) {
	withFeatures(t, 3, "", func(s *harness.Site) {
		s.CreateForShares("t", 1)
		s.CreateForShares("dlq.t", 3)
		s.SetTopicConfig("dlq.t", deadLettersKey, "true")
		sendDeadLettersTo(s, "dlq.t")
		s.ResetShares("workers", "t", 0)
		s.Write("t", "a")
		s.Stop(3)
		wantRejected(s, "t", 1)
		s.Drop("t")
		s.Start(3)
		time.Sleep(30 * time.Second)
		s.Undelete("t", "")
		wantRejected(s, "t", 0)
		s.Want("dead letters", s.Committed("dlq.t"), "a")
	})
}

// A copy takes no dead letters before its promotion, although the config that admits them is copied.
func TestMirroredDeadLetterTopic(t *testing.T) {
	withFeatures(t, 1, "", func(target *harness.Site) {
		source := secondSite(target, "")
		source.Create("t", 1)
		source.Create("dlq.t", 1, deadLettersKey+"=true")
		source.Write("t", "before")
		target.MirrorFrom(source, nil)
		target.AwaitCaughtUp()
		target.Want("the copy's config", target.TopicConfig("dlq.t", deadLettersKey), "true")
		sendDeadLettersTo(target, "dlq.t")
		target.ResetShares("workers", "t", 0)
		wantRejected(target, "t", 1)
		target.WantProblem("1 dead letter waiting")
		target.WantCopyOf(source, "dlq.t")

		target.Mirror(mirroring.Promote)
		target.Write("t", "after")
		wantRejected(target, "t", 1)
		target.Want("dead letters", target.Committed("dlq.t"), "before after")
	})
}

func TestRestoreOfShareGroup(t *testing.T) {
	withFeatures(t, 1, "", func(s *harness.Site) {
		s.Create("t", 1)
		s.ResetShares("workers", "t", 0)
		s.Write("t", "a")
		s.Want("before the backup", s.AcceptInGroup("workers", "t"), "a")
		s.Write("t", "b")
		backups := s.NewRepository()
		s.BackUp(backups)
		s.Want("groups", mustRestoreAs(s, backups, "t", ".old").Groups, "[workers]")
		s.Want("from the restored topic", s.AcceptInGroup("workers", "t.old"), "b")
		s.Want("from the live topic", s.AcceptInGroup("workers", "t"), "b")
	})
}

func TestCompactionContinuesAfterUndelete(t *testing.T) {
	withFeatures(t, 1, "", func(s *harness.Site) {
		s.Create("t", 1, compactedSoon...)
		s.Write("t", "a=1", "b=1", "c=1", "a=2")
		awaitCompacted(s, "t", "b=1 c=1 a=2")
		s.Write("t", "b=")
		s.Drop("t")
		s.Create("t", 1, compactedSoon...) // the cleaner's checkpoint is by name
		s.Undelete("t", "other")
		s.Write("t", "x=1", "x=2")
		awaitCompacted(s, "other", "c=1 a=2")
		awaitCompacted(s, "t", "x=2")
	})
}

func TestMirrorAndUndelete(t *testing.T) {
	withFeatures(t, 1, "", func(target *harness.Site) {
		source := secondSite(target, "")
		source.Create("t", 1)
		source.Write("t", "a")
		target.MirrorFrom(source, nil)
		target.AwaitCaughtUp()
		source.Drop("t")
		target.AwaitFailure("has deleted the topic")
		source.Undelete("t", "")
		source.Write("t", "b")
		target.AwaitCaughtUp() // without a recovery
		target.WantCopyOf(source, "t")

		source.Drop("t")
		source.Undelete("t", "other")
		target.AwaitFailure("has deleted the topic")
		time.Sleep(time.Minute) // until a conflict counts
		target.WantProblem("the local topic t has the same topic ID")
		target.Drop("t")
		target.Want("deleted topics", deletedTopics(target), "[]") // a copy has no grace period
		target.AwaitCaughtUp()
		target.WantCopyOf(source, "other")

		target.Mirror(mirroring.Promote)
		target.Write("other", "c")
		target.Drop("other")
		target.Undelete("other", "")
		target.Write("other", "d")
		target.Want("records", target.Committed("other"), "a b c d")
	})
}

func TestMirrorAndTieredStorage(t *testing.T) {
	withFeatures(t, 1, ownTier+"target", func(target *harness.Site) {
		source := secondSite(target, ownTier+"source")
		source.Create("t", 1, tieredSoon...)
		source.Write("t", "a", "b")
		awaitOnlyRemote(source, "t")
		target.MirrorFrom(source, nil)
		target.AwaitCaughtUp()
		target.Want("copied from the tier", target.Committed("t"), "a b")
		target.WantCode("tiering a copy", target.AlterConfig(1, 9092, kmsg.ConfigResourceTypeTopic, "t", "remote.storage.enable", "true"), kerr.InvalidConfig)

		target.Mirror(mirroring.Promote)
		target.SetTopicConfig("t", "remote.storage.enable", "true")
		target.SetTopicConfig("t", "local.retention.bytes", "0")
		target.Write("t", "c")
		awaitOnlyRemote(target, "t")
		target.Restart(target.Kill)
		target.Want("from the target's tier", target.Committed("t"), "a b c")

		failback := &mirroring.Definition{Bootstrap: target.Addresses(), Topics: ".*", Failback: true}
		source.WantOne(source.TryMirror(mirroring.Request{Action: mirroring.Create, Definition: failback}).Plan.Problems, "uses tiered storage")
	})
}

// The backups begin while a transaction is open in the copy, and continue after the failover that aborts it.
func TestBackupOfMirroredTopic(t *testing.T) {
	withFeatures(t, 1, "", func(target *harness.Site) {
		source, backups := secondSite(target, ""), target.NewRepository()
		source.Create("t", 1)
		source.Transact("x", "t", new(kgo.TryAbort), "aborted")
		source.Transact("x", "t", new(kgo.TryCommit), "a")
		source.Transact("x", "t", nil, "open")
		target.MirrorFrom(source, nil)
		target.AwaitCaughtUp()
		first := target.BackUp(backups)
		_, err := restoreAs(target, backups, "t", "")
		wantError(target.TestCluster, err, "belongs to mirror m")
		mustRestoreAs(target, backups, "t", ".1")
		target.Write("t.1", "new")
		target.Want("restored from the copy", target.Committed("t.1"), "a new")
		target.Drop("t.1")

		target.Mirror(mirroring.Failover)
		target.Write("t", "b")
		second := target.BackUp(backups)
		target.Want("bytes of the second backup", second.Written, second.Bytes-first.Bytes)
		mustRestoreAs(target, backups, "t", ".2")
		target.Want("restored after the failover", target.Committed("t.2"), "a b")
	})
}

func TestBackupOfTieredTopic(t *testing.T) {
	withFeatures(t, 1, ownTier+"a", func(s *harness.Site) {
		s.Create("t", 1, tieredSoon...)
		s.Transact("x", "t", new(kgo.TryAbort), "aborted")
		s.Write("t", "a")
		awaitOnlyRemote(s, "t")
		backups := s.NewRepository()
		s.BackUp(backups)
		s.WantOne(mustRestoreAs(s, backups, "t", ".old").Warnings, "set remote.storage.enable=true")
		s.SetTopicConfig("t.old", "remote.storage.enable", "true")
		s.SetTopicConfig("t.old", "local.retention.bytes", "0")
		s.Write("t.old", "b")
		awaitOnlyRemote(s, "t.old")
		s.Want("records", s.Committed("t.old"), "a b")
	})
}

func TestBackupAndUndelete(t *testing.T) {
	withFeatures(t, 1, "", func(s *harness.Site) {
		s.Create("t", 1)
		s.Write("t", "a")
		backups := s.NewRepository()
		s.BackUp(backups)
		s.Write("t", "b")
		s.Drop("t")
		mustRestoreAs(s, backups, "t", "") // it gets another topic ID, so the deleted topic stays
		s.Write("t", "x")
		s.Undelete("t", "other")
		s.BackUp(backups)
		mustRestoreAs(s, backups, "t", ".2")
		mustRestoreAs(s, backups, "other", ".2")
		s.Want("records", []string{s.Committed("t.2"), s.Committed("other.2")}, []string{"a x", "a b"})

		s.Drop("other")
		s.WantOne(s.BackUp(backups).Warnings, "other")
	})
}

// A new broker replaces an absent one, and then leads all partitions.
func TestSelfRepairKeepsTheStateOfFeatures(t *testing.T) {
	withFeatures(t, 3, quickRepair+harness.RegistryListener+ownTier+"a", func(s *harness.Site) {
		s.Create("t", 1)
		s.Create("table", 1, compactedSoon...)
		s.Create("tiered", 1, tieredSoon...)
		valueFor(s, "first", 1)
		s.ResetShares("workers", "t", 0)
		s.Write("t", "accepted")
		s.Want("delivered", s.AcceptInGroup("workers", "t"), "accepted")
		s.Write("table", "a=1", "b=1")
		s.Write("tiered", "remote")
		awaitOnlyRemote(s, "tiered")
		backups := s.NewRepository()
		s.BackUp(backups)
		s.Transact("aborter", "t", new(kgo.TryAbort), "aborted")
		open := s.Transact("x", "t", nil, "open")

		s.Kill(3)
		s.AddBroker()
		s.Nodes = []int{1, 2, 4}
		s.Write("table", "a=")
		for _, name := range append([]string{"t", "table", "tiered"}, stateTopics...) {
			awaitReplicasOf(s, name, 1, 2, 4)
			s.LeadWith(name, 4)
		}
		s.Must(open.EndTransaction(s.Context(), kgo.TryCommit))
		s.Want("records", s.Committed("t"), "accepted open")
		s.Want("delivered", s.AcceptInGroup("workers", "t"), "aborted open") // the group reads uncommitted records
		s.Want("remote records", s.Committed("tiered"), "remote")
		awaitCompacted(s, "table", "b=1")
		(&harness.RegistryCluster{TestCluster: s.TestCluster}).Register(4, 2, 2)
		s.BackUp(backups)
		mustRestoreAs(s, backups, "t", ".old")
		s.Want("restored records", s.Committed("t.old"), "accepted open")
	})
}

func TestSelfRepairDuringARestore(t *testing.T) {
	withFeatures(t, 3, quickRepair, func(s *harness.Site) {
		s.Create("t", 1)
		s.Write("t", "a", "b", "c")
		b := s.StoreTopics(func(m *archive.Manifest) { m.Topics[0].Partitions[0].Replicas = []int32{11, 12, 13} }, "t")
		b.Restore.Suffix = ".old"
		putBack := b.HideObjects(s, "t")
		s.WantRestoreError(b, "data/t.topic/0/")

		s.Kill(3)
		s.AddBroker()
		s.Nodes = []int{1, 2, 4}
		awaitReplicasOf(s, "t.old", 1, 2, 4)
		s.LeadWith("t.old", 4)
		putBack()
		result, err := s.RestoreTopics(b)
		s.Must(err)
		s.Want("resumed", result.Topics[0].Resumed, true)
		s.Want("restored records", s.Committed("t.old"), "a b c")
	})
}

func TestSelfRepairOfMirroredTopic(t *testing.T) {
	for _, promote := range []string{"during the move", "after the move"} {
		t.Run("promoted "+promote, func(t *testing.T) {
			withFeatures(t, 3, quickRepair+harness.StuckRepair+" replica.fetch.max.bytes=100 default.replication.factor=2", func(target *harness.Site) {
				source := secondSite(target, "")
				source.Create("t", 1)
				source.Write("t", "a", "b", "c")
				source.Transact("x", "t", new(kgo.TryAbort), "aborted")
				target.MirrorFrom(source, nil)
				target.AwaitCaughtUp()
				target.Must(target.Reassign(1, "t", []int32{3, 1}))
				awaitReplicasOf(target, "t", 1, 3)
				target.Kill(3)
				target.Nodes = []int{1, 2}
				target.Await(time.Minute, func() error {
					if len(target.FirstPartition(1, "t").Replicas) < 3 {
						return errors.New("no move has started")
					}
					return nil
				})
				source.Write("t", "d")
				time.Sleep(40 * time.Second) // configs are copied again
				target.Want("throttle", target.TopicConfig("t", "follower.replication.throttled.replicas"), "0:2")
				if promote == "during the move" {
					target.Mirror(mirroring.Promote)
				}
				target.SetConfig(kmsg.ConfigResourceTypeBroker, "", "gregor.self.repair.bytes.per.second", "0")
				awaitReplicasOf(target, "t", 1, 2)
				target.LeadWith("t", 2)
				if promote == "after the move" {
					target.AwaitCaughtUp()
					target.Mirror(mirroring.Promote)
				}
				target.WantCopyOf(source, "t")
				target.Write("t", "e")
				target.Want("throttle", target.TopicConfig("t", "follower.replication.throttled.replicas"), "")
			})
		})
	}
}

// The move must not come back as an operator's reassignment, which would stop self-repair and keep its throttle forever.
func TestUndeleteDuringSelfRepair(t *testing.T) {
	for _, wait := range []time.Duration{0, time.Minute} {
		t.Run(fmt.Sprint("after ", wait), func(t *testing.T) {
			harness.WithRepair(t, 1, 4, harness.StuckRepair+harness.WithGrace, func(c *harness.RepairCluster) {
				s := &harness.Site{TestCluster: c.TestCluster, Nodes: []int{1}}
				c.Fill([]int32{1, 2})
				c.Kill(2)
				c.AwaitMoves()
				_, err := c.Admin.DeleteTopics(c.Context(), "t")
				c.Must(err)
				time.Sleep(wait)
				s.Undelete("t", "")
				time.Sleep(5 * time.Second)
				target := c.AwaitMoves().Moves[0].To
				c.Kill(int(target))
				c.Set("bytes.per.second", "0")
				c.AwaitReplicas(fmt.Sprint([][]int32{{1, 7 - target}}))
				c.Want("throttles and cancellations", []any{c.Throttles(), c.Status().Cancelled}, "[[] []]")
				c.Want("log end offset of the new replica", c.LogEnd("t", 7-target), 10)

				c.Start(2, int(target))
				time.Sleep(5 * time.Minute)
				c.WantHealth(1, true, "")
			})
		})
	}
}

// denying runs a step while an ACL such as "Read Topic t" denies something to the test's clients.
func denying(s *harness.Site, acl string, step func()) {
	s.Helper()
	s.ChangeACLs(true, "Deny ANONYMOUS "+acl)
	step()
	s.ChangeACLs(false, "Deny ANONYMOUS "+acl)
}

func TestUndeletePermissions(t *testing.T) {
	withFeatures(t, 1, harness.WithSuperUser, func(s *harness.Site) {
		s.Create("t", 1)
		s.Drop("t")
		id := deletedTopics(s)[0].ID
		s.ChangeACLs(true, "Allow ANONYMOUS Alter Cluster kafka-cluster", "Allow ANONYMOUS All Topic *")
		s.RestartWith(allFeatures + harness.WithACLs)
		denying(s, "Describe Topic t", func() { s.Want("deleted topics", deletedTopics(s), "[]") })
		for _, acl := range []string{"Delete Topic t", "Read Topic t", "Create Topic other", "Write Topic other"} {
			denying(s, acl, func() { wantError(s.TestCluster, s.TryUndelete("t", id, "other"), "AUTHORIZATION_FAILED") })
		}
		denying(s, "Delete Topic t", func() {
			wantError(s.TestCluster, s.Command(func(c *admin.Client) error { return c.PurgeDeletedTopic(s.Context(), "t", id) }), "AUTHORIZATION_FAILED")
		})
		denying(s, "Read Topic t", func() { s.Undelete("t", "") })
	})
}

func TestSelfRepairAndRestorePermissions(t *testing.T) {
	const settings = oneVoter + quickRepair
	withFeatures(t, 1, settings+harness.WithSuperUser, func(s *harness.Site) {
		s.Create("t", 1)
		backups := s.NewRepository()
		s.BackUp(backups)
		s.ChangeACLs(true, "Allow ANONYMOUS All Topic *", "Allow ANONYMOUS ClusterAction Cluster kafka-cluster") // the node is anonymous too
		allowed := func() (list []bool) {
			c := s.Operator(1)
			defer c.Close()
			_, status := c.RepairStatus(s.Context())
			_, cancel := c.CancelRepair(s.Context())
			_, resume := c.ResumeRepair(s.Context())
			_, restore := restoreAs(s, backups, "t", ".old")
			for _, err := range []error{status, cancel, resume, restore} {
				if err != nil {
					wantError(s.TestCluster, err, "AUTHORIZATION_FAILED")
				}
				list = append(list, err == nil)
			}
			return list
		}
		for _, step := range [][2]string{{"Create", "[false false false false]"}, {"Describe", "[true false false false]"}, {"Alter", "[true true true true]"}} {
			s.ChangeACLs(true, "Allow ANONYMOUS "+step[0]+" Cluster kafka-cluster")
			s.RestartWith(allFeatures + settings + harness.WithACLs)
			s.Want("status, cancel, resume and restore with "+step[0], allowed(), step[1])
			s.RestartWith(allFeatures + settings + harness.WithSuperUser)
		}
	})
}

func TestFeaturesWithKafkaBroker(t *testing.T) {
	withFeatures(t, 1, harness.RegistryListener+oneVoter, func(s *harness.Site) {
		source, backups := secondSite(s, ""), s.NewRepository()
		source.Create("copy", 1)
		for _, name := range []string{"t", "earlier", "later"} {
			s.Create(name, 1)
		}
		s.Create("validated", 1, validationKey+"=true")
		s.Drop("earlier")
		s.MirrorFrom(source, func(d *mirroring.Definition) { d.Topics = "copy" })
		s.AwaitCaughtUp()
		s.WantCode("registration with a mirrored topic", registerKafkaBroker(s), kerr.UnsupportedVersion)
		s.Mirror(mirroring.Promote)
		s.Mirror(mirroring.Delete)
		s.BackUp(backups)
		s.WantCode("registration", registerKafkaBroker(s), nil)

		const reason = "broker 7 runs Apache Kafka"
		create := s.TryMirror(mirroring.Request{Action: mirroring.Create, Definition: &mirroring.Definition{Bootstrap: source.Addresses(), Topics: "x"}, Execute: true})
		s.WantOne([]string{fmt.Sprint(create.Error, create.Plan)}, reason)
		_, err := restoreAs(s, backups, "t", ".old")
		wantError(s.TestCluster, err, reason)
		s.Drop("later")
		s.Want("topics with a grace period", len(deletedTopics(s)), 1)
		wantError(s.TestCluster, s.TryUndelete("earlier", uuid.Zero, ""), "broker 7 does not keep deleted topics")
		s.WantCode("validation", s.AlterConfig(1, 9092, kmsg.ConfigResourceTypeTopic, "t", validationKey, "true"), kerr.InvalidConfig)
		s.Must(s.Reassign(1, "validated", []int32{1, 7}))
		time.Sleep(2 * time.Second)
		s.WantProblem("broker 7 does not validate records")
	})
}
