package clustertest

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster"
	"github.com/gregor-kafka/gregor/internal/uuid"
)

func (c *testCluster) addVoter(via, node int, directory uuid.UUID) int16 {
	return request[*kmsg.AddRaftVoterResponse](c, via, 9092, 1, &kmsg.AddRaftVoterRequest{VoterID: int32(node), VoterDirectoryID: directory}).ErrorCode
}

func (c *testCluster) removeVoter(via, node int, directory uuid.UUID) int16 {
	return request[*kmsg.RemoveRaftVoterResponse](c, via, 9092, 0, &kmsg.RemoveRaftVoterRequest{VoterID: int32(node), VoterDirectoryID: directory}).ErrorCode
}

func TestWhichVotersFormACluster(t *testing.T) {
	t.Parallel()
	f := func(file string, forms bool, ids ...int) {
		bubble.Test(t, func(t *testing.T) {
			c := newCluster(t)
			err := c.tryStart(file, ids...)
			c.want(fmt.Sprintf("nodes %v with %s form a cluster (%v)", ids, file, err), err == nil, forms)
		})
	}
	f(threeVoters, true, 1, 3)
	f(threeVoters, false, 2, 3)
	f(threeVoters, false, 1)
	f(threeServers, false, 1, 2)
	f(threeServers, true, 1, 2, 3)
}

// A standalone node becomes the first of three voters, and then leaves the quorum.
func TestOneNodeGrows(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		const often = " metadata.log.max.record.bytes.between.snapshots=300"
		const first = "controller.quorum.bootstrap.servers=n1:9093" + often
		c.start(standalone+often, 1)
		c.createFilled(1)
		c.Stop(1)
		began := time.Now()
		c.Must(c.tryStart(first, 1))
		c.want("startup time of the only voter", time.Since(began), "0s")
		c.start(first, 2)
		c.wantCode("with static voters", c.addVoter(2, 2, c.directoryID(2)), kerr.UnsupportedVersion)
		upgrade := &kmsg.UpdateFeaturesRequest{FeatureUpdates: []kmsg.UpdateFeaturesRequestFeatureUpdate{{Feature: "kraft.version", MaxVersionLevel: 1, UpgradeType: 1}}}
		c.wantCode("kraft.version", request[*kmsg.UpdateFeaturesResponse](c, 2, 9092, 2, upgrade).ErrorCode, nil)
		c.want("voters", c.voters(2), "[1]")
		c.wantCode("the last voter", c.removeVoter(2, 1, c.directoryID(1)), kerr.VoterNotFound)
		c.wantCode("no directory", c.addVoter(2, 2, uuid.Zero), kerr.InvalidRequest)
		c.wantCode("another directory", c.addVoter(2, 2, c.directoryID(1)), kerr.RequestTimedOut)
		c.wantCode("node 2", c.addVoter(2, 2, c.directoryID(2)), nil)
		c.wantCode("node 2 again", c.addVoter(2, 2, c.directoryID(2)), kerr.DuplicateVoter)
		c.start(first+" controller.quorum.auto.join.enable=true", 3)
		c.want("voters", c.voters(3), "[1 2 3]")

		c.Stop(3)
		time.Sleep(5 * time.Second)
		c.wantCode("removing one of the two running voters", c.removeVoter(1, 2, c.directoryID(2)), kerr.RequestTimedOut)
		c.start(first+" listeners=PLAINTEXT://n3:9092,C://n3:7", 3) // at another port
		c.wantCode("another directory", c.removeVoter(2, 1, c.directoryID(2)), kerr.VoterNotFound)
		c.wantCode("the leader", c.removeVoter(2, 1, c.directoryID(1)), nil)
		c.want("voters", c.voters(1), "[2 3]")
		c.Stop(1, 2, 3)
		c.start(first, 1, 2, 3)
		c.want("voters", c.voters(1), "[2 3]")
		c.want("batches", len(c.batches(1, t0)), 3)
	})
}

