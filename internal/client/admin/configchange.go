package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/extension"
)

// A ConfigEdit is a requested change to one config.
type ConfigEdit struct {
	Key   string
	Op    kmsg.IncrementalAlterConfigOp
	Value string // unused by a deletion
}

// ParseConfigEdits parses arguments of the form KEY=VALUE, and KEY+=VALUE and KEY-=VALUE, which add to and remove from a
// list. It appends a deletion for each key in deleted. A key may appear only once. Values may have units; see ExpandUnit.
func ParseConfigEdits(set, deleted []string) (edits []ConfigEdit, _ error) {
	for _, arg := range set {
		key, value, ok := strings.Cut(arg, "=")
		op := kmsg.IncrementalAlterConfigOpSet
		if list, appends := strings.CutSuffix(key, "+"); appends {
			key, op = list, kmsg.IncrementalAlterConfigOpAppend
		} else if list, subtracts := strings.CutSuffix(key, "-"); subtracts {
			key, op = list, kmsg.IncrementalAlterConfigOpSubtract
		}
		if key = strings.TrimSpace(key); !ok || key == "" {
			return nil, fmt.Errorf("config %q: want key=value", arg)
		}
		edits = append(edits, ConfigEdit{key, op, ExpandUnit(key, value)})
	}
	for _, key := range deleted {
		if key == "" || strings.Contains(key, "=") {
			return nil, fmt.Errorf("config %q: want only the key of the config to delete", key)
		}
		edits = append(edits, ConfigEdit{Key: key, Op: kmsg.IncrementalAlterConfigOpDelete})
	}
	for i, e := range edits {
		if slices.ContainsFunc(edits[:i], func(other ConfigEdit) bool { return other.Key == e.Key }) {
			return nil, fmt.Errorf("config %s is given more than once", e.Key)
		}
	}
	return edits, nil
}

// A ConfigChange is the effect of a ConfigEdit.
type ConfigChange struct {
	Key       string      `json:"key"`
	Old       ConfigValue `json:"old"`
	New       ConfigValue `json:"new"`
	Sensitive bool        `json:"sensitive,omitempty"` // both values are hidden
	Changed   bool        `json:"changed"`             // false if the resource already had the requested state
}

// A ConfigPlan lists the changes that AlterConfigs makes to one resource.
type ConfigPlan struct {
	Resource ConfigResource `json:"resource"`
	Changes  []ConfigChange `json:"changes"`
	Forecast *Forecast      `json:"forecast,omitempty"` // nil unless the caller sets it to the result of ForecastDeletions
	edits    []ConfigEdit
	topicIDs topicIDs // has the resource, if that is a topic

	temporary bool // see extension.TemporaryTag
	tracked   bool // set by sendConfigs if the controller will undo the temporary edits
}

// Changed returns the number of configs that the plan changes.
func (p *ConfigPlan) Changed() (n int) {
	for _, change := range p.Changes {
		if change.Changed {
			n++
		}
	}
	return n
}

// PlanConfigs has the broker validate the edits, and returns the old and new values. Brokers store any key for a broker or
// the cluster, because it may belong to a plugin. PlanConfigs rejects an unknown key unless allowUnknown is set.
func (c *Client) PlanConfigs(ctx context.Context, r ConfigResource, edits []ConfigEdit, allowUnknown bool) (*ConfigPlan, error) {
	var topics []TopicOutline
	var pinErr error
	if r.Kind == TopicConfigs {
		topics, pinErr = c.PinTopics(ctx, r.Name)
	}
	current, err := c.resourceConfigs(ctx, r)
	if err := cmp.Or(err, pinErr); err != nil {
		return nil, err
	}
	plan, err := planConfigs(r, current, edits, allowUnknown)
	if err == nil {
		_, err = c.sendConfigs(ctx, []*ConfigPlan{plan}, true)
	}
	if err != nil {
		return nil, err
	}
	plan.topicIDs = idsOf(topics)
	return plan, nil
}

func planConfigs(r ConfigResource, current map[string]Config, edits []ConfigEdit, allowUnknown bool) (_ *ConfigPlan, err error) {
	plan := &ConfigPlan{Resource: r, edits: edits}
	scope, hasScope := r.Kind.Scope()
	for _, e := range edits {
		old, described := current[e.Key]
		if !described {
			_, known := config.Lookup(scope, e.Key) // an internal key, or one with a listener prefix
			known = known && hasScope
			brokerChecks := e.Op != kmsg.IncrementalAlterConfigOpDelete && r.Kind != BrokerConfigs && r.Kind != ClusterConfigs
			if !known && !allowUnknown && !brokerChecks {
				err = errors.Join(err, unknownConfig(r, e.Key))
			}
			unset := ConfigValue{Origin: DefaultOrigin}
			old = Config{ConfigValue: unset, inherited: unset, Sensitive: !hasScope || config.MayBeSecret(scope, e.Key, e.Value)}
		} else if hasScope && config.IsSecret(e.Key, e.Value) {
			old.Sensitive = true
		}
		plan.Changes = append(plan.Changes, e.effect(r.Kind, old))
	}
	return plan, err
}

