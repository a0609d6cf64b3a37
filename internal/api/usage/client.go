package usage

import (
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension"
)

// A Direction says whether a client writes or reads.
type Direction int8

// The directions.
const (
	Write Direction = iota
	Read
)

// A client is one entry of a Registry.
type client struct {
	id Identity

	mu struct {
		sync.Mutex
		connections int
		lastSeen    time.Duration
		topics      [2]map[string]*topicUse // by Direction
		bytes       int64
		dropped     bool // it has left the Registry, and its connections must find their client again
	}
}

// rateWindow is the time over which a rate is averaged.
const rateWindow = time.Minute

// A topicUse counts the bytes of the window in which the topic was last used, and of the window before it.
type topicUse struct {
	lastUsed          time.Duration
	current, previous int64
}

// advance moves the windows to a time. The requests of several connections can arrive slightly out of order.
func (u *topicUse) advance(now time.Duration) {
	switch passed := now/rateWindow - u.lastUsed/rateWindow; {
	case passed == 1:
		u.previous, u.current = u.current, 0
	case passed > 1:
		u.previous, u.current = 0, 0
	}
	u.lastUsed = max(u.lastUsed, now)
}

// rate assumes that the bytes of the previous window were evenly spread.
func (u topicUse) rate(now time.Duration) float64 {
	u.advance(now)
	stillCounts := 1 - float64(now%rateWindow)/float64(rateWindow)
	return (float64(u.current) + stillCounts*float64(u.previous)) / rateWindow.Seconds()
}

// see records a request. It returns false if the client was dropped.
func (c *client) see(now time.Duration) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.lastSeen = max(c.mu.lastSeen, now)
	return !c.mu.dropped
}

// use counts bytes of a topic, and returns the memory that this has taken.
func (c *client) use(d Direction, topic string, bytes int, now time.Duration) (taken int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mu.dropped {
		return 0
	}
	u := c.mu.topics[d][topic]
	if u == nil {
		if c.mu.topics[d] == nil {
			c.mu.topics[d] = map[string]*topicUse{}
			taken += topicBytes
		}
		u = &topicUse{lastUsed: now}
		c.mu.topics[d][topic] = u
		taken += topicBytes + int64(len(topic))
		c.mu.bytes += taken
	}
	u.advance(now)
	u.current += int64(bytes)
	return taken
}

func (c *client) disconnect() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.connections--
}

// drop returns the memory that the client has counted.
func (c *client) drop() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.dropped = true
	clear(c.mu.topics[:]) // an idle connection may refer to the client for a long time
	return c.mu.bytes
}

func (c *client) isExpired(now time.Duration) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mu.connections == 0 && now-c.mu.lastSeen > Retention
}

func (c *client) candidate() candidate {
	c.mu.Lock()
	defer c.mu.Unlock()
	worth := min(c.mu.connections, 1)
	if c.mu.topics[Write] != nil || c.mu.topics[Read] != nil {
		worth += 2
	}
	return candidate{client: c, worth: worth, lastSeen: c.mu.lastSeen}
}

func (c *client) describe(t clock) extension.Client {
	c.mu.Lock()
	defer c.mu.Unlock()
	uses := func(d Direction) (list []extension.TopicUse) {
		for topic, u := range c.mu.topics[d] {
			list = append(list, extension.TopicUse{Topic: topic, BytesPerSecond: u.rate(t.now), LastUsed: t.at(u.lastUsed)})
		}
		return list
	}
	return extension.Client{
		Principal:       string(c.id.Principal),
		ClientID:        c.id.ClientID,
		Address:         c.id.Addr.String(),
		Software:        c.id.Software,
		SoftwareVersion: c.id.SoftwareVersion,
		Connections:     c.mu.connections,
		LastSeen:        t.at(c.mu.lastSeen),
		Writes:          uses(Write),
		Reads:           uses(Read),
	}
}
