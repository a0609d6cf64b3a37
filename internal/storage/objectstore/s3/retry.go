package s3

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strings"

	"github.com/minio/minio-go/v7"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/httpstore"
)

// An operation is the state of one request with its retries.
type operation struct {
	httpstore.Operation
	store   *Store
	used    *client // by the latest attempt
	moves   int     // to another region
	renewed bool    // the credentials have been read again
}

func (s *Store) begin(verb, key string) *operation {
	o := &operation{store: s}
	o.What, o.Completion, o.Fix = verb+" s3://"+s.config.Bucket+"/"+key, verb == opComplete, o.fix
	return o
}

// client returns the client for the next attempt.
func (o *operation) client() *client {
	o.used = o.store.client.Load()
	return o.used
}

// do calls attempt until it succeeds, fails permanently or has used up its retries. It returns an *httpstore.Error or nil.
func (s *Store) do(ctx context.Context, verb, key string, attempt func(context.Context, *client) error) error {
	o := s.begin(verb, key)
	return s.caller.Do(ctx, o.Operation, func(ctx context.Context) error { return attempt(ctx, o.client()) })
}

// fix moves to the region that a response names, or obtains new credentials.
func (o *operation) fix(err error, e *httpstore.Error) bool {
	s := o.store
	switch region := minio.ToErrorResponse(err).Region; {
	case errors.Is(e, objectstore.ErrNotFound):
	case s.config.Region == "" && region != "" && region != o.used.region && o.moves < httpstore.MaxAttempts-1:
		o.moves++
		moved, err := s.newClient(region, s.transport)
		if err == nil {
			s.client.CompareAndSwap(o.used, moved)
		}
		return err == nil
	case !s.provider.renewable():
	case !o.renewed && e.Code != "" && (e.Setting == httpstore.Credentials || isExpired(e.Code)):
		o.renewed = true
		s.credentials.Expire()
		return true
	case isExpired(e.Code): // the source may have new credentials after the backoff
		s.credentials.Expire()
	}
	return false
}

func isExpired(code string) bool {
	return code == "ExpiredToken" || code == "ExpiredTokenException" || code == "TokenRefreshRequired"
}

// isTransient reports whether a response asks for a retry. That includes all codes and statuses that minio-go would retry,
// whose lists are not exported. Either is enough, because stores send a code such as Throttling with status 400 or 403.
func isTransient(r minio.ErrorResponse) bool {
	const clientClosedRequest = 499 // from nginx
	switch r.Code {
	case "SlowDown", "SlowDownRead", "SlowDownWrite", "Throttling", "ThrottlingException", "RequestLimitExceeded", "RequestThrottled",
		"KMS.ThrottlingException", "InternalError", "ServiceUnavailable", "RequestError", "RequestTimeout", "OperationAborted",
		"BadDigest", "IncompleteBody", "ExpiredToken", "ExpiredTokenException":
		return true
	}
	switch r.StatusCode {
	case http.StatusRequestTimeout, http.StatusTooManyRequests, clientClosedRequest:
		return true
	}
	return r.StatusCode >= 500 && r.StatusCode != http.StatusNotImplemented
}

// describe classifies the failure of one attempt.
func (s *Store) describe(what string, err error) *httpstore.Error {
	if u, ok := errors.AsType[*url.Error](err); ok {
		err = u.Err // the URL only repeats the key
	}
	e, detail := httpstore.Classify(err), err.Error()
	if response, ok := errors.AsType[minio.ErrorResponse](err); ok {
		e = classify(response, s.client.Load().region)
		detail = e.Code + ": " + detail
		if _, missing := errors.AsType[missingObject](err); missing {
			e.Setting, e.Cause = httpstore.NoSetting, objectstore.ErrNotFound
		}
		if s.config.Encryption != "" && rejectsEncryption(e.Code) {
			e.Setting = httpstore.Encryption
		}
		if e.Setting == httpstore.Region && response.Region != "" {
			detail += " (the bucket is in " + response.Region + ")"
		}
	} else if missing, ok := errors.AsType[*credentialsError](err); ok && !missing.transient {
		e = &httpstore.Error{Setting: httpstore.Credentials}
	}
	keys := s.config.Keys
	e.Key = map[httpstore.Setting]string{
		httpstore.Credentials: s.provider.origin(), httpstore.Region: keys.Region, httpstore.Endpoint: keys.Endpoint,
		httpstore.StorageClass: keys.StorageClass, httpstore.Encryption: config.TierKey,
	}[e.Setting]
	e.Text = what + ": " + httpstore.Printable(s.provider.redact(detail))
	return e
}

// classify returns the Error, without a text, of a response to a client that signs for a region.
func classify(r minio.ErrorResponse, region string) *httpstore.Error {
	e := &httpstore.Error{Code: r.Code, Status: r.StatusCode, Transient: isTransient(r)}
	if e.Transient {
		return e
	}
	switch r.Code {
	case minio.NoSuchBucket, minio.InvalidBucketName:
		e.Setting = httpstore.Bucket
	case "AuthorizationHeaderMalformed", "PermanentRedirect", "InvalidRegion", "IllegalLocationConstraintException":
		e.Setting = httpstore.Region
	case "InvalidStorageClass":
		e.Setting = httpstore.StorageClass
	case "InvalidObjectState":
		e.Cause = objectstore.ErrArchived
	case "RetentionPolicyNotMet", "ObjectLockedByBucketPolicy": // of Google Cloud Storage, and of Cloudflare R2
		e.Cause = objectstore.ErrImmutable
	case minio.AccessDenied:
		e.Setting, e.Cause = httpstore.Credentials, objectstore.ErrDenied
		if r.Region != "" && r.Region != region {
			e.Setting = httpstore.Region
		}
	case "InvalidToken":
		e.Setting = httpstore.Credentials
	case "TokenRefreshRequired", "RequestTimeTooSkewed": // not a matter of the configuration
	default:
		switch status := r.StatusCode; {
		case r.Region != "" && r.Region != region:
			e.Setting = httpstore.Region
		case status == http.StatusUnauthorized, status == http.StatusForbidden:
			e.Setting = httpstore.Credentials
		case status == http.StatusNotFound && !strings.HasPrefix(r.Code, "NoSuch"): // a gateway's own error document
			e.Transient = true
		case status/100 == 3, status == http.StatusMethodNotAllowed, status == http.StatusNotImplemented:
			e.Setting = httpstore.Endpoint
		case status < 300: // an error inside a successful response
			e.Transient = true
		}
	}
	return e
}
