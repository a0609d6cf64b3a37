package clustertest

import (
	"errors"
	"fmt"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/records"
	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/extension/undeletion"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/uuid"
	"github.com/gregor-kafka/gregor/vfs"
)

const withGrace = " gregor.undelete.grace.ms=600000 "

// withGracePeriod runs a test on n nodes that keep deleted topics for ten minutes.
func withGracePeriod(t *testing.T, n int, settings string, test func(*site)) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) { test(newCluster(t).startSite(1, n, withGrace+settings)) })
}

// command calls f with the client of the gregor commands, connected to a running node.
func (s *site) command(f func(*admin.Client) error) error {
	c := s.operator(s.running())
	defer c.Close()
	return f(c)
}

func (s *site) deletedTopics() (list []undeletion.Topic) {
	s.Helper()
	s.Must(s.command(func(c *admin.Client) error {
		l, err := c.ListDeletedTopics(s.Context())
		if err == nil {
			list = l.Topics
		}
		return err
	}))
	return list
}

func (s *site) tryUndelete(name string, id uuid.UUID, as string) error {
	return s.command(func(c *admin.Client) error {
		t, err := c.FindDeletedTopic(s.Context(), name, id)
		if err == nil {
			_, err = c.UndeleteTopic(s.Context(), t, as, false)
		}
		return err
	})
}

func (s *site) undelete(name, as string) {
	s.Helper()
	s.Must(s.tryUndelete(name, uuid.Zero, as))
}

func (c *testCluster) wantError(err error, text string) {
	c.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		c.Fatalf("got the error %v, want one with %q", err, text)
	}
}

// dirsWith returns the entries of a node's log directory that have a suffix.
func (c *testCluster) dirsWith(node int, suffix string) (paths []string) {
	entries, err := c.Node(node).Disk.ReadDir("/data")
	c.Must(err)
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), suffix) {
			paths = append(paths, path.Join("/data", e.Name()))
		}
	}
	return paths
}

func (c *testCluster) wantNoLeftovers(nodes ...int) {
	c.Helper()
	for _, id := range nodes {
		c.want(fmt.Sprint("directories left on node ", id), append(c.dirsWith(id, "-delete"), c.dirsWith(id, "-stray")...), []string{})
	}
}

func (s *site) commitAt(group, name string, offset int64) {
	s.Helper()
	var offsets kadm.Offsets
	offsets.AddOffset(name, 0, offset, -1)
	s.admin(func(a *kadm.Client) { s.Must(a.CommitAllOffsets(s.Context(), group, offsets)) })
}

// wantGroupOffsets checks all offsets of a group, which are written as topic=offset in the order of the topics.
func (s *site) wantGroupOffsets(group, want string) {
	s.Helper()
	s.admin(func(a *kadm.Client) {
		offsets, err := a.FetchOffsets(s.Context(), group)
		s.Must(err)
		var got []string
		for _, o := range offsets.Sorted() {
			got = append(got, fmt.Sprint(o.Topic, "=", o.At))
		}
		s.want("offsets of "+group, strings.Join(got, " "), want)
	})
}

// restart kills or stops all nodes, and starts them again.
func (s *site) restart(down func(...int)) {
	down(s.nodes...)
	s.Start(s.nodes...)
	time.Sleep(15 * time.Second)
}

func TestUndeleteAfterRestarts(t *testing.T) {
	for _, n := range []int{1, 3} {
		t.Run(fmt.Sprint(n, " nodes"), func(t *testing.T) {
			withGracePeriod(t, n, "", func(s *site) {
				s.create("t", 2, "retention.ms=123456789")
				s.write("t", "a", "b", "c")
				s.commitAt("g", "t", 2)
				s.admin(func(a *kadm.Client) {
					_, err := a.DeleteRecords(s.Context(), offsetOfT(1))
					s.Must(err)
				})
				id := s.topic(1, "t").TopicID
				s.drop("t")
				s.wantCode("Metadata", s.topic(1, "t").ErrorCode, kerr.UnknownTopicOrPartition)
				s.wantGroupOffsets("g", "")
				s.restart(s.Kill)
				time.Sleep(2 * time.Minute) // longer than the delays after which files and stale offsets go
				s.restart(s.Stop)

				s.undelete("t", "")
				s.restart(s.Kill) // before the periodic checkpoints
				s.want("topic ID", s.topic(1, "t").TopicID, id)
				s.wantGroupOffsets("g", "t=2")
				s.write("t", "d")
				s.want("records", s.committed("t"), "b c d")
				s.Must(s.command(func(c *admin.Client) error {
					list, err := c.DescribeTopics(s.Context(), "t")
					if err == nil {
						s.want("configs", list[0].Configs["retention.ms"], "123456789")
					}
					return err
				}))
				s.awaitISR(1, "t", n, time.Minute)
				s.wantNoLeftovers(s.nodes...)
				s.wantError(s.tryUndelete("t", uuid.Zero, ""), "not among the deleted topics")
			})
		})
	}
}

