package harness

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/testkit/memnet"
)

// TrimMetadata changes the metadata until the voters have deleted the first segment of the metadata log.
func (c *TestCluster) TrimMetadata(topic string) {
	c.Helper()
	admin := kadm.NewClient(c.ClientOf(1))
	trimmed := func() bool {
		_, err := c.Node(1).Disk.Stat("/data/__cluster_metadata-0/00000000000000000000.log")
		return err != nil
	}
	// 1,000 entries are retained after a snapshot, and snapshots become rarer as the history makes them larger.
	for i := 0; i < 1200 || !trimmed(); i++ {
		if i == 2500 {
			c.Fatal("the metadata log is not trimmed")
		}
		value := fmt.Sprint(1<<30 + i)
		if _, err := admin.AlterTopicConfigs(c.Context(), []kadm.AlterConfig{{Name: "retention.ms", Value: &value}}, topic); err != nil {
			c.Fatal(err)
		}
	}
}

func (c *TestCluster) DisableELR() {
	req := kmsg.NewPtrUpdateFeaturesRequest()
	req.FeatureUpdates = []kmsg.UpdateFeaturesRequestFeatureUpdate{{Feature: "eligible.leader.replicas.version", UpgradeType: 2}}
	c.Await(time.Minute, func() error { // the update is rejected until all controllers have registered
		return kerr.ErrorForCode(Request[*kmsg.UpdateFeaturesResponse](c, 1, 9092, 2, req).ErrorCode)
	})
}

// Settled starts three nodes with a replicated topic. It returns the active controller and the other two nodes.
func Settled(t *testing.T, settings ...string) (c *TestCluster, active, a, b int) {
	c = Start(t, 3, append(settings, WithHTTP, "min.insync.replicas=2")...)
	c.Want("creating a topic", c.CreateSpread("t", 6, 3), 0)
	time.Sleep(3 * time.Second)
	active = int(c.ActiveController(1))
	return c, active, active%3 + 1, (active+1)%3 + 1
}

// KillNow is like Kill, but does not wait for the goroutines of the dead processes, so that no time passes. The nodes
// die together: none can react to the death of another.
func (c *TestCluster) KillNow(ids ...int) {
	// An election takes no virtual time, so a node that is killed second could otherwise still vote.
	for _, id := range ids {
		c.Node(id).Machine.Host.Freeze()
	}
	for _, id := range ids {
		c.Node(id).Machine.Kill()
	}
	c.Cleanup(func() { c.Kill(ids...) })
}

// WantFencedAfter fails the test unless a node sees a broker's state change within a range of time from now.
func (c *TestCluster) WantFencedAfter(node, broker int, fenced bool, least, most time.Duration) {
	c.Helper()
	began := time.Now()
	c.AwaitFenced(int32(node), int32(broker), fenced, most)
	if time.Since(began) < least {
		c.Fatalf("broker %d has fenced=%t after %v, want at least %v", broker, fenced, time.Since(began), least)
	}
}

// StartDedicated starts the brokers 1 to 3, and dedicated controllers with the IDs from 4 on.
func StartDedicated(t *testing.T, controllers int, brokerSettings string) *TestCluster {
	c := New(t)
	var ids []int
	var voters []string
	for id := 4; id < 4+controllers; id++ {
		ids, voters = append(ids, id), append(voters, fmt.Sprintf("%d@n%[1]d:9093", id))
	}
	file := WithHTTP + " controller.quorum.voters=" + strings.Join(voters, ",")
	c.Must(c.TryStartWith(file+ControllerOnly, ids...))
	c.Brokers = strings.Fields(BothRoles + " " + file + BrokerOnly + " " + brokerSettings)
	c.Configure(c.Brokers, 1, 2, 3)
	c.Start(1, 2, 3)
	return c
}

// A Firewall collects rules that block ports.
type Firewall struct {
	C    *TestCluster
	undo []func()
}

func (f *Firewall) Block(to int, port uint16, action memnet.Action, from ...int) {
	for _, id := range from {
		f.undo = append(f.undo, f.C.Network.BlockPort(fmt.Sprint("n", id), fmt.Sprint("n", to), port, action))
	}
}

func (f *Firewall) Clear() {
	for _, undo := range f.undo {
		undo()
	}
	f.undo = nil
}

func (c *TestCluster) Fencings() int { return strings.Count(c.Captured.String(), "fencing a broker") }

// InitProducer initializes the transactional ID x.
func (c *TestCluster) InitProducer(node int) *record.Producer {
	c.Helper()
	resp := Request[*kmsg.InitProducerIDResponse](c, node, 9092, 5, &kmsg.InitProducerIDRequest{TransactionalID: new("x"), TransactionTimeoutMillis: 600_000, ProducerID: -1, ProducerEpoch: -1})
	c.WantCode("InitProducerId", resp.ErrorCode, nil)
	return &record.Producer{ID: resp.ProducerID, Epoch: resp.ProducerEpoch}
}

// CutFromNodes cuts the links between a node and all other nodes. Clients still reach all of them.
func (c *TestCluster) CutFromNodes(node int) {
	for _, other := range c.IDs() {
		if other != node {
			c.Link(node, other).Cut()
			c.Link(other, node).Cut()
		}
	}
	c.Cleanup(c.Network.Heal)
}

const SmallInternalTopics = "offsets.topic.num.partitions=1 transaction.state.log.num.partitions=1"

// A Transactor is the producer with the transactional ID x. The leader of topic t is not its coordinator.
type Transactor struct {
	*TestCluster
	Coordinator, Leader, Groups int
	ID                          int64
}

func (x *Transactor) Write(version, epoch int16, sequence int32) int16 {
	b := record.NewBuilder(record.BuilderOptions{Producer: &record.Producer{ID: x.ID, Epoch: epoch, BaseSequence: sequence}, Transactional: true})
	x.Must(b.Append(record.Record{Timestamp: time.Now().UnixMilli()}))
	return Request[*kmsg.ProduceResponse](x.TestCluster, x.Leader, 9092, version, &kmsg.ProduceRequest{TransactionID: new("x"), Acks: -1, Topics: []kmsg.ProduceRequestTopic{
		{Topic: "t", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: b.Build()}}},
	}}).Topics[0].Partitions[0].ErrorCode
}

func (x *Transactor) Add(version, epoch int16, partitions ...int32) int16 {
	return Request[*kmsg.AddPartitionsToTxnResponse](x.TestCluster, x.Coordinator, 9092, version, &kmsg.AddPartitionsToTxnRequest{
		TransactionalID: "x", ProducerID: x.ID, ProducerEpoch: epoch, Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: "t", Partitions: partitions}},
	}).Topics[0].Partitions[0].ErrorCode
}

func (x *Transactor) End(version, epoch int16, commit bool) {
	x.Helper()
	req := &kmsg.EndTxnRequest{TransactionalID: "x", ProducerID: x.ID, ProducerEpoch: epoch, Commit: commit}
	x.WantCode("EndTxn", Request[*kmsg.EndTxnResponse](x.TestCluster, x.Coordinator, 9092, version, req).ErrorCode, nil)
	time.Sleep(time.Second)
}
