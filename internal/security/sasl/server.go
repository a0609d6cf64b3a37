package sasl

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/security/sasl/jaas"
	"github.com/gregor-kafka/gregor/internal/security/sasl/kerberos"
	"github.com/gregor-kafka/gregor/internal/security/sasl/oauth"
	"github.com/gregor-kafka/gregor/internal/security/scram"
	"github.com/gregor-kafka/gregor/internal/security/sessions"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

// An Env provides the files, the network and the logger.
type Env struct {
	ReadFile func(path string) ([]byte, error)
	Dial     func(ctx context.Context, network, address string) (net.Conn, error) // for HTTP and KDCs
	Logger   *slog.Logger                                                         // nil discards messages
	Java     *jaas.Runtime                                                        // can name a JAAS file and krb5.conf; may be nil

	LastKnown oauth.LastKnown // may be nil
}

func (w Env) log() *slog.Logger { return cmp.Or(w.Logger, slog.New(slog.DiscardHandler)) }

// Users looks up the current SCRAM credentials and delegation tokens. It must be safe for concurrent use.
type Users interface {
	Scram(m scram.Mechanism, user string) (scram.Credential, bool)
	Token(id string) (owner security.Principal, expires time.Time, ok bool)
}

// Options configure a Server.
type Options struct {
	Config   config.Channel // the listener's view of the configuration
	Env      Env
	Users    Users
	Listener string
	Sessions *sessions.Table // may be nil
	Loopback bool            // the listener is reachable only from this host
	TokenKey security.Secret // delegation.token.secret.key; if empty, delegation tokens are rejected
}

// A Server authenticates clients with the mechanisms of one listener. It is safe for concurrent use.
type Server struct {
	static     config.Channel
	env        Env
	listener   string
	sessions   *sessions.Table
	mechanisms []string
	first      map[string]step // first step of each mechanism
	sessionMax map[string]time.Duration
	validator  *oauth.Validator   // nil without OAUTHBEARER
	acceptor   *kerberos.Acceptor // nil without GSSAPI
	scrams     []*scramServer

	passwords atomic.Pointer[passwords] // the only mutable field; a stored map is never modified
}

// NewServer validates the configuration, logs warnings about it and returns a Server. ctx applies only to this call.
func NewServer(ctx context.Context, o Options) (*Server, error) {
	o.Env.Java = o.Env.java()
	s := &Server{static: o.Config.Static(), env: o.Env, listener: o.Listener, sessions: o.Sessions, first: map[string]step{}, sessionMax: map[string]time.Duration{}}
	for _, name := range s.static.List(mechanismsKey) {
		if _, err := classesOf(name); err != nil {
			return nil, fmt.Errorf("%s: %w", s.static.Name(mechanismsKey), err)
		}
		if !slices.Contains(s.mechanisms, name) {
			s.mechanisms = append(s.mechanisms, name)
		}
	}
	if len(s.mechanisms) == 0 {
		return nil, &config.ValueError{Key: s.static.Name(mechanismsKey), Want: "at least one mechanism"}
	}
	if o.Config.IsSet(jaasKey) {
		o.Env.log().Warn("a JAAS entry is ignored because its key lacks the listener and mechanism prefixes",
			"key", o.Config.Name(jaasKey), "want", o.Config.OfMechanism(s.mechanisms[0]).FullName(jaasKey))
	}
	if s.static.String(JAASFileKey) != "" { // report a wrong path even if no mechanism needs the file
		if _, _, err := s.env.jaasFile(s.static); err != nil {
			return nil, err
		}
	}
	if err := s.Reconfigure(o.Config); err != nil {
		return nil, err
	}
	for _, name := range s.mechanisms {
		if err := s.enable(ctx, name, o); err != nil {
			s.Close()
			return nil, err
		}
	}
	return s, nil
}

func (s *Server) enable(ctx context.Context, mechanism string, o Options) (err error) {
	c := s.static.OfMechanism(mechanism)
	s.sessionMax[mechanism] = max(c.Milliseconds("connections.max.reauth.ms"), 0)
	switch mechanism {
	case plainName:
		s.first[mechanism] = s.plain
	case oauthName:
		s.first[mechanism] = s.bearer
		s.validator, err = newValidator(ctx, c, o.Env, o.Loopback)
	case gssapiName:
		s.first[mechanism] = s.gssapi
		if s.acceptor, err = withKerberos(c, o.Env, kerberos.NewAcceptor); err != nil {
			err = fmt.Errorf("%s: %w", s.static.Name(mechanismsKey), err)
		}
	default:
		m, _ := scram.ParseMechanism(mechanism)
		server := newScramServer(m, o)
		s.first[mechanism], s.scrams = server.first, append(s.scrams, server)
	}
	return err
}

// Mechanisms returns the enabled mechanisms. The caller must not modify the slice.
func (s *Server) Mechanisms() []string { return s.mechanisms }

// ProviderFailure returns why the signing keys of OAUTHBEARER may be out of date, or nil.
func (s *Server) ProviderFailure() error {
	if s.validator == nil {
		return nil
	}
	return s.validator.ProviderFailure()
}

// Begin starts an authentication. It returns nil if the mechanism is not enabled.
func (s *Server) Begin(mechanism string) Exchange {
	if first, ok := s.first[mechanism]; ok {
		return &exchange{next: first}
	}
	return nil
}

// SessionMax returns connections.max.reauth.ms for a mechanism. 0 means no limit.
func (s *Server) SessionMax(mechanism string) time.Duration { return s.sessionMax[mechanism] }

// Check validates dynamic configuration. It rejects values that Reconfigure would reject, and also those that
// Reconfigure would ignore.
func (s *Server) Check(c config.Channel) error {
	if !slices.Equal(c.List(mechanismsKey), s.static.List(mechanismsKey)) {
		return fmt.Errorf("%s: SASL mechanisms cannot be changed dynamically; set them in server.properties and restart the node", c.Name(mechanismsKey))
	}
	_, err := s.readEntries(c)
	if err == nil && s.validator != nil {
		err = s.env.checkStaticOptions(c.OfMechanism(oauthName))
	}
	if err == nil && s.acceptor != nil {
		err = checkStaticKerberos(c.OfMechanism(gssapiName))
	}
	return err
}

// Reconfigure replaces the PLAIN users, and reports that to their sessions. On error, nothing changes. Calls must not
// overlap.
func (s *Server) Reconfigure(c config.Channel) error {
	p, err := s.readEntries(c)
	if err != nil {
		return err
	}
	if before := s.passwords.Swap(&p); before != nil {
		s.reportPasswords(*before, p)
	}
	return nil
}

func (s *Server) readEntries(c config.Channel) (p passwords, err error) {
	for _, name := range s.mechanisms {
		if name == plainName {
			p, err = s.env.passwordsOf(c.OfMechanism(name))
		} else {
			_, err = propertyEntry(c.OfMechanism(name), name)
		}
		if err != nil {
			return nil, err
		}
	}
	return p, nil
}

// Close stops the background goroutines and waits for them.
func (s *Server) Close() {
	if s.validator != nil {
		s.validator.Close()
	}
}