// The name is deleted, created, deleted and created again, and a group commits to each of the topics.
func TestUndeleteAfterNameWasReused(t *testing.T) {
	withGracePeriod(t, 1, "", func(s *site) {
		for i, values := range [][]string{{"a", "b", "c"}, {"d", "e"}, {"f"}} {
			if i > 0 {
				s.drop("t")
			}
			s.create("t", 1)
			s.wantGroupOffsets("g", "")
			s.write("t", values...)
			s.commitAt("g", "t", int64(len(values)))
		}
		deleted := s.deletedTopics()
		s.wantError(s.tryUndelete("t", uuid.Zero, "x"), "choose one with --id")
		s.wantError(s.tryUndelete("t", deleted[0].ID, ""), "already exists")
		s.wantError(s.tryUndelete("t", deleted[0].ID, "../x"), "../x")
		s.restart(s.Kill)
		time.Sleep(time.Minute)

		s.Must(s.tryUndelete("t", deleted[1].ID, "second"))
		s.wantGroupOffsets("g", "second=2 t=1")
		s.drop("t")
		s.Must(s.tryUndelete("t", deleted[0].ID, ""))
		s.wantGroupOffsets("g", "second=2 t=3")
		s.undelete("t", "third")
		s.restart(s.Kill)
		s.wantGroupOffsets("g", "second=2 t=3 third=1")
		s.want("records", []string{s.committed("t"), s.committed("second"), s.committed("third")}, []string{"a b c", "d e", "f"})
		s.wantNoLeftovers(1)
	})
}

func TestUndeleteWhileBrokerIsAway(t *testing.T) {
	for _, away := range []string{"deletion", "undelete", "both", "both, cut off"} {
		t.Run(away, func(t *testing.T) {
			skipInShortUnless(t, away == "both")
			withGracePeriod(t, 3, "metadata.log.max.record.bytes.between.snapshots=1000", func(s *site) {
				s.createTopic("t", 3, 1, 2)
				s.write("t", "a", "b")
				back := func() { s.Start(3) }
				switch away {
				case "deletion", "both":
					s.Kill(3)
				case "both, cut off":
					s.Partition(3)
					back = func() { s.Network.Heal() }
				}
				s.nodes = []int{1, 2}
				time.Sleep(20 * time.Second)
				s.drop("t")
				s.Must(tryCreate(s.Context(), s.clientOf(1), assigned("t", 1, 2, 3)))
				s.write("t", "new")
				switch away {
				case "deletion":
					back()
					back = func() {}
				case "undelete":
					s.Kill(3)
				}
				time.Sleep(20 * time.Second)
				s.undelete("t", "old")
				s.write("old", "c")
				back()
				s.awaitISR(1, "old", 3, time.Minute)
				s.awaitISR(1, "t", 3, time.Minute)
				s.wantNoLeftovers(1, 2, 3)
				s.Must(s.electPreferred(1, "old"))
				s.awaitLeader(1, "old", 3, time.Minute)
				s.want("records", []string{s.committed("old"), s.committed("t")}, []string{"a b c", "new"})
			})
		})
	}
}

