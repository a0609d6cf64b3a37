package decode

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
)

const (
	registryResponseMax  = 2 << 20
	registryRedirectsMax = 3
)

// A registryClient reads from the REST API of a Confluent-compatible schema registry.
//
// The credentials are removed from the URL at the start and are sent only in a header, so that no error can contain
// them. For the same reason, errors never quote the configured URL, a redirect or the body of an error response.
type registryClient struct {
	base      *url.URL
	user      *url.Userinfo // nil without authentication
	transport http.RoundTripper
}

func newRegistryClient(address string) (*registryClient, error) {
	base, err := url.Parse(strings.TrimSpace(address))
	// An unescaped "/", "?" or "#" in a password ends the host early, and leaves the "@" in a later part.
	if err != nil || base.Scheme != "http" && base.Scheme != "https" || base.Hostname() == "" ||
		base.RawQuery != "" || base.Fragment != "" || strings.Contains(base.Path, "@") {
		return nil, errors.New("the schema registry URL must have the form http[s]://[USER:PASSWORD@]HOST[:PORT][/PATH]; " +
			"percent-encode special characters in the password, such as %2F for /")
	}
	// Lookups are rare, and an idle connection would keep goroutines that a Catalog has no method to stop.
	transport := &http.Transport{Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true, MaxResponseHeaderBytes: 64 << 10}
	c := &registryClient{base: base, user: base.User, transport: transport}
	base.User = nil
	return c, nil
}

// A registryDocument is the registry's response for a schema ID or for a version of a subject.
type registryDocument struct {
	Schema     string              `json:"schema"`
	SchemaType string              `json:"schemaType"` // empty means AVRO
	References []registryReference `json:"references"`
}

type registryReference struct {
	Name    string `json:"name"` // an Avro type name or a Protobuf import path
	Subject string `json:"subject"`
	Version int    `json:"version"`
}

// get requests a path, which is already escaped and may have a query.
func (c *registryClient) get(ctx context.Context, path string) (*registryDocument, error) {
	response, err := c.follow(ctx, strings.TrimRight(c.base.String(), "/")+path)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	status := fmt.Sprintf("HTTP %d %s", response.StatusCode, http.StatusText(response.StatusCode))
	switch response.StatusCode {
	case http.StatusOK:
	case http.StatusUnauthorized:
		return nil, unavailableError{fmt.Errorf("%s; check the user and password in the registry URL", status)}
	case http.StatusTooManyRequests, http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		return nil, unavailableError{errors.New(status)}
	default:
		return nil, errors.New(status)
	}
	body, err := io.ReadAll(io.LimitReader(response.Body, registryResponseMax+1))
	if err != nil {
		return nil, c.unavailable(ctx, err)
	}
	if len(body) > registryResponseMax {
		return nil, fmt.Errorf("the response is larger than %d bytes", registryResponseMax)
	}
	var document registryDocument
	if json.Unmarshal(body, &document) != nil || document.Schema == "" {
		return nil, errors.New("the response is not a schema; check the registry URL")
	}
	return &document, nil
}

// follow sends a GET request, and follows redirects that keep the scheme, the host and the port.
func (c *registryClient) follow(ctx context.Context, address string) (*http.Response, error) {
	for range 1 + registryRedirectsMax {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
		if err != nil {
			return nil, errors.New("invalid request URL")
		}
		request.Header.Set("Accept", "application/vnd.schemaregistry.v1+json, application/json")
		if c.user != nil {
			password, _ := c.user.Password()
			request.SetBasicAuth(c.user.Username(), password)
		}
		response, err := c.transport.RoundTrip(request)
		if err != nil {
			return nil, c.unavailable(ctx, err)
		}
		if response.StatusCode/100 != 3 {
			return response, nil
		}
		response.Body.Close()
		target, err := response.Location()
		if err != nil || target.Scheme != c.base.Scheme || !strings.EqualFold(target.Host, c.base.Host) {
			return nil, errors.New("the registry redirects to another server; use that server in the registry URL")
		}
		address = target.String()
	}
	return nil, fmt.Errorf("the registry redirects more than %d times", registryRedirectsMax)
}

// unavailable describes a network error.
func (c *registryClient) unavailable(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return unavailableError{fmt.Errorf("%s did not respond in time", c.base.Host)}
	}
	return unavailableError{fmt.Errorf("request to %s failed: %w", c.base.Host, err)}
}
