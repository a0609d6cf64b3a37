package controller

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/extension/audit"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quota"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/security/scram"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

// describeChanges says in an operator's terms what some records and their delta change. It leaves out what merely
// follows from a change, such as a new ISR or gregor's own bookkeeping.
func describeChanges(d *metadata.Delta, records []metadata.Record) []audit.Change {
	return slices.Concat(
		describeTopics(d),
		describeConfigs(d, records),
		describeACLs(d),
		describeUsers(d),
		describeTokens(d),
		describeQuotas(d),
		describeNodes(d),
		describeFeatures(d),
	)
}

func describeTopics(d *metadata.Delta) (list []audit.Change) {
	for _, t := range d.DeletedTopics {
		list = append(list, audit.Change{Action: "topic deleted", Topic: t.Name, Old: describeTopic(t)})
	}
	for _, c := range d.ChangedTopics {
		name := c.New.Name
		switch {
		case c.Old == nil:
			list = append(list, audit.Change{Action: "topic created", Topic: name, New: describeTopic(c.New)})
		case len(c.New.Partitions) > len(c.Old.Partitions):
			list = append(list, audit.Change{
				Action: "partitions added",
				Topic:  name,
				Old:    strconv.Itoa(len(c.Old.Partitions)),
				New:    strconv.Itoa(len(c.New.Partitions)),
			})
		case len(d.Brokers) == 0: // the removal of a broker also changes its partitions
			list = append(list, describePartitions(c)...)
		}
	}
	return list
}

func describeTopic(t *metadata.Topic) string {
	replicas := 0
	if len(t.Partitions) > 0 {
		replicas = len(targetReplicas(t.Partitions[0]))
	}
	return human.Count(len(t.Partitions), "partition") + ", " + human.Count(replicas, "replica")
}

func describePartitions(c metadata.TopicChange) (list []audit.Change) {
	var moved, elected, unclean audit.PartitionValues
	for n, p := range c.Partitions() {
		from := targetReplicas(p.Old)
		to := targetReplicas(p.New)
		switch {
		case !slices.Equal(from, to):
			moved.Add(n, joinIDs(from), joinIDs(to))
		case p.Old.Leader == p.New.Leader:
		case p.Old.Leader == metadata.NoLeader:
			unclean.Add(n, nil, p.New.Leader)
		default:
			elected.Add(n, p.Old.Leader, p.New.Leader)
		}
	}
	list = moved.Flush(list, audit.Change{Action: "replicas reassigned", Topic: c.New.Name})
	list = elected.Flush(list, audit.Change{Action: "leaders elected", Topic: c.New.Name})
	return unclean.Flush(list, audit.Change{Action: "unclean leader election forced", Topic: c.New.Name})
}

func joinIDs(ids []int32) string {
	return strings.Join(strings.Fields(strings.Trim(fmt.Sprint(ids), "[]")), ",")
}

// describeConfigs uses the records, because setting the location of a key store to its old value reloads the file.
func describeConfigs(d *metadata.Delta, records []metadata.Record) (list []audit.Change) {
	for _, record := range records {
		r, ok := record.(*metadata.ConfigRecord)
		if !ok || r.Origin == metadata.OriginDefault {
			continue
		}
		resource := metadata.ConfigResource{Type: r.ResourceType, Name: r.ResourceName}
		c, scope, ok := configChangeOf(resource, r.Name)
		if !ok {
			continue
		}
		old, wasSet := d.Before.Configs(resource)[r.Name]
		if wasSet {
			c.Old = describeConfig(scope, r.Name, old)
		}
		if r.Value != nil {
			c.New = describeConfig(scope, r.Name, *r.Value)
		}
		isSame := wasSet == (r.Value != nil) && (!wasSet || old == *r.Value)
		reloadsFile := wasSet && strings.HasSuffix(r.Name, "store.location")
		if !isSame || reloadsFile {
			list = append(list, c)
		}
	}
	return list
}

// configChangeOf returns the change of a key without its values. ok is false for the tables of gregor's own state.
func configChangeOf(r metadata.ConfigResource, key string) (c audit.Change, _ config.Scope, ok bool) {
	c = audit.Change{Action: audit.ConfigChanged, Item: key}
	switch r.Type {
	case metadata.ResourceTopic:
		c.Topic = r.Name
		return c, config.ScopeTopic, true
	case metadata.ResourceGroup:
		c.Group = r.Name
		return c, config.ScopeGroup, true
	case metadata.ResourceClientMetrics:
		c.Item = "client metrics " + r.Name + ", " + key
		return c, config.ScopeClientMetrics, true
	}
	c.Item = "cluster, " + key
	if r.Name != "" {
		c.Item = "broker " + r.Name + ", " + key
	}
	isInvented := strings.HasPrefix(r.Name, "-")
	return c, config.ScopeBroker, !isInvented
}

func describeConfig(scope config.Scope, key, value string) string {
	if config.MayBeSecret(scope, key, value) {
		return audit.Hidden
	}
	return cmp.Or(value, `""`)
}

