package features

import (
	"errors"
	"fmt"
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
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/vfs"
)

func deletedTopics(s *harness.Site) (list []undeletion.Topic) {
	s.Helper()
	s.Must(s.Command(func(c *admin.Client) error {
		l, err := c.ListDeletedTopics(s.Context())
		if err == nil {
			list = l.Topics
		}
		return err
	}))
	return list
}

func wantError(c *harness.TestCluster, err error, text string) {
	c.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		c.Fatalf("got the error %v, want one with %q", err, text)
	}
}

func wantNoLeftovers(c *harness.TestCluster, nodes ...int) {
	c.Helper()
	for _, id := range nodes {
		c.Want(fmt.Sprint("directories left on node ", id), append(c.DirsWith(id, "-delete"), c.DirsWith(id, "-stray")...), []string{})
	}
}

func TestUndeleteAfterRestarts(t *testing.T) {
	for _, n := range []int{1, 3} {
		t.Run(fmt.Sprint(n, " nodes"), func(t *testing.T) {
			harness.WithGracePeriod(t, n, "", func(s *harness.Site) {
				s.Create("t", 2, "retention.ms=123456789")
				s.Write("t", "a", "b", "c")
				s.CommitAt("g", "t", 2)
				s.Admin(func(a *kadm.Client) {
					_, err := a.DeleteRecords(s.Context(), harness.OffsetOfT(1))
					s.Must(err)
				})
				id := s.Topic(1, "t").TopicID
				s.Drop("t")
				s.WantCode("Metadata", s.Topic(1, "t").ErrorCode, kerr.UnknownTopicOrPartition)
				s.WantGroupOffsets("g", "")
				s.Restart(s.Kill)
				time.Sleep(2 * time.Minute) // longer than the delays after which files and stale offsets go
				s.Restart(s.Stop)

				s.Undelete("t", "")
				s.Restart(s.Kill) // before the periodic checkpoints
				s.Want("topic ID", s.Topic(1, "t").TopicID, id)
				s.WantGroupOffsets("g", "t=2")
				s.Write("t", "d")
				s.Want("records", s.Committed("t"), "b c d")
				s.Must(s.Command(func(c *admin.Client) error {
					list, err := c.DescribeTopics(s.Context(), "t")
					if err == nil {
						s.Want("configs", list[0].Configs["retention.ms"], "123456789")
					}
					return err
				}))
				s.AwaitISR(1, "t", n, time.Minute)
				wantNoLeftovers(s.TestCluster, s.Nodes...)
				wantError(s.TestCluster, s.TryUndelete("t", uuid.Zero, ""), "not among the deleted topics")
			})
		})
	}
}

// The name is deleted, created, deleted and created again, and a group commits to each of the topics.
func TestUndeleteAfterNameWasReused(t *testing.T) {
	harness.WithGracePeriod(t, 1, "", func(s *harness.Site) {
		for i, values := range [][]string{{"a", "b", "c"}, {"d", "e"}, {"f"}} {
			if i > 0 {
				s.Drop("t")
			}
			s.Create("t", 1)
			s.WantGroupOffsets("g", "")
			s.Write("t", values...)
			s.CommitAt("g", "t", int64(len(values)))
		}
		deleted := deletedTopics(s)
		wantError(s.TestCluster, s.TryUndelete("t", uuid.Zero, "x"), "choose one with --id")
		wantError(s.TestCluster, s.TryUndelete("t", deleted[0].ID, ""), "already exists")
		wantError(s.TestCluster, s.TryUndelete("t", deleted[0].ID, "../x"), "../x")
		s.Restart(s.Kill)
		time.Sleep(time.Minute)

		s.Must(s.TryUndelete("t", deleted[1].ID, "second"))
		s.WantGroupOffsets("g", "second=2 t=1")
		s.Drop("t")
		s.Must(s.TryUndelete("t", deleted[0].ID, ""))
		s.WantGroupOffsets("g", "second=2 t=3")
		s.Undelete("t", "third")
		s.Restart(s.Kill)
		s.WantGroupOffsets("g", "second=2 t=3 third=1")
		s.Want("records", []string{s.Committed("t"), s.Committed("second"), s.Committed("third")}, []string{"a b c", "d e", "f"})
		wantNoLeftovers(s.TestCluster, 1)
	})
}

