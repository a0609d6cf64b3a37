package access

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

// A comparison finds the source's applications that could not work on this cluster. Only the source's ACLs can show that a
// principal has nothing to do with the mirrored topics. What this cluster lacks never counts as a sign of intent.
type comparison struct {
	*uncopied
	img        *metadata.Image
	authorizer *acl.Authorizer
	definition *mirroring.Definition
	selection  mirroring.Selection
	topics     []string // the selected local ones, sorted
	rights     map[security.Principal]rights
}

// rights summarize the Allow ACLs of one principal at the source.
type rights struct {
	onMirrored  bool // on a topic that the mirror selects
	elsewhere   bool // on another topic, or on the cluster
	application bool // to write, or to join a group
}

func (u *uncopied) missingIn(o Options, d *mirroring.Definition) (s Status) {
	if len(u.users)+len(u.acls) == 0 {
		return s
	}
	c := comparison{uncopied: u, img: o.Image(), authorizer: o.Authorizer, definition: d, rights: map[security.Principal]rights{}}
	c.selection, _ = d.Selection() // the controller has checked it
	c.topics = slices.DeleteFunc(slices.Sorted(slices.Values(c.img.TopicNames())), func(name string) bool { return !mirrorstate.Selects(c.selection, name) })
	for _, b := range u.acls {
		if b.Permission == acl.Allow {
			c.addRights(b)
		}
	}
	if !d.Waives(mirroring.WithoutUsers) {
		c.compareUsers(&s)
	}
	if !d.ACLs && !d.Waives(mirroring.WithoutACLs) { // the Syncer has newer ACLs than the survey, and reports its own failures
		c.compareACLs(&s)
	}
	return s
}

func (c *comparison) addRights(b acl.Binding) {
	r := c.rights[b.Principal]
	if b.Type == acl.Topic && c.example(b.Pattern) != "" {
		r.onMirrored = true
	} else if b.Type == acl.Topic || b.Type == acl.Cluster {
		r.elsewhere = true
	}
	writes := b.Operation == acl.Write || b.Operation == acl.All
	joinsGroup := b.Type == acl.Group && b.Operation == acl.Read
	r.application = r.application || writes || joinsGroup
	c.rights[b.Principal] = r
}

// example returns a name that a pattern covers, or "" if it covers only topics that the mirror does not select.
func (c *comparison) example(p acl.Pattern) string {
	if p.Type != acl.Topic {
		return p.Name
	}
	coversAll := p.Kind != acl.Prefixed && p.Name == acl.Wildcard
	next, _ := slices.BinarySearch(c.topics, p.Name)
	switch {
	case coversAll && len(c.topics) > 0:
		return c.topics[0]
	case p.Kind == acl.Prefixed && next < len(c.topics) && strings.HasPrefix(c.topics[next], p.Name):
		return c.topics[next]
	case coversAll || mirrorstate.Selects(c.selection, p.Name):
		return p.Name
	}
	return ""
}

const userPrefix = "User:"

func (c *comparison) isWaived(p security.Principal) bool {
	return c.definition.Waives(mirroring.WithoutUser + strings.TrimPrefix(string(p), userPrefix))
}

// mayUseMirrored reports whether a principal may be an application of the mirrored topics. One without ACLs may be a super user.
func (c *comparison) mayUseMirrored(p security.Principal) bool {
	r := c.rights[p]
	if c.self != "" && string(p) == userPrefix+c.self && !r.application {
		return false
	}
	return r.onMirrored || !r.elsewhere || c.rights[acl.WildcardPrincipal].onMirrored
}

// compareUsers finds the users that have none of their mechanisms here. It cannot compare passwords.
func (c *comparison) compareUsers(s *Status) {
	present := map[string]bool{}
	for credential := range c.img.ScramCredentials() {
		if slices.Contains(c.users[credential.Name], credential.Mechanism) {
			present[credential.Name] = true
		}
	}
	var needed, others []string
	for _, name := range slices.Sorted(maps.Keys(c.users)) {
		switch p := security.Principal(userPrefix + name); {
		case present[name] || c.isWaived(p):
		case c.mayUseMirrored(p):
			needed = append(needed, name)
		default:
			others = append(others, name)
		}
	}
	if len(needed) > 0 {
		s.Problems = append(s.Problems, fmt.Sprintf("passwords cannot be copied, and this cluster lacks these SCRAM users of the source: %s; "+
			"create them with gregor users, or give the mirror --without user:NAME for each that is not needed here", someUsers(needed)))
	}
	if len(others) > 0 {
		s.Notices = append(s.Notices, "this cluster lacks these SCRAM users of the source, which are not applications of the mirrored topics: "+someUsers(others))
	}
}

func (c *comparison) compareACLs(s *Status) {
	local := localACLs(c.img)
	var needed, others []acl.Binding
	for _, b := range c.acls {
		switch {
		case local[b] || !mirrorstate.CopyableACL(b) || c.isWaived(b.Principal):
		case b.Permission == acl.Allow && c.mayUseMirrored(b.Principal) && c.isDenied(b):
			needed = append(needed, b)
		default:
			others = append(others, b)
		}
	}
	if len(needed) > 0 {
		s.Problems = append(s.Problems, fmt.Sprintf("ACLs of the source that allow what this cluster denies: %d, such as %.500s; "+
			"--acls copies them, and --without acls accepts the difference", len(needed), needed[0]))
	}
	if len(others) > 0 {
		s.Notices = append(s.Notices, fmt.Sprintf("ACLs that the source has and this cluster lacks: %d, such as %.500s; --acls copies them", len(others), others[0]))
	}
}

// isDenied reports whether this cluster's authorizer denies something that an Allow of the source permits on what is mirrored.
func (c *comparison) isDenied(b acl.Binding) bool {
	name := c.example(b.Pattern)
	if name == "" {
		return false
	}
	caller := security.Caller{Principal: b.Principal}
	host, _, _ := strings.Cut(b.Host, "/")
	if addr, err := netip.ParseAddr(host); err == nil {
		caller.Addr = addr.Unmap()
	}
	operations := []acl.Operation{b.Operation}
	if b.Operation == acl.All {
		operations = dataOperations[b.Type]
	}
	return slices.ContainsFunc(operations, func(op acl.Operation) bool {
		return !c.authorizer.Allows(&caller, acl.Action{Operation: op, Type: b.Type, Name: name})
	})
}

// dataOperations are what an application needs of the operation All.
var dataOperations = map[acl.ResourceType][]acl.Operation{
	acl.Topic:           {acl.Read, acl.Write},
	acl.Group:           {acl.Read},
	acl.TransactionalID: {acl.Write},
}

func someUsers(users []string) string {
	const namesMax = 20
	var names []string
	for _, name := range users[:min(len(users), namesMax)] {
		names = append(names, fmt.Sprintf("%.100q", name))
	}
	if more := len(users) - len(names); more > 0 {
		names = append(names, fmt.Sprintf("and %d more", more))
	}
	return strings.Join(names, ", ")
}
