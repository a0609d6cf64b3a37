package controllers

import (
	"fmt"
	"hash/crc32"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/vfs"
)

// Settings like those of the Helm chart, for one node and for three.
const (
	chartNode    = " controller.quorum.auto.join.enable=true initial.broker.registration.timeout.ms=2147483647 " + harness.WithHTTP
	chartOfOne   = "controller.quorum.bootstrap.servers=n1:9093" + chartNode
	chartOfThree = harness.ThreeServers + chartNode
)

const (
	foreignVolume = "belongs to another cluster"
	sightingPath  = "/data/gregor-seen-cluster"
)

// startHeldBack starts nodes, and checks that their health and their logs give a reason for not serving. wait returns the
// result of the startup, which the harness abandons after three minutes.
func startHeldBack(c *harness.TestCluster, settings, reason string, ids ...int) (wait func() error) {
	c.Helper()
	c.Configure(strings.Fields(harness.BothRoles+" "+settings), ids...)
	done := make(chan error, 1)
	go func() { done <- c.TryStart(ids...) }()
	time.Sleep(20 * time.Second)
	for _, id := range ids {
		c.AwaitHealth(id, reason, time.Second)
		c.Want("the log has the reason", strings.Contains(c.Node(id).Logged(), reason), true)
	}
	return func() error { return <-done }
}

func wantNeverServing(c *harness.TestCluster, wait func() error, ids ...int) {
	c.Helper()
	c.Want("the startup fails", wait() != nil, true)
	for _, id := range ids {
		c.Want(fmt.Sprintf("node %d serves", id), c.Node(id).Broker() != nil, false)
	}
}

// fileChecksums lists the files below dir with their checksums, except for the sighting.
func fileChecksums(c *harness.TestCluster, node int, dir string) (list []string) {
	disk := c.Node(node).Disk
	entries, err := disk.ReadDir(dir)
	c.Must(err)
	for _, e := range entries {
		name := path.Join(dir, e.Name())
		if e.IsDir() {
			list = append(list, fileChecksums(c, node, name)...)
		} else if name != sightingPath {
			data, err := vfs.ReadFile(disk, name, 1<<30)
			c.Must(err)
			list = append(list, fmt.Sprintf("%s %08x\n", name, crc32.ChecksumIEEE(data)))
		}
	}
	return list
}

// Two volumes of an uninstalled cluster are a majority of their own quorum, but leave a growing single node alone.
func TestOldVolumesDoNotTakeOver(t *testing.T) {
	t.Parallel()
	harness.WithFixedClusterID(t, func(c *harness.TestCluster) {
		c.StartWith(chartOfThree, 1, 2, 3)
		c.CreateTopic("trial", 1, 2, 3)
		c.Stop(1, 2, 3)
		c.LoseDisks(1)
		c.StartWith(chartOfOne, 1)
		c.CreateFilled(1)
		before := fileChecksums(c, 2, "/data")

		wait := startHeldBack(c, chartOfThree, foreignVolume, 2, 3)
		c.WantCode("AddRaftVoter", addVoter(c, 1, 2, directoryID(c, 2)), kerr.RequestTimedOut)
		c.Want("voters", c.Voters(1), "[1]")
		wantNeverServing(c, wait, 2, 3)

		c.Stop(1) // the old volumes now start first
		wait = startHeldBack(c, chartOfThree, foreignVolume, 2, 3)
		c.StartWith(chartOfThree, 1)
		wantNeverServing(c, wait, 2, 3)
		c.AwaitHealth(1, "", time.Second)
		c.Want("the files of an old volume", fileChecksums(c, 2, "/data"), before)

		c.LoseDisks(2, 3)
		c.StartWith(chartOfThree, 2, 3)
		c.Want("voters", len(c.Voters(1)), 3)
		c.Want("batches", len(c.Batches(1, harness.T0)), 3)
	})
}

// The volume of an only voter needs no other node to elect itself.
func TestForeignOnlyVoterInRunningCluster(t *testing.T) {
	t.Parallel()
	harness.WithFixedClusterID(t, func(c *harness.TestCluster) {
		c.StartWith(chartOfOne, 1)
		c.Stop(1)
		foreign := c.Node(1).Disk
		c.LoseDisks(1)
		c.StartWith(chartOfThree, 1, 2, 3)
		c.CreateFilled(2, 3)
		c.Stop(1)
		c.Node(1).Disk = foreign
		wait := startHeldBack(c, chartOfThree, foreignVolume, 1)
		c.Stop(2, 3)
		c.StartWith(chartOfThree, 2, 3)
		wantNeverServing(c, wait, 1)
		c.WantCode("acks=all", c.ProduceBatch(int(c.FirstPartition(2, "t").Leader), 0), nil)
	})
}

