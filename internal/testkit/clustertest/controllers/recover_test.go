package controllers

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/quorum/recoveryplan"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/vfs"
)

// writeLate writes what stale voters miss.
func writeLate(c *harness.TestCluster) {
	time.Sleep(15 * time.Second)
	c.Must(harness.TryCreate(c.Context(), c.ClientOf(2), harness.Assigned("late", 2, 3)))
	c.AwaitTopic("late", 2, 3)
	c.Produce("late", "x")
	c.Produce("t", "b")
}

// wantRecovered checks that nothing of StartSeparate and writeLate is lost, and that no leader epoch is reused.
func wantRecovered(c *harness.TestCluster) {
	c.Helper()
	time.Sleep(time.Minute)
	c.AwaitISR(2, "t", 3, time.Minute)
	c.Produce("t", "c")
	c.WantValues("t", "a", "b", "c")
	c.WantValues("late", "x")
	c.Want("the leader epoch is new", c.FirstPartition(2, "t").LeaderEpoch >= 1_000_000, true)
}

func wantStops(c *harness.TestCluster, times int, nodes ...int) {
	c.Helper()
	for _, id := range nodes {
		c.Want(fmt.Sprint("stops of node ", id), strings.Count(c.Node(id).Logged(), harness.StoppedForRecovery), times)
	}
}

// askingForRecovery returns the nodes whose logs tell the operator to recover the quorum.
func askingForRecovery(c *harness.TestCluster) (nodes []int) {
	for _, id := range c.IDs() {
		if strings.Contains(c.Node(id).Logged(), "run gregor cluster recover") {
			nodes = append(nodes, id)
		}
	}
	return nodes
}

func metadataSetAside(c *harness.TestCluster, node int) (count int) {
	list, err := c.Node(node).Disk.ReadDir("/data")
	c.Must(err)
	for _, e := range list {
		if strings.HasPrefix(e.Name(), "__cluster_metadata-0.") && strings.HasSuffix(e.Name(), "-stray") {
			count++
		}
	}
	return count
}

func TestTakeOverUsesNewestMetadata(t *testing.T) {
	harness.RunSupervised(t, func(c *harness.TestCluster) {
		c.StartSeparate("")
		c.Stop(4)
		writeLate(c)
		c.StartWith(harness.RecoveryController+harness.WithTakeOver, 4)
		c.Want("rejected while the quorum works", strings.Contains(c.Node(4).Logged(), "leads a working quorum"), true)
		c.Kill(4, 5, 6)
		c.Start(4)
		wantRecovered(c)
		wantStops(c, 0, 1, 2, 3)

		// The flag stays in the service file.
		c.LoseDisks(5, 6)
		c.StartWith(harness.RecoveryController, 5, 6)
		c.Kill(4, 5, 6)
		c.StartWith(harness.RecoveryController+harness.WithTakeOver, 4)
		c.StartWith(harness.RecoveryController, 5, 6)
		c.Want("voters", len(c.Voters(1)), 3)
		c.Want("recoveries", c.Quorum(1).LeaderEpoch/1_000_000, 1)
	})
}

// takeOverStale leaves the brokers 2 and 3 with metadata that the only voter lacks.
func takeOverStale(c *harness.TestCluster) {
	c.StartSeparate("")
	c.Stop(1)
	time.Sleep(15 * time.Second)
	c.Stop(4)
	writeLate(c)
	c.Kill(5, 6, 2, 3)
	c.StartWith(harness.RecoveryController+harness.WithTakeOver, 4)
	c.StartWith(harness.RecoveryBroker, 1, 2, 3)
	wantStops(c, 1, 2, 3)
}

func TestBrokersKeepMetadataAfterOutdatedTakeOver(t *testing.T) {
	harness.RunSupervised(t, func(c *harness.TestCluster) {
		takeOverStale(c)
		c.Node(2).Crash(nil)
		c.StartWith(harness.RecoveryBroker, 2)
		wantStops(c, 2, 2)
		c.WantHealth(1, false, "")
		p := c.WantRecovery(2, recoveryplan.Request{}, "")
		c.Want("branches", p.Branches, "[{1 [topic late] []} {2 [] []}]")
		c.Want("nodes that were not surveyed", len(p.Missing), 2)
		c.Want("epoch", c.WantRecovery(2, harness.ExecuteRecovery, "").Epoch, 2_000_000)
		wantRecovered(c)
		c.Want("logs set aside", []int{metadataSetAside(c, 4), metadataSetAside(c, 2)}, "[1 0]")
		c.WantRecovery(2, harness.ExecuteRecovery, "the quorum works")
	})
}

