package memnet

import "context"

// Kill closes the host's listeners and resets its connections, as if its process had died. Each peer notices once the
// reset has crossed the link. A new process may listen again afterwards.
func (h *Host) Kill() { h.end((*Conn).reset) }

// Exit is like Kill, but resets only the connections that have unread data, as Linux does. The peers of the others read
// what was written, and then io.EOF.
func (h *Host) Exit() {
	h.end(func(c *Conn) {
		if c.in.hasUnread() {
			c.reset()
		} else {
			c.shut()
		}
	})
}

func (h *Host) end(disconnect func(*Conn)) {
	h.network.mu.Lock()
	listeners, conns := h.listeners, h.conns
	h.listeners, h.conns = map[uint16]*listener{}, map[*Conn]struct{}{}
	h.network.mu.Unlock()
	for _, l := range listeners {
		l.close()
	}
	for c := range conns {
		disconnect(c)
	}
	h.Thaw()
}

// ResetConnections resets both ends of all connections between this host and another one, as a firewall can.
func (h *Host) ResetConnections(with *Host) {
	var ends []*Conn
	h.network.mu.Lock()
	for _, side := range [][2]*Host{{h, with}, {with, h}} {
		for c := range side[0].conns {
			if c.peer == side[1] {
				ends = append(ends, c)
			}
		}
	}
	h.network.mu.Unlock()
	for _, c := range ends {
		c.reset()
	}
}

// Freeze makes the host look to other hosts as if its process had received SIGSTOP. Its connections stay open and its
// listeners accept new ones, but it neither receives nor sends anything, and its own Dial blocks. That lasts until
// Thaw, Kill or Exit.
func (h *Host) Freeze() { h.setFrozen(true) }

// Thaw ends a Freeze. Data that was held back is delivered first.
func (h *Host) Thaw() { h.setFrozen(false) }

// Frozen reports whether the host is between Freeze and Thaw.
func (h *Host) Frozen() bool {
	h.network.mu.Lock()
	defer h.network.mu.Unlock()
	return h.thawed != nil
}

func (h *Host) setFrozen(frozen bool) {
	h.network.mu.Lock()
	by := 0
	switch {
	case frozen && h.thawed == nil:
		h.thawed, by = make(chan struct{}), 1
	case !frozen && h.thawed != nil:
		close(h.thawed)
		h.thawed, by = nil, -1
	}
	var links []*Link
	for _, other := range h.network.hosts {
		for _, l := range []*Link{h.links[other], other.links[h]} {
			if l != nil && by != 0 {
				links = append(links, l)
			}
		}
	}
	h.network.mu.Unlock()
	for _, l := range links {
		l.change(func() { l.frozen += by })
	}
}

// awaitThaw blocks while the host is frozen.
func (h *Host) awaitThaw(ctx context.Context) error {
	h.network.mu.Lock()
	thawed := h.thawed
	h.network.mu.Unlock()
	if thawed == nil {
		return nil
	}
	select {
	case <-thawed:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
