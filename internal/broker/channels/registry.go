package channels

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/backoff"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/security"
	"github.com/gregor-kafka/gregor/internal/security/sasl"
)

// Registry is the listener name whose ssl.* keys apply to gregor.registry.listener.
const Registry = "gregor_registry"

func registryListener(c *config.Broker) (l config.Listener, enabled bool, _ error) {
	address, err := c.RegistryListener()
	l.Name = Registry
	l.Host, _, _ = net.SplitHostPort(address)
	if c.Bool("gregor.registry.tls") {
		l.Protocol = security.SSL
	}
	return l, address != "" && c.IsBroker(), err
}

// A RegistryAccess decides who the clients of the schema registry are. It is safe for concurrent use.
type RegistryAccess struct {
	channel   *Channel       // nil without TLS
	servers   []*sasl.Server // of the listeners whose users may authenticate
	anonymous bool
	delay     time.Duration // after a failure
	cs        *Set
}

// RegistryAccess returns the access rules of gregor.registry.listener. Clients need credentials if they need them on any listener,
// because an open listener is often meant only for the brokers.
func (cs *Set) RegistryAccess(c *config.Broker) *RegistryAccess {
	own, _, _ := registryListener(c) // validated at startup
	listeners, _ := c.Listeners()
	listeners = slices.DeleteFunc(slices.Clone(listeners), func(l config.Listener) bool { return l.Controller })
	a := &RegistryAccess{channel: cs.Find(Registry), delay: c.Milliseconds("connection.failed.authentication.delay.ms"), cs: cs}
	a.anonymous = c.Bool("gregor.registry.anonymous") || !slices.ContainsFunc(listeners, func(l config.Listener) bool { return !AllowsAnonymous(c, l) })
	for _, l := range listeners {
		// A loopback listener may accept credentials that are unsafe elsewhere, such as unsigned tokens.
		if ch := cs.Find(l.Name); ch != nil && ch.SASL != nil && (own.Loopback() || !l.Loopback()) {
			a.servers = append(a.servers, ch.SASL)
		}
	}
	return a
}

// secureRegistry gives gregor.registry.listener a channel if it uses TLS, and warns of unsafe settings.
func (cs *Set) secureRegistry(ctx context.Context, c *config.Broker) error {
	l, enabled, err := registryListener(c)
	if !enabled || err != nil {
		return nil // the listener reports an invalid address
	}
	if err := cs.addChannel(ctx, c, l, true); err != nil {
		return err
	}
	a := cs.RegistryAccess(c)
	certificates := l.Protocol.TLS() && c.Channel(Registry).String("ssl.client.auth") != "none"
	warn := func(what, remedy string) {
		cs.logger.Warn(what, "listener", config.RegistryListenerKey, "remedy", remedy+": docs/schema-registry.md#security")
	}
	switch {
	case !a.anonymous && len(a.servers) == 0 && !certificates:
		warn("no client can authenticate to the schema registry", "set gregor.registry.tls=true and ssl.client.auth, or use SASL on a listener with the same reach")
	case l.Loopback():
	case a.anonymous && cs.Authorizer == nil:
		warn("the schema registry has no authentication: any client that reaches it can change and delete schemas", "listen on 127.0.0.1, or use SASL_SSL and authorizer.class.name")
	case len(a.servers) > 0 && !l.Protocol.TLS():
		warn("passwords and tokens are sent to the schema registry unencrypted", "gregor.registry.tls=true")
	}
	return nil
}

// TLS returns the current settings of the listener. It is nil without TLS.
func (a *RegistryAccess) TLS() func() *tls.Config {
	if a.channel == nil {
		return nil
	}
	return func() *tls.Config { return a.channel.TLS.Load().Server() }
}

var (
	errNoCredentials  = errors.New("send the user and password of a Kafka user, an OAuth bearer token, or a client certificate")
	errBadCredentials = errors.New("the user, the password or the token is not valid")
)

// Authenticate identifies a client by its Authorization header, or else by its certificate. A cluster without users ignores the
// header, so that clients that were set up for another registry keep working.
func (a *RegistryAccess) Authenticate(r *http.Request) (caller security.Caller, err error) {
	if address, err := netip.ParseAddrPort(r.RemoteAddr); err == nil {
		caller.Addr = address.Addr().Unmap()
	}
	switch {
	case len(a.servers) > 0 && r.Header.Get("Authorization") != "":
		if caller.Principal = a.checkHeader(r); caller.Principal == "" {
			user, _, _ := r.BasicAuth()
			a.cs.logger.Info("authentication failed", "listener", config.RegistryListenerKey, "host", caller.Addr, "user", user[:min(len(user), 256)])
			_ = backoff.Sleep(r.Context(), a.delay) // the client has gone
			err = errBadCredentials
		}
	case r.TLS != nil && len(r.TLS.PeerCertificates) > 0:
		caller.Principal, err = a.channel.TLS.Load().Principal(*r.TLS)
	case a.anonymous:
		caller.Principal = security.Anonymous
	default:
		err = errNoCredentials
	}
	return caller, err
}

func (a *RegistryAccess) checkHeader(r *http.Request) (p security.Principal) {
	user, password, basic := r.BasicAuth()
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	for _, server := range a.servers {
		switch {
		case p != "":
		case basic:
			p = server.CheckPassword(r.Context(), user, password, time.Now())
		case strings.EqualFold(scheme, "Bearer"):
			p = server.CheckToken(r.Context(), strings.TrimSpace(token), time.Now())
		}
	}
	return p
}