func TestOperatorDropsNewerMetadata(t *testing.T) {
	harness.RunSupervised(t, func(c *harness.TestCluster) {
		takeOverStale(c)
		c.Must(harness.TryCreate(c.Context(), c.ClientOf(1), harness.Assigned("other", 1)))
		c.WantRecovery(1, harness.ExecuteRecovery, "--from NODE")
		c.Stop(3)
		c.StartWith(harness.RecoveryBroker+" gregor.accept.metadata.loss=true", 3)
		p := c.WantRecovery(1, recoveryplan.Request{Execute: true, From: new(int32(4))}, "")
		c.Want("epoch and restarts", fmt.Sprint(p.Epoch, p.Restart), "0 [2]")
		time.Sleep(time.Minute)
		c.Want("brokers", c.LiveBrokers(1), 3)
		c.Want("logs set aside", []int{metadataSetAside(c, 2), metadataSetAside(c, 3)}, "[1 1]")
	})
}

// Two voters return to earlier disks. The other nodes meet them in an earlier epoch, in the same epoch with another
// log, or after snapshots have replaced the differing batches.
func TestRestoredVotersStopTheOthers(t *testing.T) {
	f := func(name, settings string, elections, changes int) {
		t.Run(name, func(t *testing.T) {
			harness.RunSupervised(t, func(c *harness.TestCluster) {
				c.StartSeparate(settings)
				backups := []*vfs.Mem{c.Node(5).Disk.CrashClone(nil), c.Node(6).Disk.CrashClone(nil)}
				for range elections {
					c.Kill(4, 5, 6)
					c.StartWith(harness.RecoveryController+settings, 4, 5, 6)
				}
				writeLate(c)
				c.Kill(4, 5, 6, 1, 2, 3)
				c.Node(5).Disk, c.Node(6).Disk = backups[0], backups[1]
				c.StartWith(harness.RecoveryController+settings, 5, 6)
				c.StartWith(harness.RecoveryBroker, 7)
				for i := range changes {
					c.Must(harness.TryCreate(c.Context(), c.ClientOf(7), harness.Assigned(fmt.Sprint("new", i), 7)))
				}
				c.StartWith(harness.RecoveryBroker+settings, 1, 2, 3)
				wantStops(c, 1, 1, 2, 3)
				c.StartWith(harness.RecoveryController+settings, 4)
				time.Sleep(time.Minute)
				p := c.WantRecovery(1, recoveryplan.Request{Execute: true, From: new(int32(4))}, "")
				c.Want("a voter has stopped", slices.ContainsFunc(p.Nodes, func(n recoveryplan.Node) bool { return n.Controller && n.State == recoveryplan.Stopped }), true)
				c.Want("set aside", p.SetAside, "[5 6 7]")
				wantRecovered(c)
				c.Want("voters", c.Voters(1), "[4 5 6]")
			})
		})
	}
	f("later epoch", "", 0, 1)
	f("earlier epoch", "", 4, 1)
	f("reused epoch", "", 1, 20)
	f("snapshot", harness.FrequentSnapshots, 1, 60)
}

func TestRecoverWithoutAnyController(t *testing.T) {
	harness.RunSupervised(t, func(c *harness.TestCluster) {
		c.StartSeparate(harness.FrequentSnapshots)
		writeLate(c)
		c.WantRecovery(1, harness.ExecuteRecovery, "the quorum works")
		c.Kill(4, 5, 6, 1)
		c.LoseDisks(4, 5, 6)
		c.Start(1) // it waits to register, and the other brokers keep running
		time.Sleep(time.Second)
		c.WantRecovery(1, harness.ExecuteRecovery, "no controller has responded")
		c.StartWith(harness.RecoveryController+" gregor.await.recovery=true", 4, 5, 6)

		// The first attempt reaches one controller only.
		for _, id := range []int{5, 6} {
			c.Node(id).FailDisk(errors.New("disk error"), cluster.SyncOf("gregor-recovery"))
		}
		_, err := c.TryRecover(1, harness.ExecuteRecovery)
		c.Want("the error asks for a repetition", strings.Contains(fmt.Sprint(err), "repeat the command"), true)
		c.Node(5).RepairDisk()
		c.Node(6).RepairDisk()
		time.Sleep(time.Second)
		c.Want("restarts", c.WantRecovery(1, harness.ExecuteRecovery, "").Restart, "[4 5 6]")
		wantRecovered(c)
		c.WantHealth(1, true, "3 brokers, 3 voters")
	})
}

