package schemas

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/security/tlsconf"
	"github.com/gregor-kafka/gregor/internal/support/textfile"
)

const (
	redirectsMax = 3
	mediaType    = "application/vnd.schemaregistry.v1+json"
)

// A Remote is a registry that is reached by HTTP.
type Remote struct {
	// URL may contain user:password.
	URL string

	// ConfigFile is an optional properties file with basic.auth.user.info, bearer.auth.token and ssl.* keys. Keys may
	// have the prefix "schema.registry.", as in the file of a Kafka client.
	ConfigFile string

	// KeepAlive reuses connections. Idle ones have goroutines, which only a short-lived program should leave behind.
	KeepAlive bool
}

// An httpTransport has the credentials apart from the URL, and sends them only in a header, so that no error can contain
// them. For the same reason, errors never quote the configured URL or a redirect.
type httpTransport struct {
	base      *url.URL
	user      *url.Userinfo // may be nil
	token     string
	transport *http.Transport
}

// Open returns a Client for the registry. It sends no request.
func (r Remote) Open() (*Client, error) {
	base, err := url.Parse(strings.TrimSpace(r.URL))
	// An unescaped "/", "?" or "#" in a password ends the host early, and leaves the "@" in a later part.
	if err != nil || base.Scheme != "http" && base.Scheme != "https" || base.Hostname() == "" ||
		base.RawQuery != "" || base.Fragment != "" || strings.Contains(base.Path, "@") {
		return nil, errors.New("the schema registry URL must have the form http[s]://[USER:PASSWORD@]HOST[:PORT][/PATH]; " +
			"percent-encode special characters in the password, such as %2F for /")
	}
	t := &httpTransport{base: base, user: base.User}
	t.transport = &http.Transport{Proxy: http.ProxyFromEnvironment, DisableKeepAlives: !r.KeepAlive, MaxResponseHeaderBytes: 64 << 10}
	base.User = nil
	if r.ConfigFile != "" {
		if err := t.configure(r.ConfigFile); err != nil {
			return nil, fmt.Errorf("the configuration file of the schema registry: %w", err)
		}
	}
	return New(t.send), nil
}

// configure applies the properties of Confluent's clients.
func (t *httpTransport) configure(path string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	c, err := config.ParseRegistryClient(file, path)
	if err != nil {
		return err
	}
	if info, ok := c.Get("basic.auth.user.info"); ok {
		user, password, ok := strings.Cut(strings.TrimSpace(info), ":")
		if !ok {
			return fmt.Errorf("basic.auth.user.info in %s: want USER:PASSWORD", path)
		}
		t.user = url.UserPassword(user, password)
	}
	token, _ := c.Get("bearer.auth.token")
	if t.token = strings.TrimSpace(token); t.token != "" && t.user != nil {
		return fmt.Errorf("%s has bearer.auth.token, so a user and password must not be given too", path)
	}
	if t.base.Scheme != "https" {
		return nil
	}
	stores, err := tlsconf.Load(tlsconf.Options{Config: c, ReadFile: textfile.ReadFileBytes, ClientOnly: true})
	if err != nil {
		return err
	}
	t.transport.TLSClientConfig = stores.Client(t.base.Hostname())
	return nil
}

func (t *httpTransport) send(ctx context.Context, r Request) (Response, error) {
	response, err := t.follow(ctx, r)
	if err != nil {
		return Response{}, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, int64(r.Limit)+1))
	if err != nil {
		return Response{}, t.unavailable(ctx, err)
	}
	if len(body) > r.Limit {
		return Response{}, fmt.Errorf("the response is larger than %d bytes", r.Limit)
	}
	if response.StatusCode/100 != 2 && t.quotesSecret(body) {
		body = nil
	}
	return Response{response.StatusCode, body, response.Header.Get("Gregor-Stale") != ""}, nil
}

func (t *httpTransport) quotesSecret(body []byte) bool {
	password, _ := t.user.Password()
	return password != "" && bytes.Contains(body, []byte(password)) || t.token != "" && bytes.Contains(body, []byte(t.token))
}

// follow sends a request, and follows redirects that keep the scheme, the host and the port.
func (t *httpTransport) follow(ctx context.Context, r Request) (*http.Response, error) {
	address := strings.TrimRight(t.base.String(), "/") + r.Target
	for range 1 + redirectsMax {
		request, err := http.NewRequestWithContext(ctx, r.Method, address, bytes.NewReader(r.Body))
		if err != nil {
			return nil, errors.New("invalid request URL")
		}
		t.setHeaders(request)
		response, err := t.transport.RoundTrip(request)
		if err != nil {
			return nil, t.unavailable(ctx, err)
		}
		if response.StatusCode/100 != 3 {
			return response, nil
		}
		response.Body.Close()
		target, err := response.Location()
		if err != nil || target.Scheme != t.base.Scheme || !strings.EqualFold(target.Host, t.base.Host) {
			return nil, errors.New("the registry redirects to another server; use that server in the registry URL")
		}
		if r.Method != http.MethodGet { // a path without "/versions/1", say, would delete the whole subject
			return nil, fmt.Errorf("the registry redirects a %s request; use its final address in the registry URL", r.Method)
		}
		address = target.String()
	}
	return nil, fmt.Errorf("the registry redirects more than %d times", redirectsMax)
}

func (t *httpTransport) setHeaders(request *http.Request) {
	request.Header.Set("Accept", mediaType+", application/json")
	if request.ContentLength > 0 {
		request.Header.Set("Content-Type", mediaType)
	}
	if t.user != nil {
		password, _ := t.user.Password()
		request.SetBasicAuth(t.user.Username(), password)
	} else if t.token != "" {
		request.Header.Set("Authorization", "Bearer "+t.token)
	}
}

// unavailable describes a network error.
func (t *httpTransport) unavailable(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return UnavailableError{fmt.Errorf("%s did not respond in time", t.base.Host)}
	}
	return UnavailableError{fmt.Errorf("request to %s failed: %w", t.base.Host, err)}
}
