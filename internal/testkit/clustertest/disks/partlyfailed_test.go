package disks

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/vfs"
)

func TestTwoFullDisksRejectWritesQuickly(t *testing.T) {
	harness.WithSmallDisks(t, 3, "", func(c *harness.SmallCluster) {
		c.Flood(3 * harness.SmallDiskReserve)
		await(c, commitOffsetOfT)
		for _, id := range []int{1, 2} {
			c.Disks[id].Fill(c.Node(id).Disk)
		}
		time.Sleep(3 * time.Second)
		client := c.FastClient(kgo.DefaultProduceTopic("t"), kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
		c.Must(client.ProduceSync(c.Context(), kgo.StringRecord("uncommitted")).FirstErr())
		for range 20 {
			time.Sleep(2 * time.Second)
			c.WantCode("acks=all", c.ProduceBatch(3, 0), kerr.NotEnoughReplicas)
		}
		wantReadable(c)
		await(c, commitOffsetOfT)
		wantRecovery(c)
	})
}

func TestManyNewPartitionsOnFullDisks(t *testing.T) {
	harness.WithSmallDisks(t, 3, "", func(c *harness.SmallCluster) {
		c.Flood(3 * harness.SmallDiskReserve)
		fill(c)
		time.Sleep(time.Minute) // the journal gives its space up
		fill(c)
		time.Sleep(2 * time.Second)
		c.WantCode("a large topic", c.CreateSpread("large", 3000, 3), kerr.PolicyViolation)
		await(c, func(ctx context.Context, adm *kadm.Client) error {
			added, err := adm.CreatePartitions(ctx, 3000, "t")
			c.Want("more partitions are rejected", errors.Is(added.Error(), kerr.PolicyViolation), true)
			return err
		})
		c.WantCode("a small topic", c.CreateSpread("small", 25, 3), nil)
		time.Sleep(3 * time.Second)
		c.WantCode("another small topic", c.CreateSpread("another", 25, 3), kerr.PolicyViolation)
		await(c, commitOffsetOfT)
		wantRecovery(c)
		c.AwaitISR(1, "small", 3, time.Minute)
	})
}

func TestStalledDirectorySparesTheOthers(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		c.StartWith(harness.TwoDirs+" min.insync.replicas=2 "+harness.ShortStallTimeout, 1, 2, 3)
		// Node 1 alternates between its directories, so each topic in /b has a twin in /a.
		for _, topic := range []struct {
			name     string
			replicas []int32
		}{{"led", []int32{1, 2, 3}}, {"followed", []int32{2, 1, 3}}, {"needed", []int32{1, 2}}, {"moved", []int32{3, 2, 1}}} {
			for _, dir := range []string{"a", "b"} {
				c.CreateTopic(dir+topic.name, topic.replicas...)
				c.Produce(dir+topic.name, "before")
				_, err := c.Node(1).Disk.Stat(fmt.Sprintf("/%s/%[1]s%s-0", dir, topic.name))
				c.Must(err)
			}
		}
		want := func(name string, leader int32, inSync int) {
			t.Helper()
			c.AwaitLeader(2, name, leader, 0)
			c.AwaitISR(2, name, inSync, 0)
			c.ProduceWithin(name, "x", time.Second)
		}
		release := c.Node(1).HangDisk(func(op vfs.Op) bool {
			return strings.HasPrefix(op.Name, "/a") && (op.Kind == vfs.OpSpace || op.Kind == vfs.OpMkdir)
		})
		time.Sleep(6 * time.Second)
		want("aled", 2, 2)
		want("afollowed", 2, 2)
		want("bled", 1, 3)
		want("bfollowed", 2, 3)

		// The creation of a log in /a blocks this and all later metadata changes on node 1.
		c.Must(harness.TryCreate(t.Context(), c.ClientOf(2).Broker(2), harness.Assigned("new", 1, 2, 3)))
		time.Sleep(3 * time.Second)
		want("new", 2, 2)
		want("bled", 2, 2)
		want("bfollowed", 2, 3)
		want("bneeded", 1, 2)

		// Node 1 cannot take up a new role.
		c.Must(c.Reassign(2, "bmoved", []int32{2, 3, 1}))
		c.Must(c.ElectPreferred(2, "bmoved"))
		time.Sleep(time.Second)
		want("bmoved", 2, 2)

		release()
		for _, name := range []string{"aled", "bled", "bmoved", "new"} {
			c.AwaitISR(2, name, 3, 5*time.Second)
		}
	})
}
