package registry

import (
	"encoding/json"
	"errors"
	"net/url"
	"strconv"
	"strings"

	"github.com/gregor-kafka/gregor/internal/registry/model"
	"github.com/gregor-kafka/gregor/internal/registry/store"
	"github.com/gregor-kafka/gregor/internal/schema/jsontree"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

// errNeedsWrite is the result of a route with readsFirst that must go to the leader.
var errNeedsWrite = errors.New("the request needs a write")

// A call is one request.
type call struct {
	service *Service
	caller  security.Caller
	route   *route

	context string // from the prefix /contexts/NAME
	subject string // qualified; the scope of context if the path has none
	id      string
	number  int32 // of the version, or 0
	query   url.Values
	json    []byte // of the body

	// Set for each run.
	*model.Registry
	body   *jsontree.Value
	change *store.Change // nil unless this broker is the leader
	loss   string
}

func (c *call) run(r *model.Registry, change *store.Change) ([]byte, error) {
	if err := c.checkMembers(); err != nil {
		return nil, err
	}
	run := *c
	run.Registry, run.change, r.MayRead, r.IsDenied = r, change, run.mayRead, run.isDenied
	if err := run.authorize(); err != nil {
		return nil, err
	}
	if c.route.flags&ofAlias == 0 && c.route.needs != anyone && !c.flag("ignoreAlias") {
		if run.subject = r.Resolve(c.subject); run.subject != c.subject {
			if err := run.authorize(); err != nil {
				return nil, err
			}
		}
	}
	return c.route.handle(&run)
}

// flag returns a boolean of the query. Python writes "True".
func (c *call) flag(name string) bool { return strings.EqualFold(c.query.Get(name), "true") }

func (c *call) visibility() model.Visibility {
	switch {
	case c.flag("deletedOnly"):
		return model.DeletedOnly
	case c.flag("deleted"):
		return model.All
	}
	return model.Live
}

// page applies the parameters offset and limit to a list.
func page[T any](c *call, list []T) []T {
	offset, _ := strconv.Atoi(c.query.Get("offset"))
	list = list[min(max(offset, 0), len(list)):]
	if limit, err := strconv.Atoi(c.query.Get("limit")); err == nil && limit > 0 {
		list = list[:min(limit, len(list))]
	}
	return list
}

// list returns a page of the items as a JSON array.
func list[T, Item any](c *call, all []T, item func(T) Item) ([]byte, error) {
	if err := c.chargeResponse(itemSize * len(page(c, all))); err != nil {
		return nil, err
	}
	items := []Item{}
	for _, element := range page(c, all) {
		items = append(items, item(element))
	}
	return json.Marshal(items)
}

func itself[T any](v T) T { return v }

func numberOf(v *store.Version) int32 { return v.Number }
