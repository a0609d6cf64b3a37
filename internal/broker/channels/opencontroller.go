package channels

import (
	"errors"
	"net"
	"slices"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/config/mode"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

// AcceptOpenControllerKey is the key with which an operator says that something else protects the controller listeners.
const AcceptOpenControllerKey = "gregor.accept.open.controller"

// checkControllerAccess rejects a controller listener that gives the metadata, with its credentials and ACLs, to other
// machines without a login, if the node's other listeners look secure.
func (cs *Set) checkControllerAccess(c *config.Broker, listeners []config.Listener) error {
	clients := slices.DeleteFunc(slices.Clone(listeners), func(l config.Listener) bool { return l.Controller })
	hasOpenListener := openClientListeners(c) != nil
	hasSASL := slices.ContainsFunc(clients, func(l config.Listener) bool { return l.Protocol.SASL() })
	looksSecure := hasSASL || len(clients) > 0 && !hasOpenListener

	// A rolling change to secure listeners has the old and the new ones side by side, and closes the old ones together.
	names := c.ControllerListeners()
	isSecure := func(name string) bool { return protocolOf(c, name) != security.Plaintext }
	isBeingSecured := hasOpenListener && len(names) > 1 && slices.ContainsFunc(names, isSecure)

	open := cs.openControllerListener(c, listeners)
	if open == "" || !looksSecure || isBeingSecured || c.Bool(AcceptOpenControllerKey) {
		return nil
	}
	return errors.New("controller listener " + open + " needs no login, although clients do: anyone who reaches it can read and " +
		"replace the metadata, including the users and ACLs. On a single node, let it listen on 127.0.0.1. In a cluster, use SASL, " +
		"or SSL with ssl.client.auth=required; see docs/security.md#secure-a-running-cluster. If a firewall protects it, set " +
		AcceptOpenControllerKey + "=true")
}

// openControllerListener returns a controller listener that serves User:ANONYMOUS beyond loopback, or "".
func (cs *Set) openControllerListener(c *config.Broker, listeners []config.Listener) string {
	switch {
	case c.Mode() == mode.Observer:
		// A dedicated controller does not know the brokers' listeners, so the brokers check for it. They can reach it only
		// if it serves them, and they know only its protocol.
		isPlaintext := protocolOf(c, c.ControllerListener()) == security.Plaintext
		if isPlaintext && slices.ContainsFunc(controllerHosts(c), isBeyondLoopback) {
			return c.ControllerListener()
		}
	case c.Mode().Controller() && cs.servesAnonymousNodes(c):
		for _, l := range listeners {
			if l.Controller && !l.Loopback() && AllowsAnonymous(c, l) {
				return l.Name
			}
		}
	}
	return ""
}

// servesAnonymousNodes reports whether User:ANONYMOUS has ClusterAction without an ACL that says so.
func (cs *Set) servesAnonymousNodes(c *config.Broker) bool {
	return cs.Authorizer == nil || c.Bool("allow.everyone.if.no.acl.found") || cs.Authorizer.IsSuper(&security.Caller{Principal: security.Anonymous})
}

func protocolOf(c *config.Broker, listener string) security.Protocol {
	protocol, _ := c.ProtocolOf(listener) // validated at startup
	return protocol
}

func controllerHosts(c *config.Broker) (hosts []string) {
	voters, _ := c.QuorumVoters() // validated at startup
	for _, v := range voters {
		hosts = append(hosts, v.Host)
	}
	for _, address := range c.List("controller.quorum.bootstrap.servers") {
		host, _, _ := net.SplitHostPort(address)
		hosts = append(hosts, host)
	}
	return hosts
}

func isBeyondLoopback(host string) bool { return !config.Listener{Host: host}.Loopback() }
