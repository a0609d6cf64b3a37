// Package sharestate is the share coordinator (KIP-932). It stores the delivery state of share partitions in
// __share_group_state, in Kafka's records.
package sharestate
