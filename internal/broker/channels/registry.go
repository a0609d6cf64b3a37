package channels

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/registry/host"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/security"
	"github.com/gregor-kafka/gregor/internal/web"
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
	Entrance
	channel   *Channel // nil without TLS
	loopback  bool     // otherwise a client that seems local may have come through a sidecar proxy
	anonymous bool
	attempts  web.Attempts
}

// RegistryAccess returns the access rules of gregor.registry.listener.
func (e Entrance) RegistryAccess() *RegistryAccess {
	own, _, _ := registryListener(e.config) // validated at startup
	e.applications = true
	anonymous := !authenticates(e.config) || e.config.Bool("gregor.registry.anonymous")
	return &RegistryAccess{Entrance: e, channel: e.cs.Find(Registry), loopback: own.Loopback(), anonymous: anonymous}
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
	a := cs.Entrance(c, nil, func(netip.Addr) bool { return false }).RegistryAccess()
	usable, _ := a.Listeners(web.Remote{Local: a.loopback})
	passwords := slices.ContainsFunc(usable, usesSASL)
	certificates := l.Protocol.TLS() && c.Channel(Registry).String("ssl.client.auth") != "none"
	warn := func(what, remedy string) {
		cs.logger.Warn(what, "listener", config.RegistryListenerKey, "remedy", remedy+": docs/schema-registry.md#security")
	}
	switch {
	case !a.anonymous && !passwords && !certificates:
		warn("no client can authenticate to the schema registry", "set gregor.registry.tls=true and ssl.client.auth, or use SASL on a listener with the same reach that is not the inter-broker listener, "+
			"or admit clients without credentials with gregor.registry.anonymous=true")
	case l.Loopback():
	case a.anonymous && cs.Authorizer == nil:
		warn("the schema registry has no authentication: any client that reaches it can change and delete schemas", "listen on 127.0.0.1, or use SASL_SSL and authorizer.class.name")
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

func usesSASL(l config.Listener) bool { return l.Protocol.SASL() }

// Authenticate identifies a client by its Authorization header, or else by its certificate. Without a SASL listener for the client, it
// ignores the header, so that clients that were set up for another registry keep working. It neither checks nor asks for
// credentials on a connection that would expose them.
func (a *RegistryAccess) Authenticate(r *http.Request) (security.Caller, error) {
	exposed := web.CheckTransport(r, "gregor.registry.tls")
	caller, err := a.identify(r, exposed)
	if err != nil && exposed != nil {
		err = host.TransportError{Err: err}
	}
	return caller, err
}

// identify is Authenticate. exposed is the reason why the connection may not carry credentials, or nil.
func (a *RegistryAccess) identify(r *http.Request, exposed error) (caller security.Caller, err error) {
	from := web.RemoteOf(r)
	from.Local, caller.Addr = from.Local && a.loopback, from.Peer
	if err := a.checkAddress(from.Browser); err != nil {
		return caller, err
	}
	var usable []config.Listener
	var reason error
	if slices.ContainsFunc(a.listeners, func(l boundListener) bool { return l.Protocol.SASL() }) { // spares verifying the certificate again
		usable, reason = a.Listeners(from)
	}
	passwords := slices.ContainsFunc(usable, usesSASL)
	needsBoth := passwords && !slices.ContainsFunc(usable, func(l config.Listener) bool { return !usesSASL(l) || !a.cs.NeedsCertificate(l.Name) })
	signsIn := passwords && r.Header.Get("Authorization") != ""
	switch {
	case signsIn && exposed != nil:
		err = exposed
	case signsIn:
		caller.Principal, err = a.signIn(r, usable)
	case len(from.Certificates) > 0 && !needsBoth:
		caller.Principal, err = a.channel.TLS.Load().Principal(*r.TLS)
	case a.anonymous:
		caller.Principal = security.Anonymous
	case needsBoth:
		err = errors.New("send a password or a token in addition to the certificate, as on the Kafka listeners")
	case !passwords && reason != nil:
		err = reason
	default:
		err = cmp.Or(exposed, errNoCredentials)
	}
	return caller, err
}

// signIn checks the Authorization header against the users of some listeners, within the limit on failures.
func (a *RegistryAccess) signIn(r *http.Request, listeners []config.Listener) (p security.Principal, _ error) {
	user, password, basic := r.BasicAuth()
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	accepts := func(l config.Listener) bool {
		switch {
		case !usesSASL(l):
		case basic:
			p = a.cs.Find(l.Name).SASL.CheckPassword(r.Context(), user, password, time.Now())
		case strings.EqualFold(scheme, "Bearer"):
			p = a.cs.Find(l.Name).SASL.CheckToken(r.Context(), strings.TrimSpace(token), time.Now())
		}
		return p != ""
	}
	ok, err := a.attempts.Verify(r, cmp.Or(user, token), func() bool { return slices.ContainsFunc(listeners, accepts) })
	if ok {
		return p, nil
	}
	if err == nil {
		a.cs.logger.Info("authentication failed", "listener", config.RegistryListenerKey, "host", web.BrowserOf(r).Peer, "user", user[:min(len(user), 256)])
	}
	_ = backoff.Sleep(r.Context(), a.config.Milliseconds("connection.failed.authentication.delay.ms")) // the client has gone
	return "", cmp.Or(err, errBadCredentials)
}
