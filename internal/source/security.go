package source

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	franzsasl "github.com/twmb/franz-go/pkg/sasl"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/net/peer"
	"github.com/gregor-kafka/gregor/internal/security/clientauth"
	"github.com/gregor-kafka/gregor/internal/security/sasl"
	"github.com/gregor-kafka/gregor/internal/security/sasl/jaas"
)

// dialTimeout limits connecting, the TLS handshake and authentication together.
const dialTimeout = 10 * time.Second

// Check returns an error unless the properties may be stored and their settings load. It reads files, but does not use the network.
func Check(o Options) error {
	_, err := o.load()
	return err
}

// settings are the security settings for one connection.
type settings struct {
	values    map[string]string // the resolved properties, including secrets
	dial      clientauth.Dialer
	mechanism franzsasl.Mechanism // nil without SASL

	hasCertificate bool
}

// load reads the references and the stores.
func (o *Options) load() (*settings, error) {
	values, err := o.resolve()
	if err != nil {
		return nil, err
	}
	c, err := config.NewClient(values, "properties")
	if err != nil {
		return nil, err
	}
	protocol, err := clientauth.Protocol(c)
	if err != nil {
		return nil, err
	}
	s := &settings{values: values, dial: o.Dial}
	env := sasl.Env{ReadFile: o.readFile, Dial: o.Dial, Logger: o.Logger} // without Java, which names the broker's own JAAS file
	if protocol.TLS() {
		if s.dial, err = clientauth.TLSDialer(c, env); err != nil {
			return nil, err
		}
		s.hasCertificate = clientauth.HasCertificate(c)
	}
	if protocol.SASL() {
		s.mechanism, err = o.mechanism(c, env, protocol.TLS())
	}
	return s, err
}

var mechanisms = []string{"PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER", awsMechanism}

func (o *Options) mechanism(c config.Channel, env sasl.Env, encrypted bool) (franzsasl.Mechanism, error) {
	name, _ := clientauth.MechanismName(c)
	if !slices.Contains(mechanisms, name) { // GSSAPI could use the broker's own keytab or ticket cache
		return nil, fmt.Errorf("sasl.mechanism=%.100s: a mirror supports %s", name, strings.Join(mechanisms, ", "))
	}
	entry, err := o.jaasEntry(c)
	switch {
	case err != nil:
		return nil, fmt.Errorf("%s: %w", jaasKey, err)
	case name == awsMechanism:
		return o.awsIAM(c, entry, encrypted)
	case entry.Module == "" && name != "OAUTHBEARER":
		return nil, fmt.Errorf("%s is not set: %s needs a reference to a login module with a username and a password", jaasKey, name)
	}
	return sasl.NewClient(c, name, env)
}

// jaasEntry parses sasl.jaas.config, if it is set. Unlike the errors of package jaas, its errors quote nothing, because the
// reference may name any secret.
func (o *Options) jaasEntry(c config.Channel) (jaas.Entry, error) {
	if !c.IsSet(jaasKey) {
		return jaas.Entry{}, nil
	}
	entry, err := jaas.Parse(c.String(jaasKey))
	if err != nil || !strings.HasSuffix(entry.Module, "LoginModule") {
		return entry, errors.New(`want one login module, such as: org.apache.kafka.common.security.scram.ScramLoginModule required username="NAME" password="SECRET";`)
	}
	for _, key := range slices.Sorted(maps.Keys(entry.Options)) {
		if err := o.checkPath(key, entry.Option(key)); err != nil {
			return entry, err
		}
	}
	return entry, nil
}

// User returns the name with which the latest connection has authenticated, or "" if its settings have none.
func (c *Cluster) User() string {
	s := c.settings.Load()
	if s == nil || s.mechanism == nil {
		return ""
	}
	entry, _ := jaas.Parse(s.values[jaasKey]) // load has checked it
	return entry.Option("username")
}

// HasCredentials reports whether the latest connection has used SASL, or had a client certificate to offer.
func (c *Cluster) HasCredentials() bool {
	s := c.settings.Load()
	return c.o.DialLogsIn || s != nil && (s.mechanism != nil || s.hasCertificate)
}

// dial connects to a broker of the source and authenticates.
func (c *Cluster) dial(ctx context.Context, address string) (net.Conn, error) {
	s, err := c.o.load()
	if err != nil {
		return nil, err
	}
	if last := c.settings.Load(); last != nil && maps.Equal(last.values, s.values) {
		s.mechanism = last.mechanism // it has cached the OAuth token
	}
	c.settings.Store(s)
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	nc, err := s.dial(ctx, "tcp", address)
	if err != nil || s.mechanism == nil {
		return nc, err
	}
	return peer.Authenticate(ctx, nc, address, s.mechanism)
}
