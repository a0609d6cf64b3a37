package clustertest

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
	"github.com/gregor-kafka/gregor/internal/topic"
	"github.com/gregor-kafka/gregor/internal/uuid"
)

// The tests in this file use two features on the same topic. See docs/internals/feature-pairs.md.

func TestValidationInTransactions(t *testing.T) {
	withFeatures(t, 1, registryListener, func(s *site) {
		s.create("t", 1, validationKey+"=true")
		valid := s.valueFor("t", 1)
		producer := s.transact("x", "t", nil, valid)
		s.wantError(writeWith(s.Context(), producer, "t", "invalid"), "INVALID_RECORD")
		s.Must(producer.EndTransaction(s.Context(), kgo.TryAbort))
		s.transact("x", "t", new(kgo.TryCommit), valid+"2")
		s.want("records", s.committed("t"), valid+"2")
	})
}

func TestValidationAdmitsTombstones(t *testing.T) {
	withFeatures(t, 1, registryListener, func(s *site) {
		s.create("t", 1, append([]string{validationKey + "=true"}, compactedSoon...)...)
		valid := s.valueFor("t", 1)
		for _, key := range []string{"kept", "deleted"} {
			s.Must(s.kafka().ProduceSync(s.Context(), &kgo.Record{Topic: "t", Key: []byte(key), Value: []byte(valid)}).FirstErr())
		}
		s.wantError(s.tryWrite("t", "kept=invalid"), "INVALID_RECORD")
		s.write("t", "deleted=")
		s.awaitCompacted("t", valid)
	})
}

func TestValidationOfTieredTopic(t *testing.T) {
	withFeatures(t, 1, registryListener+ownTier+"a", func(s *site) {
		s.create("t", 1, append([]string{validationKey + "=true"}, tieredSoon...)...)
		valid := s.valueFor("t", 1)
		s.write("t", valid)
		s.awaitOnlyRemote("t")
		s.wantError(s.tryWrite("t", "invalid"), "INVALID_RECORD")
		s.want("records", s.committed("t"), valid)
	})
}

// The result must not depend on which broker leads the dead letter topic.
func TestValidationOfDeadLetters(t *testing.T) {
	for name, leader := range map[string]int32{"same broker": 1, "other broker": 2} {
		t.Run(name, func(t *testing.T) {
			withFeatures(t, 2, registryListener, func(s *site) {
				s.createForShares("t", 1)
				s.createForShares("dlq.t", leader)
				s.setTopicConfig("dlq.t", deadLettersKey, "true")
				s.setTopicConfig("dlq.t", validationKey, "true")
				s.sendDeadLettersTo("dlq.t")
				valid := s.valueFor("dlq.t", 1)
				s.write("t", "invalid", valid)
				s.resetShares("workers", "t", 0)
				s.wantRejected("t", 2)
				s.want("dead letters", s.committed("dlq.t"), valid)
				s.want("dropped", s.droppedLetters(), 1.0)
			})
		})
	}
}

func TestValidationAfterUndelete(t *testing.T) {
	withFeatures(t, 1, registryListener, func(s *site) {
		s.create("t", 1, validationKey+"=true")
		valid := s.valueFor("t", 1)
		s.drop("t")
		s.wantError(s.tryUndelete("t", uuid.Zero, topic.Schemas), topic.Schemas)
		s.undelete("t", "")
		s.wantError(s.tryWrite("t", "invalid"), "INVALID_RECORD")
		s.write("t", valid)

		s.drop("t")
		s.undelete("t", "other")
		s.wantError(s.tryWrite("other", valid), "INVALID_RECORD") // the subject follows the name
		s.want("value for the new subject", s.valueFor("other", 1), valid)
		s.write("other", valid)
		s.want("records", s.committed("other"), valid+" "+valid)
	})
}

// A mirror copies neither the config nor checks the records. The config can be set on the copy, for the time after the promotion.
func TestValidationOfMirroredTopic(t *testing.T) {
	withFeatures(t, 1, registryListener, func(target *site) {
		source := target.secondSite(registryListener)
		source.create("t", 1, validationKey+"=true")
		valid := source.valueFor("t", 1)
		target.mirrorFrom(source, nil)
		target.awaitCaughtUp()
		target.want("the copy's config", target.topicConfig("t", validationKey), "false")
		target.setTopicConfig("t", validationKey, "true")
		source.setTopicConfig("t", validationKey, "false")
		source.write("t", "unchecked")
		time.Sleep(time.Minute) // configs are copied again
		target.mirror(mirroring.Promote)
		target.wantError(target.tryWrite("t", "invalid"), "INVALID_RECORD")
		target.write("t", valid)
		target.want("records", target.committed("t"), "unchecked "+valid)
	})
}

