package main

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

func topicsCommand() *cobra.Command {
	f := newAdminFamily("topics", "List, create, delete, undelete, describe, alter, compact and repair topics")
	addTopicsList(f)
	addTopicsDescribe(f)
	addTopicsDelete(f)
	addTopicsUndelete(f)
	addTopicsUndeleteRecords(f)
	addTopicsPurgeRecords(f)
	addTopicsCreate(f)
	addTopicsAlter(f)
	addTopicsDeleteRecords(f)
	addTopicsProducers(f)
	f.AddCommand(topicsClean(), topicsDecide())
	return f.Command
}

func addTopicsList(f *adminFamily) {
	var internal, long, names, unhealthy, deleted bool
	cmd := f.add(&cobra.Command{
		Use: "list", Short: "List topics with their partitions, replicas, sizes and health", Args: cobra.NoArgs,
		Long: `List topics. On a terminal or with --long, the list is a table with the number of partitions, the replication
factor, the size, and the number of partitions that are offline, under-replicated, impaired or unknown. Otherwise
it has one name per line. "gregor topics describe --help" explains these statuses.

SIZE counts each partition once, and ON DISK counts all replicas. Sizes need Describe on the cluster.

--deleted lists the topics that "gregor topics undelete" can bring back instead, always as a table.`,
		Example: "  gregor topics list\n  gregor topics list --long --internal\n  gregor topics list --unhealthy\n  gregor topics list --deleted",
	}, func(c *call) error {
		if deleted {
			return listDeletedTopics(c, names)
		}
		onlyNames := names || c.format == render.Text && !long && !isTerminal(c.out)
		if onlyNames && !unhealthy {
			return show(render.TopicNames, func(c *call) ([]string, error) { return c.client.ListTopics(c.ctx, internal) })(c)
		}
		list, sizesErr, err := c.client.SummarizeTopics(c.ctx, internal || unhealthy)
		if err != nil {
			return err
		}
		list = slices.DeleteFunc(list, func(t admin.TopicSummary) bool { return unhealthy && t.Healthy() })
		warnOfTopics(c.cmd.ErrOrStderr(), list)
		if onlyNames {
			var names []string
			for _, t := range list {
				names = append(names, t.Name)
			}
			return write(c, render.TopicNames, names)
		}
		if sizesErr != nil {
			fmt.Fprintln(c.cmd.ErrOrStderr(), "warning: some sizes are unknown:", human.PrintableLines(admin.ErrorText(sizesErr)))
		}
		return write(c, render.TopicSummaries, list)
	})
	cmd.Flags().BoolVar(&internal, "internal", false, "include internal topics, such as __consumer_offsets")
	cmd.Flags().BoolVarP(&long, "long", "l", false, "print the table even if standard output is not a terminal")
	cmd.Flags().BoolVar(&names, "names", false, "print only the names, even on a terminal")
	cmd.Flags().BoolVar(&unhealthy, "unhealthy", false, "list only topics with partitions that are not ok, including internal ones")
	cmd.Flags().BoolVar(&deleted, "deleted", false, "list the deleted topics that are in their grace period")
	cmd.MarkFlagsMutuallyExclusive("long", "names")
	cmd.MarkFlagsMutuallyExclusive("deleted", "unhealthy")
}

func addTopicsDescribe(f *adminFamily) {
	o := admin.DescribeOptions{Mirrors: true}
	flags := f.add(&cobra.Command{
		Use: "describe [TOPIC...]", Short: "Show the leader, ISR, offsets, size and status of each partition, and config overrides",
		Long: `Show the config overrides of topics, and the leader, ISR, offsets, size and status of each partition.

The status is ok, under-replicated, under-min-isr (writes with acks=all are rejected), offline (no leader),
impaired (a replica reports that some reads or writes fail) or unknown (the leader or an in-sync replica does
not respond, or the leader has no contact with the controller). A warning has the reason for the last two.
A replica that a reassignment is still copying does not count for the status, and is named after it.`,
		Example: "  gregor topics describe orders\n  gregor topics describe --unhealthy",
	}, show(render.Topics, func(c *call) ([]admin.Topic, error) {
		list, err := c.client.DescribeTopicsWith(c.ctx, o, c.args...)
		warnOfPartitions(c.cmd.ErrOrStderr(), list)
		return list, err
	})).Flags()
	flags.BoolVar(&o.Internal, "internal", false, "without arguments, include internal topics")
	flags.BoolVar(&o.Unhealthy, "unhealthy", false, "show only partitions that are not ok, including those of internal topics")
}

func addTopicsCreate(f *adminFamily) {
	var o admin.CreateOptions
	var configs []string
	cmd := f.add(&cobra.Command{
		Use: "create TOPIC...", Short: "Create topics", Args: cobra.MinimumNArgs(1),
		Example: "  gregor topics create orders --partitions 6 --config retention.ms=7d --config retention.bytes=10GiB",
		PreRunE: func(*cobra.Command, []string) (err error) {
			if o.Partitions == 0 || o.ReplicationFactor == 0 || o.Partitions < -1 || o.ReplicationFactor < -1 {
				return errors.New("--partitions and --replication-factor must be at least 1, or -1 for the broker's default")
			}
			o.Configs, err = keyValues(configs)
			return err
		},
	}, show(render.CreatedTopics, func(c *call) ([]admin.CreatedTopic, error) { return createTopics(c, o) }))
	addFlagAliases(cmd, "replication-factor", "replicas")
	flags := cmd.Flags()
	flags.Int32VarP(&o.Partitions, "partitions", "p", -1, "number of partitions; -1 uses the broker's num.partitions")
	flags.Int16VarP(&o.ReplicationFactor, "replication-factor", "r", -1, "number of replicas per partition; -1 uses default.replication.factor, or else one per broker, up to three")
	flags.StringArrayVarP(&configs, "config", "c", nil, "topic config, as `key=value`; can be repeated")
	flags.BoolVar(&o.IfNotExists, "if-not-exists", false, "do not fail if a topic already exists")
}

