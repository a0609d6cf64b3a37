package acl

import (
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/support/security"
)

// A Policy is all that decides who may read the topics of a cluster. The zero value is a cluster without an authorizer.
type Policy struct {
	Settings
	ACLs *Index // nil if there are none

	// Unknown says why the ACLs could not be read. No principal is then known to be a reader.
	Unknown string
}

// Settings are the broker configs of a Policy. Backups store them as JSON.
type Settings struct {
	Enforced      bool                 `json:"enforced"`                // the brokers have an authorizer
	AllowEveryone bool                 `json:"allowEveryone,omitempty"` // allow.everyone.if.no.acl.found
	SuperUsers    []security.Principal `json:"superUsers,omitempty"`
	Logins        Logins               `json:"logins,omitempty"`
}

// The broker configs that SettingsOf reads.
const (
	AllowEveryoneKey = "allow.everyone.if.no.acl.found"
	SuperUsersKey    = "super.users"
)

// SettingsOf returns the settings of a broker that has an authorizer and the given configs. A missing config has its
// default, which allows the least.
func SettingsOf(configs map[string]string) Settings {
	s := Settings{Enforced: true}
	s.AllowEveryone = strings.EqualFold(strings.TrimSpace(configs[AllowEveryoneKey]), "true")
	for item := range strings.SplitSeq(configs[SuperUsersKey], ";") {
		if name := strings.TrimSpace(item); name != "" {
			s.SuperUsers = append(s.SuperUsers, security.Principal(name))
		}
	}
	return s
}

// UnknownPolicy returns the Policy of a cluster whose ACLs could not be read.
func UnknownPolicy(reason string) Policy {
	return Policy{Enforced: true, Unknown: reason}
}

// IndexOf returns an Index with the given ACLs.
func IndexOf(list []Binding) *Index { return new(Index).With(nil, list) }

// Policy returns what the authorizer enforces now.
func (z *Authorizer) Policy() Policy {
	if z == nil {
		return Policy{}
	}
	settings := Settings{Enforced: true, AllowEveryone: z.o.AllowEveryone, SuperUsers: z.o.SuperUsers}
	return Policy{Settings: settings, ACLs: z.index.Load()}
}

// OfTopic returns the ACLs that apply to a topic, for any operation. x may be nil.
func (x *Index) OfTopic(name string) (list []Binding) {
	if x == nil {
		return nil
	}
	p := &x.types[Topic]
	all := slices.Concat(p.literal.at(name), p.wildcard)
	for _, n := range p.lengths {
		if n <= len(name) {
			all = append(all, p.prefixed.at(name[:n])...)
		}
	}
	for _, r := range all {
		list = append(list, *r.Binding)
	}
	return list
}

// CoversAllTopics reports whether the pattern is that of topic:*.
func (p Pattern) CoversAllTopics() bool { return p == Pattern{Topic, Literal, Wildcard} }

// ConcernsRead reports whether the ACL allows or denies Read.
func (b Binding) ConcernsRead() bool { return b.Operation == Read || b.Operation == All }

// An Access is all that decides who may read one topic.
type Access struct {
	Settings
	Topic   string
	ACLs    []Binding // those that apply to the topic
	Unknown string    // see Policy
}

// Of returns the Access of a topic.
func (p Policy) Of(topic string) Access {
	return Access{Settings: p.Settings, Topic: topic, ACLs: p.ACLs.OfTopic(topic), Unknown: p.Unknown}
}

// OfDeleted returns the Access of a topic that this cluster has deleted. former is the Access that it had.
//
// The ACLs that name a topic are often removed with it, or given to a new topic with its name, so the former ones
// count. An ACL on all topics would apply to the topic if it still existed, so the current ones count. A current Deny
// always does.
func (p Policy) OfDeleted(former Access) Access {
	a := p.Of(former.Topic)
	switch {
	case former.Unknown != "", p.Unknown != "", !p.Enforced:
		return former
	case !former.Enforced: // the cluster has been secured since
		return a
	}
	named := slices.DeleteFunc(slices.Clone(former.ACLs), Binding.CoversAllTopics)
	hasNoACL := len(named) == 0 && !slices.ContainsFunc(a.ACLs, Binding.CoversAllTopics)
	if hasNoACL && p.AllowEveryone { // a current Deny must not close the topic for all others
		named = append(named, Binding{Pattern{Topic, Literal, a.Topic}, WildcardPrincipal, Wildcard, Read, Allow})
	}
	a.ACLs = slices.DeleteFunc(a.ACLs, func(b Binding) bool { return !b.CoversAllTopics() && b.Permission == Allow })
	a.ACLs = append(a.ACLs, named...)
	return a
}

// OfRestored is OfDeleted for records that return from a backup under the name as. The backup does not show who was allowed
// between it and the deletion. So under the topic's own name, a current Allow counts too. A former Deny still overrides it.
func (p Policy) OfRestored(former Access, as string) Access {
	a := p.OfDeleted(former)
	if as == former.Topic && a.Unknown == "" {
		a.ACLs = slices.Concat(a.ACLs, p.ACLs.OfTopic(as))
	}
	return a
}
