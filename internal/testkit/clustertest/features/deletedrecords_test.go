package features

import (
	"context"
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
	"github.com/gregor-kafka/gregor/internal/extension/undeletion"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/vfs"
)

// shortGrace keeps the virtual time of these tests short.
const shortGrace = " gregor.undelete.grace.ms=300000 log.initial.task.delay.ms=0 log.cleaner.backoff.ms=1000 "

const (
	grace     = 5 * time.Minute
	oneCheck  = 10 * time.Second
	filesGone = 70 * time.Second // file.delete.delay.ms
)

func deletedRecords(s *harness.Site) (list []undeletion.Records) {
	s.Helper()
	s.Must(s.Command(func(c *admin.Client) error {
		l, err := c.ListDeletedRecords(s.Context())
		list = l.Topics
		return err
	}))
	return list
}

func changeRecords(s *harness.Site, name string, change func(*admin.Client, context.Context, undeletion.Records) (undeletion.Records, error)) error {
	return s.Command(func(c *admin.Client) error {
		_, err := change(c, s.Context(), undeletion.Records{Topic: name, ID: s.Topic(s.Running(), name).TopicID})
		return err
	})
}

func undeleteRecords(s *harness.Site, name string) {
	s.Helper()
	s.Must(changeRecords(s, name, (*admin.Client).UndeleteRecords))
}

// nodesWith returns the nodes that have a text in any file of topic t.
func nodesWith(s *harness.Site, text string) (ids []int) {
	s.Helper()
	for _, id := range s.Nodes {
		disk := s.Node(id).Disk
		entries, _ := disk.ReadDir("/data/t-0")
		for _, e := range entries {
			data, _ := vfs.ReadFile(disk, "/data/t-0/"+e.Name(), 1<<30)
			if strings.Contains(string(data), text) {
				ids = append(ids, id)
				break
			}
		}
	}
	return ids
}

func leaderOf(s *harness.Site) int32 { return s.FirstPartition(s.Running(), "t").Leader }

// wantStart checks each response in which a client sees the log start offset of topic t.
func wantStart(s *harness.Site, want int64) {
	s.Helper()
	leader := leaderOf(s)
	fetch := func(offset int64) kmsg.FetchResponseTopicPartition {
		request := harness.FetchRequest(topic.Partition{Topic: "t"}, offset)
		return harness.Request[*kmsg.FetchResponse](s.TestCluster, int(leader), 9092, 12, request).Topics[0].Partitions[0]
	}
	s.Want("log start offset of a fetch", fetch(want).LogStartOffset, want)
	if want > 0 {
		s.WantCode("fetch below the start", fetch(want-1).ErrorCode, kerr.OffsetOutOfRange)
	}
	s.Admin(func(a *kadm.Client) {
		list, err := a.ListStartOffsets(s.Context(), "t")
		s.Must(err)
		s.Want("earliest offset", list["t"][0].Offset, want)
		list, err = a.ListOffsetsAfterMilli(s.Context(), 0, "t")
		s.Must(err)
		s.Want("first offset by time", list["t"][0].Offset, want)
	})
}

func TestShortenedRetentionIsUndone(t *testing.T) {
	slips := map[string]func(*harness.Site){
		"retention.ms":    func(s *harness.Site) { s.SetTopicConfig("t", "retention.ms", "20000") },
		"retention.bytes": func(s *harness.Site) { s.SetTopicConfig("t", "retention.bytes", "0") },
		"cluster default": func(s *harness.Site) { s.SetConfig(kmsg.ConfigResourceTypeBroker, "", "log.retention.ms", "20000") },
		"file":            func(s *harness.Site) { s.RestartWith(harness.WithGrace + shortGrace + "log.retention.ms=20000") },
	}
	for name, slip := range slips {
		for _, n := range []int{1, 3} {
			t.Run(fmt.Sprint(name, ", ", n, " nodes"), func(t *testing.T) {
				harness.WithGracePeriod(t, n, shortGrace, func(s *harness.Site) {
					s.Create("t", 1)
					s.Write("t", "a", "b", "c")
					time.Sleep(30 * time.Second)
					slip(s)
					time.Sleep(2 * oneCheck)
					wantStart(s, 3)
					s.WantHealth(1, true, "gregor topics undelete-records t")
					time.Sleep(filesGone)
					s.Restart(s.Kill)
					wantStart(s, 3)
					s.Want("offsets", deletedRecords(s)[0].Offsets, 3)

					undeleteRecords(s, "t")
					wantStart(s, 0)
					s.Write("t", "d")
					time.Sleep(grace + filesGone)
					s.Want("records", s.Committed("t"), "a b c d")
					s.Want("topics with deleted records", len(deletedRecords(s)), 0)
					wantError(s.TestCluster, changeRecords(s, "t", (*admin.Client).UndeleteRecords), "no changed setting")
				})
			})
		}
	}
}

