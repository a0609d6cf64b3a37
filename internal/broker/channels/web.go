package channels

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/extension/audit"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/support/security"
	"github.com/gregor-kafka/gregor/internal/web"
)

// Web is the listener name whose ssl.* keys apply to gregor.http.listener. It cannot collide with Kafka's
// listener names, which are in upper case.
const Web = "gregor_http"

func webListener(c *config.Broker) (l config.Listener, enabled bool, _ error) {
	address, err := c.HTTPListener()
	l.Name = Web
	l.Host, _, _ = net.SplitHostPort(address)
	if c.Bool("gregor.http.tls") {
		l.Protocol = security.SSL
	}
	return l, address != "" && err == nil, err
}

// SecureWeb gives gregor.http.listener a channel if it uses TLS, so that its certificates are reloaded and monitored
// like all others.
func (cs *Set) SecureWeb(ctx context.Context, c *config.Broker) error {
	l, enabled, err := webListener(c)
	if !enabled {
		return err
	}
	encrypted := l.Protocol.TLS()
	hasToken := c.String("gregor.http.token") != ""
	warn := func(what, remedy string) { cs.logger.Warn(what, "listener", "gregor.http.listener", "remedy", remedy) }
	switch {
	case l.Loopback(), encrypted && c.Channel(Web).String("ssl.client.auth") == "required":
	case !hasToken && !isSecured(c):
		warn("HTTP listener has no authentication: any client that reaches it can read metrics, including topic and group names", "listen on 127.0.0.1, or set gregor.http.tls=true and gregor.http.token: docs/security.md")
	case hasToken && !encrypted:
		warn("gregor.http.token is sent unencrypted", "gregor.http.tls=true: docs/security.md")
	}
	return cs.addChannel(ctx, c, l, true)
}

// WebAccess returns the access rules of gregor.http.listener. running reports whether the node serves clients.
func (e Entrance) WebAccess(running func() bool) web.Access {
	a := web.Access{Token: security.Hide(e.config.String("gregor.http.token")), Secured: isSecured(e.config)}
	a.Login = func(remote web.Remote) (web.Reader, bool) { return e.readerOf(remote, running) }
	a.MayAlterTopic = func(remote web.Remote, topic string) error {
		if !running() { // the ACLs may not be loaded
			return web.ErrNotServing
		}
		return e.MayAlterTopic(remote, topic)
	}
	if ch := e.cs.Find(Web); ch != nil {
		a.TLS = func() *tls.Config { return ch.TLS.Load().Server() }
	}
	return a
}

// readerOf returns the permissions of a sender whose certificate names a user on a Kafka listener. Only a super user may read
// everything, because the metrics and reports are not filtered by ACLs.
func (e Entrance) readerOf(remote web.Remote, running func() bool) (_ web.Reader, ok bool) {
	if len(remote.Certificates) == 0 {
		return web.Reader{}, false
	}
	principal, ok := e.principalOf(remote)
	if !ok || principal == security.Anonymous {
		return web.Reader{}, false
	}
	caller := &security.Caller{Principal: principal, Addr: remote.Peer}
	return web.Reader{
		MayReadAll: func() error {
			if !e.cs.Authorizer.IsSuper(caller) {
				return fmt.Errorf("authorization failed: %s is not a super user; use a command with --broker, or set gregor.http.token on the node and send it", principal)
			}
			return nil
		},
		MayReadTopic: func(topic string) error {
			if !running() { // the ACLs may not be loaded
				return web.ErrNotServing
			}
			return e.authorizeTopic(caller, acl.DescribeConfigs, topic, "GET /explain")
		},
	}, true
}

// authorizeTopic returns an error unless the ACLs allow an operation on a topic. request names the route in the authorizer's log.
func (e Entrance) authorizeTopic(caller *security.Caller, operation acl.Operation, topic, request string) error {
	action := acl.Action{Operation: operation, Type: acl.Topic, Name: topic}
	if e.cs.Authorizer != nil && !e.cs.Authorizer.Authorize(caller, action, request, new(acl.Memo)) {
		return fmt.Errorf("authorization failed: %s needs the %v permission on topic %s", caller.Principal, operation, topic)
	}
	return nil
}

var errNoPrincipal = errors.New("this broker's Kafka listeners would not accept the caller, so it may not change topics; " +
	"present a client certificate that an SSL listener accepts, or run the command on the broker's machine with --data")

// MayAlterTopic decides whether the sender of an HTTP request may force the compaction of a topic. It may if it could
// alter the topic's configs through one of the Kafka listeners, which has the same effect. gregor.http.token grants
// nothing here, because monitoring systems have it.
func (e Entrance) MayAlterTopic(remote web.Remote, topic string) error {
	principal, ok := e.principalOf(remote)
	if !ok {
		return errNoPrincipal
	}
	if err := e.authorizeTopic(&security.Caller{Principal: principal, Addr: remote.Peer}, acl.AlterConfigs, topic, "POST /clean"); err != nil {
		return err
	}
	by := audit.Author{Principal: principal, Address: remote.Peer}
	e.cs.RecordChanges(context.Background(), by, audit.Change{Action: "compaction requested over HTTP", Topic: topic})
	return nil
}

// principalOf returns the principal that the sender of an HTTP request would have on a client listener that it can
// reach. ok is false if no listener would accept it.
func (e Entrance) principalOf(remote web.Remote) (p security.Principal, ok bool) {
	listeners, _ := e.Listeners(remote)
	for _, l := range listeners {
		if l.Protocol.SASL() {
			continue
		}
		if l.Protocol.TLS() {
			if named := e.cs.certificatePrincipal(l.Name, remote.Certificates); named != "" {
				return named, true
			}
		}
		ok = ok || AllowsAnonymous(e.config, l)
	}
	return security.Anonymous, ok
}