func TestUndeleteWhileBrokerIsAway(t *testing.T) {
	for _, away := range []string{"deletion", "undelete", "both", "both, cut off"} {
		t.Run(away, func(t *testing.T) {
			harness.WithGracePeriod(t, 3, "metadata.log.max.record.bytes.between.snapshots=1000", func(s *harness.Site) {
				s.CreateTopic("t", 3, 1, 2)
				s.Write("t", "a", "b")
				back := func() { s.Start(3) }
				switch away {
				case "deletion", "both":
					s.Kill(3)
				case "both, cut off":
					s.Partition(3)
					back = func() { s.Network.Heal() }
				}
				s.Nodes = []int{1, 2}
				time.Sleep(20 * time.Second)
				s.Drop("t")
				s.Must(harness.TryCreate(s.Context(), s.ClientOf(1), harness.Assigned("t", 1, 2, 3)))
				s.Write("t", "new")
				switch away {
				case "deletion":
					back()
					back = func() {}
				case "undelete":
					s.Kill(3)
				}
				time.Sleep(20 * time.Second)
				s.Undelete("t", "old")
				s.Write("old", "c")
				back()
				s.AwaitISR(1, "old", 3, time.Minute)
				s.AwaitISR(1, "t", 3, time.Minute)
				wantNoLeftovers(s.TestCluster, 1, 2, 3)
				s.Must(s.ElectPreferred(1, "old"))
				s.AwaitLeader(1, "old", 3, time.Minute)
				s.Want("records", []string{s.Committed("old"), s.Committed("t")}, []string{"a b c", "new"})
			})
		})
	}
}

func TestUndeleteNeedsACompleteCopy(t *testing.T) {
	harness.WithGracePeriod(t, 3, "", func(s *harness.Site) {
		// loseKept does to a node what a startup of Apache Kafka would.
		loseKept := func(node int) {
			s.Stop(node)
			for _, dir := range s.DirsWith(node, "-delete") {
				s.Must(vfs.RemoveAll(s.Node(node).Disk, dir))
			}
			s.Start(node)
			time.Sleep(15 * time.Second)
		}
		s.CreateTopic("t", 2, 3)
		s.Write("t", "a")
		s.Drop("t")
		loseKept(2) // the former leader
		s.Stop(3)
		wantError(s.TestCluster, s.TryUndelete("t", uuid.Zero, ""), "the brokers [3] may have one")
		s.Start(3)
		time.Sleep(15 * time.Second)
		s.Undelete("t", "")
		s.AwaitISR(1, "t", 2, time.Minute)
		s.Want("records", s.Committed("t"), "a")

		s.Stop(2)
		s.Write("t", "b")
		s.Drop("t")
		s.Start(2)
		time.Sleep(15 * time.Second)
		s.Must(s.Node(3).Disk.Remove(s.DirsWith(3, "-delete")[0] + "/00000000000000000000.log"))
		wantError(s.TestCluster, s.TryUndelete("t", uuid.Zero, ""), "only the brokers [2] still have the log, and they were not in sync")
		loseKept(2)
		wantError(s.TestCluster, s.TryUndelete("t", uuid.Zero, ""), "no broker has its log")
		s.WantCode("Metadata", s.Topic(1, "t").ErrorCode, kerr.UnknownTopicOrPartition)
	})
}

