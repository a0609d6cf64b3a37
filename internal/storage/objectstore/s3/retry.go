package s3

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"
	"unicode"

	"github.com/minio/minio-go/v7"

	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
)

// The limits of retries, which retrier.exhausted applies.
const (
	maxAttempts  = 7
	retryTime    = 45 * time.Second
	outageTime   = 10 * time.Minute
	firstBackoff = 100 * time.Millisecond
	maxBackoff   = 5 * time.Second
)

// A Setting is a part of the configuration that an Error blames.
type Setting int

const (
	NoSetting Setting = iota // the failure may pass by itself
	Bucket
	Credentials
	Region
	Endpoint
	StorageClass
)

// An Error is a failed operation. Its text holds no secret.
type Error struct {
	Setting Setting // what is probably wrong
	Key     string  // the configuration key or the variable of Setting; "" for Bucket
	Code    string  // S3's error code, if the store has responded

	text      string
	cause     error // what callers may test for, or nil
	transient bool
}

func (e *Error) Error() string { return e.text }
func (e *Error) Unwrap() error { return e.cause }

// Is matches objectstore.ErrUnavailable if the failure may pass by itself.
func (e *Error) Is(target error) bool { return e.transient && target == objectstore.ErrUnavailable }

// A permanentError is a failure on gregor's side that no retry can fix.
type permanentError struct{ error }

type noRetries struct{}

// WithoutRetries returns a context in which operations give up at the first transient failure.
func WithoutRetries(ctx context.Context) context.Context {
	return context.WithValue(ctx, noRetries{}, true)
}

// withLimit is context.WithTimeout, for which 0 means no limit.
func withLimit(ctx context.Context, limit time.Duration) (context.Context, context.CancelFunc) {
	if limit == 0 {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, limit)
}

// do calls attempt until it succeeds, fails permanently or has used up its retries. It returns an *Error or nil.
func (s *Store) do(ctx context.Context, op, key string, attempt func(context.Context, *client) error) error {
	ctx, cancel := withLimit(ctx, s.config.CallTimeout)
	defer cancel()
	for r := s.newRetrier(op, key); ; {
		c := s.client.Load()
		one, cancel := withLimit(ctx, s.config.AttemptTimeout)
		err := attempt(one, c)
		cancel()
		if err == nil {
			s.succeeded()
			return nil
		}
		if err = r.next(ctx, c, err); err != nil {
			return err
		}
	}
}

// succeeded records that the store works.
func (s *Store) succeeded() {
	s.found.Store(true)
	s.givenUp.Store(false)
}

// A retrier decides about the retries of one operation.
type retrier struct {
	store    *Store
	op       string
	what     string
	backoff  backoff.Backoff
	began    time.Time
	attempts int
	moves    int           // to another region
	first    time.Duration // how long the first attempt took
	waiting  bool          // Env.Waiting has been called
	renewed  bool          // the credentials have been read again
	last     *Error        // the previous failure
}

func (s *Store) newRetrier(op, key string) retrier {
	return retrier{store: s, op: op, what: op + " s3://" + s.config.Bucket + "/" + key, backoff: backoff.Exponential(firstBackoff, maxBackoff), began: time.Now()}
}

// next handles a failed attempt with client c. It returns nil when it is time for the next attempt.
func (r *retrier) next(ctx context.Context, c *client, err error) error {
	s := r.store
	if ctx.Err() != nil {
		return r.cancelled(ctx)
	}
	r.attempts++
	r.last = s.describe(r.what, err)
	if r.attempts == 1 {
		r.first = time.Since(r.began)
	}
	response := minio.ToErrorResponse(err)
	if r.last.transient && (response.StatusCode >= 500 || response.StatusCode == http.StatusTooManyRequests) {
		s.found.Store(true)
	}
	switch region := response.Region; {
	case s.config.Region == "" && region != "" && region != c.region && r.moves < maxAttempts-1:
		r.moves++
		moved, err := s.newClient(region, s.transport)
		if err != nil {
			return r.last
		}
		s.client.CompareAndSwap(c, moved)
		return nil
	case !r.renewed && r.last.Code != "" && (r.last.Setting == Credentials || isExpired(r.last.Code)) && s.provider.renewable():
		r.renewed = true
		s.credentials.Expire()
		return nil
	case !r.last.transient || ctx.Value(noRetries{}) != nil || r.exhausted():
		return r.last
	}
	delay := r.backoff.Next()
	jitter := time.Duration(uint64(time.Now().UnixNano()) * 0x9e3779b97f4a7c15 >> 1 % uint64(delay/2))
	if backoff.Sleep(ctx, delay-jitter) != nil {
		return r.cancelled(ctx)
	}
	return nil
}

