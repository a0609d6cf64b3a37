package tlsconf

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

// Options configure a Context.
type Options struct {
	Config   config.Channel
	ReadFile func(path string) ([]byte, error)

	SASL        bool // the listener is SASL_SSL, so ssl.client.auth applies only with the listener's prefix
	InterBroker bool // brokers connect to each other with this Context, so it must accept its own certificate
	Unchecked   bool // postpones the InterBroker check until Replace, which may bring other stores
	Controller  bool // nodes connect to the controllers with this Context
	AnyDate     bool // the InterBroker check of a startup passes if a certificate is not valid now
	ClientOnly  bool // no keystore is required
}

// A Context is an immutable snapshot of the TLS configuration of a listener or client. It is safe for concurrent use.
type Context struct {
	options     Options
	keys, trust source

	server    *tls.Config
	chains    []*x509.Certificate // of the keystore
	trusted   []*x509.Certificate
	skipped   []string // see store
	checkHost bool
	rules     rules
	notBefore time.Time
	notAfter  time.Time
	lastCA    *x509.Certificate // see LastCA
	warnings  []string

	ambiguousRule error // see AmbiguousRule
}

// Load reads the keystore and truststore and validates the settings.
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

// read reads the store files without parsing them, which is the cheap half of Load.
func read(o Options) (c *Context, err error) {
	c = &Context{options: o}
	if c.keys, err = keySource(o); err == nil {
		c.trust, err = trustSource(o)
	}
	return c, err
}

func (c *Context) build() error {
	c.server = &tls.Config{MinVersion: tls.VersionTLS12, MaxVersion: tls.VersionTLS13, DynamicRecordSizingDisabled: true} // a client cannot use a partial response, so small records gain nothing
	steps := []func() error{
		c.checkProviders, c.setVersions, c.setSuites, c.setIdentification, c.setRules, c.setKeys, c.setTrust, c.setClientAuth, c.checkRules,
	}
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	c.setLastCA()
	needsCheck := c.options.InterBroker && !c.options.Unchecked && c.keys.isSet()
	// A node that has run with these stores would have kept running, and loads a renewal without a restart.
	isExcused := c.options.AnyDate && c.checkDates(time.Now()) != nil
	if !needsCheck || isExcused {
		return nil
	}
	if err := checkHandshake(c, c); err != nil {
		return fmt.Errorf("%s: brokers with these settings could not connect to each other over TLS: %w", c.keys.name, err)
	}
	return nil
}

// checkDates returns an error if the keystore's certificates or the CA of the peers are not valid at a time.
func (c *Context) checkDates(now time.Time) error {
	at := func(t time.Time) string { return t.UTC().Format(time.RFC3339) }
	switch {
	case now.Before(c.notBefore):
		return fmt.Errorf("the certificate is not valid before %s", at(c.notBefore))
	case c.keys.isSet() && now.After(c.notAfter):
		return fmt.Errorf("the certificate expired at %s", at(c.notAfter))
	case c.lastCA != nil && now.After(c.lastCA.NotAfter):
		return fmt.Errorf("the CA %q expired at %s", c.lastCA.Subject, at(c.lastCA.NotAfter))
	}
	return nil
}

func (c *Context) setKeys() error {
	if !c.keys.isSet() {
		if c.options.ClientOnly {
			return nil
		}
		return fmt.Errorf("%s is not set: a TLS listener needs a private key and certificate (gregor certs creates test certificates)", c.options.Config.FullName("ssl.keystore.location"))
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
			if cert.NotBefore.After(c.notBefore) {
				c.notBefore = cert.NotBefore
			}
		}
		c.server.Certificates, c.chains = append(c.server.Certificates, pair), append(c.chains, e.chain...)
	}
	if len(s.entries) > 1 {
		c.warn("%s has %d keys: each connection uses the first one that the peer supports", c.keys.name, len(s.entries))
	}
	return nil
}

// setTrust loads the truststore. Without one it leaves the pool nil, which selects the system's CAs for servers' certificates.
func (c *Context) setTrust() error {
	if !c.trust.isSet() {
		return nil
	}
	s, err := c.trust.open()
	c.server.ClientCAs, c.trusted, c.skipped = pool(s.trusted), s.trusted, s.skipped
	for _, skipped := range s.skipped {
		c.warn("%s: not trusting %s", c.trust.name, skipped)
	}
	return err
}

