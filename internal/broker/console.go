package broker

import (
	"context"
	"log/slog"
	"net"
	"strings"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/security"
	"github.com/gregor-kafka/gregor/internal/web"
)

// mountConsole adds the console of the Process to the HTTP server.
func (b *Broker) mountConsole(c *config.Broker) error {
	if b.process.Console == nil || b.http == nil || !c.IsBroker() || !c.Bool("gregor.console.enable") {
		return nil
	}
	node := &consoleNode{b: b, config: c}
	all, _ := c.Listeners() // validated at startup
	for _, l := range all {
		if !l.Controller {
			node.listeners = append(node.listeners, clientListener{l, b.listeners[len(node.listeners)]})
		}
	}
	console, err := b.process.Console(node)
	if err != nil {
		return err
	}
	b.web.MountConsole(console, node)
	b.onStop("console", func(context.Context) error {
		console.Close()
		return nil
	})
	return nil
}

// A consoleNode implements web.ConsoleNode.
type consoleNode struct {
	b         *Broker
	config    *config.Broker
	listeners []clientListener
}

// A clientListener is the configuration of a listener that is not a controller listener, and its socket.
type clientListener struct {
	config.Listener
	bound listener
}

func (n *consoleNode) Config() *config.Broker { return n.config }
func (n *consoleNode) Addr() string           { return n.b.HTTPAddr() }
func (n *consoleNode) Logger() *slog.Logger   { return n.b.logger }

func (n *consoleNode) URL() string {
	scheme, _, _ := strings.Cut(n.b.HTTPURL(), ":")
	return web.LocalURL(scheme, n.b.HTTPAddr())
}

func (n *consoleNode) Hosts() []string {
	address, _ := n.config.HTTPListener() // validated at startup
	host, _, _ := net.SplitHostPort(address)
	hosts := []string{host}
	for _, l := range n.listeners {
		hosts = append(hosts, l.Host, l.bound.endpoint.Host)
	}
	return hosts
}

func (n *consoleNode) Anonymous() (some, all bool) {
	all = true
	for _, l := range n.listeners {
		anonymous := allowsAnonymous(n.config, l.Listener)
		some, all = some || anonymous, all && anonymous
	}
	return some, all
}

func (n *consoleNode) TokenOwner(id string) security.Principal {
	owner, _, _ := n.b.channels.users.Token(id)
	return owner
}
