package main

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor"
	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/topic"
	"github.com/gregor-kafka/gregor/internal/web"
)

// localGroupTimeout limits the check for a group whose ID looks like a record's address.
const localGroupTimeout = 5 * time.Second

// addClusterForms makes the explain command accept --broker and TOPIC-NUMBER@OFFSET, which use the Kafka protocol.
func addClusterForms(cmd *cobra.Command) {
	var donor cobra.Command // cmd already has --command-config
	addBrokerFlags(&donor, new(admin.Brokers))
	cmd.Flags().AddFlag(donor.Flag("broker"))
	cmd.Flags().AddFlag(donor.Flag("profile"))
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
		case !forCluster && isLocalGroup(cmd.Context(), args[0]):
			return onNode(cmd, args)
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
	c := &call{ctx: ctx, client: client, args: args, out: cmd.OutOrStdout(), approval: approval{cmd, deadline}}
	c.format = *cmd.Flag("output").Value.(*render.Format)
	return deadline.finish(do(c))
}
