package operator

import (
	"context"
	"errors"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/testkit/memnet"
)

// sessionTimeout is the default of broker.session.timeout.ms.
const sessionTimeout = 9 * time.Second

var actions = []memnet.Action{memnet.Drop, memnet.Reject}

// block blocks the connections from some nodes to a port of others, until unblock is called.
func (r *run) block(from, to []*node, port uint16, action memnet.Action) (unblock func()) {
	r.record("block a port", "from", from, "to", to, "port", port, "reject", action == memnet.Reject)
	var rules []func()
	for _, a := range from {
		for _, b := range without(to, a) {
			rules = append(rules, r.network.BlockPort(a.host, b.host, port, action))
		}
	}
	return func() {
		r.logger.Info("OPERATOR unblock", "from", from, "to", to, "port", port)
		for _, remove := range rules {
			remove()
		}
	}
}

func (r *run) blockRandomPorts() (unblock func()) {
	return r.block(some(r.rng, r.nodes, len(r.nodes)), some(r.rng, r.nodes, 2), pick(r.rng, []uint16{clientPort, controllerPort}), pick(r.rng, actions))
}

func (r *run) activeController() (active *node) {
	r.await("finding the active controller", patience, func() error {
		return r.withAdmin(func(ctx context.Context, c *admin.Client) error {
			cluster, err := c.DescribeCluster(ctx)
			if err != nil {
				return err
			}
			for _, n := range cluster.Nodes {
				if n.Quorum == admin.ActiveController {
					active = r.nodes[n.ID-1]
					return nil
				}
			}
			return errors.New("there is none")
		})
	})
	return active
}

// blockController blocks all connections to the controller listener of the active controller, while those that it opens
// still work. As in Kafka, the other brokers must keep their partitions, and writes must continue.
func (r *run) blockController() {
	active := r.activeController()
	check := r.expectSameLeaders(without(r.brokers, active))
	unblock := r.block(r.nodes, []*node{active}, controllerPort, pick(r.rng, actions))
	defer unblock()
	time.Sleep(sessionTimeout + 3*time.Second)
	r.awaitWrites(patience)
	unblock()
	check()
}

// restartGateway resets and refuses the connections between the active controller and one broker for less than a session.
// The other brokers still hear that broker, so it must keep its partitions.
func (r *run) restartGateway() {
	active := []*node{r.activeController()}
	n := some(r.rng, without(r.brokers, active...), 1)
	check := r.expectSameLeaders(n)
	there, back := r.block(n, active, controllerPort, memnet.Reject), r.block(active, n, clientPort, memnet.Reject)
	time.Sleep(time.Second + upTo(r.rng, 2*time.Second))
	there()
	back()
	check()
}

// expectSameLeaders returns a function that checks that the brokers still lead the partitions that they lead now.
func (r *run) expectSameLeaders(brokers []*node) (check func()) {
	before, err := r.leaders()
	return func() {
		time.Sleep(2 * time.Second) // until all brokers have the newest metadata
		after, errAfter := r.leaders()
		if err != nil || errAfter != nil {
			r.violate("cannot read the metadata: %v", errors.Join(err, errAfter))
		}
		for _, n := range brokers {
			for p, host := range before {
				if host == n.host && after[p] != host {
					r.violate("%v has lost the leadership of %v, although it was running and the other brokers could reach it", n, p)
				}
			}
		}
	}
}
