package controllers

import (
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

// With Kafka's timeouts, a broker that sends no heartbeats is fenced after its session, and one that shuts down cleanly is
// fenced immediately. A restarted broker is unfenced by the time its startup returns.
func TestBrokersAreFenced(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3, "gregor.fast.failover.enable=false")
		for id := int32(1); id <= 3; id++ {
			for other := int32(1); other <= 3; other++ {
				c.AwaitFenced(id, other, false, time.Second)
			}
		}
		c.Node(1).Kill()
		if c.Fenced(2)[1] {
			t.Error("node 1 is fenced as soon as it is killed")
		}
		c.AwaitFenced(2, 1, true, 13*time.Second)
		c.Node(1).Start()
		if c.Fenced(1)[1] {
			t.Error("node 1 has started and is fenced")
		}
		began := time.Now()
		c.Node(2).Stop()
		if took := time.Since(began); took > 2*time.Second {
			t.Errorf("a clean shutdown took %v", took)
		}
		c.AwaitFenced(1, 2, true, 5*time.Second) // the quorum may need a new leader first
		c.Node(2).Start()
		c.AwaitFenced(3, 2, false, time.Second)

		c.Partition(3)
		c.AwaitFenced(1, 3, true, 14*time.Second)
		c.Network.Heal()
		c.AwaitFenced(1, 3, false, 12*time.Second)
	})
}

// A broker without the controller role joins, gets a replica, and follows the controller through failovers.
func TestFurtherBroker(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3)
		c.CreateTopic("t", 1, 2, 3)
		stopProducer := c.ProduceInBackground("t")
		added := c.AddBroker()
		c.Must(c.Reassign(4, "t", []int32{4, 1, 2, 3}))
		c.AwaitReassigned(4, 10*time.Second)
		for _, end := range []func(*cluster.Node){(*cluster.Node).Kill, (*cluster.Node).Stop} {
			controller := c.Node(int(c.ActiveController(4)))
			end(controller)
			c.AwaitISR(4, "t", 3, time.Minute)
			controller.Start()
			c.AwaitISR(4, "t", 4, time.Minute)
		}
		added.Crash(nil)
		added.Start()
		c.Must(c.Reassign(4, "t", []int32{4}))
		c.AwaitReassigned(4, 10*time.Second)
		time.Sleep(time.Second)
		c.WantValues("t", stopProducer()...)

		q := c.Quorum(4)
		if len(q.CurrentVoters) != 3 || len(q.Observers) != 1 || q.Observers[0].ReplicaID != 4 {
			t.Fatalf("%+v", q)
		}
		for _, r := range append(q.CurrentVoters, q.Observers...) {
			if r.LogEndOffset != q.HighWatermark || time.Since(time.UnixMilli(r.LastCaughtUpTimestamp)) > time.Second {
				t.Errorf("%+v has not caught up with %d", r, q.HighWatermark)
			}
		}
		for id := 4; id > 0; id-- {
			c.Node(id).Stop()
			harness.WantNoCorruption(t, c.Node(id))
		}
	})
}

func TestUnregisterBroker(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3)
		added := c.AddBroker()
		c.CreateTopic("t", 4, 1, 2)
		added.Kill()
		for _, want := range []error{nil, kerr.BrokerIDNotRegistered} {
			resp, err := (&kmsg.UnregisterBrokerRequest{BrokerID: 4}).RequestWith(t.Context(), c.ClientOf(1).SeedBrokers()[0])
			if err != nil || kerr.ErrorForCode(resp.ErrorCode) != want {
				t.Fatalf("got %+v, %v, want %v", resp, err, want)
			}
		}
		time.Sleep(time.Second) // less than the session timeout
		if p := c.FirstPartition(1, "t"); p.Leader != 1 || len(p.ISR) != 2 || len(c.Fenced(1)) != 3 {
			t.Errorf("got leader %d, ISR %v and brokers %v, want broker 4 gone", p.Leader, p.ISR, c.Fenced(1))
		}
		added.Start()
		c.AwaitISR(1, "t", 3, 10*time.Second)
	})
}

