package channels

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/security"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/security/tlsconf"
	"github.com/gregor-kafka/gregor/internal/web"
)

// Web is the listener name whose ssl.* keys apply to gregor.http.listener. It cannot collide with Kafka's
// listener names, which are in upper case.
const Web = "gregor_http"

// SecureWeb gives gregor.http.listener a channel if it uses TLS, so that its certificates are reloaded and monitored
// like all others.
func (cs *Set) SecureWeb(ctx context.Context, c *config.Broker) error {
	address, err := c.HTTPListener()
	if address == "" || err != nil {
		return err
	}
	l, encrypted := config.Listener{Name: Web}, c.Bool("gregor.http.tls")
	l.Host, _, _ = net.SplitHostPort(address)
	if encrypted {
		l.Protocol = security.SSL
	}
	warn := func(what, remedy string) { cs.logger.Warn(what, "listener", "gregor.http.listener", "remedy", remedy) }
	switch {
	case l.Loopback(), encrypted && c.Channel(Web).String("ssl.client.auth") == "required":
	case c.String("gregor.http.token") == "":
		warn("HTTP listener has no authentication: any client that reaches it can read metrics, including topic and group names", "listen on 127.0.0.1, or set gregor.http.tls=true and gregor.http.token: docs/security.md")
	case !encrypted:
		warn("gregor.http.token is sent unencrypted", "gregor.http.tls=true: docs/security.md")
	}
	return cs.addChannel(ctx, c, l, true)
}

// WebAccess returns the access rules of gregor.http.listener. running reports whether the node serves clients.
func (cs *Set) WebAccess(c *config.Broker, running func() bool) web.Access {
	a := web.Access{Token: security.Hide(c.String("gregor.http.token"))}
	a.MayAlterTopic = func(remote web.Remote, topic string) error {
		if !running() { // the ACLs may not be loaded
			return errors.New("the broker is starting or shutting down")
		}
		return cs.MayAlterTopic(c, remote, topic)
	}
	if ch := cs.Find(Web); ch != nil {
		a.TLS = func() *tls.Config { return ch.TLS.Load().Server() }
	}
	return a
}

var errNoPrincipal = errors.New("this broker's Kafka listeners would not accept the caller, so it may not change topics; " +
	"present a client certificate that an SSL listener accepts, or run the command on the broker's machine with --data")

// MayAlterTopic decides whether the sender of an HTTP request may force the compaction of a topic. It may if it could
// alter the topic's configs through one of the Kafka listeners, which has the same effect. gregor.http.token grants
// nothing here, because monitoring systems have it.
func (cs *Set) MayAlterTopic(c *config.Broker, remote web.Remote, topic string) error {
	principal, ok := cs.principalOf(c, remote)
	if !ok {
		return errNoPrincipal
	}
	action := acl.Action{Operation: acl.AlterConfigs, Type: acl.Topic, Name: topic}
	if cs.Authorizer != nil && !cs.Authorizer.Authorize(&security.Caller{Principal: principal, Addr: remote.Addr}, action, "POST /clean", new(acl.Memo)) {
		return fmt.Errorf("authorization failed: %s needs the AlterConfigs permission on topic %s", principal, topic)
	}
	cs.logger.Info("forced compaction requested over HTTP", "topic", topic, "by", principal, "host", remote.Addr)
	return nil
}

// principalOf returns the principal that the sender of an HTTP request would have on a client listener that it can
// reach. ok is false if no listener would accept it.
func (cs *Set) principalOf(c *config.Broker, remote web.Remote) (p security.Principal, ok bool) {
	listeners, _ := c.Listeners() // validated at startup
	for _, l := range listeners {
		if l.Controller || l.Protocol.SASL() || l.Loopback() && !remote.Local {
			continue
		}
		if l.Protocol.TLS() {
			if named, accepted := certificatePrincipal(cs.Find(l.Name).TLS.Load(), remote.Certificates); accepted {
				return named, true
			}
		}
		ok = ok || AllowsAnonymous(c, l)
	}
	return security.Anonymous, ok
}

// certificatePrincipal applies a listener's truststore and principal mapping rules to a client's certificate chain.
func certificatePrincipal(listener *tlsconf.Context, chain []*x509.Certificate) (_ security.Principal, accepted bool) {
	server := listener.Server()
	if len(chain) == 0 || server.ClientAuth == tls.NoClientCert {
		return "", false
	}
	o := x509.VerifyOptions{Roots: server.ClientCAs, Intermediates: x509.NewCertPool(), KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}
	for _, certificate := range chain[1:] {
		o.Intermediates.AddCert(certificate)
	}
	if _, err := chain[0].Verify(o); err != nil {
		return "", false
	}
	p, err := listener.Principal(tls.ConnectionState{PeerCertificates: chain})
	return p, err == nil
}