func TestValidationOfRestoredTopic(t *testing.T) {
	withFeatures(t, 1, registryListener, func(s *site) {
		s.create("t", 1)
		s.write("t", "unchecked")
		s.setTopicConfig("t", validationKey, "true")
		valid, backups := s.valueFor("t", 1), s.newRepository()
		s.backUp(backups)
		s.mustRestoreAs(backups, "t", ".old")
		s.wantError(s.tryWrite("t.old", valid), "INVALID_RECORD") // the subject follows the name
		s.write("t.old", s.valueFor("t.old", 1))
		s.want("records", s.committed("t.old"), "unchecked "+valid)
		_, err := s.restoreAs(backups, topic.Schemas, "")
		s.wantError(err, "internal topic cannot be restored")
	})
}

// Compaction removes a record that was released, and one that was never delivered.
func TestShareGroupOnCompactedTopic(t *testing.T) {
	withFeatures(t, 1, "", func(s *site) {
		s.create("t", 1, compactedSoon...)
		s.write("t", "a=1")
		s.resetShares("workers", "t", 0)
		s.Must(records.ConsumeShare(s.Context(), records.ShareOptions{
			Brokers: admin.Brokers{Addresses: s.addresses(), Dial: s.Dial}, Group: "workers", Topics: []string{"t"}, Ack: records.Release, Count: 1,
		}, func(*kgo.Record) error { return nil }))
		s.write("t", "b=1", "c=1", "a=2", "c=2")
		s.awaitCompacted("t", "b=1 a=2 c=2")
		delivered := slices.DeleteFunc(s.workOn("t", "workers", records.Accept), func(value string) bool { return value == "" })
		s.want("delivered", delivered, "[b=1 a=2 c=2]")
		s.want("lag", s.shareLag("workers"), 0)
	})
}

func (s *site) shareLag(group string) int64 {
	req := &kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: group}}}
	return request[*kmsg.DescribeShareGroupOffsetsResponse](s.testCluster, 1, 9092, 1, req).Groups[0].Topics[0].Partitions[0].Lag
}

// A deleted dead letter topic counts as missing until it is undeleted.
func TestUndeleteOfDeadLetterTopic(t *testing.T) {
	withFeatures(t, 1, "", func(s *site) {
		s.create("t", 1)
		s.create("dlq.t", 1, deadLettersKey+"=true")
		s.sendDeadLettersTo("dlq.t")
		s.resetShares("workers", "t", 0)
		reject := func(value string) {
			s.write("t", value)
			s.wantRejected("t", 1)
		}
		reject("before")
		s.drop("dlq.t")
		reject("meanwhile")
		s.undelete("dlq.t", "")
		reject("after")
		s.want("dead letters", s.committed("dlq.t"), "before after")
		s.want("dropped", s.droppedLetters(), 1.0)
	})
}

// The topic is deleted while the dead letter of one of its records waits for a leader.
func TestUndeleteKeepsPendingDeadLetters(t *testing.T) {
	withFeatures(t, 3, "", func(s *site) {
		s.createForShares("t", 1)
		s.createForShares("dlq.t", 3)
		s.setTopicConfig("dlq.t", deadLettersKey, "true")
		s.sendDeadLettersTo("dlq.t")
		s.resetShares("workers", "t", 0)
		s.write("t", "a")
		s.Stop(3)
		s.wantRejected("t", 1)
		s.drop("t")
		s.Start(3)
		time.Sleep(30 * time.Second)
		s.undelete("t", "")
		s.wantRejected("t", 0)
		s.want("dead letters", s.committed("dlq.t"), "a")
	})
}