// If the wrong volume starts first, the others continue by themselves once it is replaced.
func TestHeldBackVotersResume(t *testing.T) {
	t.Parallel()
	harness.WithFixedClusterID(t, func(c *harness.TestCluster) {
		c.StartWith(chartOfThree, 1, 2, 3)
		c.CreateFilled(1, 2, 3)
		c.Stop(1, 2, 3)
		own := c.Node(1).Disk
		c.LoseDisks(1)
		c.StartWith(chartOfOne, 1)
		wait := startHeldBack(c, chartOfThree, foreignVolume, 2, 3)
		c.Stop(1)
		c.Node(1).Disk = own
		c.StartWith(chartOfThree, 1)
		c.Must(wait())
		c.WantHealth(1, true, "healthy: 3 brokers, 3 voters")
		_, err := c.Node(2).Disk.Stat(sightingPath)
		c.Want("the sighting is still stored", err == nil, false)
	})
}

// Two clusters that start without reaching each other stay apart afterwards, and report each other.
func TestSplitClustersDoNotMix(t *testing.T) {
	t.Parallel()
	harness.WithFixedClusterID(t, func(c *harness.TestCluster) {
		c.StartWith(chartOfThree, 1, 2, 3)
		c.Stop(1, 2, 3)
		c.LoseDisks(1)
		c.StartWith(chartOfOne, 1)
		c.CreateFilled(1)
		c.Stop(1)
		c.Link(1, 2).Cut()
		c.Link(1, 3).Cut()
		c.StartWith(chartOfThree, 1, 2, 3)
		c.Link(1, 2).Heal()
		c.Link(1, 3).Heal()
		time.Sleep(time.Minute)
		c.Want("voters", c.Voters(1), "[1]")
		c.Want("batches", len(c.Batches(1, harness.T0)), 3)
		c.WantHealth(1, false, "two clusters are running")
		c.WantHealth(2, false, "two clusters are running")
	})
}

// A broker neither registers with another cluster nor fetches its metadata, whether it is running or starting.
func TestBrokerOfAnotherHistory(t *testing.T) {
	t.Parallel()
	harness.WithFixedClusterID(t, func(c *harness.TestCluster) {
		c.StartWith(chartOfOne, 1)
		c.StartWith(chartOfOne+harness.BrokerOnly, 2)
		c.CreateFilled(2)
		time.Sleep(time.Second)
		c.Node(1).ReplaceDisk()
		before := fileChecksums(c, 2, "/data/__cluster_metadata-0")
		c.StartWith(chartOfOne, 1)
		c.AwaitHealth(2, foreignVolume, time.Minute)
		c.Want("the broker's metadata", fileChecksums(c, 2, "/data/__cluster_metadata-0"), before)
		c.Stop(2)
		before = fileChecksums(c, 2, "/data")
		wantNeverServing(c, startHeldBack(c, chartOfOne+harness.BrokerOnly, foreignVolume, 2), 2)
		c.Want("the broker's files", fileChecksums(c, 2, "/data"), before)
		c.Want("registered brokers", c.LiveBrokers(1), 1)
		c.WantHealth(1, false, "belongs to another cluster")
	})
}

// Two voters with new disks do not form a cluster after the survivor has stopped, even if they restart.
func TestEmptyVotersRememberTheCluster(t *testing.T) {
	t.Parallel()
	const file, reason = harness.ThreeVoters + chartNode, "has seen an existing cluster"
	f := func(finish func(*harness.TestCluster)) {
		bubble.Test(t, func(t *testing.T) {
			c := harness.New(t)
			c.StartWith(file, 1, 2, 3)
			c.CreateFilled(3)
			c.Kill(1, 2)
			c.LoseDisks(1, 2)
			time.Sleep(10 * time.Second)
			wait := startHeldBack(c, file, reason, 1, 2)
			c.Stop(3)
			wantNeverServing(c, wait, 1, 2)
			c.Node(1).Crash(nil)
			c.Must(c.Node(2).Disk.Remove(sightingPath)) // node 2 stands for election, but does not get node 1's vote
			wantNeverServing(c, func() error { return c.TryStartWith(file, 1, 2) }, 1, 2)
			finish(c)
		})
	}
	f(func(c *harness.TestCluster) {
		c.StartWith(file+" gregor.take.over.as.only.voter=true", 3)
		c.StartWith(file, 1, 2)
		c.Want("voters", len(c.Voters(3)), 3)
		c.Want("batches", len(c.Batches(3, harness.T0)), 3)
	})
	f(func(c *harness.TestCluster) { // the operator abandons the cluster
		c.StartWith(file+" gregor.accept.metadata.loss=true", 1, 2)
		before := fileChecksums(c, 3, "/data")
		wantNeverServing(c, startHeldBack(c, file, foreignVolume, 3), 3)
		c.Want("the survivor's files", fileChecksums(c, 3, "/data"), before)
	})
}

