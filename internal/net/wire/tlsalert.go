package wire

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
)

// lastBytes has the end of what a client has sent. It has the size of an alert record that is not encrypted.
type lastBytes [7]byte

func (l *lastBytes) add(p []byte) {
	kept := copy(l[:], l[min(len(p), len(l)):])
	copy(l[kept:], p[max(len(p)-len(l), 0):])
}

// alert returns the fatal alert that the bytes are. (RFC 8446, 5.1 and 6.)
func (l lastBytes) alert() (_ tls.AlertError, ok bool) {
	const alertRecord, fatal = 21, 2
	return tls.AlertError(l[6]), l == lastBytes{alertRecord, 3, l[2], 0, 2, fatal, l[6]}
}

// explainHandshake says so if a handshake has failed because the client has rejected the certificate.
//
// With TLS 1.3, OpenSSL sends that alert before it begins to encrypt. crypto/tls then reports only a bad record MAC.
func explainHandshake(err error, last lastBytes) error {
	failure, ok := errors.AsType[*net.OpError](err)
	if !ok {
		return err
	}
	if alert, isPlain := last.alert(); isPlain {
		failure = &net.OpError{Op: "remote error", Err: alert}
	}
	// OpenSSL sends decrypt_error if it trusts another CA with the same name.
	const badCertificate, expired, unknownCertificate, unknownCA, decryptError = 42, 45, 46, 48, 51
	rejections := []tls.AlertError{badCertificate, expired, unknownCertificate, unknownCA, decryptError}
	// crypto/tls does not export the type of the alerts that it receives.
	isReceived := func(a tls.AlertError) bool { return failure.Op == "remote error" && failure.Err.Error() == a.Error() }
	if !slices.ContainsFunc(rejections, isReceived) {
		return failure
	}
	return fmt.Errorf("the client does not trust this listener's certificate; "+
		"check that it has the CA, and the certificate's host names and dates: %w", failure)
}