// exhausted reports whether to give up after a transient failure. A broker gives up soon, because it reports the error,
// and its tasks and consumers try again. A command waits, unless its endpoint may be wrong or it has waited in vain before.
func (r *retrier) exhausted() bool {
	s, elapsed := r.store, time.Since(r.began)
	switch {
	case r.attempts < maxAttempts && elapsed <= retryTime:
		return false
	case r.op == opComplete && elapsed < r.first+min(5*r.first, completionTimeout):
		return false // the store may still be joining the parts, for example after the timeout of a gateway
	case !s.env.Patient || !s.found.Load() || s.givenUp.Load():
		return true
	case elapsed > outageTime:
		s.givenUp.Store(true)
		return true
	}
	if !r.waiting && s.env.Waiting != nil {
		r.waiting = true
		s.env.Waiting(r.last)
	}
	return false
}

// cancelled returns the error of an operation whose context has ended, with the previous failure if there was one.
func (r *retrier) cancelled(ctx context.Context) error {
	if r.last != nil {
		return &Error{Code: r.last.Code, text: fmt.Sprintf("%v; then: %v", r.last, ctx.Err()), cause: ctx.Err()}
	}
	return &Error{text: fmt.Sprintf("%s: %v", r.what, ctx.Err()), cause: ctx.Err()}
}

func isExpired(code string) bool { return code == "ExpiredToken" || code == "TokenRefreshRequired" }

// describe classifies the failure of one attempt.
func (s *Store) describe(what string, err error) *Error {
	e := &Error{transient: true}
	if u, ok := errors.AsType[*url.Error](err); ok {
		err = u.Err // the URL only repeats the key
	}
	detail := err.Error()
	if response, ok := errors.AsType[minio.ErrorResponse](err); ok {
		e.classify(response, s.client.Load().region)
		detail = e.Code + ": " + detail
		if e.Setting == Region && response.Region != "" {
			detail += " (the bucket is in " + response.Region + ")"
		}
	} else if permanent, ok := errors.AsType[permanentError](err); ok {
		e.transient, e.cause = false, permanent.error
	} else if missing, ok := errors.AsType[*credentialsError](err); ok {
		if e.transient = missing.transient; !e.transient {
			e.Setting = Credentials
		}
	} else if isWrongServer(err) {
		e.transient, e.Setting = false, Endpoint
	}
	keys := s.config.Keys
	e.Key = [...]string{Credentials: s.provider.origin(), Region: keys.Region, Endpoint: keys.Endpoint, StorageClass: keys.StorageClass}[e.Setting]
	e.text = what + ": " + printable(s.provider.redact(detail))
	return e
}

func (e *Error) classify(r minio.ErrorResponse, region string) {
	e.Code, e.transient = r.Code, false
	switch r.Code {
	case minio.NoSuchBucket, minio.InvalidBucketName:
		e.Setting = Bucket
	case "AuthorizationHeaderMalformed", "PermanentRedirect", "InvalidRegion", "IllegalLocationConstraintException":
		e.Setting = Region
	case "InvalidStorageClass":
		e.Setting = StorageClass
	case "InvalidObjectState":
		e.cause = objectstore.ErrArchived
	case "InvalidToken":
		e.Setting = Credentials
	case "ExpiredToken", "TokenRefreshRequired", "RequestTimeTooSkewed": // not a matter of the configuration
	case "SlowDown", "InternalError", "ServiceUnavailable", "RequestTimeout", "OperationAborted", "BadDigest", "IncompleteBody":
		e.transient = true
	default:
		switch status := r.StatusCode; {
		case r.Region != "" && r.Region != region:
			e.Setting = Region
		case status == http.StatusUnauthorized, status == http.StatusForbidden:
			e.Setting = Credentials
		case status == http.StatusNotFound && !strings.HasPrefix(r.Code, "NoSuch"): // a gateway's own error document
			e.transient = true
		case status/100 == 3, status == http.StatusMethodNotAllowed, status == http.StatusNotImplemented:
			e.Setting = Endpoint
		default: // a status below 300 is that of an error inside a successful response
			e.transient = status < 300 || status >= 500 || status == http.StatusTooManyRequests || status == http.StatusRequestTimeout
		}
	}
}

// isWrongServer reports whether TLS has failed for a reason other than an expired certificate.
func isWrongServer(err error) bool {
	if invalid, ok := errors.AsType[x509.CertificateInvalidError](err); ok && invalid.Reason == x509.Expired {
		return false
	}
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	return untrusted || errors.Is(err, http.ErrSchemeMismatch)
}

// printable makes a server's text fit one line of a log or a terminal.
func printable(text string) string {
	const limit = 400
	text = strings.Join(strings.FieldsFunc(text, func(c rune) bool { return c == ' ' || !unicode.IsPrint(c) }), " ")
	if len(text) > limit {
		return strings.ToValidUTF8(text[:limit], "") + "..."
	}
	return text
}