func TestJoinWithoutNodeID(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		c.StartWith("controller.quorum.voters=1@n1:9093", 1)
		var ids [2]int32
		for i := range ids {
			b, err := gregor.Start(t.Context(), gregor.Options{FS: c.Node(2).Disk, Network: c.Node(2).Host, Listen: "n2:9092", Set: []string{"controller.quorum.bootstrap.servers=n1:9093"}})
			c.Must(err)
			ids[i] = b.NodeID()
			c.Must(b.Close(t.Context()))
		}
		c.Want("the node ID is generated and kept across restarts", ids[0] >= 1_000_000 && ids[1] == ids[0], true)
	})
}

// Two brokers that run on copies of one disk do not keep replacing each other's registration.
func TestTwoCopiesOfADisk(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		const file = "controller.quorum.voters=1@n1:9093"
		const broker = file + " node.id=2" + harness.BrokerOnly
		c.StartWith(file, 1)
		c.StartWith(broker, 2)
		c.Node(3).Disk = c.Node(2).Disk.CrashClone(rand.New(rand.NewPCG(1, 1)))
		_ = c.TryStartWith(broker, 3) // either may win
		time.Sleep(time.Minute)
		before := c.Quorum(1).HighWatermark
		time.Sleep(time.Minute)
		c.Want("metadata records in a minute", c.Quorum(1).HighWatermark-before, 0)
		c.Want("live brokers", c.LiveBrokers(1), 2)
	})
}

// A delayed registration from a broker's previous run does not replace the running broker.
func TestLateRegistration(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		c.StartWith(harness.ThreeVoters, 1, 2, 3)
		late := &kmsg.BrokerRegistrationRequest{
			BrokerID: 2, ClusterID: *harness.Request[*kmsg.MetadataResponse](c, 1, 9092, 12, &kmsg.MetadataRequest{}).ClusterID, IncarnationID: [16]byte{1},
			LogDirs: [][16]byte{directoryID(c, 2)}, PreviousBrokerEpoch: -1, Listeners: []kmsg.BrokerRegistrationRequestListener{{Name: "PLAINTEXT", Host: "n2", Port: 1}},
		}
		for _, f := range harness.Request[*kmsg.ApiVersionsResponse](c, 1, 9092, 4, &kmsg.ApiVersionsRequest{ClientSoftwareName: "a", ClientSoftwareVersion: "1"}).SupportedFeatures {
			late.Features = append(late.Features, kmsg.BrokerRegistrationRequestFeature{Name: f.Name, MinSupportedVersion: f.MinVersion, MaxSupportedVersion: f.MaxVersion})
		}
		c.WantCode("registration", harness.Request[*kmsg.BrokerRegistrationResponse](c, int(c.Quorum(1).LeaderID), 9093, 4, late).ErrorCode, kerr.DuplicateBrokerRegistration)
		time.Sleep(5 * time.Second)
		c.Want("live brokers", c.LiveBrokers(1), 3)
	})
}