// A copy takes no dead letters before its promotion, and the config that admits them is not copied.
func TestMirroredDeadLetterTopic(t *testing.T) {
	withFeatures(t, 1, "", func(target *site) {
		source := target.secondSite("")
		source.create("t", 1)
		source.create("dlq.t", 1, deadLettersKey+"=true")
		source.write("t", "before")
		target.mirrorFrom(source, nil)
		target.awaitCaughtUp()
		target.want("the copy's config", target.topicConfig("dlq.t", deadLettersKey), "false")
		target.setTopicConfig("dlq.t", deadLettersKey, "true")
		target.sendDeadLettersTo("dlq.t")
		target.resetShares("workers", "t", 0)
		target.wantRejected("t", 1)
		target.want("dropped", target.droppedLetters(), 1.0)
		target.wantCopyOf(source, "dlq.t")

		target.mirror(mirroring.Promote)
		target.write("t", "after")
		target.wantRejected("t", 1)
		target.want("dead letters", target.committed("dlq.t"), "after")
	})
}

func TestRestoreOfShareGroup(t *testing.T) {
	withFeatures(t, 1, "", func(s *site) {
		s.create("t", 1)
		s.resetShares("workers", "t", 0)
		s.write("t", "a")
		s.want("before the backup", s.acceptInGroup("workers", "t"), "a")
		s.write("t", "b")
		backups := s.newRepository()
		s.backUp(backups)
		s.want("groups", s.mustRestoreAs(backups, "t", ".old").Groups, "[workers]")
		s.want("from the restored topic", s.acceptInGroup("workers", "t.old"), "b")
		s.want("from the live topic", s.acceptInGroup("workers", "t"), "b")
	})
}

func TestCompactionContinuesAfterUndelete(t *testing.T) {
	withFeatures(t, 1, "", func(s *site) {
		s.create("t", 1, compactedSoon...)
		s.write("t", "a=1", "b=1", "c=1", "a=2")
		s.awaitCompacted("t", "b=1 c=1 a=2")
		s.write("t", "b=")
		s.drop("t")
		s.create("t", 1, compactedSoon...) // the cleaner's checkpoint is by name
		s.undelete("t", "other")
		s.write("t", "x=1", "x=2")
		s.awaitCompacted("other", "c=1 a=2")
		s.awaitCompacted("t", "x=2")
	})
}

func TestMirrorAndUndelete(t *testing.T) {
	withFeatures(t, 1, "", func(target *site) {
		source := target.secondSite("")
		source.create("t", 1)
		source.write("t", "a")
		target.mirrorFrom(source, nil)
		target.awaitCaughtUp()
		source.drop("t")
		target.awaitFailure("has deleted the topic")
		source.undelete("t", "")
		source.write("t", "b")
		target.awaitCaughtUp() // without a recovery
		target.wantCopyOf(source, "t")

		source.drop("t")
		source.undelete("t", "other")
		target.awaitFailure("has deleted the topic")
		time.Sleep(time.Minute) // until a conflict counts
		target.wantProblem("the local topic t has the same topic ID")
		target.drop("t")
		target.want("deleted topics", target.deletedTopics(), "[]") // a copy has no grace period
		target.awaitCaughtUp()
		target.wantCopyOf(source, "other")

		target.mirror(mirroring.Promote)
		target.write("other", "c")
		target.drop("other")
		target.undelete("other", "")
		target.write("other", "d")
		target.want("records", target.committed("other"), "a b c d")
	})
}

func TestMirrorAndTieredStorage(t *testing.T) {
	withFeatures(t, 1, ownTier+"target", func(target *site) {
		source := target.secondSite(ownTier + "source")
		source.create("t", 1, tieredSoon...)
		source.write("t", "a", "b")
		source.awaitOnlyRemote("t")
		target.mirrorFrom(source, nil)
		target.awaitCaughtUp()
		target.want("copied from the tier", target.committed("t"), "a b")
		target.wantCode("tiering a copy", target.alterConfig(1, 9092, kmsg.ConfigResourceTypeTopic, "t", "remote.storage.enable", "true"), kerr.InvalidConfig)

		target.mirror(mirroring.Promote)
		target.setTopicConfig("t", "remote.storage.enable", "true")
		target.setTopicConfig("t", "local.retention.bytes", "0")
		target.write("t", "c")
		target.awaitOnlyRemote("t")
		target.restart(target.Kill)
		target.want("from the target's tier", target.committed("t"), "a b c")

		failback := &mirroring.Definition{Bootstrap: target.addresses(), Topics: ".*", Failback: true}
		source.wantOne(source.tryMirror(mirroring.Request{Action: mirroring.Create, Definition: failback}).Plan.Problems, "uses tiered storage")
	})
}

