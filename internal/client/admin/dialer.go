package admin

import (
	"context"
	"net"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"

	"github.com/gregor-kafka/gregor/internal/peer"
)

// Seeds returns the addresses of the bootstrap servers.
func (c *Client) Seeds() []string { return c.kafka.OptValue(kgo.SeedBrokers).([]string) }

// Dial opens an authenticated connection with the client's settings, for code that sends its own requests.
func (c *Client) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	dial := c.kafka.OptValue(kgo.Dialer).(func(context.Context, string, string) (net.Conn, error))
	conn, err := dial(ctx, network, address)
	mechanisms, _ := c.kafka.OptValue(kgo.SASL).([]sasl.Mechanism)
	if err != nil || len(mechanisms) == 0 {
		return conn, err
	}
	return peer.Authenticate(ctx, conn, address, mechanisms[0])
}