// Requests between nodes that carry a wrong broker ID, epoch or cluster ID are rejected, and change nothing.
func TestForgedNodes(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		c.StartWith(harness.ThreeVoters+" fetch.max.bytes=1500", 1, 2, 3)
		c.CreateFilled(1, 2)
		before, id, foreign := c.Quorum(1), c.Topic(1, "t").TopicID, "another"
		at := int(before.LeaderID)
		alter := func(broker int32, epoch int64, leaderEpoch, partitionEpoch int32) int16 {
			resp := harness.Request[*kmsg.AlterPartitionResponse](c, at, 9093, 2, &kmsg.AlterPartitionRequest{BrokerID: broker, BrokerEpoch: epoch, Topics: []kmsg.AlterPartitionRequestTopic{{
				TopicID: id, Partitions: []kmsg.AlterPartitionRequestTopicPartition{{LeaderEpoch: leaderEpoch, PartitionEpoch: partitionEpoch, NewISR: []int32{broker}}},
			}}})
			if resp.ErrorCode != 0 {
				return resp.ErrorCode
			}
			return resp.Topics[0].Partitions[0].ErrorCode
		}
		brokerEpoch := func(broker int32) (epoch int64) {
			for alter(broker, epoch, -1, 0) == kerr.StaleBrokerEpoch.Code {
				epoch++
			}
			return epoch
		}
		c.WantCode("AlterPartition from an unknown broker", alter(7, 0, 0, 0), kerr.StaleBrokerEpoch)
		c.WantCode("AlterPartition from a follower", alter(2, brokerEpoch(2), 0, 0), kerr.InvalidRequest)
		c.WantCode("AlterPartition with an old leader epoch", alter(1, brokerEpoch(1), -1, 0), kerr.FencedLeaderEpoch)
		c.WantCode("AlterPartition with an old partition epoch", alter(1, brokerEpoch(1), 0, -1), kerr.InvalidUpdateVersion)
		c.WantCode("heartbeat with another broker epoch", harness.Request[*kmsg.BrokerHeartbeatResponse](c, at, 9093, 0, &kmsg.BrokerHeartbeatRequest{BrokerID: 1, BrokerEpoch: brokerEpoch(1) + 1, WantFence: true}).ErrorCode, kerr.StaleBrokerEpoch)
		for what, code := range map[string]int16{
			"registration":    harness.Request[*kmsg.BrokerRegistrationResponse](c, at, 9093, 4, &kmsg.BrokerRegistrationRequest{BrokerID: 7, ClusterID: foreign}).ErrorCode,
			"FetchSnapshot":   harness.Request[*kmsg.FetchSnapshotResponse](c, at, 9093, 1, &kmsg.FetchSnapshotRequest{ClusterID: &foreign}).ErrorCode,
			"AddRaftVoter":    harness.Request[*kmsg.AddRaftVoterResponse](c, at, 9093, 1, &kmsg.AddRaftVoterRequest{ClusterID: &foreign}).ErrorCode,
			"RemoveRaftVoter": harness.Request[*kmsg.RemoveRaftVoterResponse](c, at, 9093, 0, &kmsg.RemoveRaftVoterRequest{ClusterID: &foreign, VoterID: 1, VoterDirectoryID: directoryID(c, 1)}).ErrorCode,
		} {
			c.WantCode(what+" of another cluster", code, kerr.InconsistentClusterID)
		}
		c.WantCode("UpdateRaftVoter of an old epoch", harness.Request[*kmsg.UpdateRaftVoterResponse](c, at, 9093, 0, &kmsg.UpdateRaftVoterRequest{VoterID: 1}).ErrorCode, kerr.FencedLeaderEpoch)
		c.WantCode("unregistering an unknown controller", harness.Request[*kmsg.UnregisterControllerResponse](c, 1, 9092, 0, &kmsg.UnregisterControllerRequest{ControllerID: 7}).ErrorCode, kerr.ErrorForCode(136))

		follow := func(broker int32, epoch, offset int64) kmsg.FetchResponseTopicPartition {
			req := harness.FetchRequest(harness.T0, offset)
			req.Topics[0].TopicID, req.ReplicaState.ID, req.ReplicaState.Epoch, req.MaxBytes = id, broker, epoch, math.MaxInt32
			return harness.Request[*kmsg.FetchResponse](c, 1, 9092, 15, req).Topics[0].Partitions[0]
		}
		c.WantCode("Fetch from a broker without a replica", follow(3, brokerEpoch(3), 3).ErrorCode, kerr.NotLeaderForPartition)
		c.WantCode("Fetch with an old broker epoch", follow(2, brokerEpoch(2)-1, 3).ErrorCode, kerr.NotLeaderForPartition)
		c.WantCode("Fetch past the log end", follow(2, brokerEpoch(2), 4).ErrorCode, kerr.OffsetOutOfRange)
		if size := len(follow(2, brokerEpoch(2), 0).RecordBatches); size == 0 || size > 1500 {
			t.Errorf("a follower that requests 2 GiB gets %d bytes, want fetch.max.bytes at most", size)
		}
		c.Want("high watermark of the metadata log", c.Quorum(1).HighWatermark, before.HighWatermark)
	})
}