// Operators empty a topic by lowering its retention and setting it back.
func TestRecordsStayDeletedWhenRetentionReturns(t *testing.T) {
	for _, purge := range []bool{false, true} {
		t.Run(fmt.Sprint("purge=", purge), func(t *testing.T) {
			harness.WithGracePeriod(t, 3, shortGrace, func(s *harness.Site) {
				s.CreateTopic("t", 1, 2, 3)
				s.Write("t", "secret")
				s.SetTopicConfig("t", "retention.ms", "1000")
				time.Sleep(oneCheck)
				s.SetTopicConfig("t", "retention.ms", "-1")
				s.Write("t", "later")
				s.Kill(1)
				s.AwaitLeader(2, "t", 2, time.Minute)
				s.Start(1)
				time.Sleep(filesGone)
				wantStart(s, 1)
				s.Want("nodes with the record", nodesWith(s, "secret"), s.Nodes)
				if purge {
					s.Must(changeRecords(s, "t", (*admin.Client).PurgeRecords))
				} else {
					time.Sleep(grace - filesGone)
				}
				time.Sleep(filesGone)
				s.Want("nodes with the record", nodesWith(s, "secret"), []int{})
				s.Want("topics with deleted records", len(deletedRecords(s)), 0)
				s.Restart(s.Kill)
				wantStart(s, 1)
				s.Want("records", s.Committed("t"), "later")
			})
		})
	}
}

// The segment with the old records expires only when its last record does, which can be long after the change.
func TestGracePeriodBeginsWithTheDeletion(t *testing.T) {
	harness.WithGracePeriod(t, 1, shortGrace, func(s *harness.Site) {
		s.Create("t", 1)
		s.Write("t", "old")
		s.SetTopicConfig("t", "retention.ms", "600000")
		s.Restart(s.Stop)
		time.Sleep(10*time.Minute + filesGone)
		wantStart(s, 1)
		undeleteRecords(s, "t")
		s.Want("records", s.Committed("t"), "old")
	})
}

func TestLaterRecordsHaveNoGracePeriod(t *testing.T) {
	harness.WithGracePeriod(t, 1, shortGrace, func(s *harness.Site) {
		s.Create("t", 1)
		s.Write("t", "old")
		s.SetTopicConfig("t", "retention.ms", "1000")
		time.Sleep(grace - time.Minute)
		s.Write("t", "during")
		time.Sleep(oneCheck)
		wantStart(s, 2)
		time.Sleep(time.Minute + filesGone)
		s.Want("nodes with the record", nodesWith(s, "during"), []int{})
		s.Write("t", "after")
		time.Sleep(oneCheck + filesGone)
		s.Want("nodes with the record", nodesWith(s, "after"), []int{})
		s.Want("topics with deleted records", len(deletedRecords(s)), 0)
	})
}

func TestDeleteRecordsPassesHiddenRecords(t *testing.T) {
	harness.WithGracePeriod(t, 3, shortGrace, func(s *harness.Site) {
		s.Create("t", 1)
		s.Write("t", "a", "b", "c")
		s.SetTopicConfig("t", "retention.ms", "1000")
		time.Sleep(oneCheck)
		s.Must(s.Command(func(c *admin.Client) error {
			plan, err := c.PlanDeleteRecordsAt(s.Context(), harness.OffsetOfT(1))
			if err == nil {
				err = c.DeleteRecords(s.Context(), plan)
			}
			return err
		}))
		time.Sleep(oneCheck)
		wantStart(s, 3)
		s.Want("offsets", deletedRecords(s)[0].Offsets, 2)
		undeleteRecords(s, "t")
		s.Want("records", s.Committed("t"), "b c")
	})
}

