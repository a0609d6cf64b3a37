package main

import (
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/web"
	"github.com/gregor-kafka/gregor/internal/web/explain"
)

func explainCommand() *cobra.Command {
	var isGroup bool
	cmd := &cobra.Command{
		Use:   "explain TOPIC|GROUP|TOPIC-NUMBER@OFFSET",
		Short: "Explain why a record is still there, why a topic is not being compacted, or why a group rebalances",
		Long: `Explain the state of a topic or a group. With --broker or --profile, the command uses the Kafka protocol
and shows each partition as its leader has it. A topic then needs the permissions Read and DescribeConfigs,
and Describe on the cluster. A group needs Describe. To see the replicas of one broker instead, name its data
directory with --data, or its HTTP listener with --http.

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
