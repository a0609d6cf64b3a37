package channels

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/gregor-kafka/gregor/internal/broker/hostenv"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/support/security"
	"github.com/gregor-kafka/gregor/internal/web"
)

// An Entrance decides which Kafka listeners count for the sender of an HTTP request, whether to the console, the schema registry or
// the HTTP listener. The sender must gain nothing that a Kafka client in the same place would lack.
type Entrance struct {
	cs        *Set
	config    *config.Broker
	listeners []boundListener
	excludes  func(netip.Addr) bool

	// applications means that a sender on this machine is not taken for an operator, who may use every listener.
	applications bool
}

type boundListener struct {
	config.Listener
	addr netip.Addr
}

func (l boundListener) loopback() bool { return l.addr.IsLoopback() }

// Entrance returns the rules for the given client listeners. excludes is connlimit.Limiter.Excludes.
func (cs *Set) Entrance(c *config.Broker, bound []hostenv.Listener, excludes func(netip.Addr) bool) Entrance {
	e := Entrance{cs: cs, config: c, excludes: excludes}
	all, _ := c.Listeners() // validated at startup
	for _, l := range all {
		addr := netip.IPv6Unspecified() // the configuration is checked before the listeners are bound
		if i := slices.IndexFunc(bound, func(b hostenv.Listener) bool { return b.Name == l.Name }); i >= 0 {
			socket, _ := netip.ParseAddrPort(bound[i].Socket.Addr().String())
			addr = socket.Addr().Unmap().WithZone("")
		} else if l.Loopback() {
			addr = netip.IPv6Loopback()
		}
		if !l.Controller {
			e.listeners = append(e.listeners, boundListener{l, addr})
		}
	}
	return e
}

// Listeners returns the listeners to which a sender could connect, and the reasons against the others.
func (e Entrance) Listeners(from web.Remote) (usable []config.Listener, reason error) {
	if err := e.checkAddress(from.Browser); err != nil {
		return nil, err
	}
	for _, l := range e.listeners {
		err := e.checkReach(l, from.Browser)
		if err == nil && e.cs.NeedsCertificate(l.Name) && e.cs.certificatePrincipal(l.Name, from.Certificates) == "" {
			err = fmt.Errorf("listener %s requires a client certificate", l.Name)
		}
		switch {
		case err == nil:
			usable = append(usable, l.Listener)
		case reason == nil:
			reason = err
		default:
			reason = fmt.Errorf("%w, and %w", reason, err)
		}
	}
	return usable, reason
}

func (e Entrance) isOperator(from web.Browser) bool { return from.Local && !e.applications }

// checkAddress returns an error if the broker may accept no connections from a sender.
func (e Entrance) checkAddress(from web.Browser) error {
	if !e.isOperator(from) && e.excludes(from.Addr()) {
		return errors.New("some addresses have a max.connections.per.ip of 0, and yours may be among them")
	}
	return nil
}

// checkReach returns an error if a sender cannot be assumed to reach a listener.
func (e Entrance) checkReach(l boundListener, from web.Browser) error {
	alternative := func(o boundListener) bool { return o.Name != l.Name && (l.loopback() || !o.loopback()) }
	switch {
	case e.isOperator(from):
	case l.loopback() && !from.Local: // it may accept credentials that are unsafe elsewhere, such as unsigned tokens
		return fmt.Errorf("listener %s accepts only clients on the broker's machine", l.Name)
	case l.Name == e.config.InterBrokerListener() && slices.ContainsFunc(e.listeners, alternative): // usually behind a firewall
		return fmt.Errorf("listener %s is reserved for other brokers", l.Name)
	case !from.Local && !l.addr.IsUnspecified() && l.addr != from.Reached && !from.Peer.IsLoopback(): // the peer may be a proxy on this machine
		return fmt.Errorf("listener %s is on another network interface than the one that you have reached", l.Name)
	}
	return nil
}

// NeedsCertificate reports whether a listener rejects clients without a certificate.
func (cs *Set) NeedsCertificate(listener string) bool {
	ch := cs.Find(listener)
	if ch == nil || ch.TLS.Load() == nil {
		return false
	}
	auth := ch.TLS.Load().Server().ClientAuth
	return auth == tls.RequireAnyClientCert || auth == tls.RequireAndVerifyClientCert
}

// certificatePrincipal applies a TLS listener's truststore and principal mapping rules to a client's certificate chain. It returns "" if
// the listener would not accept the chain. On a SASL listener, the certificate does not name the user.
func (cs *Set) certificatePrincipal(listener string, chain []*x509.Certificate) security.Principal {
	ch := cs.Find(listener)
	server := ch.TLS.Load().Server()
	if len(chain) == 0 || server.ClientAuth == tls.NoClientCert {
		return ""
	}
	o := x509.VerifyOptions{Roots: server.ClientCAs, Intermediates: x509.NewCertPool(), KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}
	for _, certificate := range chain[1:] {
		o.Intermediates.AddCert(certificate)
	}
	if _, err := chain[0].Verify(o); err != nil {
		return ""
	}
	if ch.SASL != nil {
		return security.Anonymous
	}
	p, err := ch.TLS.Load().Principal(tls.ConnectionState{PeerCertificates: chain})
	if err != nil {
		return ""
	}
	return p
}
