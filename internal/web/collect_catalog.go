package web

import (
	"github.com/gregor-kafka/gregor/internal/support/metrics"
	"github.com/gregor-kafka/gregor/internal/tier/catalog"
)

var (
	catalogFailing = gauge("gregor_tier_metadata_failing",
		"1 if this broker has been unable to create or read __remote_log_metadata for 30 seconds, or if the topic's records were written for another number of partitions.")
	catalogSkipped = gauge("gregor_tier_metadata_skipped_records", "Unknown or malformed records in __remote_log_metadata, which this broker has skipped.")
)

// RemoteLogMetadata collects the metrics of the replay of __remote_log_metadata.
func RemoteLogMetadata(c *catalog.Catalog) Collector {
	return func(w *metrics.Writer) {
		w.Single(catalogFailing, int64(min(len(c.Problems()), 1)))
		w.Single(catalogSkipped, c.Skipped())
	}
}
