package usage

import (
	"time"

	"github.com/gregor-kafka/gregor/internal/support/metrics"
)

// A Connection reports the requests of one connection. The zero value is ready. Only one goroutine may use it.
type Connection struct {
	registry *Registry
	client   *client       // nil before the first request
	now      time.Duration // of the current request
}

// Begin records a request.
func (c *Connection) Begin(r *Registry, id *Identity, received metrics.Stopwatch) {
	c.now = max(0, time.Duration(received-r.began)) // the request may have waited for the startup
	if c.client != nil && c.client.id == *id && c.client.see(c.now) {
		return
	}
	c.Close()
	c.registry, c.client = r, r.connect(*id, c.now)
}

// Use records that the current request has written or read bytes of a topic, which may be none. The registry keeps the
// name. A nil Connection records nothing.
func (c *Connection) Use(d Direction, topic string, bytes int) {
	if c == nil || c.client == nil {
		return
	}
	if taken := c.client.use(d, topic, bytes, c.now); taken > 0 {
		c.registry.grow(taken, c.now)
	}
}

// Close records the end of the connection.
func (c *Connection) Close() {
	if c.client != nil {
		c.client.disconnect()
		c.client = nil
	}
}
