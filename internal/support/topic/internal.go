package topic

import "slices"

// This file decides which topics are internal. IsInternal, IsBrokerState, IsClusterState and Irregular each add one topic to the set before.

// The names of Kafka's internal topics.
const (
	ClusterMetadata  = "__cluster_metadata"
	ConsumerOffsets  = "__consumer_offsets"
	TransactionState = "__transaction_state"
	ShareGroupState  = "__share_group_state"
)

// RemoteLogMetadata is the topic that lists the segments in tiered storage. Kafka's brokers write it as ordinary clients.
const RemoteLogMetadata = "__remote_log_metadata"

// Schemas is the topic of a schema registry. It belongs to the brokers only in a cluster that uses the built-in one.
const Schemas = "_schemas"

// IsInternal reports whether clients may read but not write the topic. Metadata responses mark only these topics as internal,
// so lists and patterns use IsRegular instead.
func IsInternal(name string) bool {
	return name == ConsumerOffsets || name == TransactionState || name == ShareGroupState
}

// IsBrokerState reports whether the brokers create the topic to store their own state.
func IsBrokerState(name string) bool { return IsInternal(name) || name == RemoteLogMetadata }

// IsClusterState reports whether the records have a meaning only in their own cluster, so that no mirror or backup copies them.
func IsClusterState(name string) bool { return IsBrokerState(name) || name == ClusterMetadata }

// Irregular returns all topics that the manual calls internal.
func Irregular() []string {
	return []string{ConsumerOffsets, TransactionState, ShareGroupState, RemoteLogMetadata, ClusterMetadata, Schemas}
}

// IsRegular reports whether a topic belongs to applications. Lists, patterns and exports include the others only on request.
func IsRegular(name string) bool { return !slices.Contains(Irregular(), name) }
