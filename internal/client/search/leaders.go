package search

import (
	"context"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin"
)

// pingTimeout is how long a leader may take for a small request, in addition to the time that the first broker took.
const pingTimeout = 2 * time.Second

// leaderPings finds the leaders that hang. It pings all of them at once, so that a reader waits only once however many
// hang, and so that a tail does not hold up the other partitions with requests to such a leader.
type leaderPings struct {
	client *admin.Client
	limit  time.Duration
	last   map[int32]leaderPing // by broker ID
}

type leaderPing struct {
	deadline time.Time
	done     chan struct{} // closed once the broker has responded, or has refused or closed the connection
}

func (p leaderPing) pending() bool {
	select {
	case <-p.done:
		return false
	default:
		return true
	}
}

// start pings a broker unless it has been pinged before. The ping ends at the latest when the client is closed.
func (l *leaderPings) start(id int32) {
	if _, ok := l.last[id]; ok || id < 0 {
		return
	}
	ping := leaderPing{deadline: time.Now().Add(l.limit), done: make(chan struct{})}
	l.last[id] = ping
	go func() {
		defer close(ping.done)
		for timedOut := true; timedOut; {
			began := time.Now()
			timedOut = l.client.PingBroker(context.Background(), id) != nil && time.Since(began) >= pingTimeout
		}
	}()
}

// forget discards the pings that have ended, so that start pings those brokers again.
func (l *leaderPings) forget() {
	for id, ping := range l.last {
		if !ping.pending() {
			delete(l.last, id)
		}
	}
}

// hangs waits for the ping of a broker, and reports whether it has exceeded its deadline.
func (l *leaderPings) hangs(ctx context.Context, id int32) bool {
	l.start(id)
	ping := l.last[id]
	select {
	case <-ping.done:
	case <-time.After(time.Until(ping.deadline)):
	case <-ctx.Done():
	}
	return ping.pending()
}
