package archive

import (
	"slices"

	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

// UnreadACLs is the Gap.What of a backup that could not list the ACLs. Backups store it, so it must not change.
const UnreadACLs = "the ACLs"

// Binding returns the ACL in the authorizer's terms.
func (a ACL) Binding() acl.Binding {
	return acl.Binding{
		Type: acl.ResourceType(a.ResourceType), Kind: acl.PatternType(a.PatternType), Name: a.ResourceName,
		Principal:  security.Principal(a.Principal),
		Host:       a.Host,
		Operation:  acl.Operation(a.Operation),
		Permission: acl.Permission(a.Permission),
	}
}

// Policy returns who could read the cluster's topics when the backup was taken.
func (m *Manifest) Policy() acl.Policy {
	var list []acl.Binding
	for _, a := range m.ACLs {
		list = append(list, a.Binding())
	}
	switch {
	case m.Authorizer != nil:
		return acl.Policy{Settings: *m.Authorizer, ACLs: acl.IndexOf(list)}
	case m.hasNote(NoACLs + ", because it was taken with --skip"):
		return acl.UnknownPolicy("backup " + m.ID + " was taken with --skip acls")
	case slices.ContainsFunc(m.Gaps, func(g Gap) bool { return g.What == UnreadACLs }):
		return acl.UnknownPolicy("backup " + m.ID + " could not list the ACLs")
	}
	// An earlier release has not stored the settings. Only a cluster with an authorizer lists ACLs.
	return acl.Policy{Enforced: len(list) > 0, ACLs: acl.IndexOf(list)}
}

// Access returns who could read a topic of the snapshot. A restore to a time may have taken the topic from the earlier
// backup, or given it another name, so that can differ from what the snapshot's ACLs say about its name.
func (s *Snapshot) Access(t *Topic) acl.Access {
	if access, ok := s.access[t]; ok {
		return access()
	}
	return s.Policy().Of(t.Name)
}

// recordAccess records what Access returns for the topics of both backups, before they are renamed or joined. earlier may be nil.
func (s *Snapshot) recordAccess(earlier *Manifest) {
	s.access = map[*Topic]func() acl.Access{}
	policy := s.Policy()
	for _, t := range s.Topics {
		name := t.Name
		s.access[t] = func() acl.Access { return policy.Of(name) }
	}
	if earlier == nil {
		return
	}
	former := earlier.Policy()
	for _, t := range earlier.Topics { // the snapshot gets one of these only if it was deleted before the later backup
		name := t.Name
		s.access[t] = func() acl.Access { return policy.OfDeleted(former.Of(name)) }
	}
}
