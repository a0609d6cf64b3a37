// Package security defines principals, security protocols and secrets. The packages in internal/security implement TLS, SASL
// authentication and ACL authorization.
package security

import (
	"net/netip"
	"strings"
)

// A Principal has the form Type:name, as in ACLs and super.users. (Kafka class KafkaPrincipal.)
type Principal string

// Anonymous is the principal of an unauthenticated client.
const Anonymous Principal = "User:ANONYMOUS"

// User returns the principal of a user.
func User(name string) Principal { return Principal("User:" + name) }

// Split returns the type and the name. The name may contain colons.
func (p Principal) Split() (kind, name string) {
	kind, name, _ = strings.Cut(string(p), ":")
	return kind, name
}

// A Caller identifies the sender of a request. For a request that was forwarded to the controller, it is the original
// client.
type Caller struct {
	Principal Principal
	Addr      netip.Addr // never an IPv4-mapped IPv6 address
	ByToken   bool       // authenticated with a delegation token that Principal owns
}
