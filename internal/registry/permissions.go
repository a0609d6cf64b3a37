package registry

import (
	"slices"

	"github.com/gregor-kafka/gregor/internal/registry/host"
	"github.com/gregor-kafka/gregor/internal/registry/model"
	"github.com/gregor-kafka/gregor/internal/registry/store"
	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/security/acl"
)

// authorize checks the route's permission. It is called twice. Before the body and the state are available, it rejects only the
// requests that neither of them could permit. In run it decides.
func (c *call) authorize() error {
	// Any client may read the config and the mode of the default context, because they apply to its own subjects.
	readsDefaults := c.subject == "" && c.route.needs == acl.Describe && c.route.flags&ofAlias != 0
	if c.route.needs == anyone || readsDefaults || c.readsImport() {
		return nil
	}
	return c.require(c.subject, c.route.needs)
}

// importRoutes are the reads with which serializers resolve a reference.
var importRoutes = []string{"/subjects/{subject}", "/subjects/{subject}/versions/{version}", "/subjects/{subject}/versions/{version}/schema"}

// readsImport reports whether the call reads a version that is permitted only as an import. entry checks the result of a lookup.
func (c *call) readsImport() bool {
	if c.route.needs != acl.Describe || !slices.Contains(importRoutes, c.route.pattern) {
		return false
	}
	switch standing, _ := c.standing(c.subject, acl.Describe); {
	case standing != acl.Closed:
		return false
	case c.Registry == nil:
		return true
	case c.number == 0:
		return c.MayReadAny(c.State.Versions(c.subject)...)
	}
	v, err := c.versionInPath(c.visibility())
	return err == nil && c.MayReadAny(v)
}

// standing returns the caller's standing for an operation on a subject or a scope, and the action that decides it.
func (c *call) standing(subject string, op acl.Operation) (acl.Standing, acl.Action) {
	node := &c.service.node
	if _, name := store.Split(subject); name == "" || node.Authorizer == nil {
		a := acl.Action{Operation: op, Type: acl.Cluster, Name: acl.ClusterName}
		return node.Authorizer.Standing(&c.caller, a), a
	}
	p := host.Permissions{Authorizer: node.Authorizer, Caller: &c.caller, HasTopic: node.HasTopic}
	standing, topic := p.On(subject, op, func(r schema.Reading, denies bool) bool { return c.hasRecord(subject, op, r, denies) })
	return standing, acl.Action{Operation: op, Type: acl.Topic, Name: topic}
}

// hasRecord is a host.RecordTest. The oldest version decides, even if it is soft deleted, so that a new version cannot change who
// has access. For a subject without versions, the submitted schema decides.
func (c *call) hasRecord(subject string, op acl.Operation, r schema.Reading, denies bool) bool {
	if c.Registry == nil {
		return !denies
	}
	if versions := c.State.Versions(subject); len(versions) > 0 {
		has, known := c.HasRecord(versions[0], r.Part)
		return has || !known && denies
	}
	if subject == c.subject && op != acl.AlterConfigs && c.body.Get("schema").IsSet() {
		if s, err := model.ParseSubmission(c.body); err == nil {
			if has, known := c.SubmitsRecord(subject, s.Content, r.Part); known {
				return has
			}
		}
	}
	// There is no schema to protect, so the topic's clients get "not found" or "invalid schema". But settings would stay in effect.
	return !r.NeedsTitle() && (op != acl.AlterConfigs || host.UnknownRecord(r, denies))
}

func (c *call) mayRead(subject string) bool {
	standing, _ := c.standing(subject, acl.Describe)
	return host.Allows(standing)
}

func (c *call) isDenied(subject string) bool {
	standing, _ := c.standing(subject, acl.Describe)
	return standing == acl.Denied
}

// require returns an error unless the caller may perform an operation on a subject or a scope. The authorizer logs the decision.
func (c *call) require(subject string, op acl.Operation) error {
	z := c.service.node.Authorizer
	if z == nil {
		return nil
	}
	standing, a := c.standing(subject, op)
	switch {
	case z.Authorize(&c.caller, a, "schema registry: "+c.route.method+" "+c.route.pattern, new(acl.Memo)) && host.Allows(standing):
		return nil
	case a.Type == acl.Cluster:
		return model.Errorf(model.Forbidden, "%s needs the %v permission on the cluster.", c.caller.Principal, op)
	}
	return model.Errorf(model.Forbidden, "%s needs the %v permission on the topic %.1000s.", c.caller.Principal, op, a.Name)
}
