package controllers

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

// Three rolling restarts move the controllers and a broker from a PLAINTEXT controller listener to one with SASL.
func TestControllerListenerChangesByRollingRestarts(t *testing.T) {
	t.Parallel()
	const (
		both = " listeners=PLAINTEXT://n{id}:9092,C://n{id}:9093,S://n{id}:9095"
		sasl = " listener.security.protocol.map=PLAINTEXT:PLAINTEXT,C:PLAINTEXT,S:SASL_PLAINTEXT sasl.enabled.mechanisms=PLAIN sasl.mechanism.controller.protocol=PLAIN"
		jaas = `listener.name.s.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="node" password="p" user_node="p";`
	)
	for name, old := range map[string]string{"dynamic": harness.ThreeServers, "static": harness.ThreeVoters} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := harness.New(t)
				c.StartWith(old, 1, 2, 3)
				c.StartWith(old+harness.BrokerOnly, 4)
				secure := strings.ReplaceAll(old, "9093", "9095")
				for roll, settings := range []string{
					old + both + " controller.listener.names=C,S",
					secure + both + " controller.listener.names=S,C",
					secure + " listeners=PLAINTEXT://n{id}:9092,S://n{id}:9095 controller.listener.names=S",
				} {
					for _, id := range []int{2, 4, 1, 3} {
						all := harness.BothRoles + " " + settings + sasl
						if id == 4 {
							all += harness.BrokerOnly
						}
						c.Node(id).Stop()
						c.Configure(append(strings.Fields(all), jaas), id)
						c.Start(id)
						topic := fmt.Sprintf("t-%d-%d", roll, id)
						c.CreateTopic(topic, 1, 2, 3, 4)
						c.AwaitTopic(topic, 1, 2, 3, 4)
						c.Want("voters", c.Voters(id), "[1 2 3]")
						if roll == 1 && id == 4 {
							wantControllersAt(c, 2, 9093)
						}
					}
				}
			})
		})
	}
}

// wantControllersAt checks that a client of a controller listener learns the addresses of that listener.
func wantControllersAt(c *harness.TestCluster, node, port int) {
	c.Helper()
	var ports []int32
	for _, b := range harness.Request[*kmsg.DescribeClusterResponse](c, node, port, 1, &kmsg.DescribeClusterRequest{EndpointType: 2}).Brokers {
		ports = append(ports, b.Port)
	}
	c.Want("ports of the controllers", ports, []int{port, port, port})
}
