package web

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"

	"github.com/gregor-kafka/gregor/internal/support/neterr"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

// maxResponseBytes limits the size of a response that a Client reads into memory.
const maxResponseBytes = 256 << 20

// ErrNoBroker means that no broker is listening in the log directory or at the address.
var ErrNoBroker = errors.New("no broker is running")

// A Client sends HTTP requests to one broker. It is safe for concurrent use until Close is called.
type Client struct {
	http  http.Client
	base  string // base URL
	token security.Secret
}

// NewSocketClient returns a client of the broker whose first log directory is dir. The broker need not be running yet,
// because the client connects on demand.
func NewSocketClient(dir string) *Client {
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) { return dialSocket(ctx, dir) }
	return &Client{http: http.Client{Transport: &http.Transport{DialContext: dial}}, base: "http://gregor"}
}

// NewHTTPClient returns a client of the broker whose gregor.http.listener is at address (host:port).
func NewHTTPClient(address string, a Access) *Client {
	transport, scheme := &http.Transport{DialContext: dialTCP}, "http://"
	if a.TLS != nil {
		transport.TLSClientConfig, scheme = a.TLS(), "https://"
	}
	return &Client{
		http:  http.Client{Transport: transport},
		base:  scheme + escapeZone(strings.TrimSuffix(strings.TrimPrefix(address, scheme), "/")),
		token: a.Token,
	}
}

// escapeZone escapes the zone of an IPv6 address for use in a URL, unless it is already escaped.
func escapeZone(address string) string {
	if !strings.HasPrefix(address, "[") || strings.Contains(address, "%25") {
		return address
	}
	return strings.Replace(address, "%", "%25", 1)
}

// Close closes the idle connections.
func (c *Client) Close() { c.http.CloseIdleConnections() }

// Get requests path, which may include a query, and decodes the JSON response into result unless result is nil. An
// error response from the broker is returned as a *StatusError.
func (c *Client) Get(ctx context.Context, path string, result any) error {
	return c.do(ctx, http.MethodGet, path, nil, result)
}

// Post is like Get, but sends a POST with request as its JSON body. If request is nil, the body is empty.
func (c *Client) Post(ctx context.Context, path string, request, result any) error {
	var body []byte
	if request != nil {
		var err error
		if body, err = json.Marshal(request); err != nil {
			return err
		}
	}
	return c.do(ctx, http.MethodPost, path, body, result)
}

func (c *Client) do(ctx context.Context, method, path string, body []byte, result any) error {
	status, text, err := c.exchange(ctx, method, path, body)
	switch {
	case err != nil:
		return err
	case status != http.StatusOK:
		return &StatusError{status, errorOf(status, text)}
	case result == nil:
		return nil
	}
	return json.Unmarshal(text, result)
}

