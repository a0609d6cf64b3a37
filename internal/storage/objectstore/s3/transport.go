package s3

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

	"github.com/gregor-kafka/gregor/internal/config"
)

// A request is cancelled when it has waited progressTimeout for the store without transferring progressBytes. The time
// that gregor itself takes to supply or consume bytes does not count.
const (
	progressTimeout = 30 * time.Second
	progressBytes   = 32 << 10
)

// completionTimeout replaces progressTimeout once CompleteMultipartUpload has been sent, and any byte is progress then.
// A store can take minutes to join the parts, and sends white space or nothing meanwhile.
const completionTimeout = 10 * time.Minute

var errStalled = errors.New("the store made no progress")

// A transport sends HTTP requests with a deadline for progress.
type transport struct{ http *http.Transport }

func newTransport(c config.S3, env Env) (*transport, error) {
	t := &http.Transport{
		DialContext:         env.Dial,
		Proxy:               proxy,
		TLSClientConfig:     &tls.Config{InsecureSkipVerify: c.SkipCertificateCheck},
		MaxIdleConnsPerHost: 64,
		IdleConnTimeout:     15 * time.Second, // S3 closes a connection after about 20 idle seconds
		DisableCompression:  true,             // ranges refer to the stored bytes, and GCS rejects a signed Accept-Encoding
		WriteBufferSize:     64 << 10,
	}
	file, key := c.CAFile, config.TierKey
	if file == "" {
		file, key = getenv("AWS_CA_BUNDLE")
	}
	if file != "" {
		pem, err := env.ReadFile(file)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", key, err)
		}
		if t.TLSClientConfig.RootCAs = x509.NewCertPool(); !t.TLSClientConfig.RootCAs.AppendCertsFromPEM(pem) {
			return nil, fmt.Errorf("%s: %s has no certificate in PEM format", key, file)
		}
	}
	return &transport{t}, nil
}

// proxy applies HTTPS_PROXY and its relatives, except to metadata addresses, which only this machine can reach.
func proxy(r *http.Request) (*url.URL, error) {
	if address, err := netip.ParseAddr(r.URL.Hostname()); err == nil && address.IsLinkLocalUnicast() {
		return nil, nil
	}
	return http.ProxyFromEnvironment(r)
}

// RoundTrip implements http.RoundTripper.
func (t *transport) RoundTrip(r *http.Request) (*http.Response, error) {
	ctx, cancel := context.WithCancelCause(r.Context())
	w := &watchdog{ctx: ctx, cancel: cancel, timeout: progressTimeout, needed: progressBytes, left: progressTimeout, since: time.Now()}
	if r.Method == http.MethodPost && r.URL.Query().Has("uploadId") {
		w.timeout, w.needed = completionTimeout, 1
	}
	w.timer = time.AfterFunc(progressTimeout, func() { cancel(errStalled) })
	r = r.WithContext(ctx)
	if r.Body != nil && r.Body != http.NoBody {
		r.Body = &requestBody{r.Body, w}
	}
	response, err := t.http.RoundTrip(r)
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

// A boundTransport gives its context to every request.
type boundTransport struct {
	ctx  context.Context
	next http.RoundTripper
}

func (t boundTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	return t.next.RoundTrip(r.WithContext(t.ctx))
}
