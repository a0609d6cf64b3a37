// Package settings holds the effective configuration of a node, and derives from it the settings of logs and the rules
// of the controller.
//
// A config that a topic does not set comes from the corresponding broker key, such as log.segment.bytes for
// segment.bytes, and then from Kafka's default.
package settings