// setLastCA assumes that the peers have certificates from the same CA as the keystore, if the truststore has that CA.
func (c *Context) setLastCA() {
	if c.server.ClientAuth == tls.NoClientCert && !c.options.InterBroker && !c.options.ClientOnly {
		return
	}
	issuers := slices.DeleteFunc(slices.Clone(c.trusted), func(ca *x509.Certificate) bool {
		return !slices.ContainsFunc(c.chains, func(cert *x509.Certificate) bool { return bytes.Equal(cert.RawIssuer, ca.RawSubject) })
	})
	if len(issuers) == 0 {
		issuers = c.trusted
	}
	if len(issuers) > 0 {
		c.lastCA = slices.MaxFunc(issuers, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) })
	}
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

// Warnings describes the settings that have no effect or are insecure.
func (c *Context) Warnings() []string { return c.warnings }

// NotAfter returns the earliest expiry in the keystore's certificate chains, or the zero time if there is no keystore.
func (c *Context) NotAfter() time.Time { return c.notAfter }

// NotBefore returns the time from which all certificates of the keystore's chains are valid.
func (c *Context) NotBefore() time.Time { return c.notBefore }

// LastCA returns the CA of the truststore after whose expiry this node rejects its peers: the one that expires last among
// the issuers of the keystore, or else among all. It returns nil if the node verifies no peers against a truststore.
func (c *Context) LastCA() *x509.Certificate { return c.lastCA }

// Server returns the configuration for accepted connections. It is shared and holds the session ticket keys, so the
// caller must not modify it.
func (c *Context) Server() *tls.Config { return c.server }

// Client returns a new configuration for a connection to host, which is the dialed name or address without the port.
func (c *Context) Client(host string) *tls.Config { return c.client(host, c.checkHost) }

func (c *Context) client(host string, checkHost bool) *tls.Config {
	s := c.server
	return &tls.Config{
		ServerName: host, Certificates: s.Certificates, MinVersion: s.MinVersion, MaxVersion: s.MaxVersion, CipherSuites: s.CipherSuites,

		InsecureSkipVerify: true, // VerifyConnection does it: crypto/tls cannot skip only the name check, and matches names differently from Java
		VerifyConnection: func(state tls.ConnectionState) error {
			chain := state.PeerCertificates
			verified, err := c.verifyPeer(chain, x509.ExtKeyUsageServerAuth)
			if err == nil && checkHost {
				err = verifyHost(verified, cmp.Or(host, state.ServerName))
			}
			if err != nil {
				return &tls.CertificateVerificationError{UnverifiedCertificates: chain, Err: err}
			}
			return nil
		},
	}
}

// Principal returns the client's principal after a completed handshake. On error, the caller must close the connection.
// (Kafka class DefaultKafkaPrincipalBuilder.)
func (c *Context) Principal(state tls.ConnectionState) (security.Principal, error) {
	if len(state.PeerCertificates) == 0 {
		return security.Anonymous, nil
	}
	dn, err := formatDN(state.PeerCertificates[0].RawSubject)
	if err != nil {
		return "", err
	}
	name, err := c.rules.apply(dn)
	if errors.Is(err, errNoRule) {
		return "", fmt.Errorf("no rule in %s matches the certificate subject %q and gives a name", c.options.Config.Name(rulesKey), dn)
	}
	if err != nil {
		return "", fmt.Errorf("%s: certificate subject %q: %w", c.options.Config.Name(rulesKey), dn, err)
	}
	return security.User(name), nil
}

// OwnPrincipal returns the principal that this node has when it connects to a listener with the same configuration. It
// returns "" for a client-only Context, or if that listener would reject the node.
func (c *Context) OwnPrincipal() (p security.Principal) {
	if c.options.ClientOnly {
		return ""
	}
	if state, err := handshake(c.client("", false), c.server); err == nil {
		p, _ = c.Principal(state)
	}
	return p
}
