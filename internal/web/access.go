package web

import (
	"bytes"
	"crypto/tls"
	"net"
	"net/url"
	"strings"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/security/tlsconf"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

// Access holds the TLS and token settings of the TCP listener, or of a client of that listener. The zero value means
// plain HTTP without authentication.
type Access struct {
	TLS   func() *tls.Config // called for each connection, so that certificates can be reloaded
	Token security.Secret    // a bearer token (RFC 6750)

	// Secured means that names of topics, groups, members, clients and users are only for senders that gate admits.
	// A token implies it.
	Secured bool

	// Login identifies a sender as a Kafka user. It is used only without a token, and may be nil.
	Login func(remote Remote) (user Reader, ok bool)

	// MayAlterTopic authorizes a forced compaction on the listener. If it is nil, the listener is read-only.
	MayAlterTopic func(remote Remote, topic string) error
}

// ClientAccess reads gregor.http.token and ssl.* from a client properties file; file may be empty. If a token is set,
// TLS is used unless the address starts with http://, so that the token is not sent in clear text by accident.
func ClientAccess(address, file string, readFile func(string) ([]byte, error)) (a Access, err error) {
	var text []byte
	if file != "" {
		if text, err = readFile(file); err != nil {
			return a, err
		}
	}
	c, err := config.ParseClient(bytes.NewReader(text), file)
	if err != nil {
		return a, err
	}
	a.Token = security.Hide(strings.TrimSpace(c.String("gregor.http.token")))
	hostPort, https := strings.CutPrefix(strings.TrimSuffix(address, "/"), "https://")
	if !https && (a.Token.Reveal() == "" || strings.HasPrefix(address, "http://")) {
		return a, nil
	}
	stores, err := tlsconf.Load(tlsconf.Options{Config: c, ReadFile: readFile, ClientOnly: true})
	if err == nil {
		a.TLS = func() *tls.Config { return stores.Client((&url.URL{Host: hostPort}).Hostname()) }
	}
	return a, err
}

// Listener wraps l with TLS, if it is configured. It must be the outermost wrapper, because net/http applies its
// handshake timeout only if it sees the *tls.Conn.
func (a Access) Listener(l net.Listener) net.Listener {
	if a.TLS == nil {
		return l
	}
	return &tlsListener{l, a.TLS}
}

type tlsListener struct {
	net.Listener
	config func() *tls.Config
}

func (l *tlsListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return tls.Server(c, l.config()), nil
}
