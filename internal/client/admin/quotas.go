package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/support/human"
)

// DefaultEntity is how commands spell the default user, client ID or IP address.
const DefaultEntity = "*"

// A QuotaEntity identifies the clients that a quota applies to: a user, a client ID, both, or an IP address.
type QuotaEntity []QuotaEntityPart

// A QuotaEntityPart is one component of a QuotaEntity.
type QuotaEntityPart struct {
	Type string  // one of QuotaEntityTypes
	Name *string // nil for the default of the type
}

// QuotaEntityTypes returns the types of the parts of an entity.
func QuotaEntityTypes() []string { return []string{"user", "client-id", "ip"} }

// CutQuotaEntity builds an entity from the arguments of the form TYPE:NAME, and returns the other arguments. The type may
// be in any case, so a user can be written as the principal User:alice.
func CutQuotaEntity(args []string) (entity QuotaEntity, rest []string) {
	for _, arg := range args {
		switch kind, name, ok := strings.Cut(arg, ":"); {
		case !ok:
			rest = append(rest, arg)
		case name == DefaultEntity:
			entity = append(entity, QuotaEntityPart{Type: strings.ToLower(kind)})
		default:
			entity = append(entity, QuotaEntityPart{Type: strings.ToLower(kind), Name: &name})
		}
	}
	return entity, rest
}

func (e QuotaEntity) String() string {
	var parts []string
	for _, part := range e {
		parts = append(parts, part.Type+":"+*cmp.Or(part.Name, new(DefaultEntity)))
	}
	return strings.Join(parts, " ")
}

// A QuotaValue is one limit, such as producer_byte_rate.
type QuotaValue struct {
	Key   string  `json:"key"`
	Value float64 `json:"value"`
}

// Text returns the value without an exponent.
func (v QuotaValue) Text() string { return strconv.FormatFloat(v.Value, 'f', -1, 64) }

// ParseQuota parses KEY=VALUE. The value of a byte rate may have a unit, as in 10MB or 512KiB/s.
func ParseQuota(setting string) (QuotaValue, error) {
	key, text, _ := strings.Cut(setting, "=")
	value, err := strconv.ParseFloat(text, 64)
	if err != nil && strings.HasSuffix(key, "_byte_rate") {
		var n int64
		n, err = human.ParseBytes(strings.TrimSuffix(text, "/s"))
		value = float64(n)
	}
	if err != nil || math.IsNaN(value) || math.IsInf(value, 0) {
		return QuotaValue{}, fmt.Errorf("invalid quota %q: want KEY=NUMBER, as in producer_byte_rate=10MB or request_percentage=25", setting)
	}
	return QuotaValue{key, value}, nil
}

// A Quota is one limit of one entity.
type Quota struct {
	Entity map[string]*string `json:"entity"` // name by type; nil for the default of the type
	QuotaValue
}

// Names returns the user, the client ID and the IP address of the entity. A part that the entity lacks is "", and a
// default is DefaultEntity.
func (q Quota) Names() (names []string) {
	for _, kind := range QuotaEntityTypes() {
		name, ok := q.Entity[kind]
		if !ok {
			name = new("")
		}
		names = append(names, *cmp.Or(name, new(DefaultEntity)))
	}
	return names
}

// ListQuotas returns the quotas of every entity that has all parts of filter, sorted by entity and key.
func (c *Client) ListQuotas(ctx context.Context, filter QuotaEntity) ([]Quota, error) {
	c, release, err := c.reachable(ctx)
	if err != nil {
		return nil, err
	}
	defer release()
	return c.describeQuotas(ctx, filter, false)
}

