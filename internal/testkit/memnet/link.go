package memnet

import (
	"context"
	"sync"
	"time"
)

// A Link carries data in order from one host to another, in one direction. While it is cut, data is held back until it
// is healed, just as TCP retransmits lost packets.
type Link struct {
	// mu guards the fields below. It is held only briefly, and may be taken while a stream's mutex is held.
	mu      sync.Mutex
	cut     bool
	frozen  int // how many of the two hosts are frozen
	refuses bool
	rules   []rule               // see Network.BlockPort
	delay   func() time.Duration // nil for no delay
	changed chan struct{}        // closed when any of the above changes
	held    map[*stream]struct{} // streams with data to deliver when the link is healed
}

func newLink() *Link { return &Link{changed: make(chan struct{}), held: map[*stream]struct{}{}} }

// Link returns the link from one host to another, by their names. A host has no link to itself.
func (n *Network) Link(from, to string) *Link {
	n.mu.Lock()
	defer n.mu.Unlock()
	a, b := n.findLocked(from), n.findLocked(to)
	if a == nil || b == nil || a == b {
		panic("BUG: no link from " + from + " to " + to)
	}
	return a.linkLocked(b)
}

// linkLocked returns the link to another host, or nil for h itself.
func (h *Host) linkLocked(to *Host) *Link {
	if h == to {
		return nil
	}
	l := h.links[to]
	if l == nil {
		l = newLink()
		for _, end := range []*Host{h, to} {
			if end.thawed != nil {
				l.frozen++
			}
		}
		h.links[to] = l
	}
	return l
}

// Partition cuts every link between the named hosts and all others, in both directions. Links within either side are
// not changed.
func (n *Network) Partition(names ...string) {
	for _, l := range n.between(names) {
		l.Cut()
	}
}

// between returns the links from the named hosts to the other hosts, and back.
func (n *Network) between(names []string) (list []*Link) {
	n.mu.Lock()
	defer n.mu.Unlock()
	inside := map[*Host]bool{}
	for _, name := range names {
		h := n.findLocked(name)
		if h == nil {
			panic("BUG: no host is named " + name)
		}
		inside[h] = true
	}
	for _, a := range n.hosts {
		for _, b := range n.hosts {
			if inside[a] != inside[b] {
				list = append(list, a.linkLocked(b))
			}
		}
	}
	return list
}

// Heal heals every link.
func (n *Network) Heal() {
	n.mu.Lock()
	var list []*Link
	for _, h := range n.hosts {
		for _, l := range h.links {
			list = append(list, l)
		}
	}
	n.mu.Unlock()
	for _, l := range list {
		l.Heal()
	}
}

// Cut blocks the link until Heal is called.
func (l *Link) Cut() { l.change(func() { l.cut = true }) }

// Heal unblocks the link. Data that was held back is delivered first.
func (l *Link) Heal() { l.change(func() { l.cut = false }) }

// SetRefusing makes attempts to connect over the link fail with ECONNREFUSED, like a firewall that rejects them. Open
// connections are not affected.
func (l *Link) SetRefusing(refuses bool) { l.change(func() { l.refuses = refuses }) }

func (l *Link) isRefusing(port uint16) bool {
	if l == nil {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.refuses || l.hasRuleLocked(port, Reject)
}

// SetDelay delays everything that is sent from now on, without reordering it. delay is called once per packet, by one
// goroutine at a time. nil removes the delay.
func (l *Link) SetDelay(delay func() time.Duration) { l.change(func() { l.delay = delay }) }

func (l *Link) change(f func()) {
	l.mu.Lock()
	f()
	close(l.changed)
	l.changed = make(chan struct{})
	var held []*stream
	if !l.holdsLocked() {
		for s := range l.held {
			held = append(held, s)
		}
		clear(l.held)
	}
	l.mu.Unlock()
	for _, s := range held {
		s.deliver()
	}
}

func (l *Link) holdsLocked() bool { return l.cut || l.frozen > 0 }

// holds reports whether the link holds data back. If so, s.deliver is called when that ends.
func (l *Link) holds(s *stream) bool {
	if l == nil {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	holds := l.holdsLocked() || l.hasRuleLocked(s.port, Drop)
	if holds {
		l.held[s] = struct{}{}
	}
	return holds
}

// draw returns the delay for a packet that is sent now.
func (l *Link) draw() time.Duration {
	if l == nil {
		return 0
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.drawLocked()
}

func (l *Link) drawLocked() time.Duration {
	if l.delay == nil {
		return 0
	}
	return max(l.delay(), 0)
}

// cross waits until a packet that is sent now would arrive at a port of the other end.
func (l *Link) cross(ctx context.Context, port uint16) error {
	if l == nil {
		return nil
	}
	l.mu.Lock()
	wait := l.drawLocked()
	l.mu.Unlock()
	if wait > 0 {
		timer := time.NewTimer(wait)
		defer timer.Stop()
		select {
		case <-timer.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	for {
		l.mu.Lock()
		cut, changed := l.cut || l.hasRuleLocked(port, Drop), l.changed
		l.mu.Unlock()
		if !cut {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
