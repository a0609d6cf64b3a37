package controllers

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/internal/testkit/memnet"
	"github.com/gregor-kafka/gregor/vfs"
)

// A dedicated controller and a dedicated broker form a cluster. A broker is rejected at startup if it has no
// controller, belongs to another cluster, or has the ID or the directory of a voter.
func TestRoles(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		host := new(memnet.Network).AddHost("h")
		start := func(disk vfs.FS, set ...string) (*gregor.Broker, error) {
			set = append([]string{"controller.listener.names=C"}, set...)
			return gregor.Start(t.Context(), gregor.Options{FS: disk, Network: host, DataDir: "/data", Set: set})
		}
		controller := func(disk vfs.FS) (*gregor.Broker, error) {
			return start(disk, "node.id=9", "process.roles=controller", "listeners=C://h:9093", "controller.quorum.voters=9@h:9093")
		}
		broker := func(disk vfs.FS, id string) (*gregor.Broker, error) {
			return start(disk, "node.id="+id, "process.roles=broker", "listeners=PLAINTEXT://h:9092", "controller.quorum.bootstrap.servers=h:1,h:9093")
		}
		rejected := func(_ *gregor.Broker, err error) string {
			if err == nil {
				t.Fatal("the node started, want an error")
			}
			return err.Error()
		}
		controllers, brokers := vfs.NewMem(), vfs.NewMem()
		if got := rejected(broker(brokers, "1")); !strings.Contains(got, "any of the controllers [h:1 h:9093]") {
			t.Errorf("without a controller: %s", got)
		}
		for range 2 {
			c, controllerErr := controller(controllers)
			b, err := broker(brokers, "1")
			if err := errors.Join(controllerErr, err); err != nil {
				t.Fatal(err)
			}
			if b.ClusterID() != c.ClusterID() || c.ServesClients() || !b.ServesClients() {
				t.Errorf("clusters %s and %s, clients %t and %t", c.ClusterID(), b.ClusterID(), c.ServesClients(), b.ServesClients())
			}
			if err := errors.Join(b.Close(t.Context()), c.Close(t.Context())); err != nil {
				t.Fatal(err)
			}
		}
		other, err := controller(vfs.NewMem())
		if err != nil {
			t.Fatal(err)
		}
		defer other.Close(context.Background())
		for want, got := range map[string]string{
			"h:9093: the controller belongs to another cluster": rejected(broker(brokers, "1")),
			"(node.id=9) is a voter":                            rejected(broker(controllers, "9")),
			"node.id=9 belongs to a voter":                      rejected(broker(vfs.NewMem(), "9")),
			"the voters are 9":                                  rejected(start(brokers, "listeners=PLAINTEXT://h:9092")),
		} {
			if !strings.Contains(got, want) {
				t.Errorf("got %s, want %s", got, want)
			}
		}
	})
}

// startDedicatedControllers starts the controllers 1 to 3 and broker 4, and returns the active controller.
func startDedicatedControllers(c *harness.TestCluster) (active int) {
	c.Helper()
	c.Must(c.TryStartWith(harness.ThreeVoters+harness.ControllerOnly, 1, 2, 3))
	c.StartWith(harness.ThreeVoters+harness.BrokerOnly, 4)
	return int(c.Quorum(4).LeaderID)
}

// A controller listener serves the requests that Kafka's tools send with --bootstrap-controller.
func TestControllerListenerForOperators(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		active := startDedicatedControllers(c)
		standby := active%3 + 1
		standbyName := strconv.Itoa(standby)

		var served []int16
		for _, api := range harness.Request[*kmsg.ApiVersionsResponse](c, active, 9093, 2, &kmsg.ApiVersionsRequest{}).ApiKeys {
			served = append(served, api.ApiKey)
		}
		// The APIs of Kafka 4.4, except Vote, BeginQuorumEpoch and EndQuorumEpoch (52 to 54), because gregor's voters
		// use their own protocol.
		c.Want("APIs", slices.Sorted(slices.Values(served)), []int16{
			1, 17, 18, 19, 20, 29, 30, 31, 32, 33, 36, 37, 38, 39, 40, 41, 43, 44, 45, 46, 49, 50, 51, 55, 56, 57, 58, 59, 60, 62, 63, 64, 67, 70, 73, 80, 81, 82, 94,
		})

		c.WantCode("a config of a standby controller", c.AlterConfig(active, 9093, kmsg.ConfigResourceTypeBroker, standbyName, "max.connections", "500"), nil)
		c.WantCode("a config of an unknown node", c.AlterConfig(active, 9093, kmsg.ConfigResourceTypeBroker, "9", "max.connections", "500"), kerr.BrokerIDNotRegistered)
		c.WantCode("a cordon that the broker has not checked", c.AlterConfig(active, 9093, kmsg.ConfigResourceTypeBroker, "4", "cordoned.log.dirs", "/data"), kerr.InvalidConfig)
		c.WantCode("a config of another node, sent to a broker", c.AlterConfig(4, 9092, kmsg.ConfigResourceTypeBroker, standbyName, "max.connections", "500"), kerr.InvalidRequest)
		time.Sleep(time.Second)
		c.Want("max.connections on the standby", c.DescribeConfig(standby, 9093, kmsg.ConfigResourceTypeBroker, standbyName, "max.connections"), "500")

		unregister := &kmsg.UnregisterControllerRequest{ControllerID: int32(active)}
		c.WantCode("unregistering the active controller", harness.Request[*kmsg.UnregisterControllerResponse](c, active, 9093, 0, unregister).ErrorCode, kerr.InvalidRequest)
		list := kmsg.NewPtrListPartitionReassignmentsRequest()
		c.WantCode("reassignments, from a standby", harness.Request[*kmsg.ListPartitionReassignmentsResponse](c, standby, 9093, 0, list).ErrorCode, kerr.NotController)
	})
}

// A dedicated controller applies its own connection limits, but not a cluster-wide one that locks clients out of the brokers.
func TestConnectionLimitsOfDedicatedController(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		active := startDedicatedControllers(c)
		servesSecondConnection := func() bool {
			time.Sleep(time.Second)
			var err error
			for range 2 {
				conn := c.Connect(active, 9093)
				defer conn.Close()
				_, err = conn.Request(t.Context(), &kmsg.ApiVersionsRequest{}, 2)
			}
			return err == nil
		}
		c.WantCode("a cluster-wide limit", c.AlterConfig(active, 9093, kmsg.ConfigResourceTypeBroker, "", "max.connections.per.ip", "1"), nil)
		c.Want("a second connection is served", servesSecondConnection(), true)
		c.WantCode("its own limit", c.AlterConfig(active, 9093, kmsg.ConfigResourceTypeBroker, strconv.Itoa(active), "max.connections.per.ip.overrides", "clients:1"), nil)
		c.Want("a second connection is served", servesSecondConnection(), false)
	})
}

// A dedicated controller describes its static configuration, as kafka-configs --bootstrap-controller --describe
// requests.
func TestControllerDescribesConfigs(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		c.StartWith("controller.quorum.voters=1@n1:9093 num.partitions=7"+harness.ControllerOnly, 1)
		c.Want("num.partitions", c.DescribeConfig(1, 9093, kmsg.ConfigResourceTypeBroker, "1", "num.partitions"), 7)
	})
}
