package released

import (
	"fmt"
	"net/netip"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/testkit/golden"
)

// The distances of a node's other ports from its PLAINTEXT port. The last digit of each port is the node's ID.
const (
	SASLPortOffset       = 10
	ControllerPortOffset = 20
	RegistryPortOffset   = 1000
)

// NodeIDs returns the nodes of a set's cluster, followed by SourceNode if it has mirrors.
func NodeIDs(set golden.ReleasedSet) (ids []int) {
	for id := 1; id <= set.Nodes; id++ {
		ids = append(ids, id)
	}
	if set.Format >= 4 && !set.RolledBack {
		ids = append(ids, SourceNode)
	}
	return ids
}

func (c *Client) address(node, portOffset int) string {
	seed := netip.MustParseAddrPort(c.seed)
	return fmt.Sprintf("%s:%d", seed.Addr(), int(seed.Port())/10*10+portOffset+node)
}

// AwaitNodes waits until every node of the cluster reports all of them as unfenced.
func (c *Client) AwaitNodes() {
	for id := 1; id <= c.set.Nodes; id++ {
		kafka := c.open(kgo.SeedBrokers(c.address(id, 0)))
		c.await(fmt.Sprint("the startup of node ", id), func() error {
			resp, err := new(kmsg.MetadataRequest).RequestWith(c.ctx, kafka.SeedBrokers()[0])
			if err == nil && len(resp.Brokers) < c.set.Nodes {
				return fmt.Errorf("it reports %d brokers", len(resp.Brokers))
			}
			return err
		})
		kafka.Close()
	}
}
