package main

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor"
	"github.com/gregor-kafka/gregor/internal/admin"
	"github.com/gregor-kafka/gregor/internal/admin/render"
	"github.com/gregor-kafka/gregor/internal/topic"
	"github.com/gregor-kafka/gregor/internal/web"
)

// localGroupTimeout limits the check for a group whose ID looks like a record's address.
const localGroupTimeout = 5 * time.Second

// addRecordForm makes the explain command accept TOPIC-NUMBER@OFFSET. Unlike the other forms, it uses the Kafka protocol.
func addRecordForm(cmd *cobra.Command) {
	var donor cobra.Command // cmd already has --command-config
	addBrokerFlags(&donor, new(admin.Brokers))
	cmd.Flags().AddFlag(donor.Flag("broker"))
	cmd.Flags().AddFlag(donor.Flag("profile"))
	cmd.Flags().SetNormalizeFunc(donor.Flags().GetNormalizeFunc())

	onNode := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		changed := cmd.Flags().Changed
		isGroup, _ := cmd.Flags().GetBool("group")
		forCluster, forNode := changed("broker") || changed("profile"), changed("data") || changed("http") || isGroup
		p, offset, isRecord := parseRecordAddress(args[0])
		switch {
		case forCluster && (forNode || !isRecord):
			return usagef("--broker and --profile are only for a record, as in \"gregor explain orders-3@184467\"; " +
				"for a topic or a group, gregor explain works on one broker and does not use the Kafka protocol, so name the broker with --http or --data")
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
		return explainRecord(cmd, p, offset)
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

func explainRecord(cmd *cobra.Command, p topic.Partition, offset int64) error {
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
	e, err := client.ExplainRecord(ctx, p, offset)
	if err = deadline.finish(err); err != nil {
		return err
	}
	return render.Write(cmd.OutOrStdout(), *cmd.Flag("output").Value.(*render.Format), e, render.Explanation)
}
