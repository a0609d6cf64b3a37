package accessstate

import (
	"slices"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

// NeedsAuthorizer returns why a node without an authorizer would give records more readers, or "" if it would not.
func NeedsAuthorizer(img *metadata.Image, node int32) string {
	switch {
	case hasACLs(img) && !aclsBindNobody(img):
		return "the metadata has ACLs"
	case Inherited(img, node).Has(Authorizer):
		return "the cluster of the backup had one"
	case Of(img.Broker(node)).Has(Authorizer):
		return "this node had one at its last startup"
	case allOthersHave(img, node, Authorizer) && allOthersHave(img, node, Login):
		// Brokers that still accept User:ANONYMOUS may be in the first rolling restart that secures the cluster.
		return "all other brokers have one"
	}
	return ""
}

// NeedsLogin returns why a broker that accepts User:ANONYMOUS would give records more readers, or "" if it would not.
func NeedsLogin(img *metadata.Image, node int32) string {
	switch {
	case Of(img.Broker(node)).Has(Login):
		return "every listener of this node needed a login at its last startup"
	case allOthersHave(img, node, Login):
		return "every listener of the other brokers needs a login"
	}
	return ""
}

// allOthersHave reports whether the node would be the only broker without a fact. Comparing with any one broker would
// instead reject the restart of a node that a rolling change has not reached yet.
func allOthersHave(img *metadata.Image, node int32, fact Protection) bool {
	found := false
	for _, b := range img.Brokers() {
		if b.ID == node {
			continue
		}
		if !Of(b).Has(fact) {
			return false
		}
		found = true
	}
	return found
}

// AllowsAnyUser reports whether an ACL gives rights to User:*, which includes User:ANONYMOUS.
func AllowsAnyUser(img *metadata.Image) bool {
	for r := range img.ACLs() {
		if security.Principal(r.Principal) == acl.WildcardPrincipal && acl.Permission(r.PermissionType) == acl.Allow {
			return true
		}
	}
	return false
}

func hasACLs(img *metadata.Image) bool {
	for range img.ACLs() {
		return true
	}
	return false
}

// aclsBindNobody reports whether the ACLs name only users who could not connect. With only PLAINTEXT listeners, every
// client and broker is User:ANONYMOUS. If no ACL names that user, the brokers could replicate only because it was an
// administrator, and so was every client.
func aclsBindNobody(img *metadata.Image) bool {
	mayNameUsers := func(b *metadata.Broker) bool {
		return !allEndpoints(b, func(p security.Protocol) bool { return p == security.Plaintext })
	}
	if len(img.Brokers()) == 0 || slices.ContainsFunc(img.Brokers(), mayNameUsers) {
		return false
	}
	for r := range img.ACLs() {
		principal := security.Principal(r.Principal)
		if principal == security.Anonymous || principal == acl.WildcardPrincipal {
			return false
		}
	}
	return true
}
