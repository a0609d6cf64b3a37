package admin

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Ping returns nil as soon as any broker has responded to a small request. A broker that hangs delays it only briefly.
func (c *Client) Ping(ctx context.Context) error {
	_, err := c.AnyBroker(ctx)
	return err
}

// AnyBroker is like Ping, and returns the broker that has responded.
func (c *Client) AnyBroker(ctx context.Context) (kmsg.Requestor, error) {
	broker, _, err := c.responsiveBroker(ctx)
	return broker, err
}

// PingBroker sends a small request to one broker. While it sets up a connection, it may outlast ctx.
func (c *Client) PingBroker(ctx context.Context, id int32) error {
	_, err := ping(ctx, c.kafka.Broker(int(id)))
	return err
}