// Two voters that were restored from backups elect the third, which has all the metadata.
func TestRestoredVotersFollowTheSurvivor(t *testing.T) {
	t.Parallel()
	for range 4 { // raft's timers are random
		harness.WithFixedClusterID(t, func(c *harness.TestCluster) {
			c.StartWith(chartOfThree, 1, 2, 3)
			first, second := c.Node(1).Disk.CrashClone(nil), c.Node(2).Disk.CrashClone(nil)
			c.CreateFilled(3)
			c.Kill(1, 2)
			time.Sleep(10 * time.Second)
			c.Node(1).Disk, c.Node(2).Disk = first, second
			c.StartWith(chartOfThree, 1, 2)
			c.WantCode("the later topic", c.Topic(1, "t").ErrorCode, nil)
		})
	}
}

// A backup from the time when a node was the only voter does not start a second quorum.
func TestRestoredOnlyVoterIsHeldBack(t *testing.T) {
	t.Parallel()
	harness.WithFixedClusterID(t, func(c *harness.TestCluster) {
		c.StartWith(chartOfOne, 1)
		backup := c.Node(1).Disk.CrashClone(nil)
		c.StartWith(chartOfThree, 2, 3)
		c.Stop(1)
		c.Node(1).Disk = backup
		wantNeverServing(c, startHeldBack(c, chartOfThree, "is outdated", 1), 1)
		c.AwaitHealth(2, "", time.Second)
	})
}

func TestCopyOfRunningVoter(t *testing.T) {
	t.Parallel()
	harness.WithFixedClusterID(t, func(c *harness.TestCluster) {
		const clone = chartOfThree + harness.ControllerOnly + " node.id=3"
		c.StartWith(chartOfThree, 1, 2, 3)
		c.Node(4).Disk = c.Node(3).Disk.CrashClone(nil)
		err := c.TryStartWith(clone, 4)
		c.Want(fmt.Sprintf("%v names the cause", err), strings.Contains(fmt.Sprint(err), "copy of the directory of a running controller"), true)

		c.Link(4, 3).Cut() // now only the leader can tell
		c.StartWith(clone, 4)
		time.Sleep(time.Minute)
		log, err := vfs.ReadFile(c.Node(1).Disk, "/data/__cluster_metadata-0/00000000000000000000.log", 1<<20)
		c.Must(err)
		c.Want("the metadata has the copy's address", strings.Contains(string(log), "\x03n4\x23\x85"), false)
		c.Want("the metadata has the original's address", strings.Contains(string(log), "\x03n3\x23\x85"), true)
		c.WantHealth(1, true, "healthy: 3 brokers, 3 voters")
	})
}

// A cluster that is restored from the tier has the lost cluster's cluster ID, node IDs and topic IDs.
func TestRestoredClusterRejectsOldVolumes(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		const file = harness.RestoreSettings + harness.ThreeVoters + chartNode + " gregor.tier=file:///tier"
		c.StartWith(file, 1, 2, 3)
		c.CreateFilled(1, 2, 3)
		c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "remote.storage.enable", "true")
		time.Sleep(time.Minute)
		c.Kill(1, 2, 3)
		old := c.Node(3).Disk
		c.RestoreFrom("file:///tier", "")
		c.StartWith(file+" log.dirs=/restored/{id}", 1, 2, 3)
		c.Stop(3)
		c.Node(3).Disk = old
		wantNeverServing(c, startHeldBack(c, file, foreignVolume, 3), 3)
		c.AwaitHealth(1, "", time.Second)
	})
}

// Two voters that return after a takeover are a majority of the old quorum, but do not revive it.
func TestOldVotersElectNoLeaderAfterTakeover(t *testing.T) {
	t.Parallel()
	harness.WithFixedClusterID(t, func(c *harness.TestCluster) {
		c.StartWith(chartOfThree, 1, 2, 3)
		c.Kill(1, 2, 3)
		c.StartWith(chartOfThree+" gregor.take.over.as.only.voter=true", 3)
		c.WantCode("a new topic", harness.Request[*kmsg.CreateTopicsResponse](c, 3, 9092, 7, harness.CreateRequest(harness.Assigned("t", 3))).Topics[0].ErrorCode, nil)
		c.StartWith(chartOfThree, 1, 2)
		for id := 1; id <= 3; id++ {
			c.WantCode("the topic of the recovered cluster", c.Topic(id, "t").ErrorCode, nil)
		}
	})
}
