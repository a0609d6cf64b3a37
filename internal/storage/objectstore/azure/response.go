package azure

import (
	"cmp"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/httpstore"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

const errorDocumentSizeMax = 64 << 10

// A rejection is an error response of Azure.
type rejection struct {
	status int

	Code                      string
	Message                   string
	AuthenticationErrorDetail string
}

// Error returns the first line of each text. The others have the request's ID, the time, and the string that was signed.
func (r *rejection) Error() string {
	message, _, _ := strings.Cut(r.Message, "\n")
	detail, _, _ := strings.Cut(r.AuthenticationErrorDetail, "\n")
	return r.Code + ": " + cmp.Or(message, http.StatusText(r.status)) + " " + detail
}

// A verifyingTransport returns only Azure's successful responses, and turns its others into a *rejection. A response that
// is not Azure's becomes an error that is retried like a broken connection. It comes from a gateway that cannot reach the
// store, and the SDK would derive a result from its status alone.
type verifyingTransport struct{ next http.RoundTripper }

// Do implements policy.Transporter. It follows no redirect, which would pass the credentials on.
func (t verifyingTransport) Do(request *http.Request) (*http.Response, error) {
	request.GetBody = nil // net/http would send the body again without the deadline for progress
	response, err := t.next.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	if response.StatusCode/100 == 2 && response.Header.Get("X-Ms-Request-Id") != "" {
		return response, nil
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, errorDocumentSizeMax))
	if err != nil {
		return nil, err
	}
	rejected := &rejection{status: response.StatusCode}
	xml.Unmarshal(body, rejected) // the header is enough
	if rejected.Code = response.Header.Get("X-Ms-Error-Code"); rejected.Code == "" && response.Header.Get("X-Ms-Request-Id") != "" {
		rejected.Code = fmt.Sprint("HTTP ", response.StatusCode)
	}
	if rejected.Code != "" && response.StatusCode/100 != 2 {
		return nil, rejected
	}
	return nil, fmt.Errorf("unexpected response; check the endpoint, and any gateway or proxy before the store: HTTP %s: %s", response.Status, body)
}

// describe classifies the failure of one attempt.
func (s *Store) describe(what string, err error) *httpstore.Error {
	e := httpstore.Classify(err)
	if rejected, ok := errors.AsType[*rejection](err); ok {
		e = rejected.classify()
	} else if token, ok := errors.AsType[*tokenError](err); ok && token.rejected {
		e = &httpstore.Error{Setting: httpstore.Credentials}
	}
	switch e.Setting {
	case httpstore.Credentials:
		e.Key = s.config.Keys.Credentials
	case httpstore.Endpoint:
		e.Key = s.config.Keys.Endpoint
	}
	e.Text = what + ": " + httpstore.Printable(redact(&s.config, err.Error()))
	return e
}

// classify returns the Error of a rejection, without a text.
func (r *rejection) classify() *httpstore.Error {
	e := &httpstore.Error{Code: r.Code, Status: r.status}
	switch status := r.status; {
	case r.Code == "BlobNotFound" && status == http.StatusNotFound:
		e.Cause = objectstore.ErrNotFound
	case r.Code == "ContainerNotFound", r.Code == "ContainerBeingDeleted", r.Code == "InvalidResourceName":
		e.Setting = httpstore.Bucket
	case r.Code == "BlobArchived", r.Code == "BlobBeingRehydrated":
		e.Cause = objectstore.ErrArchived
	case r.Code == "BlobImmutableDueToPolicy", r.Code == "BlobImmutableDueToLegalHold":
		e.Cause = objectstore.ErrImmutable
	case r.Code == "AuthorizationPermissionMismatch":
		e.Setting, e.Cause = httpstore.Credentials, objectstore.ErrDenied
	case status == http.StatusUnauthorized, status == http.StatusForbidden:
		e.Setting = httpstore.Credentials
	case r.Code == "AccountRequiresHttps", r.Code == "InvalidUri", status/100 == 3, status == http.StatusMethodNotAllowed, status == http.StatusNotImplemented:
		e.Setting = httpstore.Endpoint
	case r.Code == "Md5Mismatch": // the bytes have changed on their way
		e.Transient = true
	default: // ServerBusy has status 503, and OperationTimedOut 500
		e.Transient = status >= 500 || status == http.StatusRequestTimeout || status == http.StatusTooManyRequests
	}
	return e
}

// redact hides the signature of a SAS token in a text, because a server may quote the request's URL. No request has the
// account key.
func redact(c *config.Azure, text string) string {
	parameters, _ := url.ParseQuery(c.SASToken.Reveal())
	if signature := parameters.Get("sig"); signature != "" {
		return strings.NewReplacer(signature, security.Hidden, url.QueryEscape(signature), security.Hidden).Replace(text)
	}
	return text
}
