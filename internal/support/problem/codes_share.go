package problem

// The problems of share groups.
var (
	// A share group's dead letter topic is missing, unavailable, or rejects records.
	//
	// By itself: The records stay in their partition and in the group's state, and the broker retries. The group's other
	// records are delivered until `share.partition.max.record.locks` is used up.
	//
	// What to do: Follow the remedy in the message before retention deletes the records, or give the group another
	// [dead letter topic](groups.md#dead-letter-queues). To give the records up, delete the group's
	// `errors.deadletterqueue.topic.name` until the problem has ended.
	DeadLettersBlocked = define("dead-letters-blocked", ShareGroups, Warning)
)
