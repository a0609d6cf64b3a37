package web

import (
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/backupstate"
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

var lastBackup = gauge("gregor_backup_last_complete_timestamp_seconds",
	"Unix time at which the last complete `gregor backup create` of this cluster ended; 0 if there was none."+ifCurrent)

// LastBackup collects the time of the last complete backup.
func LastBackup(image func() *metadata.Image, current MetadataCurrent) Collector {
	return func(w *metrics.Writer) {
		if current() {
			w.Single(lastBackup, max(0, backupstate.Last(image()).Time.Unix()))
		}
	}
}
