package controllers

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/quorum/recoveryplan"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

const (
	serversOfCopies = "controller.quorum.bootstrap.servers=n4:9093,n5:9093,n6:9093"
	votersOfCopies  = "controller.quorum.voters=1@n4:9093,2@n5:9093,3@n6:9093"
)

// copyDisks gives the hosts n4 to n6 the disks and IDs of the nodes 1 to 3.
func copyDisks(c *harness.TestCluster, settings string) {
	for id := 1; id <= 3; id++ {
		c.Node(id + 3).Disk = c.Node(id).Disk.CrashClone(nil)
		c.Configure(strings.Fields(fmt.Sprint(harness.BothRoles, " ", settings, " node.id=", id)), id+3)
	}
}

func TestVotersMove(t *testing.T) {
	t.Parallel()
	f := func(settings string, from, to []int) {
		bubble.Test(t, func(t *testing.T) {
			c := harness.New(t)
			c.StartWith(harness.ThreeServers, 1, 2, 3)
			c.CreateFilled(3, 1, 2)
			c.Stop(from...)
			copyDisks(c, settings)
			c.Start(to...)
			time.Sleep(15 * time.Second)
			c.WantHealth(6, true, "3 brokers, 3 voters, 1 partition")
		})
	}
	f(harness.ThreeServers, []int{3}, []int{6})
	f(serversOfCopies, []int{1, 2, 3}, []int{4, 5, 6})
}

func TestNamedCopyRunsBesideItsOriginal(t *testing.T) {
	t.Parallel()
	for original, copied := range map[string]string{harness.ThreeServers: serversOfCopies, harness.ThreeVoters: votersOfCopies} {
		bubble.Test(t, func(t *testing.T) {
			c := harness.New(t)
			c.StartWith(original+" log.flush.interval.messages=1", 1, 2, 3)
			c.CreateFilled(1, 2, 3)
			before := c.FirstPartition(1, "t")
			copyDisks(c, copied+" gregor.copy.name=staging")
			c.WantCode("Produce to the original", c.ProduceBatch(1, 0), nil)
			for round := range 2 {
				c.Start(4, 5, 6)
				time.Sleep(40 * time.Second)
				leader := 3 + int(c.FirstPartition(4, "t").Leader)
				c.WantCode("Produce to the copy", c.ProduceBatch(leader, 0), nil)
				c.WantHealth(4, true, "3 brokers, 3 voters, 1 partition")
				c.WantRecovery(4, recoveryplan.Request{Execute: true}, "the quorum works")
				c.Want("batches of the copy", len(c.Batches(leader, harness.T0)), 4+round)
				c.Stop(4, 5, 6)
			}
			c.WantHealth(1, true, "3 brokers, 3 voters")
			c.Want("the original's leader epoch", c.FirstPartition(1, "t").LeaderEpoch, before.LeaderEpoch)
			c.Want("batches of the original", len(c.Batches(1, harness.T0)), 4)
		})
	}
}

func TestRecoveryOfACopyLeavesTheOriginalAlone(t *testing.T) {
	harness.RunSupervised(t, func(c *harness.TestCluster) {
		c.StartWith(harness.ThreeVoters, 1, 2, 3)
		copyDisks(c, votersOfCopies+harness.RecoveryCommon)
		c.Start(4, 5, 6)
		time.Sleep(15 * time.Second)
		for node := 4; node <= 6; node++ {
			c.WantRecovery(node, recoveryplan.Request{Execute: true}, "a cluster and a copy of it")
		}
		c.WantHealth(1, true, "3 brokers, 3 voters")
	})
}

func TestCopyDoesNotReplaceAStoppedOriginal(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		c.StartWith(harness.ThreeServers, 1, 2, 3)
		c.Stop(3)
		copyDisks(c, serversOfCopies)
		err := c.TryStartWith(serversOfCopies+" node.id=3", 6)
		c.Want(fmt.Sprint("the remedy is in ", err), strings.Contains(fmt.Sprint(err), "set gregor.copy.name"), true)
		c.Start(3)
		time.Sleep(5 * time.Second)
		c.WantHealth(1, true, "3 brokers, 3 voters")
	})
}

func TestCopyDoesNotReplaceAStoppedBroker(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const otherServers = "controller.quorum.bootstrap.servers=n6:9093"
		c := harness.New(t)
		c.StartWith(harness.ThreeServers, 1, 2, 3)
		c.StartWith(harness.ThreeServers+harness.BrokerOnly, 4)
		c.Stop(4)
		c.Node(5).Disk = c.Node(4).Disk.CrashClone(nil)
		err := c.TryStartWith(otherServers+harness.BrokerOnly+" node.id=4", 5)
		c.Want(fmt.Sprint("the remedy is in ", err), strings.Contains(fmt.Sprint(err), "set gregor.copy.name"), true)

		// Neither a stale list of controllers nor a new address alone indicates a copy.
		c.StartWith(otherServers+harness.BrokerOnly, 4)
		c.WantHealth(1, true, "4 brokers, 3 voters")
		c.Stop(4)
		c.StartWith(harness.ThreeServers+harness.BrokerOnly+" node.id=4", 5)
		c.WantHealth(1, true, "4 brokers, 3 voters")
	})
}

// The new hosts see exactly what a staging copy sees, but must not become a second writable cluster.
func TestMovedClusterDoesNotStartWhileItsOldHostsRun(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		c.StartWith(harness.ThreeServers, 1, 2, 3)
		c.Stop(1, 2, 3)
		copyDisks(c, serversOfCopies)
		c.Start(1, 2, 3)
		err := c.TryStart(4, 5, 6)
		c.Want(fmt.Sprint("remedies in ", err), strings.Count(fmt.Sprint(err), "stop that controller first"), 3)
		c.Stop(1, 2, 3)
		c.Start(4, 5, 6)
		time.Sleep(15 * time.Second)
		c.WantHealth(4, true, "3 brokers, 3 voters")
	})
}

func TestNamedCopyRejectsTheTierOfItsOriginal(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		err := c.TryStartWith("gregor.copy.name=staging gregor.tier=file:///tier", 1)
		c.Want(fmt.Sprint("the remedy is in ", err), strings.Contains(fmt.Sprint(err), `ends with "staging"`), true)
		c.StartWith("gregor.copy.name=staging gregor.tier=file:///tier-staging/", 1)
	})
}
