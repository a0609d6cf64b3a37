package admin

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/security/clientauth"
	"github.com/gregor-kafka/gregor/internal/support/properties"
	"github.com/gregor-kafka/gregor/internal/support/security"
	"github.com/gregor-kafka/gregor/internal/support/textfile"
)

// A clientConfig is the result of all security settings of a Brokers.
type clientConfig struct {
	protocol security.Protocol
	opts     []kgo.Opt     // without the credentials below
	choices  []Credentials // the same user with each mechanism that may be tried
	hints    []string      // the settings that could make authentication fail because of their spelling

	hasCertificate bool
}

// passwordMechanisms returns the mechanisms to try, strongest first. PLAIN sends the password itself, so it needs TLS.
func passwordMechanisms(withTLS bool) []string {
	list := []string{"SCRAM-SHA-512", "SCRAM-SHA-256"}
	if withTLS {
		list = append(list, "PLAIN")
	}
	return list
}

// loadConfig reads the files that the settings name. It does not connect.
func (b Brokers) loadConfig() (c clientConfig, err error) {
	if b.ConfigFile != "" || len(b.Properties) > 0 {
		c, err = b.parseConfig()
	}
	if err != nil && len(b.Properties) == 0 {
		err = fmt.Errorf("--command-config: %w", err)
	}
	if b.Dial != nil {
		c.opts = append(c.opts, kgo.Dialer(b.Dial))
	}
	if b.Credentials != nil {
		c.choices = []Credentials{*b.Credentials}
	}
	return c, err
}

func (b Brokers) parseConfig() (c clientConfig, _ error) {
	settings, err := b.readSettings()
	if err != nil {
		return c, err
	}
	configured, err := clientauth.Protocol(settings)
	if err != nil {
		return c, err
	}
	mechanism, _ := clientauth.MechanismName(settings)
	c.protocol, err = b.Properties.protocol(configured)
	if err := cmp.Or(err, b.Properties.checkMechanism(mechanism)); err != nil {
		return c, err
	}
	if user := b.Properties[UserKey]; user != "" {
		mechanisms := []string{mechanism}
		if mechanism == "" {
			mechanisms = passwordMechanisms(c.protocol.TLS())
		}
		for _, m := range mechanisms {
			c.choices = append(c.choices, Credentials{Mechanism: m, User: user, Secret: security.Hide(b.Properties[PasswordKey])})
		}
	}
	c.hints, c.hasCertificate = settings.Hints(), c.protocol.TLS() && clientauth.HasCertificate(settings)
	c.opts, err = securityOptions(settings, c.protocol.TLS(), c.protocol.SASL() && c.choices == nil)
	if err != nil {
		return c, withHints(err, c.hints)
	}
	return c, nil
}

// readSettings returns the settings of ConfigFile, overridden by Properties.
func (b Brokers) readSettings() (config.Channel, error) {
	overrides, err := b.Properties.inJavaKeys()
	var text []byte
	switch {
	case err != nil, b.ConfigFile == "":
	case len(overrides) == 0:
		text, err = textfile.ReadFileBytes(b.ConfigFile)
	default:
		text, err = textfile.ReadProperties(b.ConfigFile) // as UTF-8, like the lines below
	}
	if err != nil {
		return config.Channel{}, err
	}
	for key, value := range overrides {
		text = append(text, "\n\n"+key+"="+properties.Escape(value)...) // the empty line ends a continued line
	}
	return config.ParseClient(bytes.NewReader(text), cmp.Or(b.ConfigFile, "-X"))
}

// options returns the options of a client. If there is a choice of mechanisms, it connects to find one that a broker accepts.
// Each needs a new connection, because a broker closes it after a rejection.
func (c clientConfig) options(ctx context.Context, addresses []string) (_ []kgo.Opt, rejection error) {
	for _, credentials := range c.choices {
		mechanism, err := credentials.mechanism()
		opts := append(slices.Clip(c.opts), kgo.SASL(mechanism))
		if err == nil && len(c.choices) > 1 {
			err = tryAuthentication(ctx, addresses, opts)
		}
		if !rejectsCredentials(err) {
			return opts, err
		}
		if !Unauthenticated(rejection) { // a wrong password explains more than a missing mechanism
			rejection = err
		}
	}
	return c.opts, rejection
}

func rejectsCredentials(err error) bool {
	return Unauthenticated(err) || errors.Is(err, kerr.UnsupportedSaslMechanism)
}

// tryAuthentication returns the result from the first address that responds.
func tryAuthentication(ctx context.Context, addresses []string, opts []kgo.Opt) error {
	client, err := kgo.NewClient(append(slices.Clip(opts), kgo.SeedBrokers(addresses...), kgo.DisableClientMetrics())...)
	if err != nil {
		return err
	}
	defer client.Close()
	seeds := client.SeedBrokers()
	rejection, _, err := firstSuccess(ctx, func() {}, len(seeds), hedgeDelay, func(i int) (rejection, err error) {
		_, err = apiVersions(ctx, seeds[i])
		if rejectsCredentials(err) {
			return err, nil
		}
		return nil, err
	})
	return cmp.Or(err, rejection)
}

// flagAdvice says which flags to check after a failed handshake.
func (c clientConfig) flagAdvice(err error) string {
	const plain = "PLAIN is tried only with --tls or -X sasl.mechanism=PLAIN, because it sends the password itself"
	switch skipsPlain := len(c.choices) > 1 && !c.protocol.TLS(); {
	case Unauthenticated(err) && skipsPlain:
		return "check the user and the password; " + plain
	case Unauthenticated(err):
		return "check the user and the password"
	case rejectsCredentials(err) && skipsPlain:
		return "the listener does not offer SCRAM; " + plain
	case rejectsCredentials(err):
		return "choose a mechanism of the listener with -X sasl.mechanism"
	case errors.Is(err, kerr.IllegalSaslState):
		return "the listener does not use SASL, so leave out --user"
	case errors.As(err, new(*tls.CertificateVerificationError)):
		return "check the host name, and name the certificate authority with -X tls.ca=FILE"
	}
	return "check which of --tls, --user and a client certificate (-X tls.cert and tls.key) the listener expects"
}
