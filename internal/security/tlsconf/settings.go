package tlsconf

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/config"
)

const (
	versionsKey       = "ssl.enabled.protocols"
	suitesKey         = "ssl.cipher.suites"
	clientAuthKey     = "ssl.client.auth"
	identificationKey = "ssl.endpoint.identification.algorithm"
	rulesKey          = "ssl.principal.mapping.rules"
)

var (
	// classKeys are the keys whose values are Java classes.
	classKeys = []string{"ssl.engine.factory.class", "security.providers"}
	// providerKeys are the keys that select components of the Java runtime.
	providerKeys = []string{"ssl.protocol", "ssl.provider", "ssl.keymanager.algorithm", "ssl.trustmanager.algorithm", "ssl.secure.random.implementation"}
	// versionNames are Java's names for the TLS versions, starting at tls.VersionTLS10.
	versionNames = []string{"TLSv1", "TLSv1.1", "TLSv1.2", "TLSv1.3"}
)

// invalidValue returns the error for an invalid value. It includes the value, so key must not be a secret.
func invalidValue(cfg config.Channel, key, want string) error {
	value, _ := cfg.Get(key)
	return &config.ValueError{Key: cfg.Name(key), Value: value, Want: want}
}

func (c *Context) checkProviders() error {
	cfg := c.options.Config
	for _, key := range classKeys {
		if class := cfg.String(key); class != "" && class != "org.apache.kafka.common.security.ssl.DefaultSslEngineFactory" {
			return invalidValue(cfg, key, "none: gregor cannot load Java classes")
		}
	}
	for _, key := range providerKeys {
		if k, _ := config.Lookup(config.ScopeBroker, key); cfg.String(key) != k.Default {
			c.warn("%s=%s has no effect: it selects a component of the Java runtime", cfg.Name(key), cfg.String(key))
		}
	}
	return nil
}

func (c *Context) setVersions() error {
	cfg := c.options.Config
	var places []int
	for _, name := range cfg.List(versionsKey) {
		places = append(places, slices.Index(versionNames, name))
	}
	if len(places) == 0 {
		return nil
	}
	slices.Sort(places)
	low, high := places[0], places[len(places)-1]
	if low < 0 || high-low >= len(slices.Compact(places)) {
		return invalidValue(cfg, versionsKey, "some of "+strings.Join(versionNames, ", ")+", with no gap between them")
	}
	c.server.MinVersion, c.server.MaxVersion = tls.VersionTLS10+uint16(low), tls.VersionTLS10+uint16(high)
	if c.server.MinVersion < tls.VersionTLS12 {
		c.warn("%s allows %s, which is insecure (RFC 8996): use TLSv1.2,TLSv1.3", cfg.Name(versionsKey), versionNames[low])
	}
	return nil
}

// setSuites applies ssl.cipher.suites. Like Java, it disables the TLS versions for which no suite is listed.
func (c *Context) setSuites() error {
	cfg, s := c.options.Config, c.server
	names := cfg.List(suitesKey)
	if len(names) == 0 {
		return nil
	}
	known := slices.Concat(tls.CipherSuites(), tls.InsecureCipherSuites())
	of13 := map[string]bool{}
	for _, name := range names {
		i := slices.IndexFunc(known, func(k *tls.CipherSuite) bool { return k.Name == strings.Replace(name, "SSL_", "TLS_", 1) })
		switch {
		case i < 0:
			return invalidValue(cfg, suitesKey, fmt.Sprintf("supported suites (%s is not one): %s", name, suiteNames()))
		case known[i].SupportedVersions[0] == tls.VersionTLS13:
			of13[name] = true
			continue
		case known[i].Insecure:
			c.warn("%s allows %s, which is weak", cfg.Name(suitesKey), name)
		}
		s.CipherSuites = append(s.CipherSuites, known[i].ID)
	}
	if len(s.CipherSuites) == 0 {
		s.MinVersion = tls.VersionTLS13
	}
	if len(of13) == 0 {
		s.MaxVersion = min(s.MaxVersion, tls.VersionTLS12)
	}
	if s.MinVersion > s.MaxVersion {
		return invalidValue(cfg, suitesKey, "at least one suite for a TLS version in "+cfg.Name(versionsKey))
	}
	if s.MaxVersion == tls.VersionTLS13 && len(of13) < 3 {
		c.warn("%s omits some TLSv1.3 suites, but gregor offers all three whenever TLSv1.3 is enabled", cfg.Name(suitesKey))
	}
	return nil
}

func suiteNames() string {
	var names []string
	for _, s := range tls.CipherSuites() {
		names = append(names, s.Name)
	}
	return strings.Join(names, ", ")
}

func (c *Context) setIdentification() error {
	algorithm := c.options.Config.String(identificationKey)
	if c.checkHost = algorithm != ""; c.checkHost && !strings.EqualFold(algorithm, "https") {
		return invalidValue(c.options.Config, identificationKey, "https, or an empty value to disable host name verification")
	}
	return nil
}

func (c *Context) setRules() (err error) {
	if c.rules, err = parseRules(c.options.Config.String(rulesKey)); err != nil {
		return fmt.Errorf("%s: %w", c.options.Config.Name(rulesKey), err)
	}
	return nil
}

// checkRules warns of an ambiguous rule; see AmbiguousRule.
func (c *Context) checkRules() error {
	if c.options.ClientOnly {
		return nil
	}
	if err := c.rules.checkUnambiguous(); err != nil {
		c.ambiguousRule = fmt.Errorf("%s: %w", c.options.Config.Name(rulesKey), err)
		c.warn("%v", c.ambiguousRule)
	}
	return nil
}

// AmbiguousRule describes a mapping rule that can give a client another name than it had with Kafka 4.4 or an earlier
// release. It returns nil if there is none, or if the listener sees no client certificates.
func (c *Context) AmbiguousRule() error {
	if c.server.ClientAuth == tls.NoClientCert {
		return nil
	}
	return c.ambiguousRule
}

func (c *Context) setClientAuth() error {
	cfg := c.options.Config
	mode := cfg.String(clientAuthKey)
	switch {
	case mode == "none" || c.options.ClientOnly:
		return nil
	case c.options.SASL && cfg.Name(clientAuthKey) == clientAuthKey:
		c.warn("%s=%s does not apply to SASL_SSL: set %s to request client certificates on this listener", clientAuthKey, mode, cfg.FullName(clientAuthKey))
		return nil
	case !c.trust.isSet():
		return fmt.Errorf("%s=%s without a truststore would accept client certificates from every public CA: "+
			"set %s to the CAs that sign your clients' certificates, or set %[1]s=none", cfg.Name(clientAuthKey), mode, cfg.FullName("ssl.truststore.location"))
	}
	// crypto/tls tells a rejected client the reason only if it has verified the certificate itself. So verifyClient
	// takes over only if a CA can make the RSA-PSS signatures that crypto/tls does not support.
	required, requested := tls.RequireAndVerifyClientCert, tls.VerifyClientCertIfGiven
	if slices.ContainsFunc(c.trusted, func(ca *x509.Certificate) bool { return rsaKey(ca) != nil }) {
		required, requested, c.server.VerifyConnection = tls.RequireAnyClientCert, tls.RequestClientCert, c.verifyClient
	}
	c.server.ClientAuth = required
	if mode == "requested" {
		c.server.ClientAuth = requested
	}
	return nil
}
