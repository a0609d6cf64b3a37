package admin

import "context"

// Ping returns nil as soon as any broker has responded to a small request. A broker that hangs delays it only briefly.
func (c *Client) Ping(ctx context.Context) error {
	_, _, err := c.responsiveBroker(ctx)
	return err
}
