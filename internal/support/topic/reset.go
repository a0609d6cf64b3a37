package topic

// ResetMember is the member ID of an offset commit with which an operator resets partitions that no member of the group
// consumes. Kafka treats it as an unknown member.
const ResetMember = "gregor-reset"
