package problem

// The problems of retention by time.
var (
	// Records have timestamps that are older than `retention.ms`. They are still there only because the broker keeps
	// every record for a day after it has arrived, or for `retention.ms` if that is shorter. This follows a backfill or
	// a replay that keeps its event times, or a producer that gives the time in seconds.
	//
	// By itself: Retention deletes the records from the time that the message names.
	//
	// What to do: To keep them, raise `retention.ms` before then. If the timestamps are in 1970, make the producer send
	// milliseconds. With `message.timestamp.type=LogAppendTime`, new records get the broker's time instead.
	OldTimestamps = define("old-timestamps", Retention, Notice)

	// The node's clock is more than five minutes ahead of the clocks of at least half of the nodes. It would delete
	// records before their time, and the other replicas would follow.
	//
	// By itself: The node [deletes nothing by time](operations.md#wrong-clocks). `retention.bytes` still applies.
	//
	// What to do: Correct the clock, and check the time service of each node. Deletion resumes without a restart. If
	// the other clocks are the wrong ones, correct those, and restart this node if their nodes stay down.
	ClockAhead = define("clock-ahead", Retention, Warning)
)
