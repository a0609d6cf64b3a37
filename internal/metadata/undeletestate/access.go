package undeletestate

import (
	"cmp"
	"slices"

	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

// An Access is what the ACLs that named a topic said about its readers when it was deleted. It lacks the ACLs on all
// topics; see acl.Policy.OfDeleted.
type Access struct {
	Readers []Reader `json:"readers,omitempty"`
	Others  bool     `json:"others,omitempty"`  // the topic had ACLs for other operations
	Omitted bool     `json:"omitted,omitempty"` // the ACLs were too large to be stored
}

// A Reader is an ACL that allows or denies Read. Its JSON names are short, because a request can delete many topics.
type Reader struct {
	Principal security.Principal `json:"p"`
	Host      string             `json:"h,omitempty"` // empty for all hosts
	Deny      bool               `json:"d,omitempty"`
}

// AccessOf returns what to store about the ACLs that apply to a topic.
func AccessOf(list []acl.Binding) *Access {
	a := new(Access)
	for _, b := range slices.SortedFunc(slices.Values(list), acl.Binding.Compare) {
		switch {
		case b.CoversAllTopics():
		case b.ConcernsRead():
			r := Reader{Principal: b.Principal, Deny: b.Permission != acl.Allow}
			if b.Host != acl.Wildcard {
				r.Host = b.Host
			}
			a.Readers = append(a.Readers, r)
		default:
			a.Others = true
		}
	}
	return a
}

// Under returns who could read a deleted topic of a cluster with the given policy. a is nil if the cluster had no ACLs
// at the deletion, or ran an earlier release. The current ACLs of the topic's name then apply.
func (a *Access) Under(current acl.Policy, topic string) acl.Access {
	if a == nil || !current.Enforced {
		return current.Of(topic)
	}
	if a.Omitted {
		return acl.UnknownPolicy("its ACLs were too large to be stored at the deletion").Of(topic)
	}
	former := acl.Access{Settings: current.Settings, Topic: topic}
	pattern := acl.Pattern{Type: acl.Topic, Kind: acl.Literal, Name: topic}
	for _, r := range a.Readers {
		b := acl.Binding{Pattern: pattern, Principal: r.Principal, Host: cmp.Or(r.Host, acl.Wildcard), Operation: acl.Read, Permission: acl.Allow}
		if r.Deny {
			b.Permission = acl.Deny
		}
		former.ACLs = append(former.ACLs, b)
	}
	if a.Others { // any ACL ends the effect of allow.everyone.if.no.acl.found
		former.ACLs = append(former.ACLs, acl.Binding{Pattern: pattern, Operation: acl.Describe, Permission: acl.Allow})
	}
	return current.OfDeleted(former)
}
