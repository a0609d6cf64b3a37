package hostenv

import (
	"context"
	"net"
	"slices"
	"testing"

	"github.com/gregor-kafka/gregor/internal/config"
)

// onLoopback records the requested addresses, and listens on a free loopback port instead.
type onLoopback struct {
	hostNetwork
	requested []string
}

func (n *onLoopback) Listen(ctx context.Context, network, address string) (net.Listener, error) {
	n.requested = append(n.requested, network+" "+address)
	return n.hostNetwork.Listen(ctx, "tcp", "127.0.0.1:0")
}

// Separate IPv4 and IPv6 listeners can share a port. With the network "tcp", one would bind both.
func TestPortOfIPv4AndIPv6(t *testing.T) {
	c, _, err := config.Parse(nil, "", []string{"listeners=A://0.0.0.0:9092,B://[::]:9092,C://[::]:9093", "listener.security.protocol.map=A:PLAINTEXT,B:PLAINTEXT,C:PLAINTEXT"})
	if err != nil {
		t.Fatal(err)
	}
	network := new(onLoopback)
	bound, err := Listen(t.Context(), network, c, false)
	CloseAll(bound)
	if want := []string{"tcp4 :9092", "tcp6 :9092", "tcp :9093"}; err != nil || !slices.Equal(network.requested, want) {
		t.Errorf("got %q, %v, want %q", network.requested, err, want)
	}
}