func TestOldVotersReturnAfterRecovery(t *testing.T) {
	harness.RunSupervised(t, func(c *harness.TestCluster) {
		c.StartSeparate("")
		writeLate(c)
		c.Kill(5, 6)
		time.Sleep(15 * time.Second)
		c.Want("voters", c.WantRecovery(1, harness.ExecuteRecovery, "").Voters, "[4]")
		time.Sleep(15 * time.Second)
		c.Partition(5, 6)
		c.StartWith(harness.RecoveryController, 5, 6)
		c.Network.Heal()
		wantRecovered(c)
		wantStops(c, 0, 1, 2, 3, 4)
		c.Want("voters", c.Voters(1), "[4]")
		c.Want("epoch", c.WantRecovery(1, harness.ExecuteRecovery, "").Epoch, 0)
		time.Sleep(time.Minute)
		c.Want("voters", len(c.Voters(1)), 3)
	})
}

func TestRecoverCombinedNodes(t *testing.T) {
	harness.RunSupervised(t, func(c *harness.TestCluster) {
		c.StartWith(harness.ThreeServers+harness.RecoveryCommon, 1, 2, 3)
		c.CreateTopic("t", 1, 2, 3)
		c.Produce("t", "a")
		writeLate(c)
		c.Kill(1, 3)
		c.LoseDisks(1, 3)
		c.StartWith(harness.ThreeServers+harness.RecoveryCommon, 1, 3)
		c.Want("voters", c.WantRecovery(2, harness.ExecuteRecovery, "").Voters, "[1 2 3]")
		wantRecovered(c)
		c.WantHealth(1, true, "3 brokers, 3 voters")
	})
}

// Two voters return to earlier disks, and nothing uses them before the other nodes start.
func TestUnusedRestoredVotersRecoverUnattended(t *testing.T) {
	harness.RunSupervised(t, func(c *harness.TestCluster) {
		c.StartSeparate("")
		backups := []*vfs.Mem{c.Node(5).Disk.CrashClone(nil), c.Node(6).Disk.CrashClone(nil)}
		writeLate(c)
		c.Kill(4, 5, 6, 1, 2, 3)
		c.Node(5).Disk, c.Node(6).Disk = backups[0], backups[1]
		c.StartWith(harness.RecoveryController, 5, 6)
		c.StartWith(harness.RecoveryBroker, 1, 2, 3)
		c.Want("waits for the last node", strings.Contains(c.Node(1).Logged(), "may have newer metadata"), true)
		c.StartWith(harness.RecoveryController, 4)
		time.Sleep(time.Minute)
		wantRecovered(c)
		c.Want("logs set aside", []int{metadataSetAside(c, 5), metadataSetAside(c, 6)}, "[0 0]")
		c.WantHealth(1, true, "")
		c.Want("nodes that ask for a recovery", askingForRecovery(c), "[]")
	})
}

// The cluster has continued without the newest node that responds, so the other two may only be on the wrong disks.
func TestNodeOutsideTheISRDoesNotRecoverUnattended(t *testing.T) {
	harness.RunSupervised(t, func(c *harness.TestCluster) {
		c.StartWith(harness.ThreeVoters, 1, 2, 3)
		c.Must(harness.TryCreate(c.Context(), c.ClientOf(1), harness.Assigned("t", 1, 2, 3)))
		c.Produce("t", "a")
		rollBack := c.BackUp(1, 2)
		c.Must(harness.TryCreate(c.Context(), c.ClientOf(1), harness.Assigned("late", 3)))
		c.Stop(3)
		c.Produce("t", "b")
		c.Kill(1, 2)
		rollBack()
		c.Start(1, 2)
		time.Sleep(5 * time.Second) // otherwise node 3 can win the election
		c.Start(3)
		time.Sleep(time.Minute)
		c.WantHealth(1, false, "stopped until a recovery")
		c.Want("the reason is logged", strings.Contains(c.Node(3).Logged(), "t-0 may be on older disks"), true)
		c.Want("nodes that ask for a recovery", askingForRecovery(c), "[3]")

		_, err := admin.ConnectForStatus(c.Context(), admin.Brokers{Addresses: []string{cluster.Addr(3)}, Dial: c.Dial})
		if want := "the brokers [1 2] are running, but the nodes [3] have stopped"; !strings.Contains(fmt.Sprint(err), want) {
			c.Errorf("got %v from the stopped node, want %q", err, want)
		}
	})
}
