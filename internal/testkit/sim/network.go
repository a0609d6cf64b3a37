package sim

import (
	"time"

	"github.com/gregor-kafka/gregor/internal/testkit/memnet"
)

// usualDelay is the longest delay of a link between nodes without a fault.
const usualDelay = 2 * time.Millisecond

// cut makes a link silent. It is healed when the last of the faults that have cut it ends.
func (b *injection) cut(from, to string) bool {
	link := b.network.Link(from, to)
	link.Cut()
	b.cuts[link]++
	b.after(b.duration, func() {
		b.cuts[link]--
		if b.cuts[link] == 0 {
			link.Heal()
		}
	})
	return true
}

// isolate cuts the node off from the other nodes, but not from the clients.
func (b *injection) isolate() bool {
	for _, o := range b.others(b.node) {
		b.cut(b.node.Name, o.Name)
		b.cut(o.Name, b.node.Name)
	}
	return true
}

// unplug cuts the node off from the other nodes and from the clients.
func (b *injection) unplug() bool {
	return b.isolate() && b.cut(b.node.Name, "clients") && b.cut("clients", b.node.Name)
}

// freeze acts like SIGSTOP, as far as other hosts can tell. The node's timers keep running.
func (b *injection) freeze() bool {
	b.node.Host.Freeze()
	b.after(b.duration, b.node.Host.Thaw)
	return b.slowDisk(b.duration)
}

// firewall makes the node look dead to one or all of the other nodes, while it keeps running: their connections with it
// are reset, and new ones are refused. Half of the time, the node cannot connect to them either.
func (b *injection) firewall() bool {
	blocked, bothWays := pick(b.rng, [][]*node{{b.other}, b.others(b.node)}), b.rng.IntN(2) == 0
	for _, o := range blocked {
		b.refuse(b.network.Link(o.Name, b.node.Name))
		if bothWays {
			b.refuse(b.network.Link(b.node.Name, o.Name))
		}
		b.node.Host.ResetConnections(o.Host)
	}
	return true
}

func (b *injection) refuse(link *memnet.Link) {
	link.SetRefusing(true)
	b.after(b.duration, func() { link.SetRefusing(false) })
}

func (s *simulation) delay(from, to *node, most time.Duration) {
	rng := s.fork()
	s.network.Link(from.Name, to.Name).SetDelay(func() time.Duration { return upTo(rng, most) })
}

func (b *injection) delayFor(from, to *node, most time.Duration) bool {
	b.delay(from, to, most)
	b.after(b.duration, func() { b.delay(from, to, usualDelay) })
	return true
}

// drop closes half of all connections, which loses the responses in flight. That is how TCP loses messages.
func (b *injection) drop() bool {
	for _, c := range b.traffic.connections() {
		if b.rng.IntN(2) == 0 {
			c.Close()
		}
	}
	return true
}
