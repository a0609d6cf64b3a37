package channels

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/api"
	"github.com/gregor-kafka/gregor/internal/broker/component"
	"github.com/gregor-kafka/gregor/internal/broker/hostenv"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/extension/audit"
	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/security/sasl"
	"github.com/gregor-kafka/gregor/internal/security/sasl/oauth"
	"github.com/gregor-kafka/gregor/internal/security/sessions"
	"github.com/gregor-kafka/gregor/internal/security/tlsconf"
	"github.com/gregor-kafka/gregor/internal/support/security"
	"github.com/gregor-kafka/gregor/internal/web"
)

const (
	StoresInterval = 30 * time.Second    // between two checks of the key and trust store files
	expiryNotice   = 30 * 24 * time.Hour // a certificate that expires within this time is logged daily
)

// A Channel holds the TLS and SASL state of one listener. It serves inbound connections, and this node's outbound
// connections to the same listener on other nodes. (Kafka classes SslChannelBuilder and SaslChannelBuilder.)
type Channel struct {
	Name     string
	Security wire.ListenerSecurity
	TLS      atomic.Pointer[tlsconf.Context] // nil without TLS
	SASL     *sasl.Server                    // nil without SASL, or if the channel is only outbound
	dialer   *Dialer                         // nil if the channel has no outbound SASL connections
	logger   *slog.Logger

	// The errors of the last attempts to apply the TLS and the SASL settings, or nil. They are changed under Set.mu.
	tlsFailure, saslFailure atomic.Pointer[error]

	// Guarded by Set.mu.
	warned      time.Time
	unvalidated bool // the stores of server.properties are in use, and fail validation
	settled     bool // the current configuration's stores were loaded, so new ones are validated against them
}

// A Set holds the channels of all listeners that are not PLAINTEXT.
type Set struct {
	// MakeAuthorizer and SetUp set these fields, which are then read-only.
	Authorizer               *acl.Authorizer // nil if none is configured
	ToBrokers, ToControllers Dialer

	RecordChanges audit.Recorder // must be set before gregor.http.listener serves requests

	// These may be set before SetUp.
	NodeNetwork hostenv.Network // for connections to other nodes
	LastKnown   oauth.LastKnown

	env     hostenv.Env
	logger  *slog.Logger
	started *component.Stack

	list     []*Channel // set at startup
	users    users
	sessions *sessions.Table // set at startup

	// mu serializes reloads. It is held while files are read.
	mu struct {
		sync.Mutex
		config   *config.Broker
		caughtUp bool // config includes the cluster's current dynamic values
	}
}

// New returns a Set without channels. It registers what it starts with started.
func New(env hostenv.Env, logger *slog.Logger, started *component.Stack) *Set {
	return &Set{NodeNetwork: env.Network, env: env, logger: logger, started: started}
}

// All returns the channels. The caller must not change the slice.
func (cs *Set) All() []*Channel { return cs.list }

// SetUp loads certificates and prepares SASL, before any port is bound or file is written.
func (cs *Set) SetUp(ctx context.Context, c *config.Broker) error {
	listeners, err := c.Listeners()
	if err != nil {
		return err
	}
	cs.mu.config = c
	cs.setUpSessions(c)
	var errs []error
	if err := cs.checkControllerAccess(c, listeners); err != nil {
		errs = append(errs, err)
	}
	for _, l := range listeners {
		if l.Controller && !c.Mode().Controller() {
			continue // this node does not open the controller listeners
		}
		cs.warnOfListener(c, l)
		if err := cs.addChannel(ctx, c, l, true); err != nil {
			errs = append(errs, fmt.Errorf("listener %s: %w", l.Name, err))
		}
	}
	if err := cs.SecureWeb(ctx, c); err != nil {
		errs = append(errs, fmt.Errorf("gregor.http.tls: %w", err))
	}
	if err := cs.secureRegistry(ctx, c); err != nil {
		errs = append(errs, fmt.Errorf("gregor.registry.tls: %w", err))
	}
	if errs != nil {
		return errors.Join(errs...)
	}
	if err := cs.makeDialers(ctx, c); err != nil {
		return err
	}
	if c.String(sasl.JAASFileKey) != "" && !slices.ContainsFunc(cs.list, func(ch *Channel) bool { return ch.Security.Protocol.SASL() }) {
		cs.logger.Warn("the JAAS file has no effect because no listener uses SASL", "key", sasl.JAASFileKey, "remedy", "use SASL_SSL or SASL_PLAINTEXT in listeners")
	}
	if slices.ContainsFunc(cs.list, func(ch *Channel) bool { return ch.Security.Protocol.TLS() }) {
		cs.started.Background("certificate reloader", cs.watch)
	}
	return nil
}