// The new leader lacks the hidden records, and gives their offsets to new ones.
func TestUncleanLeaderHidesNoNewRecords(t *testing.T) {
	harness.WithGracePeriod(t, 3, shortGrace+"min.insync.replicas=1", func(s *harness.Site) {
		s.CreateTopic("t", 2, 3)
		s.SetTopicConfig("t", "unclean.leader.election.enable", "true")
		s.Write("t", "a")
		s.Stop(3)
		s.Write("t", "b", "c")
		s.SetTopicConfig("t", "retention.ms", "1000")
		time.Sleep(oneCheck)
		s.SetTopicConfig("t", "retention.ms", "-1")
		wantStart(s, 3)
		s.Kill(2)
		s.Start(3)
		s.AwaitLeader(1, "t", 3, 10*time.Minute)
		s.Write("t", "new")
		s.Want("records", s.Committed("t"), "new")
		time.Sleep(grace + filesGone)
		s.Want("records", s.Committed("t"), "new")
		s.Want("topics with deleted records", len(deletedRecords(s)), 0)
	})
}

func TestDeletedRecordsPermissions(t *testing.T) {
	withFeatures(t, 1, harness.WithSuperUser+shortGrace, func(s *harness.Site) {
		s.Create("t", 1)
		s.Write("t", "a")
		s.SetTopicConfig("t", "retention.ms", "1000")
		s.ChangeACLs(true, "Allow ANONYMOUS Alter Cluster kafka-cluster", "Allow ANONYMOUS All Topic *")
		s.RestartWith(allFeatures + shortGrace + harness.WithACLs)
		time.Sleep(oneCheck)
		denying(s, "Describe Topic t", func() { s.Want("topics with deleted records", deletedRecords(s), "[]") })
		denying(s, "AlterConfigs Topic t", func() {
			wantError(s.TestCluster, changeRecords(s, "t", (*admin.Client).UndeleteRecords), "AUTHORIZATION_FAILED")
		})
		denying(s, "Delete Topic t", func() {
			wantError(s.TestCluster, changeRecords(s, "t", (*admin.Client).PurgeRecords), "AUTHORIZATION_FAILED")
			undeleteRecords(s, "t")
		})
		s.Want("records", s.Committed("t"), "a")
	})
}

func TestBackupFollowsUndeletedRecords(t *testing.T) {
	withFeatures(t, 1, shortGrace, func(s *harness.Site) {
		s.Create("t", 1)
		s.Write("t", "a", "b")
		backups := s.NewRepository()
		s.BackUp(backups)
		s.SetTopicConfig("t", "retention.ms", "1000")
		time.Sleep(oneCheck)
		s.BackUp(backups)
		_, err := restoreAs(s, backups, "t", ".emptied")
		s.Must(err)
		s.Want("restored records", s.Committed("t.emptied"), "")
		undeleteRecords(s, "t")
		s.Write("t", "c")
		s.BackUp(backups)
		_, err = restoreAs(s, backups, "t", ".old")
		s.Must(err)
		s.Want("restored records", s.Committed("t.old"), "a b c")
	})
}

func TestAddedReplicaKeepsHiddenRecords(t *testing.T) {
	harness.WithGracePeriod(t, 3, shortGrace, func(s *harness.Site) {
		s.CreateTopic("t", 1)
		s.Write("t", "a", "b")
		s.SetTopicConfig("t", "retention.ms", "1000")
		time.Sleep(oneCheck)
		s.Must(s.Reassign(1, "t", []int32{2}))
		s.AwaitLeader(1, "t", 2, time.Minute)
		time.Sleep(filesGone)
		wantStart(s, 2)
		undeleteRecords(s, "t")
		time.Sleep(oneCheck)
		s.Want("records", s.Committed("t"), "a b")
	})
}

