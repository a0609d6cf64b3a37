// Package security says who asks. Below it are how that is found out (tlsconf, sasl) and what they may do (acl).
package security

import (
	"net/netip"
	"strings"
)

// A Principal is Type:name, as ACLs and super.users have it. (Kafka class KafkaPrincipal.)
type Principal string

// Anonymous is whoever has not logged in.
const Anonymous Principal = "User:ANONYMOUS"

// User returns the principal of a user.
func User(name string) Principal { return Principal("User:" + name) }

// Split returns type and name; the name may have further colons.
func (p Principal) Split() (kind, name string) {
	kind, name, _ = strings.Cut(string(p), ":")
	return kind, name
}

// A Protocol is how a listener is secured. The numbers are those of Kafka's records.
type Protocol int16

// The protocols.
const (
	Plaintext Protocol = iota
	SSL
	SASLPlaintext
	SASLSSL
)

// String returns Kafka's name.
func (p Protocol) String() string {
	return [...]string{"PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"}[p]
}

// HasTLS reports whether connections are encrypted.
func (p Protocol) HasTLS() bool { return p == SSL || p == SASLSSL }

// HasSASL reports whether clients log in.
func (p Protocol) HasSASL() bool { return p == SASLPlaintext || p == SASLSSL }

// A Caller is who has sent a request. Of one that was sent on to the controller it is the client, with the protocol of the controller's listener.
type Caller struct {
	Principal Principal
	Addr      netip.Addr // IPv4 is not mapped
	Protocol  Protocol
	ByToken   bool // it has logged in with a delegation token of the principal
}