// describeQuotas implements ListQuotas. If strict is set, it leaves out entities that have more parts than filter.
func (c *Client) describeQuotas(ctx context.Context, filter QuotaEntity, strict bool) (list []Quota, _ error) {
	req := kmsg.DescribeClientQuotasRequest{Strict: strict}
	for _, part := range filter {
		component := kmsg.DescribeClientQuotasRequestComponent{EntityType: part.Type, Match: part.Name}
		if part.Name == nil {
			component.MatchType = kmsg.QuotasMatchTypeDefault
		}
		req.Components = append(req.Components, component)
	}
	resp, err := req.RequestWith(ctx, c.kafka)
	if err != nil {
		return nil, err
	}
	for _, entry := range resp.Entries {
		entity := map[string]*string{}
		for _, e := range entry.Entity {
			entity[e.Type] = e.Name
		}
		for _, v := range entry.Values {
			list = append(list, Quota{entity, QuotaValue{v.Key, v.Value}})
		}
	}
	slices.SortFunc(list, func(a, b Quota) int {
		return cmp.Or(slices.Compare(a.Names(), b.Names()), strings.Compare(a.Key, b.Key))
	})
	return list, responseError(resp.ErrorCode, resp.ErrorMessage)
}

// A QuotaPlan holds changes to the limits of one entity. The entity keeps its other limits.
type QuotaPlan struct {
	Changes []Change
	entity  QuotaEntity
	ops     []kmsg.AlterClientQuotasRequestEntryOp
}

// PlanQuotas validates setting and removing limits. It fails if the entity lacks a key that is to be removed. A broker would
// accept such a request, which would hide a typing mistake.
func (c *Client) PlanQuotas(ctx context.Context, entity QuotaEntity, set []QuotaValue, remove []string) (*QuotaPlan, error) {
	if err := entity.checkNew(); err != nil && len(set) > 0 {
		return nil, err
	}
	current, err := c.describeQuotas(ctx, entity, true)
	absent := (*string)(nil)
	if unauthorized(err) && len(remove) == 0 { // setting needs only AlterConfigs
		absent = new("unknown")
	} else if err != nil {
		return nil, err
	}
	old := func(key string) *string {
		if i := slices.IndexFunc(current, func(q Quota) bool { return q.Key == key }); i >= 0 {
			return new(current[i].Text())
		}
		return absent
	}
	plan := &QuotaPlan{entity: entity}
	for _, v := range set {
		plan.ops = append(plan.ops, kmsg.AlterClientQuotasRequestEntryOp{Key: v.Key, Value: v.Value})
		plan.Changes = append(plan.Changes, Change{Resource: entity.String() + " " + v.Key, Old: old(v.Key), New: new(v.Text())})
	}
	for _, key := range remove {
		if old(key) == nil {
			return nil, AbsentError(fmt.Sprintf("%v has no quota %q", entity, key))
		}
		plan.ops = append(plan.ops, kmsg.AlterClientQuotasRequestEntryOp{Key: key, Remove: true})
		plan.Changes = append(plan.Changes, Change{Resource: entity.String() + " " + key, Old: old(key)})
	}
	return plan, c.alterQuotas(ctx, plan, true)
}

// AlterQuotas applies a plan.
func (c *Client) AlterQuotas(ctx context.Context, plan *QuotaPlan) error {
	err := c.alterQuotas(ctx, plan, false)
	if err == nil {
		c.awaitQuotas(ctx, plan)
	}
	return err
}

func (c *Client) alterQuotas(ctx context.Context, plan *QuotaPlan, validateOnly bool) error {
	entry := kmsg.AlterClientQuotasRequestEntry{Ops: plan.ops}
	for _, part := range plan.entity {
		entry.Entity = append(entry.Entity, kmsg.AlterClientQuotasRequestEntryEntity{Type: part.Type, Name: part.Name})
	}
	resp, err := (&kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{entry}, ValidateOnly: validateOnly}).RequestWith(ctx, c.kafka)
	if err != nil {
		return err
	}
	for _, entry := range resp.Entries {
		err = errors.Join(err, responseError(entry.ErrorCode, entry.ErrorMessage))
	}
	return err
}