func TestGracePeriodEnds(t *testing.T) {
	harness.WithGracePeriod(t, 1, "", func(s *harness.Site) {
		for _, name := range []string{"t", "purged"} {
			s.Create(name, 1)
			s.Write(name, "a")
		}
		s.Create("brief", 1, "file.delete.delay.ms=5000")
		s.Must(deleteAndPurge(s, "purged"))
		time.Sleep(time.Second)
		wantNoLeftovers(s.TestCluster, 1)
		s.Drop("t")
		s.Drop("brief")
		s.Want("deleted topics", len(deletedTopics(s)), 2)
		wantError(s.TestCluster, deleteAndPurge(s, "t"), "--purge --id=")
		time.Sleep(9 * time.Minute)
		s.Want("kept directories", len(s.DirsWith(1, "-delete")), 1)
		time.Sleep(time.Minute)
		wantNoLeftovers(s.TestCluster, 1)
		wantError(s.TestCluster, s.TryUndelete("t", uuid.Zero, ""), "not among the deleted topics")
	})
}

func TestNoGracePeriodWithABrokerThatHasNone(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 1, harness.BothRoles, "controller.quorum.voters=1@n1:9093", harness.WithGrace)
		c.Brokers = append(c.Brokers, "gregor.undelete.grace.ms=0")
		c.AddBroker()
		s := &harness.Site{TestCluster: c, Nodes: []int{1}}
		s.Create("t", 2)
		s.Drop("t")
		wantError(s.TestCluster, s.TryUndelete("t", uuid.Zero, ""), "broker 2 does not keep deleted topics")
		s.WantOne([]string{s.Operator(1).PurgeDelay(s.Context())}, "no grace period that --purge could end")
		time.Sleep(2 * time.Minute)
		wantNoLeftovers(s.TestCluster, 1, 2)
	})
}

func TestDeletedTopicsGiveWay(t *testing.T) {
	harness.WithSmallDisks(t, 1, harness.WithGrace, func(c *harness.SmallCluster) {
		s := &harness.Site{TestCluster: c.TestCluster, Nodes: []int{1}}
		s.Create("first", 1)
		write := func(name string, bytes int) {
			client := s.Kafka(kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.RecordRetries(0), kgo.DisableIdempotentWrite())
			defer client.Close()
			for range bytes / (harness.SmallDiskSize / 100) {
				s.Must(client.ProduceSync(s.Context(), &kgo.Record{Topic: name, Value: make([]byte, harness.SmallDiskSize/100)}).FirstErr())
				time.Sleep(time.Second)
			}
		}
		write("first", harness.SmallDiskSize/2)
		s.Drop("first")
		s.Drop("t")
		s.Want("deleted topics", len(deletedTopics(s)), 2)
		write("big", harness.SmallDiskSize/2) // no write is rejected
		wantError(s.TestCluster, s.TryUndelete("first", uuid.Zero, ""), "not among the deleted topics")
		s.Undelete("t", "")
		s.Want("records", s.Committed("t"), "a b c")
	})
}

func TestUndeleteEndsOpenTransactions(t *testing.T) {
	harness.WithGracePeriod(t, 1, "", func(s *harness.Site) {
		s.Create("t", 1)
		begin := func(value string) *kgo.Client {
			client := s.Kafka(kgo.TransactionalID(value), kgo.TransactionTimeout(5*time.Minute))
			s.Must(client.BeginTransaction())
			s.Must(harness.WriteWith(s.Context(), client, "t", value))
			return client
		}
		committing, aborting, late := begin("committed"), begin("aborted"), begin("late")
		s.Drop("t")
		s.Must(committing.EndTransaction(s.Context(), kgo.TryCommit))
		s.Create("t", 1) // it gets the next marker
		s.Must(aborting.EndTransaction(s.Context(), kgo.TryAbort))
		time.Sleep(time.Second)
		wantError(s.TestCluster, s.TryUndelete("t", uuid.Zero, "other"), "is still open")
		original := deletedTopics(s)[0].ID
		s.Drop("t")
		s.Must(s.TryUndelete("t", original, ""))
		s.Want("records", s.Committed("t"), "committed")
		s.Must(late.EndTransaction(s.Context(), kgo.TryCommit))
		s.Want("records", s.Committed("t"), "committed late")

		// A later transaction of a producer does not get the recorded outcome.
		s.Must(committing.BeginTransaction())
		s.Must(harness.WriteWith(s.Context(), committing, "t", "open"))
		s.Restart(s.Kill)
		s.Want("records", s.Committed("t"), "committed late")
	})
}