// A single node whose snapshots have replaced the record of its election can still become the first node of a cluster.
func TestOneNodeWithTrimmedMetadataGrows(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		const always = " metadata.log.max.record.bytes.between.snapshots=1"
		const file = "controller.quorum.bootstrap.servers=n1:9093" + always
		c.start(standalone+always, 1)
		c.createFilled(1)
		c.setConfig(kmsg.ConfigResourceTypeTopic, "t", "retention.ms", "-1")
		for range 2 {
			c.Stop(1)
			c.start(file, 1)
		}
		upgrade, err := c.operator(1).PlanDynamicVoters(c.Context())
		c.Must(err)
		c.Must(c.operator(1).UpdateFeatures(c.Context(), upgrade))
		c.start(file+" controller.quorum.auto.join.enable=true", 2, 3)
		c.want("voters", c.voters(3), "[1 2 3]")
		c.wantCode("a replicated topic", c.createSpread("u", 1, 3), nil)
		time.Sleep(time.Second)
		c.wantHealth(1, true, "warning: eligible leader replicas are disabled")
	})
}

// Node 2 has not learned that node 3 is a voter, but the two still form a majority.
func TestVoteForAVoterThatIsNotKnownYet(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		const file = "controller.quorum.bootstrap.servers=n1:9093"
		c.start(file, 1)
		c.start(file, 2, 3)
		c.wantCode("node 2", c.addVoter(1, 2, c.directoryID(2)), nil)
		c.want("the leader", c.quorum(1).LeaderID, 1)
		c.Link(1, 2).Cut()
		c.wantCode("node 3", c.addVoter(1, 3, c.directoryID(3)), nil)
		c.Kill(1)
		time.Sleep(30 * time.Second)
		c.want("the next leader", c.quorum(2).LeaderID, 3)
	})
}

// A controller that is removed from the voters while its disk hangs never sees that log entry. It still follows the
// metadata log afterwards.
func TestVoterRemovedWhileItsDiskHangs(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.start(threeVoters, 1, 2, 3)
		faulty := int(c.quorum(1).LeaderID)
		other, directory := faulty%3+1, c.directoryID(faulty)
		release := c.Node(faulty).HangDisk(cluster.SyncOf("__cluster_metadata"))
		create := func(name string) int16 {
			req := &kmsg.CreateTopicsRequest{TimeoutMillis: 10_000, Topics: []kmsg.CreateTopicsRequestTopic{{Topic: name, NumPartitions: 1, ReplicationFactor: 1}}}
			return request[*kmsg.CreateTopicsResponse](c, other, 9092, 7, req).Topics[0].ErrorCode
		}
		create("first") // the leader's sync of this change hangs, so the outcome is unknown
		removal := c.removeVoter(other, faulty, directory)
		time.Sleep(time.Second)
		release()
		c.wantCode("removal", removal, nil)
		c.wantCode("creation", create("second"), nil)
		time.Sleep(10 * time.Second)
		c.wantCode("the new topic on the removed voter", c.topic(faulty, "second").ErrorCode, nil)
	})
}

