package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
)

const configResourceHelp = `RESOURCE is one of the following. A space may replace the colon.

  topic:NAME            a topic
  broker:ID             one broker
  cluster               the dynamic defaults of all brokers
  group:ID              a consumer, share or streams group
  client-metrics:NAME   a subscription to client metrics (KIP-714)
  loggers:ID            the log levels of one broker, which last until it restarts`

func configsCommand() *cobra.Command {
	f := newAdminFamily("configs", "Show and change the dynamic configs of topics, brokers, the cluster and groups")
	f.Long = f.Short + ".\n\n" + configResourceHelp + "\n\nTo check a server.properties file or look up a key, use \"gregor config\"."
	var r admin.ConfigResource
	var rest []string
	resource := func(_ *cobra.Command, args []string) (err error) {
		r, rest, err = admin.CutConfigResource(args)
		return err
	}
	var all bool
	f.add(&cobra.Command{
		Use: "get RESOURCE [KEY...]", Aliases: []string{"describe"}, Short: "Show configs with their values, origins and defaults",
		Long: `Show the named configs, or those that are set anywhere. The origin says what sets a value: topic, broker,
cluster, group or client-metrics for a dynamic config, static for the broker's server.properties, or default.
For a key that the cluster does not set, the static value is that of the broker with the lowest ID.

` + configResourceHelp,
		Example: "  gregor configs get topic:orders\n  gregor configs get broker:1 --all\n  gregor configs get cluster min.insync.replicas",
		Args: cobra.MatchAll(resource, func(*cobra.Command, []string) error {
			if i := slices.IndexFunc(rest, func(key string) bool { return strings.Contains(key, "=") }); i >= 0 {
				key, _, _ := strings.Cut(rest[i], "=")
				return fmt.Errorf("config %s has a value: to change it, use \"gregor configs set\"", key)
			}
			if all && len(rest) > 0 {
				return errors.New("--all cannot be combined with keys")
			}
			return nil
		}),
		ValidArgsFunction: completeConfigs(""),
	}, show(render.Configs, func(c *call) (*admin.Configs, error) {
		return c.client.DescribeConfigs(c.ctx, r, all, rest...)
	})).Flags().BoolVarP(&all, "all", "a", false, "include the configs that have their default value")

	var edits []admin.ConfigEdit
	var force bool
	parseEdits := func(deleting bool) cobra.PositionalArgs {
		return cobra.MatchAll(resource, func(*cobra.Command, []string) (err error) {
			switch {
			case len(rest) == 0:
				err = fmt.Errorf("no config is given for %v", r)
			case deleting:
				edits, err = admin.ParseConfigEdits(nil, rest)
			default:
				edits, err = admin.ParseConfigEdits(rest, nil)
			}
			return err
		})
	}
	change := plannedChange[*admin.ConfigPlan]{
		plan: func(c *call) (*admin.ConfigPlan, error) {
			plan, err := c.client.PlanConfigs(c.ctx, r, edits, force)
			if err == nil {
				plan.Forecast = c.client.ForecastDeletions(c.ctx, plan)
			}
			return plan, err
		},
		forecast: func(plan *admin.ConfigPlan) *admin.Forecast { return plan.Forecast },
		apply: func(c *call, plan *admin.ConfigPlan) error {
			err := c.client.AlterConfigs(c.ctx, plan)
			if err == nil {
				c.advise(c.client.FeatureWarnings(c.ctx, plan))
			}
			return err
		},
		planText: render.ConfigPlan, doneText: render.ChangedConfigs,
		empty: func(plan *admin.ConfigPlan) bool { return plan.Changed() == 0 },
	}
	set := f.add(&cobra.Command{
		Use: "set RESOURCE KEY=VALUE...", Short: "Set configs, and show their old and new values",
		Long: "Set configs, all or none. KEY+=VALUE adds to a list, and KEY-=VALUE removes from it.\nTimes and sizes may have a unit, as in 7d or 10GiB.\n\n" +
			forecastHelp + "\n\n" + configResourceHelp,
		Example: "  gregor configs set topic:orders retention.ms=7d\n  gregor configs set cluster min.insync.replicas=2\n" +
			"  gregor configs set broker:1 cordoned.log.dirs+=/disk2/gregor\n  gregor configs set loggers:1 kafka.authorizer.logger=DEBUG",
		Args: parseEdits(false), ValidArgsFunction: completeConfigs("="),
	}, change.run)
	set.Flags().BoolVar(&force, "force", false, "set a broker or cluster config that the broker does not know, such as a plugin's")
	addChangeFlags(set, f.add(&cobra.Command{
		Use: "delete RESOURCE KEY...", Short: "Delete configs, so that the inherited or default values apply again",
		Long:    "Delete configs, so that the inherited or default values apply again.\n\n" + forecastHelp + "\n\n" + configResourceHelp,
		Example: "  gregor configs delete topic:orders retention.ms",
		Args:    parseEdits(true), ValidArgsFunction: completeConfigs(""),
	}, change.run))
	addConfigsList(f)
	return f.Command
}

func addConfigsList(f *adminFamily) {
	var kinds []admin.ConfigKind
	names := []string{"cluster", "broker", "topic", "group", "client-metrics"}
	f.add(&cobra.Command{
		Use: "list [KIND...]", Short: "List every dynamic config that is set in the cluster",
		Long:      "List every dynamic config that is set in the cluster. KIND limits the list to " + strings.Join(names, ", ") + ".",
		Example:   "  gregor configs list\n  gregor configs list cluster broker",
		ValidArgs: names,
		Args: func(_ *cobra.Command, args []string) error {
			for _, arg := range args {
				kind, ok := admin.ParseConfigKind(arg)
				if !ok {
					return fmt.Errorf("kind %q: want one of %s; for one resource, use \"gregor configs get\"", arg, strings.Join(names, ", "))
				}
				kinds = append(kinds, kind)
			}
			return nil
		},
	}, show(render.ConfigList, func(c *call) ([]admin.Configs, error) { return c.client.ListConfigs(c.ctx, kinds...) }))
}

// completeConfigs completes a resource, and then its keys, each followed by suffix.
func completeConfigs(suffix string) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
		r, _, err := admin.CutConfigResource(args)
		if scope, ok := r.Kind.Scope(); err == nil && ok {
			return completeKeys(scope, suffix)(cmd, args, prefix)
		}
		if err == nil {
			return completeFromCluster(cmd, prefix, func(ctx context.Context, c *admin.Client) (names []string, _ error) {
				loggers, err := c.DescribeConfigs(ctx, r, true)
				for i := 0; err == nil && i < len(loggers.Configs); i++ {
					names = append(names, loggers.Configs[i].Key)
				}
				return names, err
			})
		}
		word, name, joined := strings.Cut(prefix, ":")
		lead := word + ":"
		if len(args) > 0 {
			word, name, lead = args[0], prefix, ""
		} else if !joined {
			return withPrefix([]string{"topic", "broker", "cluster", "group", "client-metrics", "loggers"}, prefix), cobra.ShellCompDirectiveNoFileComp
		}
		var names []string
		switch kind, _ := admin.ParseConfigKind(word); kind {
		case admin.TopicConfigs:
			names, _ = completeTopics(cmd, nil, name)
		case admin.GroupConfigs:
			names, _ = completeGroups(cmd, nil, name)
		}
		for i := range names {
			names[i] = lead + names[i]
		}
		return names, cobra.ShellCompDirectiveNoFileComp
	}
}
