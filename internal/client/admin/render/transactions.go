package render

import (
	"fmt"
	"strconv"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin"
)

// Transactions returns a table with one row per transactional ID.
func Transactions(list []admin.Transaction) string {
	return table("ID,STATE,PRODUCER,EPOCH,COORDINATOR,TIMEOUT,OPEN FOR,PARTITIONS", list, func(x admin.Transaction) []any {
		openFor := ""
		if !x.Started.IsZero() {
			openFor = age(x.Started).String()
		}
		timeout := time.Duration(x.TimeoutMs) * time.Millisecond
		return []any{strconv.Quote(x.ID), x.State, x.ProducerID, x.ProducerEpoch, x.Coordinator, timeout, openFor, partitionsByTopic(x.Partitions, "")}
	})
}

func age(t time.Time) time.Duration { return time.Since(t).Round(time.Second) }

// HangingTransactions describes each transaction and shows the command that aborts it.
func HangingTransactions(list []admin.HangingTransaction) string {
	if len(list) == 0 {
		return "no hanging transactions\n"
	}
	return lines(list, func(h admin.HangingTransaction) string {
		return fmt.Sprintf("%v: open from offset %d, by producer %d epoch %d (transactional id %q), last written %v ago\n  gregor transactions abort %[1]v %[2]d",
			h.Partition, h.FirstOffset, h.ProducerID, h.ProducerEpoch, h.TransactionalID, age(h.LastWrite))
	})
}

// AbortedTransaction returns one line.
func AbortedTransaction(h *admin.HangingTransaction) string {
	return fmt.Sprintf("%v: the transaction of producer %d is aborted\n", h.Partition, h.ProducerID)
}
