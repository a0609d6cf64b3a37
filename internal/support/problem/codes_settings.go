package problem

// The problems of changed retention settings.
var (
	// A changed setting has deleted records for clients, or lets compaction remove more of them. The brokers keep them
	// for a [grace period](backup.md#undelete-records).
	//
	// By itself: It ends with the grace period, and the records are then gone.
	//
	// What to do: If the change was a mistake, run the command in the message.
	// Otherwise nothing is needed, and `gregor topics purge-records` frees the space at once.
	RecordsInGracePeriod = define("records-in-grace-period", Retention, Notice)

	// A key such as `log.retention.hours` was absent at a startup, and its default would delete more records. A hold
	// keeps the former value in effect. On Kafka's log directories that value is unknown, so no record expires by
	// that key, and this is a notice until the default would delete one.
	//
	// By itself: It does not end.
	//
	// What to do: Set the key in the configuration file, or with `gregor configs set cluster`. To apply the default,
	// [accept the hold](data-safety.md#holds).
	RetentionUnset = define("retention-unset", Retention, Warning)
)
