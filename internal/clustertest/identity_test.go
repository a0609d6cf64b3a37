package clustertest

import (
	"context"
	"fmt"
	"hash/crc32"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster"
	"github.com/gregor-kafka/gregor/vfs"
)

// Settings like those of the Helm chart, for one node and for three.
const (
	chartNode    = " controller.quorum.auto.join.enable=true initial.broker.registration.timeout.ms=2147483647 " + withHTTP
	chartOfOne   = "controller.quorum.bootstrap.servers=n1:9093" + chartNode
	chartOfThree = threeServers + chartNode
)

const (
	foreignVolume = "belongs to another cluster"
	sightingPath  = "/data/gregor-seen-cluster"
)

// withFixedClusterID runs a test in which every cluster that forms gets the same cluster ID.
func withFixedClusterID(t *testing.T, test func(*testCluster)) {
	bubble.Test(t, func(t *testing.T) {
		test(&testCluster{Cluster: cluster.New(t, func(ctx context.Context, env cluster.Env) (cluster.Broker, error) {
			return gregor.Start(ctx, gregor.Options{Set: env.Settings, FS: env.FS, Network: env.Network, Logger: env.Logger, ClusterID: "NWExY2E0YjcxODM2MjIwZA"})
		})})
	})
}

// startHeldBack starts nodes, and checks that their health and their logs give a reason for not serving. wait returns the
// result of the startup, which the harness abandons after three minutes.
func (c *testCluster) startHeldBack(settings, reason string, ids ...int) (wait func() error) {
	c.Helper()
	c.Configure(strings.Fields(bothRoles+" "+settings), ids...)
	done := make(chan error, 1)
	go func() { done <- c.TryStart(ids...) }()
	time.Sleep(20 * time.Second)
	for _, id := range ids {
		c.awaitHealth(id, reason, time.Second)
		c.want("the log has the reason", strings.Contains(c.Node(id).Logged(), reason), true)
	}
	return func() error { return <-done }
}

func (c *testCluster) wantNeverServing(wait func() error, ids ...int) {
	c.Helper()
	c.want("the startup fails", wait() != nil, true)
	for _, id := range ids {
		c.want(fmt.Sprintf("node %d serves", id), c.Node(id).Broker() != nil, false)
	}
}

