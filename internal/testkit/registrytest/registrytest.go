// Package registrytest sends requests to a schema registry in tests, and checks the responses. It uses none of the registry's code.
package registrytest

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// Members of a request body that select a format other than Avro.
const (
	Protobuf = `"schemaType":"PROTOBUF"`
	JSON     = `"schemaType":"JSON"`
)

// Schema returns a JSON object with the text of a schema and further members.
func Schema(text string, members ...string) string {
	quoted, _ := json.Marshal(text) // a string cannot fail
	return "{" + strings.Join(append([]string{`"schema":` + string(quoted)}, members...), ",") + "}"
}

// Numbered returns a Schema in canonical form that differs for each n.
func Numbered(n int, members ...string) string {
	return Schema(fmt.Sprintf(`{"type":"fixed","name":"F","size":%d}`, n), members...)
}

// A Client talks to one registry. Its methods take a request line such as "GET /subjects", and a body that may be empty.
type Client struct {
	TB        testing.TB
	URL       string
	Transport http.RoundTripper
	Header    http.Header
}

// New returns a client that opens a connection for each request.
func New(tb testing.TB, url string, dial func(ctx context.Context, network, address string) (net.Conn, error)) Client {
	return Client{tb, url, &http.Transport{DialContext: dial, DisableKeepAlives: true}, http.Header{"Content-Type": {"application/vnd.schemaregistry.v1+json"}}}
}

// With returns a client that also sends a header.
func (c Client) With(name, value string) Client {
	c.Header = c.Header.Clone()
	c.Header.Set(name, value)
	return c
}

// A Response is the result of a request.
type Response struct {
	Status int
	Header http.Header
	Body   string
}

// ID returns the member "id" of the body, or 0.
func (r Response) ID() int {
	var body struct{ ID int }
	_ = json.Unmarshal([]byte(r.Body), &body) // another body has no ID
	return body.ID
}

// Try sends a request. It never fails the test, so any goroutine may call it.
func (c Client) Try(request, body string) (Response, error) {
	method, target, _ := strings.Cut(request, " ")
	req, err := http.NewRequestWithContext(c.TB.Context(), method, c.URL+target, strings.NewReader(body))
	if err != nil {
		return Response{}, err
	}
	req.Header = c.Header
	resp, err := c.Transport.RoundTrip(req)
	if err != nil {
		return Response{}, err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	return Response{resp.StatusCode, resp.Header, string(text)}, err
}

// Do is Try, but ends the test if there is no response.
func (c Client) Do(request, body string) Response {
	c.TB.Helper()
	resp, err := c.Try(request, body)
	if err != nil {
		c.TB.Fatalf("%s%.200s: %v", c.URL, request, err)
	}
	return resp
}

// Must is Do, but also ends the test unless the request succeeds.
func (c Client) Must(request, body string) Response {
	c.TB.Helper()
	resp := c.Do(request, body)
	if resp.Status/100 != 2 {
		c.TB.Fatalf("%.200s on %s: got %d %.500s", request, c.URL, resp.Status, resp.Body)
	}
	return resp
}

// Register registers a schema and returns its ID.
func (c Client) Register(subject, body string) int {
	c.TB.Helper()
	return c.Must("POST /subjects/"+subject+"/versions", body).ID()
}

// WantID registers a schema and checks its ID.
func (c Client) WantID(subject, body string, id int) {
	c.TB.Helper()
	c.Want("POST /subjects/"+subject+"/versions", body, fmt.Sprintf(`{"id":%d}`, id))
}

// Want checks that a request succeeds with the given JSON. The response's objects may have further members, and a member that is
// null in want must be missing.
func (c Client) Want(request, body, want string) {
	c.TB.Helper()
	var got, wanted any
	if err := json.Unmarshal([]byte(want), &wanted); err != nil {
		c.TB.Fatalf("the expected response %s is not JSON: %v", want, err)
	}
	resp := c.Do(request, body)
	if resp.Status != http.StatusOK || json.Unmarshal([]byte(resp.Body), &got) != nil || !includes(got, wanted) {
		c.TB.Errorf("%.200s on %s: got %d %.1000s, want %.1000s", request, c.URL, resp.Status, resp.Body, want)
	}
}

func includes(got, want any) bool {
	switch want := want.(type) {
	case map[string]any:
		object, ok := got.(map[string]any)
		for name, member := range want {
			ok = ok && includes(object[name], member)
		}
		return ok
	case []any:
		array, ok := got.([]any)
		return ok && slices.EqualFunc(array, want, includes)
	}
	return got == want
}

// WantError checks that a request fails with an error code, the matching status, and a message that contains the texts. The response
// must have no other member, because old Java clients fail on one.
func (c Client) WantError(request, body string, code int, texts ...string) {
	c.TB.Helper()
	resp := c.Do(request, body)
	var got map[string]any
	_ = json.Unmarshal([]byte(resp.Body), &got) // the members are checked below
	message, _ := got["message"].(string)
	if strconv.Itoa(resp.Status) != strconv.Itoa(code)[:3] || got["error_code"] != float64(code) ||
		!slices.Equal(slices.Sorted(maps.Keys(got)), []string{"error_code", "message"}) ||
		slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(message, text) }) {
		c.TB.Errorf("%.200s on %s: got %d %.1000s, want the error %d with %q", request, c.URL, resp.Status, resp.Body, code, texts)
	}
}
