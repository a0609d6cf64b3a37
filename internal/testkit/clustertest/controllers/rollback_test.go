package controllers

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/quorum/recoveryplan"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/vfs"
)

func startAllAndSettle(c *harness.TestCluster) {
	c.Start(c.IDs()...)
	time.Sleep(90 * time.Second)
}

// onClusterAndSingleNode runs a test twice. The topic t has the record "a".
func onClusterAndSingleNode(t *testing.T, test func(*harness.TestCluster)) {
	t.Parallel()
	t.Run("cluster", func(t *testing.T) {
		harness.RunSupervised(t, func(c *harness.TestCluster) {
			c.StartSeparate(harness.FrequentRetention)
			test(c)
		})
	})
	t.Run("single", func(t *testing.T) {
		harness.RunSupervised(t, func(c *harness.TestCluster) {
			c.StartWith(harness.FrequentRetention, 1)
			c.Must(harness.TryCreate(c.Context(), c.ClientOf(1), harness.Assigned("t", 1)))
			c.Produce("t", "a")
			test(c)
		})
	})
}

func recoverUnlessSingle(c *harness.TestCluster) {
	c.Helper()
	if len(c.IDs()) == 1 {
		c.WantRecovery(1, recoveryplan.Request{}, "no responding node or replica has seen newer metadata")
		return
	}
	c.WantHealth(1, false, harness.SawNewerMetadata)
	c.RecoverAndSettle()
}

func TestRewindOfSingleNodeSkipsSchemaIDs(t *testing.T) {
	harness.RunSupervised(t, func(nodes *harness.TestCluster) {
		c := &harness.RegistryCluster{TestCluster: nodes}
		c.StartWith(harness.RegistryListener, 1)
		c.Register(1, 1, 1)
		restore := c.BackUpMetadataLogs()
		c.Register(1, 2, 2)
		restore()
		c.Start(1)
		time.Sleep(10 * time.Second)
		c.WantHealth(1, true, "repeat recent changes")
		c.Want("nodes that ask for a recovery", askingForRecovery(nodes), "[]")
		c.WantSchema(2, 2, 1)
		c.Register(1, 3, 100_002)
	})
}

// The lost metadata may have undeleted the topic.
func TestRewindOfSingleNodeKeepsDeletedTopic(t *testing.T) {
	harness.RunSupervised(t, func(c *harness.TestCluster) {
		c.StartWith("gregor.undelete.grace.ms=3600000", 1)
		c.CreateFilled(1)
		_, err := kadm.NewClient(c.FastClient()).DeleteTopic(c.Context(), "t")
		c.Must(err)
		restore := c.BackUpMetadataLogs()
		c.SetConfig(kmsg.ConfigResourceTypeBroker, "", "log.segment.bytes", "2000000")
		restore()
		c.Start(1)
		c.WantHealth(1, false, harness.SawNewerMetadata)
		c.Want("nodes that ask for a recovery", askingForRecovery(c), "[1]")
	})
}

func TestRewindReusesNoProducerID(t *testing.T) {
	onClusterAndSingleNode(t, func(c *harness.TestCluster) {
		want := []string{"a"}
		write := func() {
			for range 8 { // each with a new producer
				want = append(want, fmt.Sprint(len(want)))
				c.Produce("t", want[len(want)-1])
			}
			c.WantValues("t", want...)
		}
		c.Stop(c.IDs()...) // the brokers give up their blocks
		startAllAndSettle(c)
		restore := c.BackUpMetadataLogs()
		write()
		restore()
		startAllAndSettle(c)
		c.WantStatus(c.Operator(1), "t", admin.StatusOK, "") // the problem does not stop reads or writes
		write()
		recoverUnlessSingle(c)
		write()
		c.WantHealth(1, true, "")

		restore() // to before the recovery
		startAllAndSettle(c)
		recoverUnlessSingle(c)
		write()
	})
}

func TestRewindSkipsProducerIDsForOtherBrokers(t *testing.T) {
	harness.RunSupervised(t, func(c *harness.TestCluster) {
		c.StartWith(harness.RecoveryController, 4, 5, 6)
		c.StartWith(harness.RecoveryBroker, 1, 2, 3)
		newID := func() int64 {
			resp := harness.Request[*kmsg.InitProducerIDResponse](c, 2, 9092, 1, kmsg.NewPtrInitProducerIDRequest())
			c.WantCode("InitProducerID", resp.ErrorCode, nil)
			return resp.ProducerID
		}
		restore := c.BackUpMetadataLogs()
		used := newID()
		restore()
		c.Must(vfs.WriteFileAtomic(c.Node(2).Disk, harness.AppliedPath, []byte("corrupt")))
		startAllAndSettle(c)
		c.Want("the producer ID is new", newID() > used, true)
	})
}

