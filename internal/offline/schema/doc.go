// Package schema decodes the records of Kafka's internal topics.
//
// The keys and values of __consumer_offsets, __transaction_state, __share_group_state and the metadata log are
// decoded with the field tables in coordinator.txt and in package metadata. The result is the same JSON that Kafka's
// generated *JsonConverter classes produce. Values of __remote_log_metadata are decoded to Kafka's text, or to
// JSON by RemoteLogJSON.
package schema
