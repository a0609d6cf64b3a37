package logdir

import (
	"context"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/support/throttle"
	"github.com/gregor-kafka/gregor/vfs"
)

const (
	// txnSummaryInterval is how often the logs are checked for transaction indexes to verify and summaries to store.
	txnSummaryInterval = 30 * time.Second

	// txnVerifyBytesPerSecond limits the reads that verify transaction indexes in the background.
	txnVerifyBytesPerSecond = 16 << 20
)

// verifyTxnIndexes scans the segments that read_committed consumers have read without a verified transaction index.
func (m *Manager) verifyTxnIndexes(ctx context.Context, logs []*commitlog.Log) {
	limit := throttle.New(txnVerifyBytesPerSecond)
	pace := func(bytes int) error { return limit.Use(ctx, bytes) }
	for _, l := range logs {
		if m.halted.Load() || ctx.Err() != nil {
			return
		}
		err := l.VerifyTxnIndexes(pace)
		// An error during shutdown is expected, and a failed log has reported its failure itself.
		if err != nil && ctx.Err() == nil && l.Failed() == nil {
			m.logger.Warn("cannot verify a transaction index; the next read_committed fetch causes another attempt",
				"partition", l.Partition(),
				"err", err)
		}
	}
}

// storeTxnSummaries stores what is known about the transactions of sealed segments, so that it survives a crash. It
// also lists the segments of a log that could not do that itself, for example on a full disk.
func (m *Manager) storeTxnSummaries(ctx context.Context, logs []*commitlog.Log) {
	warned := false
	for _, l := range logs {
		if m.halted.Load() || ctx.Err() != nil {
			return
		}
		err := l.StoreTxnSummaries()
		if err == nil || warned {
			continue
		}
		reportedElsewhere := vfs.IsFull(err) || l.Failed() != nil
		if !reportedElsewhere {
			m.logger.Warn("cannot store the list of sealed segments; a startup after a crash may not notice a missing one",
				"partition", l.Partition(),
				"err", err)
			warned = true
		}
	}
}
