package memnet

import (
	"slices"
	"sync"
)

// An Action is what a firewall rule does with packets.
type Action int

// The actions of firewall rules.
const (
	Drop   Action = iota // connection attempts hang, and data for the port is held back until the rule is removed
	Reject               // connection attempts fail with ECONNREFUSED, and open connections are reset
)

// anyPort stands for the port of the end that has dialed, to which no rule applies.
const anyPort = 0

type rule struct {
	port   uint16
	action Action
}

// BlockPort blocks the connections from one host to one port of another, until unblock is called. Other ports, and
// connections that are opened in the other direction, keep working. Rules may overlap.
func (n *Network) BlockPort(from, to string, port uint16, action Action) (unblock func()) {
	l, r := n.Link(from, to), rule{port, action}
	l.change(func() { l.rules = append(l.rules, r) })
	if action == Reject {
		for _, c := range n.dialed(from, l, port) {
			c.reset()
		}
	}
	return sync.OnceFunc(func() {
		l.change(func() {
			i := slices.Index(l.rules, r)
			l.rules = slices.Delete(l.rules, i, i+1)
		})
	})
}

// dialed returns the connections that a host has opened over a link to a port.
func (n *Network) dialed(from string, over *Link, port uint16) (list []*Conn) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for c := range n.findLocked(from).conns {
		if c.out.link == over && c.out.port == port {
			list = append(list, c)
		}
	}
	return list
}

func (l *Link) hasRuleLocked(port uint16, action Action) bool {
	return slices.Contains(l.rules, rule{port, action})
}
