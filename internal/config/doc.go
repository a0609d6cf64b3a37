// Package config defines every configuration key of gregor and Kafka: its type, default, allowed values and where it can
// be set. It parses server.properties, resolves the value of a key from all its sources, and describes the result as
// DescribeConfigs does. It starts no goroutines, and changes no file.
//
// # Precedence
//
// The first source that has a value wins:
//
//	broker key   dynamic value of this node > dynamic value of the cluster > --set > variable > server.properties > default
//	topic key    the topic's override > the corresponding broker key, resolved as above
//
// Some broker keys form a family, in which the first key that has a value wins:
//
//	retention.ms       log.retention.ms, .minutes, .hours
//	segment.ms         log.roll.ms, .hours
//	segment.jitter.ms  log.roll.jitter.ms, .hours
//	flush.ms           log.flush.interval.ms, log.flush.scheduler.interval.ms
//
// The default of flush.messages applies only while flush.ms is not set at any level; see flush.go.
//
// # Tables
//
// keys.tsv has one key per line, with these tab-separated columns:
//
//	scope        broker, topic, group or client-metrics
//	name
//	type         boolean, string, int, short, long, double, list, class or password
//	default      "null" means no value; "(required)" marks a key that Kafka requires
//	valid        the allowed values: [low,...,high], [one, of, these] or a remark
//	importance   high, medium or low; an "internal" key is described only if it is set
//	dynamic      for broker keys: read-only, per-broker or cluster-wide
//	broker key   for topic keys: the broker key that supplies the default
//	last known   the last Kafka release that has the key; empty for current keys
//
// docs.tsv has one line per key name, which a broker key and a topic key of the same name share:
//
//	key
//	ignored      empty if gregor uses the key, otherwise the ID of an [IgnoreReason]
//	description  what the key does in gregor or, for an ignored key, in Kafka
//
// An ignored key is stored and described but has no effect, and [Load] reports it. The page
// docs/configuration-reference.md is generated from both tables by make generate.
//
// # Rules
//
//   - A Broker or a Topic is an immutable snapshot, so any goroutine may read it.
//   - Values are validated when they are set. A getter panics with "BUG:" if the key does not exist or has another type.
//   - Getters parse the value on every call. Code that runs once per request should cache the result.
//
// Sources: the ConfigDef objects of Kafka 4.4.0 (KafkaConfig, LogConfig, GroupConfig), DynamicBrokerConfig and
// ConfigHelper.
//
// # Subpackages
//
//	mode  a node's part in the quorum
package config
