package clustertest

import (
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor"
	"github.com/gregor-kafka/gregor/internal/offline/check"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster"
)

// With Kafka's timeouts, a broker that sends no heartbeats is fenced after its session, and one that shuts down cleanly is
// fenced immediately. A restarted broker is unfenced by the time its startup returns.
func TestBrokersAreFenced(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, "gregor.fast.failover.enable=false")
		for id := int32(1); id <= 3; id++ {
			for other := int32(1); other <= 3; other++ {
				c.awaitFenced(id, other, false, time.Second)
			}
		}
		c.Node(1).Kill()
		if c.fenced(2)[1] {
			t.Error("node 1 is fenced as soon as it is killed")
		}
		c.awaitFenced(2, 1, true, 13*time.Second)
		c.Node(1).Start()
		if c.fenced(1)[1] {
			t.Error("node 1 has started and is fenced")
		}
		began := time.Now()
		c.Node(2).Stop()
		if took := time.Since(began); took > 2*time.Second {
			t.Errorf("a clean shutdown took %v", took)
		}
		c.awaitFenced(1, 2, true, 5*time.Second) // the quorum may need a new leader first
		c.Node(2).Start()
		c.awaitFenced(3, 2, false, time.Second)

		c.Partition(3)
		c.awaitFenced(1, 3, true, 14*time.Second)
		c.Network.Heal()
		c.awaitFenced(1, 3, false, 12*time.Second)
	})
}

// wantNoCorruption runs "gregor check" on the disk of a stopped node, and fails the test if it finds corruption.
func wantNoCorruption(t *testing.T, n *cluster.Node) {
	t.Helper()
	report, err := check.Dirs(t.Context(), []string{"/data"}, check.Options{FS: n.Disk})
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range report.Findings {
		if f.Severity == check.Damage {
			t.Error(f)
		}
	}
}

// A broker without the controller role joins, gets a replica, and follows the controller through failovers.
func TestFurtherBroker(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startCluster(t, 3)
		c.createTopic("t", 1, 2, 3)
		stopProducer := c.produceInBackground("t")
		added := c.addBroker()
		c.Must(c.reassign(4, "t", []int32{4, 1, 2, 3}))
		c.awaitReassigned(4, 10*time.Second)
		for _, end := range []func(*cluster.Node){(*cluster.Node).Kill, (*cluster.Node).Stop} {
			controller := c.Node(int(c.activeController(4)))
			end(controller)
			c.awaitISR(4, "t", 3, time.Minute)
			controller.Start()
			c.awaitISR(4, "t", 4, time.Minute)
		}
		added.Crash(nil)
		added.Start()
		c.Must(c.reassign(4, "t", []int32{4}))
		c.awaitReassigned(4, 10*time.Second)
		time.Sleep(time.Second)
		c.wantValues("t", stopProducer()...)

		q := c.quorum(4)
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
			wantNoCorruption(t, c.Node(id))
		}
	})
}

func TestUnregisterBroker(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startCluster(t, 3)
		added := c.addBroker()
		c.createTopic("t", 4, 1, 2)
		added.Kill()
		for _, want := range []error{nil, kerr.BrokerIDNotRegistered} {
			resp, err := (&kmsg.UnregisterBrokerRequest{BrokerID: 4}).RequestWith(t.Context(), c.clientOf(1).SeedBrokers()[0])
			if err != nil || kerr.ErrorForCode(resp.ErrorCode) != want {
				t.Fatalf("got %+v, %v, want %v", resp, err, want)
			}
		}
		time.Sleep(time.Second) // less than the session timeout
		if p := c.partition(1, "t"); p.Leader != 1 || len(p.ISR) != 2 || len(c.fenced(1)) != 3 {
			t.Errorf("got leader %d, ISR %v and brokers %v, want broker 4 gone", p.Leader, p.ISR, c.fenced(1))
		}
		added.Start()
		c.awaitISR(1, "t", 3, 10*time.Second)
	})
}

func TestJoinWithoutNodeID(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.start("controller.quorum.voters=1@n1:9093", 1)
		var ids [2]int32
		for i := range ids {
			b, err := gregor.Start(t.Context(), gregor.Options{FS: c.Node(2).Disk, Network: c.Node(2).Host, Listen: "n2:9092", Set: []string{"controller.quorum.bootstrap.servers=n1:9093"}})
			c.Must(err)
			ids[i] = b.NodeID()
			c.Must(b.Close(t.Context()))
		}
		c.want("the node ID is generated and kept across restarts", ids[0] >= 1_000_000 && ids[1] == ids[0], true)
	})
}

// Two brokers that run on copies of one disk do not keep replacing each other's registration.
func TestTwoCopiesOfADisk(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		const file = "controller.quorum.voters=1@n1:9093"
		const broker = file + " node.id=2" + brokerOnly
		c.start(file, 1)
		c.start(broker, 2)
		c.Node(3).Disk = c.Node(2).Disk.CrashClone(rand.New(rand.NewPCG(1, 1)))
		_ = c.tryStart(broker, 3) // either may win
		time.Sleep(time.Minute)
		before := c.quorum(1).HighWatermark
		time.Sleep(time.Minute)
		c.want("metadata records in a minute", c.quorum(1).HighWatermark-before, 0)
		c.want("live brokers", c.liveBrokers(1), 2)
	})
}

