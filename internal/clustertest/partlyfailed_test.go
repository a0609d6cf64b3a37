package clustertest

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
	"github.com/gregor-kafka/gregor/vfs"
)

func TestTwoFullDisksRejectWritesQuickly(t *testing.T) {
	withSmallDisks(t, 3, "", func(c *smallCluster) {
		c.flood(3 * smallDiskReserve)
		c.await(commitOffsetOfT)
		for _, id := range []int{1, 2} {
			c.disks[id].Fill(c.Node(id).Disk)
		}
		time.Sleep(3 * time.Second)
		client := c.client(kgo.DefaultProduceTopic("t"), kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
		c.Must(client.ProduceSync(c.Context(), kgo.StringRecord("uncommitted")).FirstErr())
		for range 20 {
			time.Sleep(2 * time.Second)
			c.wantCode("acks=all", c.produceBatch(3, 0), kerr.NotEnoughReplicas)
		}
		c.wantReadable()
		c.await(commitOffsetOfT)
		c.wantRecovery()
	})
}

func TestManyNewPartitionsOnFullDisks(t *testing.T) {
	withSmallDisks(t, 3, "", func(c *smallCluster) {
		c.flood(3 * smallDiskReserve)
		c.fill()
		time.Sleep(2 * time.Second)
		c.wantCode("a large topic", c.createSpread("large", 3000, 3), kerr.PolicyViolation)
		c.await(func(ctx context.Context, adm *kadm.Client) error {
			added, err := adm.CreatePartitions(ctx, 3000, "t")
			c.want("more partitions are rejected", errors.Is(added.Error(), kerr.PolicyViolation), true)
			return err
		})
		c.wantCode("a small topic", c.createSpread("small", 25, 3), nil)
		time.Sleep(3 * time.Second)
		c.wantCode("another small topic", c.createSpread("another", 25, 3), kerr.PolicyViolation)
		c.await(commitOffsetOfT)
		c.wantRecovery()
		c.awaitISR(1, "small", 3, time.Minute)
	})
}

func TestStalledDirectorySparesTheOthers(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.start(twoDirs+" min.insync.replicas=2 "+shortStallTimeout, 1, 2, 3)
		// Node 1 alternates between its directories, so each topic in /b has a twin in /a.
		for _, topic := range []struct {
			name     string
			replicas []int32
		}{{"led", []int32{1, 2, 3}}, {"followed", []int32{2, 1, 3}}, {"needed", []int32{1, 2}}, {"moved", []int32{3, 2, 1}}} {
			for _, dir := range []string{"a", "b"} {
				c.createTopic(dir+topic.name, topic.replicas...)
				c.produce(dir+topic.name, "before")
				_, err := c.Node(1).Disk.Stat(fmt.Sprintf("/%s/%[1]s%s-0", dir, topic.name))
				c.Must(err)
			}
		}
		want := func(name string, leader int32, inSync int) {
			t.Helper()
			c.awaitLeader(2, name, leader, 0)
			c.awaitISR(2, name, inSync, 0)
			c.produceWithin(name, "x", time.Second)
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
		c.Must(tryCreate(t.Context(), c.clientOf(2).Broker(2), assigned("new", 1, 2, 3)))
		time.Sleep(3 * time.Second)
		want("new", 2, 2)
		want("bled", 2, 2)
		want("bfollowed", 2, 3)
		want("bneeded", 1, 2)

		// Node 1 cannot take up a new role.
		c.Must(c.reassign(2, "bmoved", []int32{2, 3, 1}))
		c.Must(c.electPreferred(2, "bmoved"))
		time.Sleep(time.Second)
		want("bmoved", 2, 2)

		release()
		for _, name := range []string{"aled", "bled", "bmoved", "new"} {
			c.awaitISR(2, name, 3, 5*time.Second)
		}
	})
}
