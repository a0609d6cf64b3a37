package clustertest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/ownership"
	"github.com/gregor-kafka/gregor/internal/quorum/rebuild"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster"
	"github.com/gregor-kafka/gregor/vfs"
)

const (
	frequentRetention = " log.retention.check.interval.ms=5000 "
	dataAhead         = "were used with newer metadata"
	appliedPath       = "/data/" + ownership.AppliedFile
)

// backUpMetadataLogs copies the metadata logs of all running nodes. restore kills the nodes and puts the copies back.
func (c *testCluster) backUpMetadataLogs() (restore func()) {
	const dir = "/data/__cluster_metadata-0"
	time.Sleep(2 * time.Second)
	backups := map[int]*vfs.Mem{}
	for _, id := range c.IDs() {
		backups[id] = c.Node(id).Disk.CrashClone(nil)
	}
	return func() {
		time.Sleep(time.Second)
		c.Kill(c.IDs()...)
		for id, backup := range backups {
			disk := c.Node(id).Disk
			c.Must(vfs.RemoveAll(disk, dir))
			c.Must(vfs.MkdirAll(disk, dir, 0o755))
			files, err := backup.ReadDir(dir)
			c.Must(err)
			for _, f := range files {
				data, err := vfs.ReadFile(backup, dir+"/"+f.Name(), 1<<24)
				c.Must(err)
				c.Must(vfs.WriteFileAtomic(disk, dir+"/"+f.Name(), data))
			}
		}
	}
}

func (c *testCluster) startAllAndSettle() {
	c.Start(c.IDs()...)
	time.Sleep(90 * time.Second)
}

func (c *testCluster) recoverAndSettle() {
	c.wantRecovery(1, rebuild.Request{Execute: true}, "")
	time.Sleep(90 * time.Second)
}

// onClusterAndSingleNode runs a test twice. The topic t has the record "a".
func onClusterAndSingleNode(t *testing.T, test func(*testCluster)) {
	t.Parallel()
	t.Run("cluster", func(t *testing.T) {
		runSupervised(t, func(c *testCluster) {
			c.startSeparate(frequentRetention)
			test(c)
		})
	})
	t.Run("single", func(t *testing.T) {
		runSupervised(t, func(c *testCluster) {
			c.start(frequentRetention, 1)
			c.Must(tryCreate(c.Context(), c.clientOf(1), assigned("t", 1)))
			c.produce("t", "a")
			test(c)
		})
	})
}

func TestRewindReusesNoProducerID(t *testing.T) {
	onClusterAndSingleNode(t, func(c *testCluster) {
		want := []string{"a"}
		write := func() {
			for range 8 { // each with a new producer
				want = append(want, fmt.Sprint(len(want)))
				c.produce("t", want[len(want)-1])
			}
			c.wantValues("t", want...)
		}
		c.Stop(c.IDs()...) // the brokers give up their blocks
		c.startAllAndSettle()
		restore := c.backUpMetadataLogs()
		write()
		restore()
		c.startAllAndSettle()
		c.wantHealth(1, false, dataAhead)
		c.wantStatus(c.operator(1), "t", admin.StatusOK, "") // the problem does not stop reads or writes
		write()
		c.recoverAndSettle()
		write()
		c.wantHealth(1, true, "")

		restore() // to before the recovery
		c.startAllAndSettle()
		c.wantHealth(1, false, dataAhead)
		c.recoverAndSettle()
		write()
	})
}

func TestRewindSkipsProducerIDsForOtherBrokers(t *testing.T) {
	runSupervised(t, func(c *testCluster) {
		c.start(recoveryController, 4, 5, 6)
		c.start(recoveryBroker, 1, 2, 3)
		newID := func() int64 {
			resp := request[*kmsg.InitProducerIDResponse](c, 2, 9092, 1, kmsg.NewPtrInitProducerIDRequest())
			c.wantCode("InitProducerID", resp.ErrorCode, nil)
			return resp.ProducerID
		}
		restore := c.backUpMetadataLogs()
		used := newID()
		restore()
		c.Must(vfs.WriteFileAtomic(c.Node(2).Disk, appliedPath, []byte("corrupt")))
		c.startAllAndSettle()
		c.want("the producer ID is new", newID() > used, true)
	})
}

