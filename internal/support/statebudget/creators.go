package statebudget

import (
	"fmt"
	"strings"
	"sync"

	"github.com/gregor-kafka/gregor/internal/support/security"
)

// A Creator is a client that asks for new state. The zero value stands for the node itself.
type Creator struct {
	Principal security.Principal
	ClientID  string
}

func (c Creator) String() string {
	if c.ClientID == "" {
		return fmt.Sprintf("%q", c.Principal)
	}
	return fmt.Sprintf("%q with the client ID %q", c.Principal, c.ClientID)
}

const (
	candidatesMax = 8
	nameBytesMax  = 128
	// recentNotes is the number of requests after which all counts are halved, so that an earlier flood is forgotten.
	recentNotes = 4096
)

// creators finds the clients that create most of the state, in constant memory.
type creators struct {
	mu    sync.Mutex
	notes int
	total int64

	// Throwaway clients often have random IDs, and then only their user stands out.
	clients, users candidates
}

// candidates are the counters of the Misra-Gries algorithm. Each is at most its creator's real count.
type candidates map[Creator]int64

func (c *creators) note(by Creator, bytes int64) {
	if by == (Creator{}) || bytes <= 0 {
		return
	}
	by = Creator{security.Principal(shorten(string(by.Principal))), shorten(by.ClientID)}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.clients == nil {
		c.clients, c.users = candidates{}, candidates{}
	}
	c.total += bytes
	c.clients.add(by, bytes)
	c.users.add(Creator{Principal: by.Principal}, bytes)
	c.notes++
	if c.notes%recentNotes == 0 {
		c.total /= 2
		c.clients.halve()
		c.users.halve()
	}
}

// shorten copies the start of a long name, so that the rest can be freed.
func shorten(name string) string {
	if len(name) <= nameBytesMax {
		return name
	}
	return strings.Clone(name[:nameBytesMax])
}

// main prefers a client ID to its user, unless the user's other clients create more.
func (c *creators) main() (by Creator, share float64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	by, bytes := c.users.largest()
	if client, ofClient := c.clients.largest(); client.Principal == by.Principal && 2*ofClient >= bytes {
		by, bytes = client, ofClient
	}
	return by, float64(bytes) / float64(max(c.total, 1))
}

func (m candidates) add(by Creator, bytes int64) {
	m[by] += bytes
	if len(m) <= candidatesMax {
		return
	}
	least := bytes
	for _, count := range m {
		least = min(least, count)
	}
	for other := range m {
		m[other] -= least
		if m[other] == 0 {
			delete(m, other)
		}
	}
}

func (m candidates) halve() {
	for by := range m {
		m[by] /= 2
	}
}

func (m candidates) largest() (by Creator, bytes int64) {
	for other, count := range m {
		if count > bytes || count == bytes && other.String() < by.String() {
			by, bytes = other, count
		}
	}
	return by, bytes
}