// The partition leader loses its disk. No record is lost, its replica is copied again, and it becomes a voter again.
func TestVoterWithEmptyDisk(t *testing.T) {
	t.Parallel()
	f := func(file string, automatic bool) {
		bubble.Test(t, func(t *testing.T) {
			c := newCluster(t)
			file += " min.insync.replicas=2"
			c.start(file, 1, 2, 3)
			c.createFilled(3, 1, 2)
			old := c.directoryID(3)
			c.Node(3).ReplaceDisk()
			c.start(file, 3)
			isVoter := func() bool {
				return slices.ContainsFunc(c.quorum(1).CurrentVoters, func(v kmsg.DescribeQuorumResponseTopicPartitionReplicaState) bool {
					return v.ReplicaDirectoryID == c.directoryID(3)
				})
			}
			c.want(file+": the new disk votes", isVoter(), automatic)
			if !automatic {
				time.Sleep(10 * time.Second) // until the old voter counts as lagging
				c.wantHealth(1, false, "gregor cluster remove-voter 3")
				c.wantCode("remove-voter", c.removeVoter(1, 3, old), nil)
				c.wantCode("add-voter", c.addVoter(1, 3, c.directoryID(3)), nil)
			}
			c.want("voters", c.voters(1), "[1 2 3]")
			c.want("replicas in sync", len(c.partition(1, "t").ISR), 3)
			c.want("batches on the new disk", len(c.batches(3, t0)), 3)
		})
	}
	f(threeVoters, true)
	f(threeServers+" controller.quorum.auto.join.enable=true", true)
	f(threeServers, false)
}

func TestTwoVotersComeBackWithTheirDisks(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		const file = threeVoters + " min.insync.replicas=2"
		c.start(file, 1, 2, 3)
		c.createFilled(1, 2, 3)
		c.Kill(2, 3)
		time.Sleep(time.Minute)
		c.want("committed batches", len(c.batches(1, t0)), 3)
		c.start(file, 2, 3)
		c.wantCode("acks=all", c.produceBatch(int(c.partition(1, "t").Leader), 0), nil)
		c.wantCode("a change of the metadata", c.createSpread("u", 1, 3), nil)
		time.Sleep(time.Second)
		c.wantHealth(1, true, "healthy: 3 brokers, 3 voters")
	})
}

// The cluster recovers from the loss of two of three voters with --take-over-as-only-voter, as docs/recovery.md
// describes.
func TestTwoOfThreeVotersAreLost(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		// Without fast failover, neither node is fenced before the quorum is lost, and the last one keeps its connections.
		const file = threeVoters + " controlled.shutdown.enable=false gregor.fast.failover.enable=false min.insync.replicas=2" +
			" metadata.log.max.record.bytes.between.snapshots=500"
		c.start(file, 1, 2, 3)
		c.createFilled(3, 1, 2)
		c.loseDisks(1, 2)
		if c.tryStart(file, 1, 2) == nil {
			t.Fatal("two empty disks have outvoted the one with the metadata")
		}
		c.wantCode("the quorum", c.quorum(3).ErrorCode, kerr.NotLeaderForPartition)
		c.wantCode("acks=all", c.produceBatch(3, 0), kerr.RequestTimedOut)
		c.want("committed batches", len(c.batches(3, t0)), 3)
		c.want("the log names the remedy", strings.Contains(c.Node(3).Logged(), `see --take-over-as-only-voter"`), true)
		c.wantHealth(3, false, "without a majority of the voters, metadata cannot change")

		c.Stop(3)
		c.start(file+" gregor.take.over.as.only.voter=true", 3)
		c.want("voters", c.voters(3), "[3]")
		c.want("the leader", c.partition(3, "t").Leader, 3)
		c.Stop(3)
		c.start(file, 1, 2, 3)
		c.want("voters", c.voters(3), "[1 2 3]")
		c.wantCode("acks=all", c.produceBatch(3, 0), nil)
		time.Sleep(time.Second)
		c.want("batches on a new disk", len(c.batches(1, t0)), 5)
		c.wantHealth(1, true, "healthy: 3 brokers, 3 voters")
	})
}

// A voter from another cluster is rejected, and does not affect the others.
func TestVoterOfAnotherCluster(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.start(threeVoters, 1, 2, 3)
		c.Stop(1, 2, 3)
		c.loseDisks(1, 2)
		c.start(threeVoters, 1, 2)
		if err := c.tryStart(threeVoters, 3); err == nil || !strings.Contains(err.Error(), "belongs to another cluster") {
			t.Errorf("got %v", err)
		}
		c.createFilled(1, 2)
	})
}
