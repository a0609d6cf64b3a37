package tlsconf

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/security"
)

// Options say what a Context is made of and for.
type Options struct {
	Config   config.Channel
	ReadFile func(path string) ([]byte, error)

	SASL        bool // SASL_SSL: only the ssl.client.auth with the listener's prefix counts
	InterBroker bool // brokers dial each other with it, so it must accept itself
	Unchecked   bool // it need not yet: Replace will give it other stores, or find that it does not
	ClientOnly  bool // no keystore is needed
}

// A Context is the TLS of one listener or client at one moment. All may use it at once.
type Context struct {
	options     Options
	keys, trust source

	server    *tls.Config
	checkHost bool
	rules     rules
	notAfter  time.Time
	warnings  []string
}

// Load reads the stores and checks the settings.
func Load(o Options) (*Context, error) {
	c, err := read(o)
	if err != nil {
		return nil, err
	}
	if err := c.build(); err != nil {
		return nil, err
	}
	return c, nil
}

// read does the cheap half of Load.
func read(o Options) (c *Context, err error) {
	c = &Context{options: o}
	if c.keys, err = keySource(o); err == nil {
		c.trust, err = trustSource(o)
	}
	return c, err
}

func (c *Context) build() error {
	c.server = &tls.Config{MinVersion: tls.VersionTLS12, MaxVersion: tls.VersionTLS13, DynamicRecordSizingDisabled: true} // half an answer is of no use
	for _, step := range []func() error{c.checkProviders, c.setVersions, c.setSuites, c.setIdentification, c.setRules, c.setKeys, c.setTrust} {
		if err := step(); err != nil {
			return err
		}
	}
	c.setClientAuth()
	if c.options.InterBroker && !c.options.Unchecked && c.keys.isSet() {
		if err := shakeHands(c, c); err != nil {
			return fmt.Errorf("%s: brokers with these settings could not connect to each other: %w", c.keys.name, err)
		}
	}
	return nil
}

func (c *Context) setKeys() error {
	if !c.keys.isSet() {
		if c.options.ClientOnly {
			return nil
		}
		return fmt.Errorf("%s is not set: a listener with TLS needs a key and its certificate (gregor certs makes them for trying out)", c.options.Config.FullName("ssl.keystore.location"))
	}
	s, err := c.keys.open()
	if err != nil {
		return err
	}
	for _, e := range s.entries {
		pair := tls.Certificate{PrivateKey: e.key, Leaf: e.chain[0]}
		for _, cert := range e.chain {
			pair.Certificate = append(pair.Certificate, cert.Raw)
			if c.notAfter.IsZero() || cert.NotAfter.Before(c.notAfter) {
				c.notAfter = cert.NotAfter
			}
		}
		c.server.Certificates = append(c.server.Certificates, pair)
	}
	if len(s.entries) > 1 {
		c.warn("%s has %d keys: each peer gets the first that suits it", c.keys.name, len(s.entries))
	}
	return nil
}

// setTrust leaves the pool nil, which is the system's, if there is no truststore.
func (c *Context) setTrust() error {
	if !c.trust.isSet() {
		return nil
	}
	s, err := c.trust.open()
	c.server.ClientCAs = pool(s.trusted)
	return err
}

func pool(certs []*x509.Certificate) *x509.CertPool {
	p := x509.NewCertPool()
	for _, cert := range certs {
		p.AddCert(cert)
	}
	return p
}

func (c *Context) warn(format string, args ...any) {
	c.warnings = append(c.warnings, fmt.Sprintf(format, args...))
}

// Warnings are sentences about settings that do nothing or are unwise.
func (c *Context) Warnings() []string { return c.warnings }

// NotAfter is when the first certificate of the own chains expires, zero without a keystore.
func (c *Context) NotAfter() time.Time { return c.notAfter }

// Server is for accepted connections. It is shared and holds the keys of session tickets: do not change it.
func (c *Context) Server() *tls.Config { return c.server }

// Client returns a new configuration for a connection to host, which is as it is dialled, without port.
func (c *Context) Client(host string) *tls.Config { return c.client(host, c.checkHost) }

func (c *Context) client(host string, checkHost bool) *tls.Config {
	s := c.server
	return &tls.Config{
		ServerName: host, Certificates: s.Certificates, MinVersion: s.MinVersion, MaxVersion: s.MaxVersion, CipherSuites: s.CipherSuites,

		InsecureSkipVerify: true, // crypto/tls checks chain and name or neither, and names otherwise than Java
		VerifyConnection: func(state tls.ConnectionState) error {
			chain := state.PeerCertificates
			verified, err := chain[0].Verify(x509.VerifyOptions{Roots: s.ClientCAs, Intermediates: pool(chain[1:])})
			if err == nil && checkHost {
				err = verifyHost(verified[0], cmp.Or(host, state.ServerName))
			}
			if err != nil {
				return &tls.CertificateVerificationError{UnverifiedCertificates: chain, Err: err}
			}
			return nil
		},
	}
}

// verifyHost lets the common name stand in where a certificate has no DNS names, as Java does (RFC 2818, 3.1) and
// many clusters rely on. Not below an authority with name constraints: crypto/x509 has not held the common name to them.
func verifyHost(chain []*x509.Certificate, host string) error {
	constrainsNames := func(c *x509.Certificate) bool { return len(c.PermittedDNSDomains)+len(c.ExcludedDNSDomains) > 0 }
	leaf := *chain[0]
	if len(leaf.DNSNames) == 0 && !slices.ContainsFunc(chain, constrainsNames) {
		leaf.DNSNames = []string{leaf.Subject.CommonName}
	}
	host, _, _ = strings.Cut(host, "%") // a certificate has IPv6 addresses without a zone
	return leaf.VerifyHostname(host)
}

// Principal says who the client of a finished handshake is. After an error the connection is to be closed.
// (Kafka class DefaultKafkaPrincipalBuilder.)
func (c *Context) Principal(state tls.ConnectionState) (security.Principal, error) {
	if len(state.PeerCertificates) == 0 {
		return security.Anonymous, nil
	}
	dn, err := formatDN(state.PeerCertificates[0].RawSubject)
	if err != nil {
		return "", err
	}
	name, ok := c.rules.apply(dn)
	if !ok {
		return "", fmt.Errorf("no rule of %s applies to %q", c.options.Config.Name(rulesKey), dn)
	}
	return security.User(name), nil
}

// OwnPrincipal is who this node is to a listener like its own, or "" if it has none or would not get in.
func (c *Context) OwnPrincipal() (p security.Principal) {
	if c.options.ClientOnly {
		return ""
	}
	if state, err := handshake(c.client("", false), c.server); err == nil {
		p, _ = c.Principal(state)
	}
	return p
}