func TestUndeleteNeedsACompleteCopy(t *testing.T) {
	withGracePeriod(t, 3, "", func(s *site) {
		// loseKept does to a node what a startup of Apache Kafka would.
		loseKept := func(node int) {
			s.Stop(node)
			for _, dir := range s.dirsWith(node, "-delete") {
				s.Must(vfs.RemoveAll(s.Node(node).Disk, dir))
			}
			s.Start(node)
			time.Sleep(15 * time.Second)
		}
		s.createTopic("t", 2, 3)
		s.write("t", "a")
		s.drop("t")
		loseKept(2) // the former leader
		s.Stop(3)
		s.wantError(s.tryUndelete("t", uuid.Zero, ""), "the brokers [3] may have one")
		s.Start(3)
		time.Sleep(15 * time.Second)
		s.undelete("t", "")
		s.awaitISR(1, "t", 2, time.Minute)
		s.want("records", s.committed("t"), "a")

		s.Stop(2)
		s.write("t", "b")
		s.drop("t")
		s.Start(2)
		time.Sleep(15 * time.Second)
		s.Must(s.Node(3).Disk.Remove(s.dirsWith(3, "-delete")[0] + "/00000000000000000000.log"))
		s.wantError(s.tryUndelete("t", uuid.Zero, ""), "only the brokers [2] still have the log, and they were not in sync")
		loseKept(2)
		s.wantError(s.tryUndelete("t", uuid.Zero, ""), "no broker has its log")
		s.wantCode("Metadata", s.topic(1, "t").ErrorCode, kerr.UnknownTopicOrPartition)
	})
}

func TestGracePeriodEnds(t *testing.T) {
	withGracePeriod(t, 1, "", func(s *site) {
		for _, name := range []string{"t", "purged"} {
			s.create(name, 1)
			s.write(name, "a")
		}
		s.create("brief", 1, "file.delete.delay.ms=5000")
		s.Must(s.command(func(c *admin.Client) error {
			_, err := c.DeleteAndPurgeTopics(s.Context(), "purged")
			return err
		}))
		time.Sleep(time.Second)
		s.wantNoLeftovers(1)
		s.drop("t")
		s.drop("brief")
		s.want("deleted topics", len(s.deletedTopics()), 2)
		s.wantError(s.command(func(c *admin.Client) error {
			_, err := c.DeleteAndPurgeTopics(s.Context(), "t")
			return err
		}), "--purge --id=")
		time.Sleep(9 * time.Minute)
		s.want("kept directories", len(s.dirsWith(1, "-delete")), 1)
		time.Sleep(time.Minute)
		s.wantNoLeftovers(1)
		s.wantError(s.tryUndelete("t", uuid.Zero, ""), "not among the deleted topics")
	})
}

func TestNoGracePeriodWithABrokerThatHasNone(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, bothRoles, "controller.quorum.voters=1@n1:9093", withGrace)
		c.brokers = append(c.brokers, "gregor.undelete.grace.ms=0")
		c.addBroker()
		s := &site{c, []int{1}}
		s.create("t", 2)
		s.drop("t")
		s.wantError(s.tryUndelete("t", uuid.Zero, ""), "broker 2 does not keep deleted topics")
		s.wantOne([]string{s.operator(1).PurgeDelay(s.Context())}, "no grace period that --purge could end")
		time.Sleep(2 * time.Minute)
		s.wantNoLeftovers(1, 2)
	})
}

func TestDeletedTopicsGiveWay(t *testing.T) {
	withSmallDisks(t, 1, withGrace, func(c *smallCluster) {
		s := &site{c.testCluster, []int{1}}
		s.create("first", 1)
		write := func(name string, bytes int) {
			client := s.kafka(kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.RecordRetries(0), kgo.DisableIdempotentWrite())
			defer client.Close()
			for range bytes / (smallDiskSize / 100) {
				s.Must(client.ProduceSync(s.Context(), &kgo.Record{Topic: name, Value: make([]byte, smallDiskSize/100)}).FirstErr())
				time.Sleep(time.Second)
			}
		}
		write("first", smallDiskSize/2)
		s.drop("first")
		s.drop("t")
		s.want("deleted topics", len(s.deletedTopics()), 2)
		write("big", smallDiskSize/2) // no write is rejected
		s.wantError(s.tryUndelete("first", uuid.Zero, ""), "not among the deleted topics")
		s.undelete("t", "")
		s.want("records", s.committed("t"), "a b c")
	})
}