// The backups begin while a transaction is open in the copy, and continue after the failover that aborts it.
func TestBackupOfMirroredTopic(t *testing.T) {
	withFeatures(t, 1, "", func(target *site) {
		source, backups := target.secondSite(""), target.newRepository()
		source.create("t", 1)
		source.transact("x", "t", new(kgo.TryAbort), "aborted")
		source.transact("x", "t", new(kgo.TryCommit), "a")
		source.transact("x", "t", nil, "open")
		target.mirrorFrom(source, nil)
		target.awaitCaughtUp()
		first := target.backUp(backups)
		_, err := target.restoreAs(backups, "t", "")
		target.wantError(err, "belongs to mirror m")
		target.mustRestoreAs(backups, "t", ".1")
		target.write("t.1", "new")
		target.want("restored from the copy", target.committed("t.1"), "a new")
		target.drop("t.1")

		target.mirror(mirroring.Failover)
		target.write("t", "b")
		second := target.backUp(backups)
		target.want("bytes of the second backup", second.Written, second.Bytes-first.Bytes)
		target.mustRestoreAs(backups, "t", ".2")
		target.want("restored after the failover", target.committed("t.2"), "a b")
	})
}

func TestBackupOfTieredTopic(t *testing.T) {
	withFeatures(t, 1, ownTier+"a", func(s *site) {
		s.create("t", 1, tieredSoon...)
		s.transact("x", "t", new(kgo.TryAbort), "aborted")
		s.write("t", "a")
		s.awaitOnlyRemote("t")
		backups := s.newRepository()
		s.backUp(backups)
		s.wantOne(s.mustRestoreAs(backups, "t", ".old").Warnings, "set remote.storage.enable=true")
		s.setTopicConfig("t.old", "remote.storage.enable", "true")
		s.setTopicConfig("t.old", "local.retention.bytes", "0")
		s.write("t.old", "b")
		s.awaitOnlyRemote("t.old")
		s.want("records", s.committed("t.old"), "a b")
	})
}

func TestBackupAndUndelete(t *testing.T) {
	withFeatures(t, 1, "", func(s *site) {
		s.create("t", 1)
		s.write("t", "a")
		backups := s.newRepository()
		s.backUp(backups)
		s.write("t", "b")
		s.drop("t")
		s.mustRestoreAs(backups, "t", "") // it gets another topic ID, so the deleted topic stays
		s.write("t", "x")
		s.undelete("t", "other")
		s.backUp(backups)
		s.mustRestoreAs(backups, "t", ".2")
		s.mustRestoreAs(backups, "other", ".2")
		s.want("records", []string{s.committed("t.2"), s.committed("other.2")}, []string{"a x", "a b"})

		s.drop("other")
		s.wantOne(s.backUp(backups).Warnings, "other")
	})
}

// A new broker replaces an absent one, and then leads all partitions.
func TestSelfRepairKeepsTheStateOfFeatures(t *testing.T) {
	withFeatures(t, 3, quickRepair+registryListener+ownTier+"a", func(s *site) {
		s.create("t", 1)
		s.create("table", 1, compactedSoon...)
		s.create("tiered", 1, tieredSoon...)
		s.valueFor("first", 1)
		s.resetShares("workers", "t", 0)
		s.write("t", "accepted")
		s.want("delivered", s.acceptInGroup("workers", "t"), "accepted")
		s.write("table", "a=1", "b=1")
		s.write("tiered", "remote")
		s.awaitOnlyRemote("tiered")
		backups := s.newRepository()
		s.backUp(backups)
		s.transact("aborter", "t", new(kgo.TryAbort), "aborted")
		open := s.transact("x", "t", nil, "open")

		s.Kill(3)
		s.addBroker()
		s.nodes = []int{1, 2, 4}
		s.write("table", "a=")
		for _, name := range append([]string{"t", "table", "tiered"}, stateTopics...) {
			s.awaitReplicasOf(name, 1, 2, 4)
			s.leadWith(name, 4)
		}
		s.Must(open.EndTransaction(s.Context(), kgo.TryCommit))
		s.want("records", s.committed("t"), "accepted open")
		s.want("delivered", s.acceptInGroup("workers", "t"), "aborted open") // the group reads uncommitted records
		s.want("remote records", s.committed("tiered"), "remote")
		s.awaitCompacted("table", "b=1")
		(&registryCluster{testCluster: s.testCluster}).register(4, 2, 2)
		s.backUp(backups)
		s.mustRestoreAs(backups, "t", ".old")
		s.want("restored records", s.committed("t.old"), "accepted open")
	})
}