func TestUndeleteKeepsShareState(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 1, harness.WithGrace, "offsets.topic.num.partitions=1 share.coordinator.state.topic.num.partitions=1")
		s := &harness.Site{TestCluster: c, Nodes: []int{1}}
		c.CreateForShares("t", 1)
		c.WantShared()
		c.Produce("t", "a")
		c.WantShared("a")
		c.Produce("t", "b")
		s.Drop("t")
		s.Restart(s.Stop)
		time.Sleep(time.Minute)
		s.Undelete("t", "")
		c.WantShared("b")
		c.Produce("t", "c")
		s.Drop("t")
		s.Undelete("t", "other")
		c.Want("delivered", c.WorkOn("other", "workers", records.Accept), []string{"c"})
	})
}

func TestUndeleteTieredTopic(t *testing.T) {
	t.Parallel()
	harness.WithStore(t, func(c harness.StoreCluster) {
		s := &harness.Site{TestCluster: c.TestCluster, Nodes: []int{1, 2, 3}}
		c.CreateTiered(2, 3)
		c.MoveToTier(2, "a", "b")
		c.Kill(3)
		time.Sleep(15 * time.Second)
		s.Drop("t")
		c.Start(3)
		time.Sleep(2 * time.Minute)
		c.AwaitReport("")
		s.Undelete("t", "")
		c.AwaitISR(1, "t", 2, time.Minute)
		c.WantLogStarts(0, 2, 3)
		c.Produce("t", "c")
		c.AwaitUploaded(3)
		c.WantValues("t", "a", "b", "c")

		s.Drop("t")
		wantError(s.TestCluster, s.TryUndelete("t", uuid.Zero, "other"), "only as t")
		c.AwaitUploaded(3)
		s.Must(s.Command(func(a *admin.Client) error { return a.PurgeDeletedTopic(s.Context(), "t", deletedTopics(s)[0].ID) }))
		c.AwaitUploaded(0)
	}, harness.WithGrace)
}

func TestDeletionProtection(t *testing.T) {
	harness.WithSites(t, 1, 1, func(source, target *harness.Site) {
		source.Create("t", 1)
		target.MirrorFrom(source, nil)
		target.AwaitCaughtUp()
		for _, s := range []*harness.Site{source, target} {
			s.Admin(func(a *kadm.Client) {
				_, err := a.AlterTopicConfigs(s.Context(), []kadm.AlterConfig{{Name: undeletion.ProtectionKey, Value: new("true")}}, "t")
				s.Must(err)
			})
			s.Must(s.Command(func(c *admin.Client) error {
				outline, err := c.OutlineTopic(s.Context(), "t")
				_, byName := c.DeleteTopics(s.Context(), "t")
				_, preview := c.PreviewDeleteTopics(s.Context(), "t")
				for _, err := range []error{byName, preview, c.DeleteOutlinedTopic(s.Context(), outline)} {
					wantError(s.TestCluster, err, "protected from deletion")
					s.Want("error code", errors.Is(err, kerr.PolicyViolation), true)
				}
				return err
			}))
		}
		wantError(target.TestCluster, errors.New(target.TryMirror(mirroring.Request{Action: mirroring.Delete, DeleteTopics: true, Execute: true}).Error), "protected from deletion")
		target.WantCode("Metadata", target.Topic(1, "t").ErrorCode, nil)
	})
}

func deleteAndPurge(s *harness.Site, name string) error {
	return s.Command(func(c *admin.Client) error {
		plan, err := c.PlanTopicDeletion(s.Context(), true, name)
		s.Must(err)
		_, err = c.ApplyTopicDeletion(s.Context(), plan)
		return err
	})
}
