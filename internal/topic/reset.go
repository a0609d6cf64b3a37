package topic

// ResetMember as the member id of a commit to ConsumerOffsets says that an operator moves partitions that no member of the group reads.
// Kafka takes it for an unknown member.
const ResetMember = "gregor-reset"