func TestRewindHoldsBackShorterRetention(t *testing.T) {
	f := func(kind kmsg.ConfigResourceType, name, key string) {
		t.Run(key, func(t *testing.T) {
			skipInShortUnless(t, key == "retention.ms")
			onClusterAndSingleNode(t, func(c *testCluster) {
				wantHeld := func() {
					c.Helper()
					c.wantValues("t", "a")
					c.wantHealth(1, false, "gregor configs set topic:t retention.ms=-1")
				}
				c.setConfig(kind, name, key, "30000")
				restore := c.backUpMetadataLogs()
				c.setConfig(kind, name, key, "-1")
				restore()
				c.startAllAndSettle()
				wantHeld()
				c.Kill(c.IDs()...)
				c.startAllAndSettle()
				c.recoverAndSettle()
				wantHeld()
				c.setConfig(kind, name, key, "-1")
				c.wantHealth(1, true, "")
				c.setConfig(kind, name, key, "30000")
				time.Sleep(time.Minute)
				c.produce("t", "b")
				c.wantValues("t", "b")
			})
		})
	}
	f(kmsg.ConfigResourceTypeTopic, "t", "retention.ms")
	f(kmsg.ConfigResourceTypeBroker, "", "log.retention.ms")
}

// Kafka and earlier releases do not update the file, and a full disk cannot.
func TestRewindIsNotReportedForOutdatedFile(t *testing.T) {
	onClusterAndSingleNode(t, func(c *testCluster) {
		old, err := vfs.ReadFile(c.Node(1).Disk, appliedPath, 1<<20)
		c.Must(err)
		c.setConfig(kmsg.ConfigResourceTypeTopic, "t", "retention.ms", "30000")
		c.Stop(c.IDs()...)
		c.Must(vfs.WriteFileAtomic(c.Node(1).Disk, appliedPath, old))
		c.startAllAndSettle()
		c.wantHealth(1, true, "")
	})
}

func TestRewindToBranchWithRemovedRetention(t *testing.T) {
	runSupervised(t, func(c *testCluster) {
		c.startSeparate(frequentRetention)
		c.setConfig(kmsg.ConfigResourceTypeTopic, "t", "retention.ms", "30000")
		c.setConfig(kmsg.ConfigResourceTypeTopic, "t", "segment.ms", "700000")
		old := map[int]*vfs.Mem{}
		for id := 4; id <= 6; id++ {
			old[id] = c.Node(id).Disk.CrashClone(nil)
		}
		removals := []kadm.AlterConfig{{Op: kadm.DeleteConfig, Name: "retention.ms"}, {Op: kadm.DeleteConfig, Name: "segment.ms"}}
		_, err := kadm.NewClient(c.client()).AlterTopicConfigs(c.Context(), removals, "t")
		c.Must(err)
		time.Sleep(time.Second)
		c.Kill(4, 5, 6)
		for id, disk := range old {
			c.Node(id).Disk = disk
		}
		c.Start(4, 5, 6)
		time.Sleep(time.Minute)

		_, err = admin.Connect(c.Context(), admin.Brokers{Addresses: []string{cluster.Addr(1)}, Dial: c.Dial})
		out := fmt.Sprintln(err) + render.RecoveryPlan(c.wantRecovery(1, rebuild.Request{}, "--from"))
		for _, want := range []string{
			"`gregor cluster recover` shows its state",
			`topic t: retention.ms is "30000" instead of the default, which can delete records`,
			`topic t: retention.ms is the default instead of "30000"` + "\n",
			`topic t: segment.ms is "700000" instead of the default`,
		} {
			if !strings.Contains(out, want) {
				c.Errorf("got %q, want %q in it", out, want)
			}
		}
		c.wantRecovery(1, rebuild.Request{Execute: true, From: new(int32(4))}, "")
		time.Sleep(2 * time.Minute)
		c.wantValues("t", "a")
		c.wantHealth(1, false, "topic:t retention.ms=604800000")
	})
}