func TestSelfRepairDuringARestore(t *testing.T) {
	withFeatures(t, 3, quickRepair, func(s *site) {
		s.create("t", 1)
		s.write("t", "a", "b", "c")
		b := s.storeTopics(func(m *archive.Manifest) { m.Topics[0].Partitions[0].Replicas = []int32{11, 12, 13} }, "t")
		b.restore.Suffix = ".old"
		putBack := b.hideObjects(s, "t")
		s.wantRestoreError(b, "data/t.topic/0/")

		s.Kill(3)
		s.addBroker()
		s.nodes = []int{1, 2, 4}
		s.awaitReplicasOf("t.old", 1, 2, 4)
		s.leadWith("t.old", 4)
		putBack()
		result, err := s.restoreTopics(b)
		s.Must(err)
		s.want("resumed", result.Topics[0].Resumed, true)
		s.want("restored records", s.committed("t.old"), "a b c")
	})
}

func TestSelfRepairOfMirroredTopic(t *testing.T) {
	for _, promote := range []string{"during the move", "after the move"} {
		t.Run("promoted "+promote, func(t *testing.T) {
			withFeatures(t, 3, quickRepair+stuckRepair+" replica.fetch.max.bytes=100 default.replication.factor=2", func(target *site) {
				source := target.secondSite("")
				source.create("t", 1)
				source.write("t", "a", "b", "c")
				source.transact("x", "t", new(kgo.TryAbort), "aborted")
				target.mirrorFrom(source, nil)
				target.awaitCaughtUp()
				target.Must(target.reassign(1, "t", []int32{3, 1}))
				target.awaitReplicasOf("t", 1, 3)
				target.Kill(3)
				target.nodes = []int{1, 2}
				target.Await(time.Minute, func() error {
					if len(target.partition(1, "t").Replicas) < 3 {
						return errors.New("no move has started")
					}
					return nil
				})
				source.write("t", "d")
				time.Sleep(40 * time.Second) // configs are copied again
				target.want("throttle", target.topicConfig("t", "follower.replication.throttled.replicas"), "0:2")
				if promote == "during the move" {
					target.mirror(mirroring.Promote)
				}
				target.setConfig(kmsg.ConfigResourceTypeBroker, "", "gregor.self.repair.bytes.per.second", "0")
				target.awaitReplicasOf("t", 1, 2)
				target.leadWith("t", 2)
				if promote == "after the move" {
					target.awaitCaughtUp()
					target.mirror(mirroring.Promote)
				}
				target.wantCopyOf(source, "t")
				target.write("t", "e")
				target.want("throttle", target.topicConfig("t", "follower.replication.throttled.replicas"), "")
			})
		})
	}
}

// The move must not come back as an operator's reassignment, which would stop self-repair and keep its throttle forever.
func TestUndeleteDuringSelfRepair(t *testing.T) {
	for _, wait := range []time.Duration{0, time.Minute} {
		t.Run(fmt.Sprint("after ", wait), func(t *testing.T) {
			withRepair(t, 1, 4, stuckRepair+withGrace, func(c *repairCluster) {
				s := &site{c.testCluster, []int{1}}
				c.fill([]int32{1, 2})
				c.Kill(2)
				c.awaitMoves()
				_, err := c.admin.DeleteTopics(c.Context(), "t")
				c.Must(err)
				time.Sleep(wait)
				s.undelete("t", "")
				time.Sleep(5 * time.Second)
				target := c.awaitMoves().Moves[0].To
				c.Kill(int(target))
				c.set("bytes.per.second", "0")
				c.awaitReplicas(fmt.Sprint([][]int32{{1, 7 - target}}))
				c.want("throttles and cancellations", []any{c.throttles(), c.status().Cancelled}, "[[] []]")
				c.want("log end offset of the new replica", c.logEnd("t", 7-target), 10)

				c.Start(2, int(target))
				time.Sleep(5 * time.Minute)
				c.wantHealth(1, true, "")
			})
		})
	}
}

// denying runs a step while an ACL such as "Read Topic t" denies something to the test's clients.
func (s *site) denying(acl string, step func()) {
	s.Helper()
	s.changeACLs(true, "Deny ANONYMOUS "+acl)
	step()
	s.changeACLs(false, "Deny ANONYMOUS "+acl)
}