// fileChecksums lists the files below dir with their checksums, except for the sighting.
func (c *testCluster) fileChecksums(node int, dir string) (list []string) {
	disk := c.Node(node).Disk
	entries, err := disk.ReadDir(dir)
	c.Must(err)
	for _, e := range entries {
		name := path.Join(dir, e.Name())
		if e.IsDir() {
			list = append(list, c.fileChecksums(node, name)...)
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
	withFixedClusterID(t, func(c *testCluster) {
		c.start(chartOfThree, 1, 2, 3)
		c.createTopic("trial", 1, 2, 3)
		c.Stop(1, 2, 3)
		c.loseDisks(1)
		c.start(chartOfOne, 1)
		c.createFilled(1)
		before := c.fileChecksums(2, "/data")

		wait := c.startHeldBack(chartOfThree, foreignVolume, 2, 3)
		c.wantCode("AddRaftVoter", c.addVoter(1, 2, c.directoryID(2)), kerr.RequestTimedOut)
		c.want("voters", c.voters(1), "[1]")
		c.wantNeverServing(wait, 2, 3)

		c.Stop(1) // the old volumes now start first
		wait = c.startHeldBack(chartOfThree, foreignVolume, 2, 3)
		c.start(chartOfThree, 1)
		c.wantNeverServing(wait, 2, 3)
		c.awaitHealth(1, "", time.Second)
		c.want("the files of an old volume", c.fileChecksums(2, "/data"), before)

		c.loseDisks(2, 3)
		c.start(chartOfThree, 2, 3)
		c.want("voters", len(c.voters(1)), 3)
		c.want("batches", len(c.batches(1, t0)), 3)
	})
}

// The volume of an only voter needs no other node to elect itself.
func TestForeignOnlyVoterInRunningCluster(t *testing.T) {
	t.Parallel()
	withFixedClusterID(t, func(c *testCluster) {
		c.start(chartOfOne, 1)
		c.Stop(1)
		foreign := c.Node(1).Disk
		c.loseDisks(1)
		c.start(chartOfThree, 1, 2, 3)
		c.createFilled(2, 3)
		c.Stop(1)
		c.Node(1).Disk = foreign
		wait := c.startHeldBack(chartOfThree, foreignVolume, 1)
		c.Stop(2, 3)
		c.start(chartOfThree, 2, 3)
		c.wantNeverServing(wait, 1)
		c.wantCode("acks=all", c.produceBatch(int(c.partition(2, "t").Leader), 0), nil)
	})
}

// If the wrong volume starts first, the others continue by themselves once it is replaced.
func TestHeldBackVotersResume(t *testing.T) {
	t.Parallel()
	withFixedClusterID(t, func(c *testCluster) {
		c.start(chartOfThree, 1, 2, 3)
		c.createFilled(1, 2, 3)
		c.Stop(1, 2, 3)
		own := c.Node(1).Disk
		c.loseDisks(1)
		c.start(chartOfOne, 1)
		wait := c.startHeldBack(chartOfThree, foreignVolume, 2, 3)
		c.Stop(1)
		c.Node(1).Disk = own
		c.start(chartOfThree, 1)
		c.Must(wait())
		c.wantHealth(1, true, "healthy: 3 brokers, 3 voters")
		_, err := c.Node(2).Disk.Stat(sightingPath)
		c.want("the sighting is still stored", err == nil, false)
	})
}

// Two clusters that start without reaching each other stay apart afterwards, and report each other.
func TestSplitClustersDoNotMix(t *testing.T) {
	t.Parallel()
	withFixedClusterID(t, func(c *testCluster) {
		c.start(chartOfThree, 1, 2, 3)
		c.Stop(1, 2, 3)
		c.loseDisks(1)
		c.start(chartOfOne, 1)
		c.createFilled(1)
		c.Stop(1)
		c.Link(1, 2).Cut()
		c.Link(1, 3).Cut()
		c.start(chartOfThree, 1, 2, 3)
		c.Link(1, 2).Heal()
		c.Link(1, 3).Heal()
		time.Sleep(time.Minute)
		c.want("voters", c.voters(1), "[1]")
		c.want("batches", len(c.batches(1, t0)), 3)
		c.wantHealth(1, false, "two clusters are running")
		c.wantHealth(2, false, "two clusters are running")
	})
}

// A broker neither registers with another cluster nor fetches its metadata, whether it is running or starting.
func TestBrokerOfAnotherHistory(t *testing.T) {
	t.Parallel()
	withFixedClusterID(t, func(c *testCluster) {
		c.start(chartOfOne, 1)
		c.start(chartOfOne+brokerOnly, 2)
		c.createFilled(2)
		time.Sleep(time.Second)
		c.Node(1).ReplaceDisk()
		before := c.fileChecksums(2, "/data/__cluster_metadata-0")
		c.start(chartOfOne, 1)
		c.awaitHealth(2, foreignVolume, time.Minute)
		c.want("the broker's metadata", c.fileChecksums(2, "/data/__cluster_metadata-0"), before)
		c.Stop(2)
		before = c.fileChecksums(2, "/data")
		c.wantNeverServing(c.startHeldBack(chartOfOne+brokerOnly, foreignVolume, 2), 2)
		c.want("the broker's files", c.fileChecksums(2, "/data"), before)
		c.want("registered brokers", c.liveBrokers(1), 1)
		c.wantHealth(1, false, "belongs to another cluster")
	})
}

// Two voters with new disks do not form a cluster after the survivor has stopped, even if they restart.
func TestEmptyVotersRememberTheCluster(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for several startups to time out")
	}
	t.Parallel()
	const file, reason = threeVoters + chartNode, "has seen an existing cluster"
	f := func(finish func(*testCluster)) {
		bubble.Test(t, func(t *testing.T) {
			c := newCluster(t)
			c.start(file, 1, 2, 3)
			c.createFilled(3)
			c.Kill(1, 2)
			c.loseDisks(1, 2)
			time.Sleep(10 * time.Second)
			wait := c.startHeldBack(file, reason, 1, 2)
			c.Stop(3)
			c.wantNeverServing(wait, 1, 2)
			c.Node(1).Crash(nil)
			c.Must(c.Node(2).Disk.Remove(sightingPath)) // node 2 stands for election, but does not get node 1's vote
			c.wantNeverServing(func() error { return c.tryStart(file, 1, 2) }, 1, 2)
			finish(c)
		})
	}
	f(func(c *testCluster) {
		c.start(file+" gregor.take.over.as.only.voter=true", 3)
		c.start(file, 1, 2)
		c.want("voters", len(c.voters(3)), 3)
		c.want("batches", len(c.batches(3, t0)), 3)
	})
	f(func(c *testCluster) { // the operator abandons the cluster
		c.Must(c.Node(1).Disk.Remove(sightingPath))
		c.start(file, 1, 2)
		before := c.fileChecksums(3, "/data")
		c.wantNeverServing(c.startHeldBack(file, foreignVolume, 3), 3)
		c.want("the survivor's files", c.fileChecksums(3, "/data"), before)
	})
}

// Two voters that were restored from backups elect the third, which has all the metadata.
func TestRestoredVotersFollowTheSurvivor(t *testing.T) {
	t.Parallel()
	for range 4 { // raft's timers are random
		withFixedClusterID(t, func(c *testCluster) {
			c.start(chartOfThree, 1, 2, 3)
			first, second := c.Node(1).Disk.CrashClone(nil), c.Node(2).Disk.CrashClone(nil)
			c.createFilled(3)
			c.Kill(1, 2)
			time.Sleep(10 * time.Second)
			c.Node(1).Disk, c.Node(2).Disk = first, second
			c.start(chartOfThree, 1, 2)
			c.wantCode("the later topic", c.topic(1, "t").ErrorCode, nil)
		})
	}
}

// A backup from the time when a node was the only voter does not start a second quorum.
func TestRestoredOnlyVoterIsHeldBack(t *testing.T) {
	t.Parallel()
	withFixedClusterID(t, func(c *testCluster) {
		c.start(chartOfOne, 1)
		backup := c.Node(1).Disk.CrashClone(nil)
		c.start(chartOfThree, 2, 3)
		c.Stop(1)
		c.Node(1).Disk = backup
		c.wantNeverServing(c.startHeldBack(chartOfThree, "is outdated", 1), 1)
		c.awaitHealth(2, "", time.Second)
	})
}

func TestCopyOfRunningVoter(t *testing.T) {
	t.Parallel()
	withFixedClusterID(t, func(c *testCluster) {
		const clone = chartOfThree + controllerOnly + " node.id=3"
		c.start(chartOfThree, 1, 2, 3)
		c.Node(4).Disk = c.Node(3).Disk.CrashClone(nil)
		err := c.tryStart(clone, 4)
		c.want(fmt.Sprintf("%v names the cause", err), strings.Contains(fmt.Sprint(err), "copy of the directory of a running controller"), true)

		c.Link(4, 3).Cut() // now only the leader can tell
		c.start(clone, 4)
		time.Sleep(time.Minute)
		log, err := vfs.ReadFile(c.Node(1).Disk, "/data/__cluster_metadata-0/00000000000000000000.log", 1<<20)
		c.Must(err)
		c.want("the metadata has the copy's address", strings.Contains(string(log), "\x03n4\x23\x85"), false)
		c.want("the metadata has the original's address", strings.Contains(string(log), "\x03n3\x23\x85"), true)
		c.wantHealth(1, true, "healthy: 3 brokers, 3 voters")
	})
}

// A cluster that is restored from the tier has the lost cluster's cluster ID, node IDs and topic IDs.
func TestRestoredClusterRejectsOldVolumes(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		const file = restoreSettings + threeVoters + chartNode + " gregor.tier=file:///tier"
		c.start(file, 1, 2, 3)
		c.createFilled(1, 2, 3)
		c.setConfig(kmsg.ConfigResourceTypeTopic, "t", "remote.storage.enable", "true")
		time.Sleep(time.Minute)
		c.Kill(1, 2, 3)
		old := c.Node(3).Disk
		c.restoreFrom("file:///tier", "")
		c.start(file+" log.dirs=/restored/{id}", 1, 2, 3)
		c.Stop(3)
		c.Node(3).Disk = old
		c.wantNeverServing(c.startHeldBack(file, foreignVolume, 3), 3)
		c.awaitHealth(1, "", time.Second)
	})
}

// Two voters that return after a takeover are a majority of the old quorum, but do not revive it.
func TestOldVotersElectNoLeaderAfterTakeover(t *testing.T) {
	t.Parallel()
	withFixedClusterID(t, func(c *testCluster) {
		c.start(chartOfThree, 1, 2, 3)
		c.Kill(1, 2, 3)
		c.start(chartOfThree+" gregor.take.over.as.only.voter=true", 3)
		c.wantCode("a new topic", request[*kmsg.CreateTopicsResponse](c, 3, 9092, 7, createRequest(assigned("t", 3))).Topics[0].ErrorCode, nil)
		c.start(chartOfThree, 1, 2)
		for id := 1; id <= 3; id++ {
			c.wantCode("the topic of the recovered cluster", c.topic(id, "t").ErrorCode, nil)
		}
	})
}
