package web

import (
	"time"

	"github.com/gregor-kafka/gregor/internal/support/metrics"
)

var tierBackupAge = gauge("gregor_tier_backup_age_seconds",
	"Time since this broker's part of the backup in the tier (metadata, group offsets, log start offsets) was last up to date.")

// TierBackup collects the age of the backup in the tier.
func TierBackup(age func() time.Duration) Collector {
	return func(w *metrics.Writer) {
		w.Begin(tierBackupAge)
		w.Float(age().Seconds())
	}
}