func writeKeyed(s *harness.Site, values ...string) {
	client := s.Kafka()
	defer client.Close()
	for _, value := range values {
		s.Must(client.ProduceSync(s.Context(), &kgo.Record{Topic: "t", Key: []byte("k"), Value: []byte(value)}).FirstErr())
		time.Sleep(2 * time.Second)
	}
}

func TestLostCompactPolicyIsUndone(t *testing.T) {
	harness.WithGracePeriod(t, 1, shortGrace, func(s *harness.Site) {
		s.Create("t", 1, "cleanup.policy=compact", "retention.ms=1000")
		writeKeyed(s, "a")
		s.SetTopicConfig("t", "cleanup.policy", "delete")
		time.Sleep(oneCheck + filesGone)
		wantStart(s, 1)
		undeleteRecords(s, "t")
		time.Sleep(oneCheck)
		s.Want("policy", s.TopicConfig("t", "cleanup.policy"), "compact")
		s.Want("records", s.Committed("t"), "a")
		s.Want("topics with deleted records", len(deletedRecords(s)), 0)
	})
}

func TestCompactionWaitsAfterAChange(t *testing.T) {
	row := func(name string, then func(*harness.Site), want string) {
		t.Run(name, func(t *testing.T) {
			harness.WithGracePeriod(t, 1, shortGrace, func(s *harness.Site) {
				s.Create("t", 1, "segment.ms=1000", "min.cleanable.dirty.ratio=0")
				writeKeyed(s, "a", "b", "c")
				s.SetTopicConfig("t", "cleanup.policy", "compact")
				s.Restart(s.Kill)
				time.Sleep(time.Minute)
				s.Want("records", s.Committed("t"), "a b c")
				s.WantHealth(1, true, "compaction waits")
				then(s)
				time.Sleep(time.Minute)
				s.Want("records", s.Committed("t"), want)
				s.Want("topics with deleted records", len(deletedRecords(s)), 0)
			})
		})
	}
	row("period ends", func(*harness.Site) { time.Sleep(grace) }, "b c")
	row("purged", func(s *harness.Site) { s.Must(changeRecords(s, "t", (*admin.Client).PurgeRecords)) }, "b c")
	row("undone", func(s *harness.Site) {
		s.WantHealth(1, true, "gregor configs set topic:t cleanup.policy=delete")
		// The change may itself be a correction, so this must not switch on deletion.
		wantError(s.TestCluster, changeRecords(s, "t", (*admin.Client).UndeleteRecords), "no changed setting")
		s.SetTopicConfig("t", "cleanup.policy", "delete")
		time.Sleep(grace)
	}, "a b c")
}

func TestHiddenRecordsGiveWay(t *testing.T) {
	harness.WithSmallDisks(t, 1, harness.WithGrace+" log.initial.task.delay.ms=0 log.retention.check.interval.ms=5000", func(c *harness.SmallCluster) {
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
		s.SetTopicConfig("first", "retention.ms", "1000")
		time.Sleep(oneCheck)
		s.SetTopicConfig("t", "retention.ms", "1000")
		time.Sleep(oneCheck)
		s.Want("topics with deleted records", len(deletedRecords(s)), 2)
		write("big", harness.SmallDiskSize/2) // no write is rejected
		wantError(s.TestCluster, changeRecords(s, "first", (*admin.Client).UndeleteRecords), "no changed setting")
		undeleteRecords(s, "t")
		s.Want("records", s.Committed("t"), "a b c")
	})
}

func TestShorterRetentionFreesAFullDisk(t *testing.T) {
	harness.WithSmallDisks(t, 3, harness.WithGrace+" log.initial.task.delay.ms=0 log.retention.check.interval.ms=5000", func(c *harness.SmallCluster) {
		s := &harness.Site{TestCluster: c.TestCluster, Nodes: []int{1, 2, 3}}
		c.Flood(harness.SmallDiskSize)
		s.SetTopicConfig("big", "retention.ms", "1000")
		time.Sleep(2 * oneCheck)
		c.ProduceWithin("t", "d", oneCheck)
		s.Want("topics with deleted records", len(deletedRecords(s)), 0)
	})
}

