package consolenode

import (
	"context"
	"log/slog"
	"net"
	"strings"

	"github.com/gregor-kafka/gregor/internal/broker/channels"
	"github.com/gregor-kafka/gregor/internal/broker/hostenv"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/security"
	"github.com/gregor-kafka/gregor/internal/web"
)

// Options are the parts of a broker that its console uses.
type Options struct {
	Listeners         []hostenv.Listener // the bound client listeners, in the order of the configuration
	HTTPAddr, HTTPURL string
	Network           hostenv.Network
	Channels          *channels.Set
	Entrance          channels.Entrance
	Logger            *slog.Logger

	Running func() bool            // reports whether the broker serves clients
	Image   func() *metadata.Image // called only after Running has returned true

	// ListenersOf returns the value of another broker's key listeners. It is called only after Running has returned true.
	ListenersOf func(ctx context.Context, broker int32) (string, error)
}

// A consoleNode implements web.ConsoleNode.
type consoleNode struct {
	opts      Options
	config    *config.Broker
	listeners []clientListener
}

// New returns the broker as its console sees it.
func New(c *config.Broker, o Options) web.ConsoleNode {
	n := &consoleNode{opts: o, config: c}
	all, _ := c.Listeners() // validated at startup
	for _, l := range all {
		if !l.Controller {
			n.listeners = append(n.listeners, clientListener{l, o.Listeners[len(n.listeners)]})
		}
	}
	return n
}

// A clientListener is the configuration of a listener that is not a controller listener, and its socket.
type clientListener struct {
	config.Listener
	bound hostenv.Listener
}

func (n *consoleNode) Config() *config.Broker { return n.config }
func (n *consoleNode) Addr() string           { return n.opts.HTTPAddr }
func (n *consoleNode) Logger() *slog.Logger   { return n.opts.Logger }

func (n *consoleNode) URL() string {
	scheme, _, _ := strings.Cut(n.opts.HTTPURL, ":")
	return web.LocalURL(scheme, n.opts.HTTPAddr)
}

func (n *consoleNode) Hosts() []string {
	address, _ := n.config.HTTPListener() // validated at startup
	host, _, _ := net.SplitHostPort(address)
	hosts := []string{host}
	for _, l := range n.listeners {
		hosts = append(hosts, l.Host, l.bound.Endpoint.Host)
	}
	return hosts
}

func (n *consoleNode) Anonymous() (some, all bool) {
	all = true
	for _, l := range n.listeners {
		anonymous := channels.AllowsAnonymous(n.config, l.Listener)
		some, all = some || anonymous, all && anonymous
	}
	return some, all
}

func (n *consoleNode) TokenOwner(id string) security.Principal {
	return n.opts.Channels.TokenOwner(id)
}
