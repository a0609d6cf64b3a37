package replication

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/vfs"
)

// recreate deletes a topic and creates it again on the nodes.
func recreate(c *harness.TestCluster, topic string, nodes ...int32) {
	c.Helper()
	if _, err := kadm.NewClient(c.ClientOf(1)).DeleteTopic(c.Context(), topic); err != nil {
		c.Fatal(err)
	}
	time.Sleep(time.Second) // until every broker has applied the deletion, a client could still be given the old topic ID
	c.CreateTopic(topic, nodes...)
}

// A broker that was down while the metadata log was trimmed starts without a flag and catches up, whether its topics
// were deleted, recreated or moved in the meantime.
func TestReturnAfterMetadataLogIsTrimmed(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3, "metadata.log.max.record.bytes.between.snapshots=2048")
		away := c.AddBroker()
		names := []string{"recreated", "alone", "moved"}
		for i := range 6 {
			names = append(names, fmt.Sprint("elsewhere", i))
		}
		for _, name := range names {
			c.CreateTopic(name, 1, 4)
			c.Produce(name, "old")
		}
		away.Stop()
		recreate(c, "recreated", 1, 4)
		c.Produce("recreated", "new", "newer")
		for _, name := range names[3:] {
			recreate(c, name, 1, 2)
		}
		c.Must(c.Reassign(1, "moved", []int32{1, 2}))
		if _, err := kadm.NewClient(c.ClientOf(1)).DeleteTopic(t.Context(), "alone"); err != nil {
			t.Fatal(err)
		}
		c.TrimMetadata("moved")

		away.Start()
		if _, err := away.Disk.Stat("/data/alone-0"); err == nil {
			t.Fatal("the directory of a deleted topic's partition still exists")
		}
		c.AwaitISR(1, "recreated", 2, time.Minute)
		c.CreateTopic("alone", 4)
		c.Produce("alone", "new")
		c.Node(1).Stop()
		c.WantValues("recreated", "new", "newer")
		c.WantValues("alone", "new")
	})
}

// A topic that is recreated while a broker loads its logs is served afterwards.
func TestTopicRecreatedWhileLogsLoad(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3)
		slow := c.AddBroker()
		c.CreateTopic("t", 1, 4)
		c.Produce("t", "old")
		slow.Stop()
		var once sync.Once
		slow.Disk.SetHook(func(op vfs.Op) error {
			if op.Kind == vfs.OpStat && strings.HasPrefix(op.Name, "/data/t-0/0") {
				once.Do(func() {
					recreate(c, "t", 1, 4)
					c.Produce("t", "new", "newer")
				})
			}
			return nil
		})
		slow.Start()
		c.AwaitISR(1, "t", 2, time.Minute)
		c.Node(1).Stop()
		c.WantValues("t", "new", "newer")
	})
}
