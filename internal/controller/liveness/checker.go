package liveness

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/backoff"
)

const (
	// checkTimeout is how long a suspect may take to respond.
	checkTimeout = time.Second

	// checkBackoff separates two checks of one suspect, because each result causes a heartbeat, whose response may name
	// the suspect again.
	checkBackoff = HeartbeatInterval / 2
)

// A Checker sends requests to the brokers that the controller suspects. It gives the controller a second view of a
// broker that replicates with no other node. Its methods may be called concurrently.
type Checker struct {
	ping     func(ctx context.Context, broker int32) error
	contacts *Contacts
	ended    chan<- struct{}
	checks   sync.WaitGroup
	running  sync.Map // the IDs of the brokers that are being checked

	mu     sync.Mutex
	failed map[int32]time.Time // when the last check began, if it has failed
}

// NewChecker returns a Checker that records responses in contacts, and signals a channel of capacity 1 after each
// check. ping must wait for a response, because the kernel also accepts connections for a frozen process.
func NewChecker(
	ping func(ctx context.Context, broker int32) error, contacts *Contacts, ended chan<- struct{},
) *Checker {
	return &Checker{ping: ping, contacts: contacts, ended: ended, failed: map[int32]time.Time{}}
}

// Start checks the suspects in the background.
func (c *Checker) Start(ctx context.Context, suspects []Contact) {
	for _, s := range suspects {
		_, running := c.running.LoadOrStore(s.Broker, true)
		if running {
			continue
		}
		c.checks.Go(func() {
			defer c.running.Delete(s.Broker)
			c.check(ctx, s.Broker)
			signal(c.ended)
			_ = backoff.Sleep(ctx, checkBackoff) // nothing follows
		})
	}
}

// Wait returns when all checks have ended. Start must not be called meanwhile.
func (c *Checker) Wait() { c.checks.Wait() }

func (c *Checker) check(ctx context.Context, broker int32) {
	began := time.Now()
	within, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	err := c.ping(within, broker)
	// A running broker may close a single connection: one that is cut off from the controller disconnects its clients.
	if err != nil && within.Err() == nil {
		err = c.ping(within, broker)
	}
	if err == nil {
		c.contacts.Heard(broker)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.failed, broker)
	// A check that this broker has canceled says nothing about the suspect.
	if err != nil && ctx.Err() == nil {
		c.failed[broker] = began
	}
}

// Unreached returns the brokers whose last check has failed recently, each with the time since that check began.
func (c *Checker) Unreached() (list []Contact) {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.failed, func(_ int32, began time.Time) bool { return time.Since(began) >= SilenceLimit })
	for _, broker := range slices.Sorted(maps.Keys(c.failed)) {
		list = append(list, Contact{broker, time.Since(c.failed[broker])})
	}
	return list
}
