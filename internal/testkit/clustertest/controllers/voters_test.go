package controllers

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

func addVoter(c *harness.TestCluster, via, node int, directory uuid.UUID) int16 {
	return harness.Request[*kmsg.AddRaftVoterResponse](c, via, 9092, 1, &kmsg.AddRaftVoterRequest{VoterID: int32(node), VoterDirectoryID: directory}).ErrorCode
}

func removeVoter(c *harness.TestCluster, via, node int, directory uuid.UUID) int16 {
	return harness.Request[*kmsg.RemoveRaftVoterResponse](c, via, 9092, 0, &kmsg.RemoveRaftVoterRequest{VoterID: int32(node), VoterDirectoryID: directory}).ErrorCode
}

func TestWhichVotersFormACluster(t *testing.T) {
	t.Parallel()
	f := func(file string, forms bool, ids ...int) {
		bubble.Test(t, func(t *testing.T) {
			c := harness.New(t)
			err := c.TryStartWith(file, ids...)
			c.Want(fmt.Sprintf("nodes %v with %s form a cluster (%v)", ids, file, err), err == nil, forms)
		})
	}
	f(harness.ThreeVoters, true, 1, 3)
	f(harness.ThreeVoters, false, 2, 3)
	f(harness.ThreeVoters, false, 1)
	f(harness.ThreeServers, false, 1, 2)
	f(harness.ThreeServers, true, 1, 2, 3)
}

// A standalone node becomes the first of three voters, and then leaves the quorum.
func TestOneNodeGrows(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		const often = " metadata.log.max.record.bytes.between.snapshots=300"
		const first = "controller.quorum.bootstrap.servers=n1:9093" + often
		c.StartWith(harness.Standalone+often, 1)
		c.CreateFilled(1)
		c.Stop(1)
		began := time.Now()
		c.Must(c.TryStartWith(first, 1))
		c.Want("startup time of the only voter", time.Since(began), "0s")
		c.StartWith(first, 2)
		c.WantCode("with static voters", addVoter(c, 2, 2, directoryID(c, 2)), kerr.UnsupportedVersion)
		upgrade := &kmsg.UpdateFeaturesRequest{FeatureUpdates: []kmsg.UpdateFeaturesRequestFeatureUpdate{{Feature: "kraft.version", MaxVersionLevel: 1, UpgradeType: 1}}}
		c.WantCode("kraft.version", harness.Request[*kmsg.UpdateFeaturesResponse](c, 2, 9092, 2, upgrade).ErrorCode, nil)
		c.Want("voters", c.Voters(2), "[1]")
		c.WantCode("the last voter", removeVoter(c, 2, 1, directoryID(c, 1)), kerr.VoterNotFound)
		c.WantCode("no directory", addVoter(c, 2, 2, uuid.Zero), kerr.InvalidRequest)
		c.WantCode("another directory", addVoter(c, 2, 2, directoryID(c, 1)), kerr.RequestTimedOut)
		c.WantCode("node 2", addVoter(c, 2, 2, directoryID(c, 2)), nil)
		c.WantCode("node 2 again", addVoter(c, 2, 2, directoryID(c, 2)), kerr.DuplicateVoter)
		c.StartWith(first+" controller.quorum.auto.join.enable=true", 3)
		c.Want("voters", c.Voters(3), "[1 2 3]")

		c.Stop(3)
		time.Sleep(5 * time.Second)
		c.WantCode("removing one of the two running voters", removeVoter(c, 1, 2, directoryID(c, 2)), kerr.RequestTimedOut)
		c.StartWith(first+" listeners=PLAINTEXT://n3:9092,C://n3:7", 3) // at another port
		c.WantCode("another directory", removeVoter(c, 2, 1, directoryID(c, 2)), kerr.VoterNotFound)
		c.WantCode("the leader", removeVoter(c, 2, 1, directoryID(c, 1)), nil)
		c.Want("voters", c.Voters(1), "[2 3]")
		c.Stop(1, 2, 3)
		c.StartWith(first, 1, 2, 3)
		c.Want("voters", c.Voters(1), "[2 3]")
		c.Want("batches", len(c.Batches(1, harness.T0)), 3)
		c.WantChanges(3, "topic created", "feature changed: kraft.version: 0 -> 1", "voter added: controller 2", "voter removed: controller 1")
		c.Stop(1)
		unregister := &kmsg.UnregisterControllerRequest{ControllerID: 1}
		c.WantCode("unregistering", harness.Request[*kmsg.UnregisterControllerResponse](c, 2, 9092, 0, unregister).ErrorCode, nil)
		c.WantChanges(3, "controller unregistered: controller 1")
	})
}

