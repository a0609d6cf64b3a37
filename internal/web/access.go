package web

import (
	"bytes"
	"crypto/sha256"
	"crypto/subtle"
	"crypto/tls"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/security"
	"github.com/gregor-kafka/gregor/internal/security/tlsconf"
)

// Access is what the TCP listener asks for, or what a client of it brings. The zero value is nothing.
type Access struct {
	TLS   func() *tls.Config // a server asks for each connection, so that certificates can change
	Token security.Secret    // a bearer token (RFC 6750)
}

// ClientAccess takes gregor.http.token and ssl.* from the properties of a client, if a file is named. A token goes
// without TLS only to an address that says http://.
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

// listener must be the outermost: net/http bounds the time of a handshake only if it sees the *tls.Conn.
func (a Access) listener(l net.Listener) net.Listener {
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

// handler compares hashes, whose length tells nothing.
func (a Access) handler(h http.Handler) http.Handler {
	if a.Token.Reveal() == "" {
		return h
	}
	want := sha256.Sum256([]byte(a.Token.Reveal()))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
		if got := sha256.Sum256([]byte(token)); strings.EqualFold(scheme, "Bearer") && subtle.ConstantTimeCompare(got[:], want[:]) == 1 {
			h.ServeHTTP(w, r)
			return
		}
		// Connections are few: a stranger keeps none, nor is the body awaited that it has announced.
		_ = http.NewResponseController(w).SetReadDeadline(time.Now())
		w.Header().Set("Connection", "close")
		w.Header().Set("WWW-Authenticate", "Bearer")
		writeError(w, Refuse(http.StatusUnauthorized, "the broker wants its gregor.http.token as a bearer token"))
	})
}