type alterFlags struct {
	admin.AlterOptions
	set, deleted  []string
	all, internal bool
	throttle      uint64
}

func addTopicsAlter(f *adminFamily) {
	var o alterFlags
	cmd := f.add(&cobra.Command{
		Use: "alter [TOPIC...]", Short: "Change the replication factor, the number of partitions or the configs of topics",
		Long: `Change the replication factor, the number of partitions or the configs of topics. All changes are validated
before the first one is made.

--replicas adds or removes replicas and waits until the new ones are in sync. It spreads each partition over
as many racks as possible, and balances the replicas over the brokers. It keeps the current leaders, and removes
out-of-sync replicas first. To spread the leaders afterwards, run "gregor cluster rebalance".

` + forecastHelp,
		Example: "  gregor topics alter orders --partitions 12 --config retention.ms=1h --delete-config segment.bytes\n" +
			"  gregor topics alter orders refunds --replicas 3 --throttle 50MB\n  gregor topics alter --all --internal --replicas 3 --dry-run",
		Args: o.check,
	}, o.alter)
	flags := cmd.Flags()
	flags.IntVarP(&o.Partitions, "partitions", "p", 0, "new number of partitions; must be larger than the current number")
	flags.IntVarP(&o.Replicas, "replicas", "r", 0, "new replication factor")
	flags.StringArrayVarP(&o.set, "config", "c", nil, "topic config to set, as `key=value`; can be repeated")
	flags.StringArrayVar(&o.deleted, "delete-config", nil, "`key` of a topic config to reset to its default; can be repeated")
	flags.BoolVar(&o.all, "all", false, "alter all topics except the internal ones")
	flags.BoolVar(&o.internal, "internal", false, "with --all, alter the internal topics too")
	addThrottleFlag(cmd, &o.throttle, reassignmentTraffic)
	addFlagAliases(cmd, "replicas", "replication-factor")
	addChangeFlags(cmd)
}

func (o *alterFlags) check(cmd *cobra.Command, args []string) (err error) {
	given := cmd.Flags().Changed
	switch {
	case o.all && len(args) > 0:
		return errors.New("--all cannot be combined with topic arguments")
	case !o.all && len(args) == 0:
		return errors.New("missing argument: name a topic, or give --all")
	case o.internal && !o.all:
		return errors.New("--internal needs --all; to alter one internal topic, name it")
	case o.internal && given("partitions"):
		return errors.New("--internal cannot be combined with --partitions, because groups and transactions would lose their coordinators")
	case o.Partitions < 0 || o.Partitions > math.MaxInt32:
		return fmt.Errorf("--partitions %d: want the new number of partitions", o.Partitions)
	case given("replicas") && (o.Replicas < 1 || o.Replicas > math.MaxInt16):
		return fmt.Errorf("--replicas %d: want a replication factor from 1 to the number of brokers", o.Replicas)
	case given("throttle") && o.Replicas == 0:
		return errors.New("--throttle needs --replicas")
	case o.Partitions+o.Replicas+len(o.set)+len(o.deleted) == 0:
		return errors.New("nothing to change: give --partitions, --replicas, --config or --delete-config")
	}
	o.Configs, err = admin.ParseConfigEdits(o.set, o.deleted)
	return err
}

func (o *alterFlags) alter(c *call) (err error) {
	if o.all {
		if c.args, err = c.client.ListTopics(c.ctx, o.internal); err != nil {
			return err
		}
	}
	plan, err := c.client.PlanAlterTopics(c.ctx, o.AlterOptions, c.args...)
	if err == nil {
		err = c.client.PlanAlterThrottle(c.ctx, plan, o.throttle)
	}
	if err != nil {
		return err
	}
	plan.Forecast = c.client.ForecastDeletions(c.ctx, plan.ConfigPlans()...)
	if c.dryRun() {
		return writeDryRun(c, render.AlterPlan, plan, plan.Forecast)
	}
	if err := c.confirmDeleting(render.AlterPlan(plan), plan.Forecast); err != nil {
		return err
	}
	var options admin.ReassignOptions
	if o.Replicas > 0 {
		options = c.moving(o.throttle)
	}
	var done *admin.AlterPlan
	err = show(render.AlteredTopics, func(c *call) (_ *admin.AlterPlan, err error) {
		done, err = c.client.AlterTopics(c.ctx, plan, options)
		if done == nil && o.Replicas > 0 {
			c.notice(reassignmentsRunning)
		}
		return done, err
	})(c)
	if done != nil && slices.ContainsFunc(done.Topics, func(t admin.AlteredTopic) bool { return t.Configs != nil }) {
		c.mentionGrace(plan.Forecast)
	}
	return err
}

func keyValues(list []string) (map[string]string, error) {
	m := map[string]string{}
	for _, kv := range list {
		k, v, ok := strings.Cut(kv, "=")
		if !ok || k == "" {
			return nil, fmt.Errorf("config %q: want key=value", kv)
		}
		m[k] = v
	}
	return m, nil
}