// A delayed registration from a broker's previous run does not replace the running broker.
func TestLateRegistration(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.start(threeVoters, 1, 2, 3)
		late := &kmsg.BrokerRegistrationRequest{
			BrokerID: 2, ClusterID: *request[*kmsg.MetadataResponse](c, 1, 9092, 12, &kmsg.MetadataRequest{}).ClusterID, IncarnationID: [16]byte{1},
			LogDirs: [][16]byte{c.directoryID(2)}, PreviousBrokerEpoch: -1, Listeners: []kmsg.BrokerRegistrationRequestListener{{Name: "PLAINTEXT", Host: "n2", Port: 1}},
		}
		for _, f := range request[*kmsg.ApiVersionsResponse](c, 1, 9092, 4, &kmsg.ApiVersionsRequest{ClientSoftwareName: "a", ClientSoftwareVersion: "1"}).SupportedFeatures {
			late.Features = append(late.Features, kmsg.BrokerRegistrationRequestFeature{Name: f.Name, MinSupportedVersion: f.MinVersion, MaxSupportedVersion: f.MaxVersion})
		}
		c.wantCode("registration", request[*kmsg.BrokerRegistrationResponse](c, int(c.quorum(1).LeaderID), 9093, 4, late).ErrorCode, kerr.DuplicateBrokerRegistration)
		time.Sleep(5 * time.Second)
		c.want("live brokers", c.liveBrokers(1), 3)
	})
}

// Requests between nodes that carry a wrong broker ID, epoch or cluster ID are rejected, and change nothing.
func TestForgedNodes(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.start(threeVoters+" fetch.max.bytes=1500", 1, 2, 3)
		c.createFilled(1, 2)
		before, id, foreign := c.quorum(1), c.topic(1, "t").TopicID, "another"
		at := int(before.LeaderID)
		alter := func(broker int32, epoch int64, leaderEpoch, partitionEpoch int32) int16 {
			resp := request[*kmsg.AlterPartitionResponse](c, at, 9093, 2, &kmsg.AlterPartitionRequest{BrokerID: broker, BrokerEpoch: epoch, Topics: []kmsg.AlterPartitionRequestTopic{{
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
		c.wantCode("AlterPartition from an unknown broker", alter(7, 0, 0, 0), kerr.StaleBrokerEpoch)
		c.wantCode("AlterPartition from a follower", alter(2, brokerEpoch(2), 0, 0), kerr.InvalidRequest)
		c.wantCode("AlterPartition with an old leader epoch", alter(1, brokerEpoch(1), -1, 0), kerr.FencedLeaderEpoch)
		c.wantCode("AlterPartition with an old partition epoch", alter(1, brokerEpoch(1), 0, -1), kerr.InvalidUpdateVersion)
		c.wantCode("heartbeat with another broker epoch", request[*kmsg.BrokerHeartbeatResponse](c, at, 9093, 0, &kmsg.BrokerHeartbeatRequest{BrokerID: 1, BrokerEpoch: brokerEpoch(1) + 1, WantFence: true}).ErrorCode, kerr.StaleBrokerEpoch)
		for what, code := range map[string]int16{
			"registration":    request[*kmsg.BrokerRegistrationResponse](c, at, 9093, 4, &kmsg.BrokerRegistrationRequest{BrokerID: 7, ClusterID: foreign}).ErrorCode,
			"FetchSnapshot":   request[*kmsg.FetchSnapshotResponse](c, at, 9093, 1, &kmsg.FetchSnapshotRequest{ClusterID: &foreign}).ErrorCode,
			"AddRaftVoter":    request[*kmsg.AddRaftVoterResponse](c, at, 9093, 1, &kmsg.AddRaftVoterRequest{ClusterID: &foreign}).ErrorCode,
			"RemoveRaftVoter": request[*kmsg.RemoveRaftVoterResponse](c, at, 9093, 0, &kmsg.RemoveRaftVoterRequest{ClusterID: &foreign, VoterID: 1, VoterDirectoryID: c.directoryID(1)}).ErrorCode,
		} {
			c.wantCode(what+" of another cluster", code, kerr.InconsistentClusterID)
		}
		c.wantCode("UpdateRaftVoter of an old epoch", request[*kmsg.UpdateRaftVoterResponse](c, at, 9093, 0, &kmsg.UpdateRaftVoterRequest{VoterID: 1}).ErrorCode, kerr.FencedLeaderEpoch)
		c.wantCode("unregistering an unknown controller", request[*kmsg.UnregisterControllerResponse](c, 1, 9092, 0, &kmsg.UnregisterControllerRequest{ControllerID: 7}).ErrorCode, kerr.ErrorForCode(136))

		follow := func(broker int32, epoch, offset int64) kmsg.FetchResponseTopicPartition {
			req := fetchRequest(t0, offset)
			req.Topics[0].TopicID, req.ReplicaState.ID, req.ReplicaState.Epoch, req.MaxBytes = id, broker, epoch, math.MaxInt32
			return request[*kmsg.FetchResponse](c, 1, 9092, 15, req).Topics[0].Partitions[0]
		}
		c.wantCode("Fetch from a broker without a replica", follow(3, brokerEpoch(3), 3).ErrorCode, kerr.NotLeaderForPartition)
		c.wantCode("Fetch with an old broker epoch", follow(2, brokerEpoch(2)-1, 3).ErrorCode, kerr.NotLeaderForPartition)
		c.wantCode("Fetch past the log end", follow(2, brokerEpoch(2), 4).ErrorCode, kerr.OffsetOutOfRange)
		if size := len(follow(2, brokerEpoch(2), 0).RecordBatches); size == 0 || size > 1500 {
			t.Errorf("a follower that requests 2 GiB gets %d bytes, want fetch.max.bytes at most", size)
		}
		c.want("high watermark of the metadata log", c.quorum(1).HighWatermark, before.HighWatermark)
	})
}