func TestHiddenRemoteRecordsAreUndeleted(t *testing.T) {
	t.Parallel()
	harness.WithStore(t, func(c harness.StoreCluster) {
		s := &harness.Site{TestCluster: c.TestCluster, Nodes: []int{1, 2, 3}}
		c.CreateTiered(1, 2, 3)
		c.MoveToTier(1, "a", "b")
		s.SetTopicConfig("t", "retention.ms", "1000")
		time.Sleep(oneCheck + filesGone)
		wantStart(s, 2)
		undeleteRecords(s, "t")
		s.Want("records", s.Committed("t"), "a b")
		s.SetTopicConfig("t", "retention.ms", "1000")
		time.Sleep(grace)
		c.AwaitUploaded(0)
	}, harness.WithGrace, "gregor.undelete.grace.ms=300000")
}

func TestAbsentRetentionIsAHold(t *testing.T) {
	const forever = "log.retention.ms=-1"
	row := func(name string, forget bool, then func(*harness.Site), want string) {
		t.Run(name, func(t *testing.T) {
			harness.WithGracePeriod(t, 1, shortGrace+forever, func(s *harness.Site) {
				s.Create("t", 1)
				s.Write("t", "a")
				s.Stop(1)
				time.Sleep(8 * 24 * time.Hour)
				if forget { // as after Kafka
					s.Must(s.Node(1).Disk.Remove(harness.AppliedPath))
				}
				s.StartSite(1, 1, harness.WithGrace+shortGrace)
				time.Sleep(oneCheck)
				s.RestartWith(harness.WithGrace + shortGrace)
				time.Sleep(grace + filesGone)
				s.Want("records", s.Committed("t"), "a")
				s.WantHealth(1, false, "log.retention.ms")
				s.WantHolds("retention-unset cluster")

				then(s)
				time.Sleep(oneCheck)
				s.WantHolds()
				s.Restart(s.Stop)
				s.WantHolds()
				s.Want("records", s.Committed("t"), want)
			})
		})
	}
	for _, forget := range []bool{false, true} {
		prefix := map[bool]string{false: "known, ", true: "unknown, "}[forget]
		row(prefix+"restored", forget, func(s *harness.Site) { s.RestartWith(harness.WithGrace + shortGrace + forever) }, "a")
		row(prefix+"set for the topic", forget, func(s *harness.Site) { s.SetTopicConfig("t", "retention.ms", "-1") }, "a")
		row(prefix+"accepted", forget, func(s *harness.Site) { s.Must(s.TryAccept("retention-unset cluster")) }, "")
		row(prefix+"set too short", forget, func(s *harness.Site) {
			s.SetConfig(kmsg.ConfigResourceTypeBroker, "", "log.retention.ms", "1000")
			time.Sleep(oneCheck)
			wantStart(s, 1)
			undeleteRecords(s, "t")
		}, "a")
	}
}

func TestRemovedDynamicRetentionIsNoHold(t *testing.T) {
	harness.WithGracePeriod(t, 3, shortGrace, func(s *harness.Site) {
		s.SetConfig(kmsg.ConfigResourceTypeBroker, "", "log.retention.ms", "-1")
		s.Create("t", 1)
		s.Write("t", "a")
		s.Stop(3)
		s.Admin(func(a *kadm.Client) {
			_, err := a.AlterBrokerConfigs(s.Context(), []kadm.AlterConfig{{Op: kadm.DeleteConfig, Name: "log.retention.ms"}})
			s.Must(err)
		})
		s.Start(3)
		time.Sleep(oneCheck)
		s.WantHolds()
	})
}

// Kafka's own file has log.retention.hours, which a flag or a variable overrides.
func TestAbsentRetentionBehindAnotherUnit(t *testing.T) {
	const stock = shortGrace + "log.retention.hours=168 "
	harness.WithGracePeriod(t, 1, stock+"log.retention.ms=-1", func(s *harness.Site) {
		s.Create("t", 1)
		s.Write("t", "a")
		for range 2 {
			s.RestartWith(stock)
			s.WantHolds("retention-unset cluster")
			s.Want("retention.ms", s.TopicConfig("t", "retention.ms"), "-1")
		}
		s.RestartWith(shortGrace + "log.retention.hours=169")
		s.WantHolds()
	})
}