func TestUndeleteEndsOpenTransactions(t *testing.T) {
	withGracePeriod(t, 1, "", func(s *site) {
		s.create("t", 1)
		begin := func(value string) *kgo.Client {
			client := s.kafka(kgo.TransactionalID(value), kgo.TransactionTimeout(5*time.Minute))
			s.Must(client.BeginTransaction())
			s.Must(writeWith(s.Context(), client, "t", value))
			return client
		}
		committing, aborting, late := begin("committed"), begin("aborted"), begin("late")
		s.drop("t")
		s.Must(committing.EndTransaction(s.Context(), kgo.TryCommit))
		s.create("t", 1) // it gets the next marker
		s.Must(aborting.EndTransaction(s.Context(), kgo.TryAbort))
		time.Sleep(time.Second)
		s.wantError(s.tryUndelete("t", uuid.Zero, "other"), "is still open")
		original := s.deletedTopics()[0].ID
		s.drop("t")
		s.Must(s.tryUndelete("t", original, ""))
		s.want("records", s.committed("t"), "committed")
		s.Must(late.EndTransaction(s.Context(), kgo.TryCommit))
		s.want("records", s.committed("t"), "committed late")

		// A later transaction of a producer does not get the recorded outcome.
		s.Must(committing.BeginTransaction())
		s.Must(writeWith(s.Context(), committing, "t", "open"))
		s.restart(s.Kill)
		s.want("records", s.committed("t"), "committed late")
	})
}

func TestUndeleteKeepsShareState(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, withGrace, "offsets.topic.num.partitions=1 share.coordinator.state.topic.num.partitions=1")
		s := &site{c, []int{1}}
		c.createForShares("t", 1)
		c.wantShared()
		c.produce("t", "a")
		c.wantShared("a")
		c.produce("t", "b")
		s.drop("t")
		s.restart(s.Stop)
		time.Sleep(time.Minute)
		s.undelete("t", "")
		c.wantShared("b")
		c.produce("t", "c")
		s.drop("t")
		s.undelete("t", "other")
		c.want("delivered", c.workOn("other", "workers", records.Accept), []string{"c"})
	})
}

func TestUndeleteTieredTopic(t *testing.T) {
	t.Parallel()
	withStore(t, func(c storeCluster) {
		s := &site{c.testCluster, []int{1, 2, 3}}
		c.createTiered(2, 3)
		c.moveToTier(2, "a", "b")
		c.Kill(3)
		time.Sleep(15 * time.Second)
		s.drop("t")
		c.Start(3)
		time.Sleep(2 * time.Minute)
		c.awaitReport("")
		s.undelete("t", "")
		c.awaitISR(1, "t", 2, time.Minute)
		c.wantLogStarts(0, 2, 3)
		c.produce("t", "c")
		c.awaitUploaded(3)
		c.wantValues("t", "a", "b", "c")

		s.drop("t")
		s.wantError(s.tryUndelete("t", uuid.Zero, "other"), "only as t")
		c.awaitUploaded(3)
		s.Must(s.command(func(a *admin.Client) error { return a.PurgeDeletedTopic(s.Context(), "t", s.deletedTopics()[0].ID) }))
		c.awaitUploaded(0)
	}, withGrace)
}

func TestDeletionProtection(t *testing.T) {
	withSites(t, 1, 1, func(source, target *site) {
		source.create("t", 1)
		target.mirrorFrom(source, nil)
		target.awaitCaughtUp()
		for _, s := range []*site{source, target} {
			s.admin(func(a *kadm.Client) {
				_, err := a.AlterTopicConfigs(s.Context(), []kadm.AlterConfig{{Name: undeletion.ProtectionKey, Value: new("true")}}, "t")
				s.Must(err)
			})
			s.Must(s.command(func(c *admin.Client) error {
				outline, err := c.OutlineTopic(s.Context(), "t")
				_, byName := c.DeleteTopics(s.Context(), "t")
				_, preview := c.PreviewDeleteTopics(s.Context(), "t")
				for _, err := range []error{byName, preview, c.DeleteOutlinedTopic(s.Context(), outline)} {
					s.wantError(err, "protected from deletion")
					s.want("error code", errors.Is(err, kerr.PolicyViolation), true)
				}
				return err
			}))
		}
		target.wantError(errors.New(target.tryMirror(mirroring.Request{Action: mirroring.Delete, DeleteTopics: true, Execute: true}).Error), "protected from deletion")
		target.wantCode("Metadata", target.topic(1, "t").ErrorCode, nil)
	})
}
