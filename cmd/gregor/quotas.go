package main

import (
	"slices"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
)

func quotasCommand() *cobra.Command {
	f := newAdminFamily("quotas", "List, set and remove the quotas of users, client IDs and IP addresses")
	f.Long = f.Short + `.

An ENTITY is user:NAME, client-id:NAME, both of them, or ip:ADDRESS. The name * selects the default.
Users and client IDs have the keys producer_byte_rate, consumer_byte_rate, request_percentage and
controller_mutation_rate. IP addresses have connection_creation_rate. Quotas apply per broker.
Byte rates may have a unit, such as MB or MiB.`
	f.add(&cobra.Command{
		Use: "list [ENTITY]", Short: "List all quotas, or those that involve a user, a client ID or an IP address", Args: cobra.MaximumNArgs(2),
		Example: "  gregor quotas list\n  gregor quotas list user:alice",
	}, show(render.Quotas, listQuotas))
	set := f.add(&cobra.Command{
		Use: "set ENTITY KEY=VALUE...", Short: "Set quotas; they also apply to open connections", Args: cobra.MinimumNArgs(2),
		Example: `  gregor quotas set user:alice producer_byte_rate=10MB consumer_byte_rate=20MiB
  gregor quotas set 'user:*' client-id:backfill request_percentage=25`,
	}, setQuotas)
	remove := f.add(&cobra.Command{
		Use: "remove ENTITY KEY...", Short: "Remove quotas", Args: cobra.MinimumNArgs(2),
		Example: "  gregor quotas remove ip:10.0.0.7 connection_creation_rate",
	}, func(c *call) error {
		entity, keys, err := entityAndQuotas(c.args)
		if err != nil {
			return err
		}
		keys = c.existing(keys, func(key string) error {
			_, err := c.client.PlanQuotas(c.ctx, entity, nil, []string{key})
			return err
		})
		if len(keys) == 0 {
			return write(c, render.Changes, nil)
		}
		return alterQuotas(c, entity, nil, keys)
	})
	addChangeFlags(set, remove)
	for _, sub := range f.Commands() {
		sub.Args = cobra.MatchAll(sub.Args, knownEntityTypes)
	}
	return f.Command
}

func knownEntityTypes(_ *cobra.Command, args []string) error {
	entity, _ := admin.CutQuotaEntity(args)
	for _, part := range entity {
		if !slices.Contains(admin.QuotaEntityTypes(), part.Type) {
			return usagef("unknown entity type %q: want user:NAME, client-id:NAME or ip:ADDRESS", part.Type)
		}
	}
	return nil
}

func listQuotas(c *call) ([]admin.Quota, error) {
	filter, rest := admin.CutQuotaEntity(c.args)
	if len(rest) > 0 {
		return nil, usagef("invalid entity %q: want user:NAME, client-id:NAME or ip:ADDRESS", rest[0])
	}
	return c.client.ListQuotas(c.ctx, filter)
}

func setQuotas(c *call) error {
	entity, settings, err := entityAndQuotas(c.args)
	if err != nil {
		return err
	}
	var values []admin.QuotaValue
	for _, setting := range settings {
		value, err := admin.ParseQuota(setting)
		if err != nil {
			return usageError{err}
		}
		values = append(values, value)
	}
	return alterQuotas(c, entity, values, nil)
}

// alterQuotas applies changes and prints the old and new values.
func alterQuotas(c *call, entity admin.QuotaEntity, set []admin.QuotaValue, remove []string) error {
	plan, err := c.client.PlanQuotas(c.ctx, entity, set, remove)
	if err != nil {
		return err
	}
	if ok, err := approve(c, render.Changes, func(*call) ([]admin.Change, error) { return plan.Changes, nil }); !ok {
		return err
	}
	if err := c.client.AlterQuotas(c.ctx, plan); err != nil {
		return err
	}
	return write(c, render.Changes, plan.Changes)
}

// entityAndQuotas splits the arguments of set and remove, and checks that both kinds are present.
func entityAndQuotas(args []string) (admin.QuotaEntity, []string, error) {
	entity, rest := admin.CutQuotaEntity(args)
	if len(entity) == 0 || len(rest) == 0 {
		return nil, nil, usagef("want an entity, such as user:alice, and at least one quota")
	}
	return entity, rest, nil
}