func TestRewindHoldsBackShorterRetention(t *testing.T) {
	f := func(kind kmsg.ConfigResourceType, name, key string) {
		t.Run(key, func(t *testing.T) {
			onClusterAndSingleNode(t, func(c *harness.TestCluster) {
				wantHeld := func() {
					c.Helper()
					c.WantValues("t", "a")
					c.WantHealth(1, false, "gregor configs set topic:t retention.ms=-1")
				}
				c.SetConfig(kind, name, key, "30000")
				restore := c.BackUpMetadataLogs()
				c.SetConfig(kind, name, key, "-1")
				restore()
				startAllAndSettle(c)
				wantHeld()
				c.Kill(c.IDs()...)
				startAllAndSettle(c)
				recoverUnlessSingle(c)
				wantHeld()
				c.SetConfig(kind, name, key, "-1")
				c.WantHealth(1, true, "")
				c.SetConfig(kind, name, key, "30000")
				time.Sleep(time.Minute)
				c.Produce("t", "b")
				c.WantValues("t", "b")
			})
		})
	}
	f(kmsg.ConfigResourceTypeTopic, "t", "retention.ms")
	f(kmsg.ConfigResourceTypeBroker, "", "log.retention.ms")
}

// Kafka and earlier releases do not update the file, and a full disk cannot.
func TestRewindIsNotReportedForOutdatedFile(t *testing.T) {
	onClusterAndSingleNode(t, func(c *harness.TestCluster) {
		old, err := vfs.ReadFile(c.Node(1).Disk, harness.AppliedPath, 1<<20)
		c.Must(err)
		c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "retention.ms", "30000")
		c.Stop(c.IDs()...)
		c.Must(vfs.WriteFileAtomic(c.Node(1).Disk, harness.AppliedPath, old))
		startAllAndSettle(c)
		c.WantHealth(1, true, "")
	})
}

func TestRewindToBranchWithRemovedRetention(t *testing.T) {
	harness.RunSupervised(t, func(c *harness.TestCluster) {
		c.StartSeparate(harness.FrequentRetention)
		c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "retention.ms", "30000")
		c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "segment.ms", "700000")
		old := map[int]*vfs.Mem{}
		for id := 4; id <= 6; id++ {
			old[id] = c.Node(id).Disk.CrashClone(nil)
		}
		removals := []kadm.AlterConfig{{Op: kadm.DeleteConfig, Name: "retention.ms"}, {Op: kadm.DeleteConfig, Name: "segment.ms"}}
		_, err := kadm.NewClient(c.FastClient()).AlterTopicConfigs(c.Context(), removals, "t")
		c.Must(err)
		time.Sleep(time.Second)
		c.Kill(4, 5, 6)
		for id, disk := range old {
			c.Node(id).Disk = disk
		}
		c.Start(4, 5) // with all nodes, the cluster would recover by itself
		time.Sleep(time.Minute)

		brokers, began := admin.Brokers{Addresses: []string{cluster.Addr(1), cluster.Addr(2)}, Dial: c.Dial}, time.Now()
		_, status := admin.ConnectForStatus(c.Context(), brokers)
		c.Want("the status is prompt", time.Since(began) < 3*time.Second, true)
		_, err = admin.Connect(c.Context(), brokers)
		out := fmt.Sprintln(status, err) + render.RecoveryPlan(c.WantRecovery(1, recoveryplan.Request{}, "--from"))
		for _, want := range []string{
			"[voters-lost-metadata]\nrun `gregor cluster recover`",
			"`gregor cluster recover` shows its state",
			`topic t: retention.ms is "30000" instead of the default, which can delete records`,
			`topic t: retention.ms is the default instead of "30000"` + "\n",
			`topic t: segment.ms is "700000" instead of the default`,
		} {
			if !strings.Contains(out, want) {
				c.Errorf("got %q, want %q in it", out, want)
			}
		}
		c.WantRecovery(1, recoveryplan.Request{Execute: true, From: new(int32(4))}, "")
		time.Sleep(2 * time.Minute)
		c.WantValues("t", "a")
		c.WantHealth(1, false, "topic:t retention.ms=604800000")
	})
}