func TestUndeletePermissions(t *testing.T) {
	withFeatures(t, 1, withSuperUser, func(s *site) {
		s.create("t", 1)
		s.drop("t")
		id := s.deletedTopics()[0].ID
		s.changeACLs(true, "Allow ANONYMOUS Alter Cluster kafka-cluster", "Allow ANONYMOUS All Topic *")
		s.restartWith(allFeatures + withACLs)
		s.denying("Describe Topic t", func() { s.want("deleted topics", s.deletedTopics(), "[]") })
		for _, acl := range []string{"Delete Topic t", "Read Topic t", "Create Topic other"} {
			s.denying(acl, func() { s.wantError(s.tryUndelete("t", id, "other"), "AUTHORIZATION_FAILED") })
		}
		s.denying("Delete Topic t", func() {
			s.wantError(s.command(func(c *admin.Client) error { return c.PurgeDeletedTopic(s.Context(), "t", id) }), "AUTHORIZATION_FAILED")
		})
		s.denying("Read Topic t", func() { s.undelete("t", "") })
	})
}

func TestSelfRepairAndRestorePermissions(t *testing.T) {
	const settings = oneVoter + quickRepair
	withFeatures(t, 1, settings+withSuperUser, func(s *site) {
		s.create("t", 1)
		backups := s.newRepository()
		s.backUp(backups)
		s.changeACLs(true, "Allow ANONYMOUS All Topic *", "Allow ANONYMOUS ClusterAction Cluster kafka-cluster") // the node is anonymous too
		allowed := func() (list []bool) {
			c := s.operator(1)
			defer c.Close()
			_, status := c.RepairStatus(s.Context())
			_, cancel := c.CancelRepair(s.Context())
			_, resume := c.ResumeRepair(s.Context())
			_, restore := s.restoreAs(backups, "t", ".old")
			for _, err := range []error{status, cancel, resume, restore} {
				if err != nil {
					s.wantError(err, "AUTHORIZATION_FAILED")
				}
				list = append(list, err == nil)
			}
			return list
		}
		for _, step := range [][2]string{{"Create", "[false false false false]"}, {"Describe", "[true false false false]"}, {"Alter", "[true true true true]"}} {
			s.changeACLs(true, "Allow ANONYMOUS "+step[0]+" Cluster kafka-cluster")
			s.restartWith(allFeatures + settings + withACLs)
			s.want("status, cancel, resume and restore with "+step[0], allowed(), step[1])
			s.restartWith(allFeatures + settings + withSuperUser)
		}
	})
}

func TestFeaturesWithKafkaBroker(t *testing.T) {
	withFeatures(t, 1, registryListener+oneVoter, func(s *site) {
		source, backups := s.secondSite(""), s.newRepository()
		source.create("copy", 1)
		for _, name := range []string{"t", "earlier", "later"} {
			s.create(name, 1)
		}
		s.create("validated", 1, validationKey+"=true")
		s.drop("earlier")
		s.mirrorFrom(source, func(d *mirroring.Definition) { d.Topics = "copy" })
		s.awaitCaughtUp()
		s.wantCode("registration with a mirrored topic", s.registerKafkaBroker(), kerr.UnsupportedVersion)
		s.mirror(mirroring.Promote)
		s.mirror(mirroring.Delete)
		s.backUp(backups)
		s.wantCode("registration", s.registerKafkaBroker(), nil)

		const reason = "broker 7 runs Apache Kafka"
		create := s.tryMirror(mirroring.Request{Action: mirroring.Create, Definition: &mirroring.Definition{Bootstrap: source.addresses(), Topics: "x"}, Execute: true})
		s.wantOne([]string{fmt.Sprint(create.Error, create.Plan)}, reason)
		_, err := s.restoreAs(backups, "t", ".old")
		s.wantError(err, reason)
		s.drop("later")
		s.want("topics with a grace period", len(s.deletedTopics()), 1)
		s.wantError(s.tryUndelete("earlier", uuid.Zero, ""), "broker 7 does not keep deleted topics")
		s.wantCode("validation", s.alterConfig(1, 9092, kmsg.ConfigResourceTypeTopic, "t", validationKey, "true"), kerr.InvalidConfig)
		s.Must(s.reassign(1, "validated", []int32{1, 7}))
		time.Sleep(2 * time.Second)
		s.wantProblem("broker 7 does not validate records")
	})
}
