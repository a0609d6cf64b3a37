package disks

import (
	"fmt"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/vfs"
)

// produceQuarters writes uncompressed batches of a quarter MiB each to topic t.
func produceQuarters(c *harness.TestCluster, count int) {
	c.Helper()
	client := c.FastClient(kgo.DefaultProduceTopic("t"), kgo.ProducerBatchCompression(kgo.NoCompression()))
	defer client.Close()
	for range count {
		c.Must(client.ProduceSync(c.Context(), kgo.SliceRecord(make([]byte, 256<<10))).FirstErr())
	}
}

// A new replica copies a segment that is being scrubbed, and its fetcher keeps replicating another topic.
func TestScrubDoesNotBlockReplication(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3, harness.WithHTTP, "gregor.scrub.interval.ms=30000", "gregor.scrub.bytes.per.second=10000")
		c.CreateTopic("t", 1)
		produceQuarters(c, 8)
		c.Stop(1)
		c.Start(1)
		time.Sleep(35 * time.Second)
		c.CreateTopic("live", 1, 2)
		var move kadm.AlterPartitionAssignmentsReq
		move.Assign("t", 0, []int32{1, 2})
		_, err := kadm.NewClient(c.Client()).AlterPartitionAssignments(c.Context(), move)
		c.Must(err)
		c.ProduceWithin("live", "a", 2*time.Second)
		c.AwaitISR(1, "t", 2, 3*time.Second)
		_, metrics := c.Get(1, "/metrics")
		c.Want("the scrub is still running", strings.Contains(metrics, "\ngregor_scrub_running 1"), true)
	})
}

// Segments that the future log has deleted are removed after its directory was renamed.
func TestMoveRemovesDeletedSegments(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 1, "log.dirs=/a,/b", "log.segment.bytes=1048576")
		admin, disk := kadm.NewClient(c.Client()), c.Node(1).Disk
		_, err := admin.CreateTopic(c.Context(), 1, 1, nil, "t")
		c.Must(err)
		produceQuarters(c, 24)
		_, err = admin.AlterBrokerConfigs(c.Context(), []kadm.AlterConfig{{Name: "replica.alter.log.dirs.io.max.bytes.per.second", Value: new("500000")}}, 1)
		c.Must(err)
		time.Sleep(time.Second)
		var deleted atomic.Value
		disk.SetHook(func(op vfs.Op) error {
			if strings.Contains(op.NewName, "-future/") && strings.HasSuffix(op.NewName, ".log.deleted") {
				deleted.Store(filepath.Base(op.NewName))
			}
			return nil
		})
		_, to := dirsOf(c, 1)
		_, err = admin.AlterBrokerReplicaLogDirs(c.Context(), 1, kadm.AlterReplicaLogDirsReq{to: {"t": {0: {}}}})
		c.Must(err)
		time.Sleep(3 * time.Second)
		var start kadm.Offsets
		start.AddOffset("t", 0, 22, -1)
		_, err = admin.DeleteRecords(c.Context(), start)
		c.Must(err)

		time.Sleep(20 * time.Second)
		path := fmt.Sprint(to, "/t-0/", deleted.Load())
		_, err = disk.Stat(path)
		c.Must(err)
		time.Sleep(time.Minute)
		_, err = disk.Stat(path)
		c.Want(path+" exists after file.delete.delay.ms", err == nil, false)
	})
}