// A single node whose snapshots have replaced the record of its election can still become the first node of a cluster.
func TestOneNodeWithTrimmedMetadataGrows(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		const always = " metadata.log.max.record.bytes.between.snapshots=1"
		const file = "controller.quorum.bootstrap.servers=n1:9093" + always
		c.StartWith(harness.Standalone+always, 1)
		c.CreateFilled(1)
		c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "retention.ms", "-1")
		for range 2 {
			c.Stop(1)
			c.StartWith(file, 1)
		}
		upgrade, err := c.Operator(1).PlanDynamicVoters(c.Context())
		c.Must(err)
		c.Must(c.Operator(1).UpdateFeatures(c.Context(), upgrade))
		c.StartWith(file+" controller.quorum.auto.join.enable=true", 2, 3)
		c.Want("voters", c.Voters(3), "[1 2 3]")
		c.WantCode("a replicated topic", c.CreateSpread("u", 1, 3), nil)
		health, err := c.Operator(1).Health(c.Context())
		c.Must(err)
		c.Want("warnings", health.Warnings, "[]")
		c.DisableELR() // which the controller must not undo
		time.Sleep(time.Minute)
		c.WantHealth(1, true, "warning: eligible leader replicas are disabled")
	})
}

// Node 2 has not learned that node 3 is a voter, but the two still form a majority.
func TestVoteForAVoterThatIsNotKnownYet(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		const file = "controller.quorum.bootstrap.servers=n1:9093"
		c.StartWith(file, 1)
		c.StartWith(file, 2, 3)
		c.WantCode("node 2", addVoter(c, 1, 2, directoryID(c, 2)), nil)
		c.Want("the leader", c.Quorum(1).LeaderID, 1)
		c.Link(1, 2).Cut()
		c.WantCode("node 3", addVoter(c, 1, 3, directoryID(c, 3)), nil)
		c.Kill(1)
		time.Sleep(30 * time.Second)
		c.Want("the next leader", c.Quorum(2).LeaderID, 3)
	})
}

// A controller that is removed from the voters while its disk hangs never sees that log entry. It still follows the
// metadata log afterwards.
func TestVoterRemovedWhileItsDiskHangs(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		c.StartWith(harness.ThreeVoters, 1, 2, 3)
		faulty := int(c.Quorum(1).LeaderID)
		other, directory := faulty%3+1, directoryID(c, faulty)
		release := c.Node(faulty).HangDisk(cluster.SyncOf("__cluster_metadata"))
		create := func(name string) int16 {
			req := &kmsg.CreateTopicsRequest{TimeoutMillis: 10_000, Topics: []kmsg.CreateTopicsRequestTopic{{Topic: name, NumPartitions: 1, ReplicationFactor: 1}}}
			return harness.Request[*kmsg.CreateTopicsResponse](c, other, 9092, 7, req).Topics[0].ErrorCode
		}
		create("first") // the leader's sync of this change hangs, so the outcome is unknown
		removal := removeVoter(c, other, faulty, directory)
		time.Sleep(time.Second)
		release()
		c.WantCode("removal", removal, nil)
		c.WantCode("creation", create("second"), nil)
		time.Sleep(10 * time.Second)
		c.WantCode("the new topic on the removed voter", c.Topic(faulty, "second").ErrorCode, nil)
	})
}

