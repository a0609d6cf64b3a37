package links

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/broker/budget"
	"github.com/gregor-kafka/gregor/internal/broker/channels"
	"github.com/gregor-kafka/gregor/internal/broker/component"
	"github.com/gregor-kafka/gregor/internal/broker/lifecycle"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/controller/liveness"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/net/peer"
	"github.com/gregor-kafka/gregor/internal/quorum"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/rpc"
)

// Links creates connections. Its fields must not change after the first call.
type Links struct {
	Config    *config.Broker // only read-only keys are used
	NodeID    int32
	ClusterID string
	Dialer    *channels.Dialer
	Verify    func(address string, summary []byte) error // see peer.Options
	Quorum    *quorum.Quorum
	Replicas  func() *replica.Manager // not called before the first connection is dialed
	Buffers   *budget.FetchBuffers
	Contacts  *liveness.Contacts
	Timings   lifecycle.Timings
	Started   *component.Stack
}

// NewPeers returns connections to the other brokers, whose client ID ends with purpose. name identifies them at shutdown.
func (k *Links) NewPeers(purpose, name string) *rpc.Peers { return k.newPeers(purpose, name, false) }

// NewQueryPeers is NewPeers for requests that may be sent twice.
func (k *Links) NewQueryPeers(purpose, name string) *rpc.Peers {
	return k.newPeers(purpose, name, true)
}

func (k *Links) newPeers(purpose, name string, repeatable bool) *rpc.Peers {
	peers := rpc.NewPeers(func(id int32) peer.Options {
		return peer.Options{
			Dial: k.dialBroker(id), Expect: peer.Identity{ClusterID: k.ClusterID, NodeID: id}, Verify: k.Verify, Repeatable: repeatable,
			ClientID: fmt.Sprintf("broker-%d-%s", k.NodeID, purpose), Timeout: k.Config.Milliseconds("request.timeout.ms"),
		}
	})
	k.Quorum.Subscribe(func(img *metadata.Image, _ *metadata.Delta) { peers.SetImage(img) })
	k.Started.OnStop(name, func(context.Context) error {
		peers.Close()
		return nil
	})
	return peers
}

// NewEndOffsets returns a client for the end offsets that other brokers have. It is closed when the broker stops.
func (k *Links) NewEndOffsets(purpose string) *rpc.EndOffsets {
	leaders := rpc.NewEndOffsets(func(id int32) peer.Options {
		return peer.Options{Dial: k.dialBroker(id), Verify: k.Verify, ClientID: fmt.Sprintf("broker-%d-%s-lag", k.NodeID, purpose)}
	})
	k.Started.OnStop(purpose+" lag", func(context.Context) error {
		leaders.Close()
		return nil
	})
	return leaders
}

// Ping sends a request to another broker's inter-broker listener on a new connection, and waits for the response.
func (k *Links) Ping(ctx context.Context, id int32) error {
	address, err := addressOf(k.Quorum.Image(), id, k.Config.InterBrokerListener())
	if err != nil {
		return err
	}
	client := peer.New(peer.Options{
		Dial:     func(ctx context.Context) (net.Conn, error) { return k.Dialer.Dial(ctx, address, address) },
		ClientID: "gregor-liveness", Timeout: liveness.SilenceLimit,
	})
	defer client.Close()
	_, err = client.Request(ctx, kmsg.NewPtrApiVersionsRequest(), 0)
	return err
}

// dialBroker returns a function that connects to another broker at its currently registered address.
func (k *Links) dialBroker(id int32) func(context.Context) (net.Conn, error) {
	return func(ctx context.Context) (net.Conn, error) {
		address, err := addressOf(k.Replicas().Image(), id, k.Config.InterBrokerListener())
		if err != nil {
			return nil, err
		}
		return k.Dialer.Dial(ctx, address, address)
	}
}

// addressOf returns host:port of a broker's listener.
func addressOf(img *metadata.Image, id int32, listener string) (string, error) {
	broker := img.Broker(id)
	if broker == nil {
		return "", fmt.Errorf("broker %d is not registered", id)
	}
	i := slices.IndexFunc(broker.Endpoints, func(e metadata.BrokerEndpoint) bool { return e.Name == listener })
	if i < 0 {
		return "", fmt.Errorf("broker %d has no listener %s", id, listener)
	}
	e := &broker.Endpoints[i]
	return net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port))), nil
}
