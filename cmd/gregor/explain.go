package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor"
	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/web"
	"github.com/gregor-kafka/gregor/internal/web/explain"
)

func explainCommand() *cobra.Command {
	var isGroup bool
	cmd := &cobra.Command{
		Use:   "explain TOPIC|GROUP|TOPIC-NUMBER@OFFSET",
		Short: "Explain why a record is still there, why a topic is not being compacted, or why a group rebalances",
		Long: `Explain the state of a topic or a group. If --broker, --profile, the environment or the current profile names
a cluster, the command uses the Kafka protocol and shows each partition as its leader has it. A topic then needs
the permissions Read and DescribeConfigs, and Describe on the cluster. A group needs Describe. To see the replicas
of one broker instead, name its data directory with --data, or its HTTP listener with --http. If nothing names
a cluster or a broker, the command uses the broker in ./gregor-data.

For each partition of a compacted topic, it shows the clean and dirty ranges, what blocks compaction (an
open transaction, the high watermark, min.compaction.lag.ms or the active segment), when compaction is
due, the progress of a running compaction, and what the last one removed. For any topic, it lists
undecided transactions, whose marker was lost to corruption. Resolve those with "gregor topics decide".

For each partition of a tiered topic, it shows the offsets and sizes of both tiers. On the leader, it also
shows why the next segment is not uploaded yet, and why the oldest remote one is not deleted yet.
TOPIC-NUMBER selects one partition.

For a group, any broker will do, because it collects the reports of the others. The command shows the
reasons for the recent rebalances, which members are delaying the current one, and when they time out.
For a streams group, it also shows why the topology is not ready. For a share group, it shows which
records are in flight, which members hold them, and which records keep being redelivered.

For one record, as in orders-3@184467, it shows what keeps the record and when retention, compaction
or tiering removes it, if nothing more is written. This form asks the partition's leader over the Kafka
protocol, so it takes --broker or --profile instead of --data or --http. Without these flags, a group with
such an ID on the local broker takes precedence. It needs the permissions Read and DescribeConfigs on
the topic.`,
		Args: cobra.ExactArgs(1),
		Example: `  gregor explain orders-3@184467
  gregor explain orders
  gregor explain orders --broker broker1.example:9092
  gregor explain __consumer_offsets --data /var/lib/gregor -o json | jq '.partitions[] | select(.due)'
  gregor explain billing --group --http broker1.example:8080`,
	}
	nodeCommand(cmd, true, func(c *call, node *web.Client) error {
		if isGroup {
			return explainGroup(c, node)
		}
		r, err := node.ExplainWithTier(c.ctx, c.args[0])
		if e, rejected := errors.AsType[*web.StatusError](err); rejected && e.Status == http.StatusNotFound {
			if groupErr := explainGroup(c, node); groupErr != nil {
				return fmt.Errorf("%w, and %w", err, groupErr)
			}
			return nil
		}
		if err != nil {
			return err
		}
		return write(c, func(r *explain.Report) string { return r.Text(time.Now()) }, r)
	})
	cmd.Flags().BoolVar(&isGroup, "group", false, "explain the group even if a topic has the same name")
	addClusterForms(cmd)
	return cmd
}

func explainGroup(c *call, node *web.Client) error {
	r, err := node.ExplainClusterGroup(c.ctx, c.args[0])
	if err != nil {
		return err
	}
	return write(c, (*web.ClusterGroupReport).Text, r)
}

// localGroupTimeout limits the check for a group whose ID looks like a record's address.
const localGroupTimeout = 5 * time.Second

// addClusterForms makes the explain command accept --broker and TOPIC-NUMBER@OFFSET, which use the Kafka protocol.
func addClusterForms(cmd *cobra.Command) {
	var donor cobra.Command // cmd already has --command-config
	addBrokerFlags(&donor, new(admin.Brokers))
	cmd.Flags().AddFlag(donor.Flag("broker"))
	cmd.Flags().AddFlag(donor.Flag("profile"))
	addSecurityFlags(cmd)
	cmd.Flags().SetNormalizeFunc(donor.Flags().GetNormalizeFunc())

	onNode := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		changed := cmd.Flags().Changed
		isGroup, _ := cmd.Flags().GetBool("group")
		forCluster, forNode := changed("broker") || changed("profile"), changed("data") || changed("http")
		p, offset, isRecord := parseRecordAddress(args[0])
		switch {
		case forCluster && forNode:
			return usagef("--broker and --profile cannot be combined with --http or --data")
		case slices.ContainsFunc(securityFlags(), changed):
			if forNode {
				return rejectSecurityFlags(cmd)
			}
			forCluster = true
		case forCluster || forNode:
		case isRecord && isLocalGroup(cmd.Context(), args[0]):
			return onNode(cmd, args)
		default:
			forCluster = clusterIsSelected()
		}
		switch {
		case forCluster && isGroup:
			return overKafka(cmd, args, explainGroupInCluster)
		case forCluster && !isRecord:
			return overKafka(cmd, args, explainInCluster)
		case !isRecord || isGroup:
			return onNode(cmd, args)
		case forNode:
			if err := onNode(cmd, args); err != nil {
				return fmt.Errorf("%w; to explain a record, use --broker instead of --http or --data", err)
			}
			return nil
		}
		return overKafka(cmd, args, func(c *call) error {
			e, err := c.client.ExplainRecord(c.ctx, p, offset)
			if err != nil {
				return err
			}
			return write(c, render.Explanation, e)
		})
	}
}

