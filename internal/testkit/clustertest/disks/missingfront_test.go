package disks

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/vfs"
)

const segmentPerSecond = " log.roll.ms=1000 log.retention.check.interval.ms=5000 log.segment.delete.delay.ms=1000 "

// produceSegment writes one batch to a new segment of t.
func produceSegment(c *harness.TestCluster, values ...string) {
	time.Sleep(2 * time.Second)
	client := c.FastClient(kgo.DefaultProduceTopic("t"), kgo.ManualFlushing())
	for _, v := range values {
		client.Produce(c.Context(), kgo.StringRecord(v), nil)
	}
	c.Must(client.Flush(c.Context()))
}

// removeFilesBelow removes the files of t-0 that are named after an offset below end.
func removeFilesBelow(c *harness.TestCluster, node int, end int64) {
	files, err := c.Node(node).Disk.ReadDir("/data/t-0")
	c.Must(err)
	for _, f := range files {
		if f.Name() < fmt.Sprintf("%020d", end) {
			c.Must(c.Node(node).Disk.Remove("/data/t-0/" + f.Name()))
		}
	}
}

func TestMissingFrontIsRepaired(t *testing.T) {
	for name, test := range map[string]struct {
		node    int
		deleted int64
		clean   bool
	}{
		"leader after a crash":       {node: 4},
		"follower after a crash":     {node: 5},
		"without a clean state":      {node: 4, clean: true},
		"log starts at a segment":    {node: 4, deleted: 1},
		"log starts inside of batch": {node: 4, deleted: 2, clean: true},
	} {
		t.Run(name, func(t *testing.T) {
			withTwoBrokers(t, harness.PeriodicTasks()+segmentPerSecond, func(c *harness.TestCluster) {
				produceSegment(c, "second", "third")
				produceSegment(c, "fourth")
				deleted, err := kadm.NewClient(c.ClientOf(1)).DeleteRecords(c.Context(), kadm.OffsetsList{{Topic: "t", At: test.deleted}}.Offsets())
				c.Must(errors.Join(err, deleted.Error()))
				time.Sleep(2 * time.Minute)
				if test.clean {
					c.Stop(5)
					c.Stop(4)
					c.Must(c.Node(4).Disk.Remove("/data/gregor-clean-state"))
				} else {
					c.Kill(4, 5)
				}
				removeFilesBelow(c, test.node, 3)
				c.Start(4, 5)
				time.Sleep(2 * harness.Period())
				wantInSegments(c, 4, "/data/t-0", "third")
				wantInSegments(c, 5, "/data/t-0", "third")
				starts, err := kadm.NewClient(c.ClientOf(1)).ListStartOffsets(c.Context(), "t")
				c.Must(errors.Join(err, starts.Error()))
				c.Want("log start offset", starts["t"][0].Offset, test.deleted)
				c.WantHealth(1, true, "")
			})
		})
	}
}

// Broker 5 looks as an earlier release leaves it: with stale leader epochs, and without the marker.
func TestRetentionIsNoMissingFront(t *testing.T) {
	withTwoBrokers(t, segmentPerSecond, func(c *harness.TestCluster) {
		const epochs = "/data/t-0/leader-epoch-checkpoint"
		produceSegment(c, "second")
		time.Sleep(time.Minute)
		old, err := vfs.ReadFile(c.Node(5).Disk, epochs, 1<<10)
		c.Must(err)
		c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "retention.bytes", "1")
		time.Sleep(2 * time.Minute)
		c.Kill(4, 5)
		c.Must(vfs.WriteFileAtomic(c.Node(5).Disk, epochs, old))
		c.Must(c.Node(5).Disk.Remove("/data/gregor-clean-state"))
		c.Start(4, 5)
		c.Kill(4, 5)
		c.Start(4, 5)
		wantSetAside(c)
		c.Want("a segment is reported", strings.Contains(c.Node(4).Logged()+c.Node(5).Logged(), "segment file is missing"), false)
		c.WantHealth(1, true, "")
	})
}

func TestRecoveryDoesNotSpreadDiscardedRetention(t *testing.T) {
	for _, variant := range []string{"intact log leads", "shortened log leads", "retention stays"} {
		t.Run(variant, func(t *testing.T) {
			harness.RunSupervised(t, func(c *harness.TestCluster) {
				c.StartSeparate(harness.PeriodicTasks() + segmentPerSecond)
				produceSegment(c, "last copy")
				produceSegment(c, "b")
				c.Stop(3)
				if variant != "intact log leads" {
					produceSegment(c, "c")
				}
				// The logs and the metadata end up as if a discarded branch had had this retention.
				c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "retention.bytes", "100")
				if variant == "intact log leads" {
					c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "retention.bytes", "1")
				}
				time.Sleep(time.Minute)
				if variant != "retention stays" {
					c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "retention.bytes", "-1")
				}
				c.Kill(5, 6)
				time.Sleep(time.Minute)
				c.Start(3)
				time.Sleep(10 * time.Second)
				c.WantRecovery(1, harness.ExecuteRecovery, "")
				time.Sleep(3 * harness.Period()) // until the preferred replica leads again
				c.AwaitISR(1, "t", 3, time.Minute)
				switch variant {
				case "intact log leads":
					wantSetAside(c)
					c.WantValues("t", "a", "last copy", "b")
					wantInSegments(c, 1, "/data/t-0", "last copy")
				case "shortened log leads":
					wantInSegments(c, 3, wantSetAside(c, "3 t diverged")[0].Path, "last copy")
				default:
					wantSetAside(c)
				}
			})
		})
	}
}

func TestRecordsAreSetAsideWithTheirMarker(t *testing.T) {
	withTwoBrokers(t, uncleanElections+segmentPerSecond, func(c *harness.TestCluster) {
		client := c.FastClient(kgo.DefaultProduceTopic("t"), kgo.TransactionalID("tx"), kgo.TransactionTimeout(5*time.Minute))
		c.Must(client.BeginTransaction())
		c.Must(client.ProduceSync(c.Context(), kgo.StringRecord("begun")).FirstErr())
		produceSegment(c, "unrelated")
		c.Must(client.ProduceSync(c.Context(), kgo.StringRecord("continued")).FirstErr())
		c.Stop(5)
		c.Must(client.EndTransaction(c.Context(), kgo.TryCommit))
		time.Sleep(10 * time.Second)
		c.Kill(4)
		c.Start(5)
		c.AwaitLeader(1, "t", 5, 10*time.Minute)
		c.Start(4)
		kept := wantSetAside(c, "4 t diverged")[0]
		c.Want("offsets", []int64{kept.StartOffset, kept.EndOffset}, []int64{1, 5})
		wantInSegments(c, 4, kept.Path, "begun")
		wantInSegments(c, 4, kept.Path, "continued")
	})
}