// The partition leader loses its disk. No record is lost, its replica is copied again, and it becomes a voter again.
func TestVoterWithEmptyDisk(t *testing.T) {
	t.Parallel()
	f := func(file string, automatic bool) {
		bubble.Test(t, func(t *testing.T) {
			c := harness.New(t)
			file += " min.insync.replicas=2"
			c.StartWith(file, 1, 2, 3)
			c.CreateFilled(3, 1, 2)
			old := directoryID(c, 3)
			c.Node(3).ReplaceDisk()
			c.StartWith(file, 3)
			isVoter := func() bool {
				return slices.ContainsFunc(c.Quorum(1).CurrentVoters, func(v kmsg.DescribeQuorumResponseTopicPartitionReplicaState) bool {
					return v.ReplicaDirectoryID == directoryID(c, 3)
				})
			}
			c.Want(file+": the new disk votes", isVoter(), automatic)
			if !automatic {
				time.Sleep(10 * time.Second) // until the old voter counts as lagging
				c.WantHealth(1, false, "gregor cluster remove-voter 3")
				c.WantCode("remove-voter", removeVoter(c, 1, 3, old), nil)
				c.WantCode("add-voter", addVoter(c, 1, 3, directoryID(c, 3)), nil)
			}
			c.Want("voters", c.Voters(1), "[1 2 3]")
			c.Want("replicas in sync", len(c.FirstPartition(1, "t").ISR), 3)
			c.Want("batches on the new disk", len(c.Batches(3, harness.T0)), 3)
		})
	}
	f(harness.ThreeVoters, true)
	f(harness.ThreeServers+" controller.quorum.auto.join.enable=true", true)
	f(harness.ThreeServers, true)
	f(harness.ThreeServers+" controller.quorum.auto.join.enable=false", false)
}

func TestTwoVotersComeBackWithTheirDisks(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		const file = harness.ThreeVoters + " min.insync.replicas=2"
		c.StartWith(file, 1, 2, 3)
		c.CreateFilled(1, 2, 3)
		c.Kill(2, 3)
		time.Sleep(time.Minute)
		c.Want("committed batches", len(c.Batches(1, harness.T0)), 3)
		c.StartWith(file, 2, 3)
		c.WantCode("acks=all", c.ProduceBatch(int(c.FirstPartition(1, "t").Leader), 0), nil)
		c.WantCode("a change of the metadata", c.CreateSpread("u", 1, 3), nil)
		time.Sleep(time.Second)
		c.WantHealth(1, true, "healthy: 3 brokers, 3 voters")
	})
}

// The cluster recovers from the loss of two of three voters with --take-over-as-only-voter, as docs/recovery.md
// describes.
func TestTwoOfThreeVotersAreLost(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		// Without fast failover, neither node is fenced before the quorum is lost, and the last one keeps its connections.
		const file = harness.ThreeVoters + " controlled.shutdown.enable=false gregor.fast.failover.enable=false min.insync.replicas=2" +
			" metadata.log.max.record.bytes.between.snapshots=500"
		c.StartWith(file, 1, 2, 3)
		c.CreateFilled(3, 1, 2)
		c.LoseDisks(1, 2)
		if c.TryStartWith(file, 1, 2) == nil {
			t.Fatal("two empty disks have outvoted the one with the metadata")
		}
		c.WantCode("the quorum", c.Quorum(3).ErrorCode, kerr.NotLeaderForPartition)
		c.WantCode("acks=all", c.ProduceBatch(3, 0), kerr.RequestTimedOut)
		c.Want("committed batches", len(c.Batches(3, harness.T0)), 3)
		c.Want("the log names the remedy", strings.Contains(c.Node(3).Logged(), `see --take-over-as-only-voter"`), true)
		c.WantHealth(3, false, "without a majority of the voters, metadata cannot change")

		c.Stop(3)
		c.StartWith(file+" gregor.take.over.as.only.voter=true", 3)
		c.Want("voters", c.Voters(3), "[3]")
		c.Want("the leader", c.FirstPartition(3, "t").Leader, 3)
		c.Stop(3)
		c.StartWith(file, 1, 2, 3)
		c.Want("voters", c.Voters(3), "[1 2 3]")
		c.WantCode("acks=all", c.ProduceBatch(3, 0), nil)
		time.Sleep(time.Second)
		c.Want("batches on a new disk", len(c.Batches(1, harness.T0)), 5)
		c.WantHealth(1, true, "healthy: 3 brokers, 3 voters")
	})
}

// A voter from another cluster is rejected, and does not affect the others.
func TestVoterOfAnotherCluster(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		c.StartWith(harness.ThreeVoters, 1, 2, 3)
		c.Stop(1, 2, 3)
		c.LoseDisks(1, 2)
		c.StartWith(harness.ThreeVoters, 1, 2)
		if err := c.TryStartWith(harness.ThreeVoters, 3); err == nil || !strings.Contains(err.Error(), "belongs to another cluster") {
			t.Errorf("got %v", err)
		}
		c.CreateFilled(1, 2)
	})
}