func (cs *Set) addChannel(ctx context.Context, c *config.Broker, l config.Listener, listens bool) (err error) {
	if l.Protocol == security.Plaintext {
		return nil
	}
	view, ch := c.Channel(l.Name), &Channel{Name: l.Name, logger: cs.logger.With("listener", l.Name)}
	cs.list = append(cs.list, ch)
	ch.Security = wire.ListenerSecurity{
		Protocol: l.Protocol, TLS: func() wire.TLSContext { return ch.TLS.Load() },
		FrameMax: view.Int("sasl.server.max.receive.size"), FailureDelay: c.Milliseconds("connection.failed.authentication.delay.ms"),
	}
	if l.Protocol.TLS() {
		o := tlsconf.Options{
			Config: view, ReadFile: cs.env.ReadFile, SASL: l.Protocol.SASL(), ClientOnly: !listens,
			InterBroker: l.Name == c.InterBrokerListener() && c.Mode().Clustered(), Controller: l.Controller,
		}
		if err = ch.load(o); err != nil && o.InterBroker && metalog.HasMetadata(cs.env.FileSystem(func() {}), c.MetadataLogDir()) {
			o.Unchecked, ch.unvalidated = true, true // a dynamic config in the metadata may replace the stores
			o.AnyDate = true
			err = ch.load(o)
		}
	}
	if err != nil || !l.Protocol.SASL() || !listens {
		return err
	}
	ch.SASL, err = sasl.NewServer(ctx, sasl.Options{
		Config: view, Env: cs.saslEnv(ch), Users: &cs.users, Loopback: l.Loopback(), TokenKey: security.Hide(c.TokenKey()),
		Listener: l.Name, Sessions: cs.sessions,
	})
	if err == nil {
		cs.started.OnStop("SASL of "+l.Name, func(context.Context) error {
			ch.SASL.Close()
			return nil
		})
	}
	return err
}

func (cs *Set) saslEnv(ch *Channel) sasl.Env {
	return sasl.Env{ReadFile: cs.env.ReadFile, Dial: cs.env.Network.Dial, Logger: ch.logger, Java: cs.env.Java, LastKnown: cs.LastKnown}
}

func (ch *Channel) load(o tlsconf.Options) error {
	loaded, err := tlsconf.Load(o)
	if err != nil {
		return err
	}
	for _, warning := range loaded.Warnings() {
		ch.logger.Warn(warning)
	}
	ch.TLS.Store(loaded)
	ch.warnOfExpiry()
	return nil
}

// warnOfListener logs the security risks of a listener that other machines can reach.
func (cs *Set) warnOfListener(c *config.Broker, l config.Listener) {
	warn := func(what, remedy string) { cs.logger.Warn(what, "listener", l.Name, "remedy", remedy) }
	view := c.Channel(l.Name)
	switch {
	case l.Loopback():
	case AllowsAnonymous(c, l) && cs.Authorizer == nil:
		cs.logger.Log(context.Background(), openListenerLevel(c), "listener has no authentication or authorization: any client that reaches it can read, write and delete everything",
			"listener", l.Name, "remedy", "listen on 127.0.0.1, or use SASL_SSL and authorizer.class.name: docs/security.md")
		return
	case l.Protocol == security.Plaintext:
		warn("listener has no authentication or encryption: any client that reaches it has the permissions of User:ANONYMOUS, and traffic can be intercepted", "listen on 127.0.0.1, or use SASL_SSL: docs/security.md")
	case l.Protocol == security.SASLPlaintext && slices.ContainsFunc(view.List("sasl.enabled.mechanisms"), func(m string) bool { return m == "PLAIN" || m == "OAUTHBEARER" }):
		warn("passwords and tokens are sent unencrypted", "use SASL_SSL")
	}
	if l.Protocol != security.Plaintext && cs.Authorizer == nil {
		warn("no authorizer is configured: every authenticated client has full access", "authorizer.class.name="+config.StandardAuthorizer+" and super.users")
	}
}

// openListenerLevel returns the level at which a listener that is open to all is logged. That is Kafka's default, so it
// is a warning only if another listener shows that the node was meant to be secured.
func openListenerLevel(c *config.Broker) slog.Level {
	listeners, _ := c.Listeners() // validated by the caller
	if slices.ContainsFunc(listeners, func(l config.Listener) bool { return l.Protocol != security.Plaintext }) {
		return slog.LevelWarn
	}
	return slog.LevelInfo
}

// AllowsAnonymous reports whether clients can connect to a listener as User:ANONYMOUS.
func AllowsAnonymous(c *config.Broker, l config.Listener) bool {
	return acl.AcceptsAnonymous(l.Protocol, c.Channel(l.Name).String("ssl.client.auth"))
}

// Find returns a listener's channel, or nil for a PLAINTEXT listener.
func (cs *Set) Find(listener string) *Channel {
	if i := slices.IndexFunc(cs.list, func(ch *Channel) bool { return ch.Name == listener }); i >= 0 {
		return cs.list[i]
	}
	return nil
}

// ListenerSecurity returns the security settings of the listeners that a handler serves, by listener name.
func (cs *Set) ListenerSecurity(listeners []hostenv.Listener, handler wire.Handler) map[string]*wire.ListenerSecurity {
	byName := map[string]*wire.ListenerSecurity{}
	for _, l := range listeners {
		if ch := cs.Find(l.Name); ch != nil {
			a := &api.Authenticator{SASL: ch.SASL, Versions: handler, FrameMax: ch.Security.FrameMax, Now: time.Now}
			ch.Security.NewSession, byName[l.Name] = a.NewSession, &ch.Security
		}
	}
	return byName
}

// Describe returns the channels for the metrics.
func (cs *Set) Describe() (list []web.SecureListener) {
	for _, ch := range cs.list {
		list = append(list, web.SecureListener{Name: ch.Name, ListenerSecurity: &ch.Security, NotAfter: ch.expiry()})
	}
	return list
}
