package main

import (
	"strconv"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

const errHanging = finding("found hanging transactions")

func transactionsCommand() *cobra.Command {
	f := newAdminFamily("transactions", "List transactions, and find and abort hanging ones")
	describe := show(render.Transactions, func(c *call) ([]admin.Transaction, error) {
		list, err := c.client.DescribeTransactions(c.ctx, c.args...)
		if err == nil && len(c.args) == 0 {
			if missing := c.client.UnlistedTransactions(c.ctx); missing != nil {
				c.advise([]string{"the list may be incomplete: " + missing.Error()})
			}
		}
		return list, err
	})
	f.add(&cobra.Command{
		Use: "list", Short: "List all transactional IDs with their state", Args: cobra.NoArgs,
		Example: "  gregor transactions list",
	}, describe)
	f.add(&cobra.Command{
		Use: "describe ID...", Short: "Show the state of the given transactional IDs", Args: cobra.MinimumNArgs(1),
		Example: "  gregor transactions describe payments-1",
	}, describe)
	hanging := f.add(&cobra.Command{
		Use: "hanging", Short: "Find open transactions that no coordinator will complete", Args: cobra.NoArgs,
		Long: `Find transactions that are open in a partition but unknown to every transaction coordinator (KIP-664).
Such a transaction keeps the last stable offset from advancing, which blocks read_committed consumers
and compaction. The output includes the command that aborts each one.`,
		Example: "  gregor transactions hanging",
	}, findHanging)
	setExitPolicy(hanging, oneIfFound, "0 if there is no hanging transaction, 1 if there is one, 2 if the check could not be carried out.")
	addChangeFlags(f.add(&cobra.Command{
		Use: "abort TOPIC-PARTITION OFFSET", Short: "Abort the hanging transaction that starts at an offset", Args: cobra.ExactArgs(2),
		Example: "  gregor transactions abort orders-3 1207",
	}, abortTransaction))
	return f.Command
}

func findHanging(c *call) error {
	list, err := c.client.FindHangingTransactions(c.ctx, func(text string) { c.cmd.PrintErrln("warning:", text) })
	if err != nil {
		return err
	}
	if err := write(c, render.HangingTransactions, list); err != nil || len(list) == 0 {
		return err
	}
	return errHanging
}

func abortTransaction(c *call) error {
	p, err := topic.ParsePartition(c.args[0])
	if err != nil {
		return usagef("%q: want a partition, as in orders-0", c.args[0])
	}
	first, err := strconv.ParseInt(c.args[1], 10, 64)
	if err != nil {
		return usagef("%q: want an offset", c.args[1])
	}
	return destructive(render.Changes,
		func(c *call) ([]admin.Change, error) { return c.client.PreviewAbortTransaction(c.ctx, p, first) },
		show(render.AbortedTransaction, func(c *call) (*admin.HangingTransaction, error) { return c.client.AbortTransaction(c.ctx, p, first) }))(c)
}
