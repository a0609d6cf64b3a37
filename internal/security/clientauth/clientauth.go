// Package clientauth interprets the security settings of a Kafka client properties file. The commands use it to connect to a
// cluster, and a broker uses it to connect to the source of a mirror.
package clientauth

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"strings"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/security/sasl"
	"github.com/gregor-kafka/gregor/internal/security/tlsconf"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

// A Dialer opens a connection.
type Dialer = func(ctx context.Context, network, address string) (net.Conn, error)

// Protocol returns the value of security.protocol. The default is PLAINTEXT.
func Protocol(c config.Channel) (security.Protocol, error) {
	name, _ := c.Get("security.protocol")
	p, ok := security.ParseProtocol(strings.ToUpper(cmp.Or(strings.TrimSpace(name), "PLAINTEXT")))
	if !ok {
		return p, fmt.Errorf("security.protocol=%s: want PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL", name)
	}
	return p, nil
}

// MechanismName returns the SASL mechanism that the properties select, if they select one.
func MechanismName(c config.Channel) (string, bool) {
	name, ok := c.Get("sasl.mechanism")
	if !ok && c.IsSet("sasl.kerberos.service.name") {
		return "GSSAPI", true // Kafka's default
	}
	return strings.TrimSpace(name), ok
}

// TLSDialer loads the stores with env.ReadFile. The result connects with env.Dial and completes the TLS handshake.
func TLSDialer(c config.Channel, env sasl.Env) (Dialer, error) {
	stores, err := tlsconf.Load(tlsconf.Options{Config: c, ReadFile: env.ReadFile, ClientOnly: true})
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		socket, err := env.Dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		host, _, _ := net.SplitHostPort(address)
		conn := tls.Client(socket, stores.Client(host))
		if err := conn.HandshakeContext(ctx); err != nil {
			socket.Close()
			return nil, err
		}
		return conn, nil
	}, nil
}

// HasCertificate reports whether a client has a certificate to offer if it uses TLS.
func HasCertificate(c config.Channel) bool {
	location, _ := c.Get("ssl.keystore.location")
	key, _ := c.Get("ssl.keystore.key")
	return location != "" || key != ""
}