func (e ConfigEdit) effect(kind ConfigKind, old Config) ConfigChange {
	own := ConfigOrigin(kind)
	old.ConfigValue = old.stored()
	change := ConfigChange{Key: e.Key, Old: old.ConfigValue, New: ConfigValue{Value: &e.Value, Origin: own}, Sensitive: old.Sensitive}
	wasSet := old.Origin == own && old.From == ""
	switch e.Op {
	case kmsg.IncrementalAlterConfigOpDelete:
		change.New, change.Changed = old.ConfigValue, wasSet
		if wasSet {
			change.New = old.inherited
		}
		return change
	case kmsg.IncrementalAlterConfigOpAppend, kmsg.IncrementalAlterConfigOpSubtract:
		base := old.Default // as in the controller, which ignores inherited values
		if wasSet {
			base = old.Value
		}
		change.New.Value = new(e.editList(base))
	}
	// Brokers do not say whether a logger has its own level or inherits it, so setting a level always counts as a change.
	change.Changed = !wasSet || old.Value == nil || *old.Value != *change.New.Value || kind == LoggerConfigs
	if old.Sensitive {
		change.New.Value = nil
	}
	return change
}

// editList applies an append or a subtraction to a comma-separated list.
func (e ConfigEdit) editList(list *string) string {
	var items []string
	if list != nil {
		items = config.SplitList(*list)
	}
	for _, item := range config.SplitList(e.Value) {
		if e.Op == kmsg.IncrementalAlterConfigOpSubtract {
			items = slices.DeleteFunc(items, func(other string) bool { return other == item })
		} else if !slices.Contains(items, item) {
			items = append(items, item)
		}
	}
	return strings.Join(items, ",")
}

// AlterConfigs applies a plan. The broker applies all of its changes or none.
func (c *Client) AlterConfigs(ctx context.Context, plan *ConfigPlan) error {
	if _, err := c.sendConfigs(ctx, []*ConfigPlan{plan}, false); err != nil {
		return err
	}
	c.awaitConfigs(ctx, plan)
	return nil
}

// sendConfigs sends the edits of the plans, and returns the plans that the broker accepted.
func (c *Client) sendConfigs(ctx context.Context, plans []*ConfigPlan, validateOnly bool) (accepted []*ConfigPlan, failures error) {
	if len(plans) == 0 {
		return nil, nil
	}
	for chunk := range slices.Chunk(plans, max(1, resourcesPerRequest/max(1, len(plans[0].edits)))) {
		req, byName := kmsg.NewPtrIncrementalAlterConfigsRequest(), map[string]*ConfigPlan{}
		req.ValidateOnly = validateOnly
		ids := topicIDs{}
		for _, plan := range chunk {
			byName[plan.Resource.Name] = plan
			ids[plan.Resource.Name] = plan.topicIDs[plan.Resource.Name]
			req.Resources = append(req.Resources, plan.request())
		}
		resp, err := req.RequestWith(ctx, pinnedController{c, ids})
		if err != nil {
			return accepted, errors.Join(failures, err)
		}
		for _, r := range resp.Resources {
			plan := byName[r.ResourceName]
			if err := responseError(r.ErrorCode, r.ErrorMessage); plan != nil && err != nil {
				failures = errors.Join(failures, plan.Resource.failure(err))
			} else if plan != nil {
				_, plan.tracked = extension.Find(&r.UnknownTags, extension.TemporaryTag)
				accepted = append(accepted, plan)
			}
		}
	}
	if failures == nil && len(accepted) < len(plans) {
		failures = errors.New("the IncrementalAlterConfigs response does not list all resources of the request")
	}
	return accepted, failures
}

func (p *ConfigPlan) request() kmsg.IncrementalAlterConfigsRequestResource {
	r := kmsg.IncrementalAlterConfigsRequestResource{ResourceName: p.Resource.Name}
	r.ResourceType, _ = p.Resource.Kind.protocol()
	if p.temporary {
		r.UnknownTags.Set(extension.TemporaryTag, nil)
	}
	for _, e := range p.edits {
		edit := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: e.Key, Op: e.Op}
		if e.Op != kmsg.IncrementalAlterConfigOpDelete {
			edit.Value = &e.Value
		}
		r.Configs = append(r.Configs, edit)
	}
	return r
}

// awaitConfigs waits until the brokers describe the result of a plan that was applied. All changes of a plan are committed
// together, so it watches only one of them.
func (c *Client) awaitConfigs(ctx context.Context, plan *ConfigPlan) {
	i := slices.IndexFunc(plan.Changes, func(change ConfigChange) bool { return change.Changed && !change.Sensitive })
	if i < 0 || plan.Resource.Kind == LoggerConfigs {
		return
	}
	change, own := plan.Changes[i], ConfigOrigin(plan.Resource.Kind)
	c.awaitPropagation(ctx, func(ctx context.Context, broker kmsg.Requestor) (bool, error) {
		if _, ok := plan.Resource.node(); ok {
			broker = c.kafka // sends the request to the one broker that can serve it
		}
		described, err := describeConfigs(ctx, broker, []ConfigResource{plan.Resource}, []string{change.Key})
		now := ConfigValue{Origin: DefaultOrigin}
		for _, entry := range described[plan.Resource] {
			if entry.Name == change.Key {
				now = configOf(plan.Resource.Kind, entry).stored()
			}
		}
		isSet, wasSet := now.Origin == own && now.From == "", change.Old.Origin == own && change.Old.From == ""
		// The comparison is with the old value, because the broker may normalize the new one.
		return isSet != wasSet || isSet && (now.Value == nil || change.Old.Value == nil || *now.Value != *change.Old.Value), err
	})
}
