package api

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/security/acl"
)

// A permission is an operation on a type of resource. The request supplies the resource's name. The zero value means
// that no permission is needed.
type permission struct {
	op acl.Operation
	on acl.ResourceType
}

// configResource is the resource type of a permission for config resources, each of which states its own type.
const configResource acl.ResourceType = -1

func onCluster(op acl.Operation) []permission { return []permission{{op, acl.Cluster}} }
func onGroup(op acl.Operation) []permission   { return []permission{{op, acl.Group}} }
func onTransactionalID(op acl.Operation) []permission {
	return []permission{{op, acl.TransactionalID}}
}

// An aclRule states which permissions the caller of an API needs. Server.callAuthorized enforces it.
type aclRule struct {
	request []permission  // all are needed, or the whole request is rejected
	each    permission    // needed for each element of items; a denied one gets an error and is hidden from the handler
	listed  permission    // needed for each element of results; a denied one is omitted from the response
	bypass  acl.Operation // a caller with this permission on the cluster needs none of the above

	items   string // the name of kmsg's list field in the request; "A.B" is the list B in each element of A
	results string // the name of the corresponding list field in the response, if it is not the same

	// echo makes the rejection of a whole request also return an error for each item. That happens in any case if the
	// response has no top-level error code.
	echo bool

	// inHandler documents the checks that the handler makes itself, or why there are none.
	inHandler string
}

func (r aclRule) isEmpty() bool {
	return r.request == nil && r.each.op == 0 && r.listed.op == 0 && r.inHandler == ""
}

// An aclCheck is an aclRule whose field names have been resolved to indexes.
type aclCheck struct {
	request      []resourceCheck
	each, listed resourceCheck
	bypass       acl.Operation

	topLevel errorFields // of the response
	list     listEcho    // from items to results; its item is nil if the rule has no items
	echo     bool
}

// A resourceCheck is a permission together with the place of the resource in a struct of kmsg.
type resourceCheck struct {
	permission
	name         field // absent for the cluster, and for a list element that is itself the name
	topicID      field // present if a topic can be identified by its ID
	resourceType field // present for configResource
}

// resolve looks up the fields that the rule refers to in the structs of req and of its response.
func (r aclRule) resolve(req kmsg.Request) (*aclCheck, error) {
	request, response := structOf(req).Type(), structOf(req.ResponseKind()).Type()
	c := &aclCheck{bypass: r.bypass, topLevel: findErrorFields(response)}
	c.echo = r.items != "" && (r.echo || !c.topLevel.code.present())
	var errs []error
	resource := func(p permission, in reflect.Type) resourceCheck {
		check, err := p.resolve(in)
		errs = append(errs, err)
		return check
	}
	for _, p := range r.request {
		c.request = append(c.request, resource(p, request))
	}
	if r.items != "" || r.each.op != 0 {
		var err error
		if c.list, err = newListEcho(request, r.items, response, cmp.Or(r.results, r.items)); err != nil {
			return nil, err
		}
	}
	switch {
	case r.request != nil && !c.topLevel.code.present() && !c.echo:
		return nil, fmt.Errorf("%s has no top-level error code, so the rule must name its items", response)
	case r.each.op != 0 && (len(c.list.from) > 1 || findCodes(c.list.item.result) == nil):
		return nil, fmt.Errorf("the elements of %s cannot be rejected one by one", r.items)
	case r.each.op != 0:
		c.each = resource(r.each, c.list.from[0].typeIn(request).Elem())
	case r.listed.op != 0:
		results, element, err := findList(response, r.results)
		if err != nil {
			return nil, err
		}
		c.list.to, c.listed = results, resource(r.listed, element)
	}
	return c, errors.Join(errs...)
}

// resolve finds the fields that identify the resource in t, which is a request or a list element. kmsg gives these fields
// the same names in all messages.
func (p permission) resolve(t reflect.Type) (resourceCheck, error) {
	c, str := resourceCheck{permission: p}, reflect.TypeFor[string]()
	if p.on == acl.Cluster || t == str {
		return c, nil
	}
	var name string
	switch p.on {
	case acl.Topic:
		name, c.topicID = "Topic", findField(t, "TopicID", reflect.TypeFor[[16]byte]())
	case acl.Group:
		name = "Group"
		if findField(t, "GroupID", str).present() { // in the APIs of share groups
			name = "GroupID"
		}
	case acl.TransactionalID:
		name = "TransactionalID"
	case configResource:
		name = "ResourceName"
		if c.resourceType = findField(t, "ResourceType", reflect.TypeFor[kmsg.ConfigResourceType]()); !c.resourceType.present() {
			return c, fmt.Errorf("%s has no field ResourceType", t)
		}
	}
	if c.name = findField(t, name, str); !c.name.present() {
		return c, fmt.Errorf("%s has no string field %q", t, name)
	}
	return c, nil
}

// nameIn returns the name of the resource in v.
func (c *resourceCheck) nameIn(v reflect.Value) string {
	switch {
	case c.on == acl.Cluster:
		return acl.ClusterName
	case c.name.present():
		return c.name.in(v).String()
	}
	return v.String()
}

// isInterBroker reports whether the request is one that only the nodes of the cluster send.
func (c *aclCheck) isInterBroker() bool {
	return len(c.request) > 0 && c.request[0].op == acl.ClusterAction
}

// reject returns the response to a request that fails as a whole with err, before its handler is called.
func (c *aclCheck) reject(req kmsg.Request, err error) kmsg.Response {
	resp := req.ResponseKind()
	c.topLevel.set(structOf(resp), err)
	if c.echo {
		c.list.appendAll(structOf(resp), structOf(req), err)
	}
	return resp
}

// removeItems removes the items for which result reports true from the request. It returns an element of the response for
// each of them, with the error that result returned. The error may be nil.
func (c *aclCheck) removeItems(req kmsg.Request, result func(item reflect.Value) (remove bool, err error)) (results []reflect.Value) {
	filter(c.list.from[0].in(structOf(req)), func(item reflect.Value) bool {
		remove, err := result(item)
		if remove {
			results = append(results, c.list.item.build(item, err))
		}
		return !remove
	})
	return results
}

// appendResults adds the results of removeItems to the response.
func (c *aclCheck) appendResults(resp kmsg.Response, results []reflect.Value) {
	list := c.list.to.in(structOf(resp))
	list.Set(reflect.Append(list, results...))
}

// filter removes the elements for which keep returns false from a slice, in place.
func filter(list reflect.Value, keep func(reflect.Value) bool) {
	n := 0
	for i := range list.Len() {
		if keep(list.Index(i)) {
			list.Index(n).Set(list.Index(i))
			n++
		}
	}
	list.SetLen(n)
}
