package configs

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
)

func isClientQuota(key string) bool {
	return slices.Contains([]string{"producer_byte_rate", "consumer_byte_rate", "request_percentage", "controller_mutation_rate"}, key)
}

// quotaType returns the protocol's name of users, clients or ips.
func quotaType(entityType string) string {
	if entityType == clients {
		return "client-id"
	}
	return singular(entityType)
}

func (c *command) alterUserOrClient(ctx context.Context, ch change) error {
	known, kinds, owner := isClientQuota, "quota", clients
	if !c.hasType(clients) {
		known = func(key string) bool { return isClientQuota(key) || isMechanism(key) }
		kinds, owner = "quota and SCRAM credential", users
	}
	const unexpected = "Only %s configs can be %s for '%s' using --bootstrap-server. Unexpected config names: %s"
	if unknown := without(ch.setKeys(), known); len(unknown) > 0 {
		return tool.IllegalArgument(unexpected, kinds, "added", owner, strings.Join(unknown, ","))
	}
	if unknown := without(ch.remove, known); len(unknown) > 0 {
		return tool.IllegalArgument(unexpected, kinds, "deleted", owner, strings.Join(tool.HashOrder(unknown, tool.StringHash), ","))
	}
	switch keys := slices.Concat(ch.setKeys(), ch.remove); {
	case !slices.ContainsFunc(keys, isMechanism):
		return c.alterQuotas(ctx, ch)
	case c.names[0] == "":
		return tool.IllegalArgument("The use of --entity-default or --user-defaults is not allowed with User SCRAM Credentials using --bootstrap-server.")
	case slices.ContainsFunc(keys, isClientQuota):
		return tool.IllegalArgument("Cannot alter both quota and SCRAM credential configs simultaneously for 'users' using --bootstrap-server.")
	}
	return c.alterCredentials(ctx, c.names[0], ch)
}

func (c *command) alterIP(ctx context.Context, ch change) error {
	unknown := without(slices.Concat(ch.setKeys(), ch.remove), func(key string) bool { return key == "connection_creation_rate" })
	if len(unknown) > 0 {
		return tool.IllegalArgument("Only connection quota configs can be added for 'ips' using --bootstrap-server. Unexpected config names: %s",
			strings.Join(tool.HashOrder(unknown, tool.StringHash), ","))
	}
	return c.alterQuotas(ctx, ch)
}

func (c *command) alterQuotas(ctx context.Context, ch change) error {
	if err := c.checkQuotasExist(ctx, ch.remove); err != nil {
		return err
	}
	var entry kmsg.AlterClientQuotasRequestEntry
	for i, entityType := range c.types {
		entity := kmsg.AlterClientQuotasRequestEntryEntity{Type: quotaType(entityType)}
		if c.names[i] != "" {
			entity.Name = &c.names[i]
		}
		entry.Entity = append(entry.Entity, entity)
	}
	for _, key := range ch.setKeys() {
		value, err := strconv.ParseFloat(strings.TrimSpace(ch.set[key]), 64)
		if err != nil {
			return tool.IllegalArgument("Cannot parse quota configuration value for %s: %s", key, ch.set[key])
		}
		entry.Ops = append(entry.Ops, kmsg.AlterClientQuotasRequestEntryOp{Key: key, Value: value})
	}
	for _, key := range ch.remove {
		entry.Ops = append(entry.Ops, kmsg.AlterClientQuotasRequestEntryOp{Key: key, Remove: true})
	}
	req := &kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{entry}}
	resp, err := req.RequestWith(ctx, c.client.Call("alterClientQuotas"))
	if err != nil {
		return tool.Execution(err)
	}
	for _, e := range resp.Entries {
		err = cmp.Or(err, tool.ErrorForCode(e.ErrorCode, e.ErrorMessage))
	}
	return tool.Execution(err)
}

func (c *command) checkQuotasExist(ctx context.Context, keys []string) error {
	if len(keys) == 0 {
		return nil
	}
	entries, err := c.fetchQuotas(ctx)
	if err != nil {
		return err
	}
	missing := without(keys, func(key string) bool {
		return len(entries) > 0 &&
			slices.ContainsFunc(entries[0].Values, func(v kmsg.DescribeClientQuotasResponseEntryValue) bool { return v.Key == key })
	})
	if len(missing) > 0 {
		return tool.ErrorForCode(kerr.InvalidConfig.Code, new("Invalid config(s): "+strings.Join(missing, ",")))
	}
	return nil
}

// fetchQuotas returns the quotas of the entities that have exactly the given types. A type without a name matches all.
func (c *command) fetchQuotas(ctx context.Context) ([]kmsg.DescribeClientQuotasResponseEntry, error) {
	if len(c.names) > len(c.types) {
		return nil, tool.IllegalArgument("More entity names specified than entity types")
	}
	req := &kmsg.DescribeClientQuotasRequest{Strict: true}
	for i, entityType := range c.types {
		component := kmsg.DescribeClientQuotasRequestComponent{EntityType: quotaType(entityType)}
		switch {
		case i >= len(c.names):
			component.MatchType = kmsg.QuotasMatchTypeAny
		case c.names[i] == "":
			component.MatchType = kmsg.QuotasMatchTypeDefault
		default:
			component.MatchType, component.Match = kmsg.QuotasMatchTypeExact, &c.names[i]
		}
		req.Components = append(req.Components, component)
	}
	resp, err := req.RequestWith(ctx, c.client.Call("describeClientQuotas"))
	if err != nil {
		return nil, tool.Execution(err)
	}
	return resp.Entries, tool.Execution(tool.ErrorForCode(resp.ErrorCode, resp.ErrorMessage))
}

func (c *command) describeQuotasAndCredentials(ctx context.Context) error {
	entries, err := c.fetchQuotas(ctx)
	if err != nil {
		return err
	}
	for _, e := range tool.HashOrderSized(entries, entityHash, len(entries)) {
		var values []string
		keyHash := func(v kmsg.DescribeClientQuotasResponseEntryValue) int32 { return tool.StringHash(v.Key) }
		for _, v := range tool.HashOrderSized(e.Values, keyHash, len(e.Values)) {
			values = append(values, v.Key+"="+tool.Double(v.Value))
		}
		fmt.Fprintf(c.out, "Quota configs for %s are %s\n", entityText(e.Entity), strings.Join(values, ", "))
	}
	if c.hasType(clients, ips) || slices.Contains(c.names, "") {
		return nil
	}
	return c.describeCredentials(ctx)
}

// entityHash is ClientQuotaEntity.hashCode.
func entityHash(e kmsg.DescribeClientQuotasResponseEntry) int32 {
	h := int32(31)
	for _, part := range e.Entity {
		var name int32
		if part.Name != nil {
			name = tool.StringHash(*part.Name)
		}
		h += tool.StringHash(part.Type) ^ name
	}
	return h
}

func entityText(entity []kmsg.DescribeClientQuotasResponseEntryEntity) string {
	var texts []string
	for _, t := range []struct{ name, label string }{{"user", "user-principal"}, {"client-id", "client-id"}, {"ip", "ip"}} {
		for _, part := range entity {
			switch {
			case part.Type != t.name:
			case part.Name == nil || *part.Name == "":
				texts = append(texts, "the default "+t.label)
			default:
				texts = append(texts, t.label+" '"+*part.Name+"'")
			}
		}
	}
	return strings.Join(texts, ", ")
}
