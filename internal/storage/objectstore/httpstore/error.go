package httpstore

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net/http"
	"strings"
	"unicode"

	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
)

// A Setting is a part of the configuration that an Error blames.
type Setting int

const (
	NoSetting Setting = iota // the failure may pass by itself
	Bucket                   // or container
	Credentials
	Region
	Endpoint
	StorageClass
	Encryption
)

// An Error is a failed operation. Its text holds no secret.
type Error struct {
	Setting Setting // what is probably wrong
	Key     string  // the configuration key or the variable of Setting; "" for Bucket

	// The store's error code and HTTP status, if it has responded.
	Code   string
	Status int

	Text      string
	Cause     error // what callers may test for, or nil
	Transient bool  // the request is worth repeating
}

func (e *Error) Error() string { return e.Text }
func (e *Error) Unwrap() error { return e.Cause }

// Is matches objectstore.ErrUnavailable if the failure may pass by itself.
func (e *Error) Is(target error) bool { return e.Transient && target == objectstore.ErrUnavailable }

// A permanentError is a failure on gregor's side that no retry can fix.
type permanentError struct{ error }

// Classify returns the Error, without a text, of a request that got no response from the store.
func Classify(err error) *Error {
	if permanent, ok := errors.AsType[permanentError](err); ok {
		return &Error{Cause: permanent.error}
	}
	if isWrongServer(err) {
		return &Error{Setting: Endpoint}
	}
	return &Error{Transient: true}
}

// isWrongServer reports whether TLS has failed for a reason other than an expired certificate.
func isWrongServer(err error) bool {
	if invalid, ok := errors.AsType[x509.CertificateInvalidError](err); ok && invalid.Reason == x509.Expired {
		return false
	}
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	return untrusted || errors.Is(err, http.ErrSchemeMismatch)
}

// Printable makes a server's text fit one line of a log or a terminal.
func Printable(text string) string {
	const limit = 400
	text = strings.Join(strings.FieldsFunc(text, func(c rune) bool { return c == ' ' || !unicode.IsPrint(c) }), " ")
	if len(text) > limit {
		return strings.ToValidUTF8(text[:limit], "") + "..."
	}
	return text
}