func TestNewBrokerTakesTheRetentionOfOthers(t *testing.T) {
	for _, own := range []string{"", "log.retention.hours=168", "log.retention.ms=5000"} {
		t.Run(own, func(t *testing.T) {
			harness.WithGracePeriod(t, 3, shortGrace+"log.retention.hours=2160", func(s *harness.Site) {
				s.Create("t", 1)
				s.Write("t", "a")
				isRetention := func(setting string) bool { return strings.HasPrefix(setting, "log.retention.hours") }
				s.Configure(append(slices.DeleteFunc(slices.Clone(s.Brokers), isRetention), strings.Fields(own)...), 4)
				s.Start(4)
				time.Sleep(oneCheck)
				s.Want("nodes of the hold", s.WantHolds("retention-unset cluster")[0].Nodes, "[4]")
				retention := func() string { return s.DescribeConfig(4, 9092, kmsg.ConfigResourceTypeTopic, "t", "retention.ms") }
				s.Want("retention.ms", retention(), "7776000000")
				s.Must(s.Reassign(1, "t", []int32{4}))
				s.AwaitLeader(1, "t", 4, time.Minute)
				s.Stop(4)
				s.Start(4)
				time.Sleep(oneCheck)
				s.Must(s.TryAccept("retention-unset cluster"))
				s.Want("retention.ms", retention(), map[bool]string{true: "5000", false: "604800000"}[own == "log.retention.ms=5000"])
			})
		})
	}
}

func TestMovedReplicaKeepsTheFormerSettings(t *testing.T) {
	row := func(key, value string, then func(*harness.Site)) {
		t.Run(key, func(t *testing.T) {
			harness.WithGracePeriod(t, 3, shortGrace, func(s *harness.Site) {
				s.CreateTopic("t", 1)
				s.SetTopicConfig("t", "segment.ms", "1000")
				writeKeyed(s, "a", "b", "c")
				s.SetTopicConfig("t", key, value)
				s.Must(s.Reassign(1, "t", []int32{2}))
				s.AwaitLeader(1, "t", 2, time.Minute)
				writeKeyed(s, "d")
				time.Sleep(time.Minute + filesGone)
				then(s)
				s.Want("records", s.Committed("t"), "a b c d")
			})
		})
	}
	row("cleanup.policy", "compact", func(*harness.Site) {})
	row("retention.ms", "60000", func(s *harness.Site) {
		wantStart(s, 4)
		undeleteRecords(s, "t")
	})
}

func TestUndeleteRecordsKeepsEarlierChanges(t *testing.T) {
	harness.WithGracePeriod(t, 1, shortGrace, func(s *harness.Site) {
		s.Create("t", 1, "cleanup.policy=compact")
		writeKeyed(s, "a")
		s.SetTopicConfig("t", "cleanup.policy", "delete")
		time.Sleep(grace + oneCheck)
		s.SetTopicConfig("t", "retention.ms", "1000")
		time.Sleep(oneCheck)
		s.Want("configs", deletedRecords(s)[0].Configs, "map[retention.ms:604800000]")
	})
}

func TestEmptyPartitionSharesTheGracePeriod(t *testing.T) {
	harness.WithGracePeriod(t, 1, shortGrace, func(s *harness.Site) {
		s.Create("t", 2)
		write := func(partition int32) {
			client := s.Kafka(kgo.RecordPartitioner(kgo.ManualPartitioner()))
			defer client.Close()
			s.Must(client.ProduceSync(s.Context(), &kgo.Record{Topic: "t", Partition: partition}).FirstErr())
		}
		write(0)
		s.SetTopicConfig("t", "retention.ms", "1000")
		time.Sleep(oneCheck)
		write(1)
		time.Sleep(oneCheck)
		s.Want("offsets", deletedRecords(s)[0].Offsets, 2)
		time.Sleep(grace)
		s.Want("topics with deleted records", len(deletedRecords(s)), 0)
	})
}
