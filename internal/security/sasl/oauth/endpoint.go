package oauth

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/security/sasl/jaas"
	"github.com/gregor-kafka/gregor/internal/security/tlsconf"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/properties"
	"github.com/gregor-kafka/gregor/internal/support/security"
	"github.com/gregor-kafka/gregor/internal/support/textfile"
)

// Limits for one HTTP request.
const (
	bodySizeMax      = 1 << 20
	requestTimeMax   = 10 * time.Second
	redirectCountMax = 5
)

// Options configure a Validator or a Source. Config and Entry name files and hosts, so they must not contain dynamic
// values (CVE-2025-27817).
type Options struct {
	Config   config.Channel // the mechanism's view of the configuration
	Entry    jaas.Entry
	ReadFile func(path string) ([]byte, error)
	Dial     func(ctx context.Context, network, address string) (net.Conn, error)
	Logger   *slog.Logger
	// LastKnown, if not nil, lets a Validator start with the previous JWKS of a provider that fails.
	LastKnown LastKnown
}

// LastKnown keeps the answers of the identity provider across restarts. It must be safe for concurrent use.
type LastKnown interface {
	Answer(question string) string // "" if there is none
	Remember(question, answer string)
}

// An endpoint is a URL of the identity provider, or a file.
type endpoint struct {
	Options
	url  *url.URL
	name string // configuration key and redacted URL, for errors

	backoff, backoffMax time.Duration
}

func newEndpoint(o Options, key, backoffKey, backoffMaxKey string) (*endpoint, error) {
	u, err := url.Parse(o.Config.String(key))
	if err != nil || u.Scheme != "file" && (u.Host == "" || u.Scheme != "http" && u.Scheme != "https") {
		return nil, fmt.Errorf("%s: want a URL that starts with https://, http:// or file:/", o.Config.Name(key))
	}
	shown := url.URL{Scheme: u.Scheme, Opaque: u.Opaque, Host: u.Host, Path: u.Path}
	e := &endpoint{Options: o, url: u, name: o.Config.Name(key) + "=" + shown.String()}
	e.backoff = max(o.Config.Milliseconds(backoffKey), time.Millisecond)
	e.backoffMax = max(o.Config.Milliseconds(backoffMaxKey), e.backoff)
	return e, nil
}

func (e *endpoint) isFile() bool { return e.url.Scheme == "file" }

// A post is the form and the basic authentication credentials of a POST request.
type post struct {
	form     url.Values
	user     string
	password security.Secret
}

// A finalError is an error that a retry would not fix.
type finalError struct{ error }

// readWithRetry calls read with exponential backoff until it succeeds or backoffMax has passed. It does not retry files
// or final errors. (Kafka class Retry.)
func (e *endpoint) readWithRetry(ctx context.Context, p *post) ([]byte, error) {
	for start, delays := time.Now(), backoff.Exponential(e.backoff, e.backoffMax); ; {
		body, err := e.read(ctx, p)
		left := e.backoffMax - time.Since(start)
		if err == nil || e.isFile() || errors.As(err, new(finalError)) || left <= 0 || backoff.Sleep(ctx, min(delays.Next(), left)) != nil {
			return body, err
		}
	}
}

// read makes one attempt to read the endpoint. It uses GET if p is nil.
func (e *endpoint) read(ctx context.Context, p *post) (body []byte, err error) {
	if e.isFile() {
		body, err = e.ReadFile(cmp.Or(e.url.Opaque, e.url.Path))
	} else {
		body, err = e.request(ctx, p)
	}
	if withURL, ok := errors.AsType[*url.Error](err); ok {
		err = withURL.Err
	}
	if len(body) > bodySizeMax {
		err = finalError{fmt.Errorf("content is larger than %d bytes", bodySizeMax)}
	}
	if err == nil {
		body, err = textfile.Decode(body)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", e.name, err)
	}
	return body, nil
}

func (e *endpoint) request(ctx context.Context, p *post) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeMax)
	defer cancel()
	method, form := http.MethodGet, ""
	if p != nil {
		method, form = http.MethodPost, p.form.Encode()
	}
	request, err := http.NewRequestWithContext(ctx, method, e.url.String(), strings.NewReader(form))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Accept", "application/json, application/jwk-set+json")
	if p != nil {
		request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		request.SetBasicAuth(p.user, p.password.Reveal())
	}
	transport := &http.Transport{DialContext: e.Dial, DisableKeepAlives: true, MaxResponseHeaderBytes: bodySizeMax}
	defer transport.CloseIdleConnections() // also cancels dials that the request has abandoned
	if transport.DialTLSContext, err = e.tlsDialer(); err != nil {
		return nil, finalError{err}
	}
	response, err := (&http.Client{Transport: transport, CheckRedirect: e.checkRedirect}).Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if err := statusError(response.StatusCode); err != nil {
		return nil, err
	}
	return io.ReadAll(io.LimitReader(response.Body, bodySizeMax+1))
}

func statusError(code int) error {
	if code == http.StatusOK || code == http.StatusCreated {
		return nil
	}
	err := fmt.Errorf("HTTP status %d %s", code, http.StatusText(code))
	if code >= 500 || code == http.StatusTooManyRequests || code == http.StatusRequestTimeout {
		return err
	}
	return finalError{err}
}

// checkRedirect lets a request for public keys move to another server, as in Kafka, but never from https to http. A
// request with credentials stays on its server.
func (e *endpoint) checkRedirect(to *http.Request, via []*http.Request) error {
	to.Header.Del("Referer") // the query of the configured URL may be a secret
	switch {
	case len(via) > redirectCountMax:
		return finalError{fmt.Errorf("redirected more than %d times; configure the final URL", redirectCountMax)}
	case via[len(via)-1].URL.Scheme == "https" && to.URL.Scheme != "https":
		return finalError{errors.New("redirected from https to an unencrypted URL; configure the final URL")}
	case via[0].Method == http.MethodPost && (to.URL.Scheme != e.url.Scheme || to.URL.Host != e.url.Host):
		return finalError{errors.New("redirected to another server, which must not receive the client secret; configure the final URL")}
	}
	return nil
}

type dialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

// tlsDialer returns a dialer that uses the ssl.* options of the JAAS entry, or nil if there are none. (Kafka class
// JaasOptionsUtils.)
func (e *endpoint) tlsDialer() (dialFunc, error) {
	var text strings.Builder
	for key, value := range e.Entry.WithPrefix("ssl.") {
		fmt.Fprintf(&text, "ssl.%s=%s\n", key, properties.Escape(value))
	}
	if text.Len() == 0 {
		return nil, nil
	}
	c, err := config.ParseClient(strings.NewReader(text.String()), "JAAS options")
	if err != nil {
		return nil, err
	}
	loaded, err := tlsconf.Load(tlsconf.Options{Config: c, ReadFile: e.ReadFile, ClientOnly: true})
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := e.Dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		host, _, _ := net.SplitHostPort(address)          // differs from the configured host after a redirect
		return tls.Client(conn, loaded.Client(host)), nil // the transport runs the handshake
	}, nil
}
