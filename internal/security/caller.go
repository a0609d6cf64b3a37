// Package security says who asks. Below it, acl says what they may do.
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

// A Caller is who has sent a request. Of one that was sent on to the controller it is the client.
type Caller struct {
	Principal Principal
	Addr      netip.Addr // IPv4 is not mapped
	ByToken   bool       // it has logged in with a delegation token of the principal
}