// parseRecordAddress parses TOPIC-NUMBER@OFFSET.
func parseRecordAddress(text string) (_ topic.Partition, offset int64, ok bool) {
	name, number, _ := strings.Cut(text, "@")
	p, err := topic.ParsePartition(name)
	n, offsetErr := strconv.ParseUint(number, 10, 63)
	return p, int64(n), err == nil && offsetErr == nil
}

// isLocalGroup reports whether the broker in the default data directory knows a group.
func isLocalGroup(ctx context.Context, id string) bool {
	ctx, cancel := context.WithTimeout(ctx, localGroupTimeout)
	defer cancel()
	node := web.NewSocketClient(gregor.DefaultDataDir)
	defer node.Close()
	_, err := node.ExplainClusterGroup(ctx, id)
	return err == nil
}

// overKafka connects to the cluster and runs do.
func overKafka(cmd *cobra.Command, args []string, do action) error {
	brokers, err := brokersOf(cmd)
	if err == nil {
		err = askForPassword(cmd, brokers.Properties)
	}
	if err != nil {
		return usagef("%w", err)
	}
	limit := cmd.Flag("timeout").Value.(*timeout)
	ctx, deadline := limit.start(cmd, "a response from "+strings.Join(brokers.Addresses, ", "))
	if limit.given {
		brokers.Timeout = limit.limit
	}
	client, err := admin.Connect(ctx, brokers)
	if err != nil {
		return deadline.finish(err)
	}
	defer client.Close()
	prompt, release, err := client.ForQueries(ctx)
	if err != nil {
		return deadline.finish(err)
	}
	defer release()
	c := &call{ctx: ctx, client: prompt, args: args, out: cmd.OutOrStdout(), approval: approval{cmd, deadline}}
	c.format = *cmd.Flag("output").Value.(*render.Format)
	return deadline.finish(do(c))
}

// explainInCluster explains a topic, a partition or else a group, over the Kafka protocol.
func explainInCluster(c *call) error {
	leaders, unknown, err := c.client.FindLeaders(c.ctx, c.args[0])
	switch {
	case err == nil:
		return explainLeaders(c, leaders)
	case !unknown:
		return err
	}
	switch groupErr := explainGroupInCluster(c); {
	case admin.CoordinatorUnavailable(groupErr):
		return incompleteError{fmt.Errorf("no topic is named %q, and it is unknown whether a group has that name: %w", c.args[0], groupErr)}
	case groupErr != nil:
		return fmt.Errorf("%w, and %w", err, groupErr)
	}
	return nil
}

func explainGroupInCluster(c *call) error {
	r := new(web.ClusterGroupReport)
	if err := c.client.ExplainGroup(c.ctx, c.args[0], r); err != nil {
		return err
	}
	return write(c, (*web.ClusterGroupReport).Text, r)
}

// explainLeaders prints what the leaders report, and returns an error for the partitions that are missing from that.
func explainLeaders(c *call, leaders *admin.Leaders) (err error) {
	all := &explain.ClusterReport{Topic: leaders.Topic}
	for _, id := range slices.Sorted(maps.Keys(leaders.Partitions)) {
		var r explain.Report
		if id < 0 {
			err = fmt.Errorf("partitions %v have no leader; to explain one of their replicas, use --http or --data", leaders.Partitions[id])
		} else if failure := c.client.ExplainTopic(c.ctx, id, leaders.Topic, &r); failure != nil {
			err = errors.Join(err, fmt.Errorf("broker %d: %w", id, failure))
		} else {
			err = errors.Join(err, all.Add(id, leaders.Partitions[id], &r))
		}
	}
	if len(all.Partitions) == 0 {
		return err
	}
	return errors.Join(err, write(c, func(r *explain.ClusterReport) string { return r.Text(time.Now()) }, all))
}
