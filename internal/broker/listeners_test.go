package broker

import (
	"context"
	"net"
	"slices"
	"testing"

	"github.com/gregor-kafka/gregor/internal/config"
)

// onLoopback notes what it is to listen on, and takes a free port of this machine instead.
type onLoopback struct {
	hostNetwork
	asked []string
}

func (n *onLoopback) Listen(ctx context.Context, network, address string) (net.Listener, error) {
	n.asked = append(n.asked, network+" "+address)
	return n.hostNetwork.Listen(ctx, "tcp", "127.0.0.1:0")
}

// "tcp" would take the port for both versions of IP.
func TestPortOfIPv4AndIPv6(t *testing.T) {
	c, _, err := config.Parse(nil, "", []string{"listeners=A://0.0.0.0:9092,B://[::]:9092,C://[::]:9093", "listener.security.protocol.map=A:PLAINTEXT,B:PLAINTEXT,C:PLAINTEXT"})
	if err != nil {
		t.Fatal(err)
	}
	network := new(onLoopback)
	bound, err := listen(t.Context(), network, c, false)
	closeAll(bound)
	if want := []string{"tcp4 :9092", "tcp6 :9092", "tcp :9093"}; err != nil || !slices.Equal(network.asked, want) {
		t.Errorf("got %q, %v, want %q", network.asked, err, want)
	}
}