// exchange sends a request and returns the status and the raw body of the response.
func (c *Client) exchange(ctx context.Context, method, path string, body []byte) (int, []byte, error) {
	r, err := http.NewRequestWithContext(ctx, method, c.base+path, bytes.NewReader(body))
	if err != nil {
		return 0, nil, err
	}
	if body != nil {
		r.Header.Set("Content-Type", "application/json")
	}
	if token := c.token.Reveal(); token != "" {
		r.Header.Set("Authorization", "Bearer "+token)
	}
	response, err := c.http.Do(r)
	if err != nil {
		if u, ok := errors.AsType[*url.Error](err); ok { // unwrapped, because it only repeats the method and URL
			err = u.Err
		}
		return 0, nil, explainFailure(ctx, err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(io.LimitReader(response.Body, maxResponseBytes+1))
	if err == nil && len(text) > maxResponseBytes {
		err = fmt.Errorf("HTTP response is larger than %d bytes", maxResponseBytes)
	}
	return response.StatusCode, text, err
}

// A transportError is the failure to get any response.
type transportError struct{ error }

func (e transportError) Unwrap() error { return e.error }

// explainFailure adds the likely cause to a failed exchange.
func explainFailure(ctx context.Context, err error) error {
	switch {
	case errors.Is(context.Cause(ctx), context.DeadlineExceeded):
		err = fmt.Errorf("no response in time: %w", context.DeadlineExceeded)
	case errors.Is(err, io.EOF), neterr.Reset(err):
		err = fmt.Errorf("the connection was closed without an HTTP response (%w); check that the address is a gregor.http.listener and not a Kafka listener", err)
	}
	return transportError{err}
}

// Unreachable reports whether a request failed because the node is down or silent, and not because of the client's
// settings or permissions.
func Unreachable(err error) bool {
	op, _ := errors.AsType[*net.OpError](err)
	rejected := op != nil && op.Op == "remote error" || errors.Is(err, fs.ErrPermission) || errors.Is(err, http.ErrSchemeMismatch) ||
		errors.As(err, new(*tls.CertificateVerificationError)) || errors.As(err, new(*SocketPathError))
	return errors.As(err, new(transportError)) && !rejected
}

// Unanswered reports whether a request got no response, or was rejected for lack of authentication or permission.
func Unanswered(err error) bool {
	s, _ := errors.AsType[*StatusError](err)
	return errors.As(err, new(transportError)) || s != nil && (s.Status == http.StatusUnauthorized || s.Status == http.StatusForbidden)
}

// CheckAddress returns an error unless NewHTTPClient understands the address.
func CheckAddress(address string) error {
	hostPort := strings.TrimSuffix(strings.TrimPrefix(strings.TrimPrefix(address, "http://"), "https://"), "/")
	u, err := url.Parse("http://" + escapeZone(hostPort))
	if err != nil || u.Host == "" || u.User != nil || u.RawQuery != "" || strings.HasPrefix(u.Path, "//") {
		return fmt.Errorf("%q: want host:port, http://host:port or https://host:port", address)
	}
	return nil
}

// errorOf extracts the error from the body of a failed response.
func errorOf(status int, text []byte) error {
	var e errorResponse
	if json.Unmarshal(text, &e) == nil && e.Error != "" {
		return errors.New(e.Error)
	}
	return fmt.Errorf("broker returned HTTP status %d: %s", status, bytes.TrimSpace(text[:min(len(text), 200)]))
}

func dialSocket(ctx context.Context, dir string) (net.Conn, error) {
	path, err := socketPath(dir)
	if err != nil {
		return nil, err
	}
	var d net.Dialer
	c, err := d.DialContext(ctx, "unix", path)
	if err == nil {
		return c, nil
	}
	return nil, explainSocket(dir, path, err)
}

// explainSocket turns a failure to connect to the Unix socket into an error that names the likely cause.
func explainSocket(dir, path string, err error) error {
	if !exists(path) {
		err = fs.ErrNotExist // Windows reports a missing socket as a refused connection or a network failure
	}
	switch {
	case errors.Is(err, fs.ErrNotExist) && !exists(dir):
		return fmt.Errorf("%w in %s: directory does not exist", ErrNoBroker, dir)
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("%w in %s: %s not found; a broker creates it in the first of its log.dirs", ErrNoBroker, dir, SocketName)
	case neterr.Refused(err):
		return fmt.Errorf("%w in %s: %s is stale, left by a broker that crashed or was killed", ErrNoBroker, dir, SocketName)
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("%s: %w: run this command as the user that runs the broker", path, fs.ErrPermission)
	}
	return err
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return !errors.Is(err, fs.ErrNotExist)
}

func dialTCP(ctx context.Context, network, address string) (net.Conn, error) {
	var d net.Dialer
	c, err := d.DialContext(ctx, network, address)
	if neterr.Refused(err) {
		return nil, fmt.Errorf("%w with gregor.http.listener at %s: connection refused", ErrNoBroker, address)
	}
	return c, err
}
