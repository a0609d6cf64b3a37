package httpstore

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"net/url"
	"sync"
	"time"
)

// A request is cancelled when it has waited progressTimeout for the store without transferring progressBytes. The time
// that gregor itself takes to supply or consume bytes does not count.
const (
	progressTimeout = 30 * time.Second
	progressBytes   = 32 << 10
)

// CompletionTimeout replaces progressTimeout once a request that joins the parts of an upload has been sent, and any byte is
// progress then. A store can take minutes for that, and sends white space or nothing meanwhile.
const CompletionTimeout = 10 * time.Minute

var errStalled = errors.New("the store made no progress")

// A Transport sends HTTP requests with a deadline for progress.
type Transport struct {
	HTTP         *http.Transport
	isCompletion func(*http.Request) bool
}

// NewTransport returns a transport that trusts the system's certificates. isCompletion recognizes the requests that get
// CompletionTimeout.
func NewTransport(env Env, isCompletion func(*http.Request) bool) *Transport {
	return &Transport{isCompletion: isCompletion, HTTP: &http.Transport{
		DialContext:         env.Dial,
		Proxy:               proxy,
		TLSClientConfig:     &tls.Config{},
		MaxIdleConnsPerHost: 64,
		IdleConnTimeout:     15 * time.Second, // S3 closes a connection after about 20 idle seconds
		DisableCompression:  true,             // ranges refer to the stored bytes, and GCS rejects a signed Accept-Encoding
		WriteBufferSize:     64 << 10,
	}}
}

// TrustOnly replaces the system's certificates with those of a PEM file. Call it before the first request.
func (t *Transport) TrustOnly(env Env, file string) error {
	pem, err := env.ReadFile(file)
	if err != nil {
		return err
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(pem) {
		return fmt.Errorf("%s has no certificate in PEM format", file)
	}
	t.HTTP.TLSClientConfig.RootCAs = roots
	return nil
}

// proxy applies HTTPS_PROXY and its relatives, except to metadata addresses, which only this machine can reach.
func proxy(r *http.Request) (*url.URL, error) {
	if address, err := netip.ParseAddr(r.URL.Hostname()); err == nil && address.IsLinkLocalUnicast() {
		return nil, nil
	}
	return http.ProxyFromEnvironment(r)
}

// RoundTrip implements http.RoundTripper.
func (t *Transport) RoundTrip(r *http.Request) (*http.Response, error) {
	ctx, cancel := context.WithCancelCause(r.Context())
	w := &watchdog{ctx: ctx, cancel: cancel, timeout: progressTimeout, needed: progressBytes, left: progressTimeout, since: time.Now()}
	if t.isCompletion(r) {
		w.timeout, w.needed = CompletionTimeout, 1
	}
	w.timer = time.AfterFunc(progressTimeout, func() { cancel(errStalled) })
	r = r.WithContext(ctx)
	if r.Body != nil && r.Body != http.NoBody {
		r.Body = &requestBody{r.Body, w}
	}
	response, err := t.HTTP.RoundTrip(r)
	w.responded()
	if err != nil {
		err = w.explain(err)
		cancel(nil)
		return nil, err
	}
	response.Body = &responseBody{response.Body, w}
	return response, nil
}

// A watchdog cancels a request that makes no progress. Its timer runs only while the request waits for the store.
type watchdog struct {
	ctx     context.Context
	cancel  context.CancelCauseFunc
	timeout time.Duration
	needed  int // the bytes that count as progress

	mu        sync.Mutex
	timer     *time.Timer
	since     time.Time     // when the timer was started
	left      time.Duration // of timeout
	bytes     int           // transferred since left was restored
	receiving bool          // the response has begun, so the request's body no longer counts
}

// pause stops the timer. receiving tells which of the two bodies calls it.
func (w *watchdog) pause(receiving bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if receiving == w.receiving && w.timer.Stop() {
		w.left -= time.Since(w.since)
	}
}

// resume starts the timer after n more bytes were transferred.
func (w *watchdog) resume(receiving bool, n int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if receiving != w.receiving {
		return
	}
	if w.bytes += n; w.bytes >= w.needed {
		w.bytes, w.left = 0, w.timeout
	}
	w.since = time.Now()
	w.timer.Reset(w.left)
}

func (w *watchdog) responded() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.timer.Stop()
	w.receiving, w.bytes, w.left = true, 0, w.timeout
}

// explain replaces the error of a request that the watchdog has cancelled.
func (w *watchdog) explain(err error) error {
	if err != nil && err != io.EOF && context.Cause(w.ctx) == errStalled {
		return fmt.Errorf("%w for %.0f seconds", errStalled, w.timeout.Seconds())
	}
	return err
}

type requestBody struct {
	io.ReadCloser
	watchdog *watchdog
}

func (b *requestBody) Read(p []byte) (int, error) {
	b.watchdog.pause(false)
	n, err := b.ReadCloser.Read(p)
	b.watchdog.resume(false, n)
	return n, err
}

type responseBody struct {
	body     io.ReadCloser
	watchdog *watchdog
}

func (b *responseBody) Read(p []byte) (int, error) {
	w := b.watchdog
	w.resume(true, 0)
	n, err := b.body.Read(p)
	w.pause(true)
	w.mu.Lock()
	w.bytes += n
	w.mu.Unlock()
	return n, w.explain(err)
}

func (b *responseBody) Close() error {
	defer b.watchdog.cancel(nil)
	return b.body.Close()
}