func describeACLs(d *metadata.Delta) (list []audit.Change) {
	var created, deleted []acl.Binding
	for _, id := range d.ACLs {
		if r := d.After.ACL(id); r != nil {
			created = append(created, BindingOf(r))
		} else if r := d.Before.ACL(id); r != nil {
			deleted = append(deleted, BindingOf(r))
		}
	}
	for _, b := range slices.SortedFunc(slices.Values(deleted), acl.Binding.Compare) {
		c, rule := aclChangeOf("ACL deleted", b)
		c.Old = rule
		list = append(list, c)
	}
	for _, b := range slices.SortedFunc(slices.Values(created), acl.Binding.Compare) {
		c, rule := aclChangeOf("ACL created", b)
		c.New = rule
		list = append(list, c)
	}
	return list
}

// aclChangeOf divides an ACL into what it concerns and what it allows or denies.
func aclChangeOf(action string, b acl.Binding) (c audit.Change, rule string) {
	c = audit.Change{Action: action, User: b.Principal}
	name := b.Name
	if b.Kind == acl.Prefixed {
		name += "*"
	}
	switch b.Type {
	case acl.Topic:
		c.Topic = name
	case acl.Group:
		c.Group = name
	case acl.Cluster:
		c.Item = "cluster"
	default:
		c.Item = fmt.Sprint(b.Type, " ", name)
	}
	rule = fmt.Sprint(b.Permission, " ", b.Operation)
	if b.Host != acl.Wildcard {
		rule += " from " + b.Host
	}
	return c, rule
}

func describeUsers(d *metadata.Delta) (list []audit.Change) {
	for _, key := range d.Scram {
		c := audit.Change{User: security.User(key.User), Item: scram.Mechanism(key.Mechanism).String()}
		switch {
		case d.After.Scram(key) == nil:
			c.Action = "password removed"
		case d.Before.Scram(key) == nil:
			c.Action = "password added"
		case slices.Contains(d.RemovedScram, key):
			c.Action = "password changed and sessions ended"
		default:
			c.Action = "password changed"
		}
		list = append(list, c)
	}
	return list
}

func describeTokens(d *metadata.Delta) (list []audit.Change) {
	expiry := func(t *Token) string {
		if t == nil {
			return ""
		}
		return "expires " + time.UnixMilli(t.ExpirationTimestamp).UTC().Format(time.RFC3339)
	}
	for _, id := range d.DelegationTokens {
		before := d.Before.DelegationToken(id)
		after := d.After.DelegationToken(id)
		c := audit.Change{Action: "delegation token changed", Item: "token " + id, Old: expiry(before), New: expiry(after)}
		switch {
		case before == nil && after == nil:
			continue
		case before == nil:
			c.Action = "delegation token created"
		case after == nil:
			c.Action = "delegation token removed"
		}
		c.User = security.Principal(cmp.Or(before, after).Owner)
		list = append(list, c)
	}
	return list
}

func describeQuotas(d *metadata.Delta) (list []audit.Change) {
	limit := func(q *metadata.ClientQuota, key string) string {
		if value, isSet := q.Limits[key]; isSet {
			return strconv.FormatFloat(value, 'f', -1, 64)
		}
		return ""
	}
	for _, key := range d.ClientQuotas {
		before := cmp.Or(d.Before.ClientQuota(key), new(metadata.ClientQuota))
		after := cmp.Or(d.After.ClientQuota(key), &metadata.ClientQuota{Entity: before.Entity})
		for _, name := range keysOfBoth(before.Limits, after.Limits) {
			c := quotaChangeOf(after.Entity, name)
			c.Old = limit(before, name)
			c.New = limit(after, name)
			if c.Old != c.New {
				list = append(list, c)
			}
		}
	}
	return list
}

// quotaChangeOf returns the change of an entity's quota without its values.
func quotaChangeOf(entity []metadata.EntityData, key string) audit.Change {
	c := audit.Change{Action: audit.QuotaChanged, Item: key}
	var others []metadata.EntityData
	for _, part := range entity {
		if part.EntityType == quota.User && part.EntityName != nil {
			c.User = security.User(*part.EntityName)
		} else {
			others = append(others, part)
		}
	}
	if others != nil {
		c.Item = quota.EntityOf(others).String() + ", " + key
	}
	return c
}

func describeNodes(d *metadata.Delta) (list []audit.Change) {
	for _, b := range d.Before.Brokers() {
		c := audit.Change{Item: fmt.Sprint("broker ", b.ID)}
		switch drained := isDrained(d.After, b.ID); {
		case d.After.Broker(b.ID) == nil:
			c.Action = "broker unregistered"
		case drained == isDrained(d.Before, b.ID):
			continue
		case drained:
			c.Action = "drain started"
		default:
			c.Action = "drain ended"
		}
		list = append(list, c)
	}
	for _, id := range slices.Sorted(maps.Keys(d.Before.Controllers())) {
		if d.After.Controllers()[id] == nil {
			list = append(list, audit.Change{Action: "controller unregistered", Item: fmt.Sprint("controller ", id)})
		}
	}
	return list
}

func describeFeatures(d *metadata.Delta) (list []audit.Change) {
	for _, name := range keysOfBoth(d.Before.Features(), d.After.Features()) {
		old := fmt.Sprint(d.Before.Feature(name))
		now := fmt.Sprint(d.After.Feature(name))
		if old != now {
			list = append(list, audit.Change{Action: "feature changed", Item: name, Old: old, New: now})
		}
	}
	return list
}

func keysOfBoth[V any](a, b map[string]V) []string {
	keys := slices.AppendSeq(slices.Collect(maps.Keys(a)), maps.Keys(b))
	slices.Sort(keys)
	return slices.Compact(keys)
}
