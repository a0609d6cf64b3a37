package config

import "slices"

// gregor syncs each record before it is committed, which Kafka calls flush.messages=1. That is only a default: any flush
// key that is set, at any level, replaces it, and the keys that are not set then have Kafka's defaults.

const (
	flushMessagesKey       = "flush.messages"
	flushMsKey             = "flush.ms"
	brokerFlushMessagesKey = "log.flush.interval.messages"
	brokerFlushMsKey       = "log.flush.interval.ms"

	// Values of flush.messages. The second is Kafka's default, also for flush.ms.
	SyncEachRecord = "1"
	NoFlushLimit   = "9223372036854775807"
)

// hasFlushInterval reports whether a broker key is set from which topics inherit flush.ms.
func (b *Broker) hasFlushInterval() bool {
	return slices.ContainsFunc(synonyms(brokerFlushMsKey), b.IsSet)
}

// defaultOf returns the value of a broker key that is not set.
func (b *Broker) defaultOf(k *Key) string {
	if k.Name == brokerFlushMessagesKey && b.hasFlushInterval() {
		return NoFlushLimit
	}
	return k.Default
}

// HasFlushInterval reports whether flush.ms is set, for the topic or through a broker key from which topics inherit it.
func (t Topic) HasFlushInterval() bool { return t.IsSet(flushMsKey) || t.broker.hasFlushInterval() }

// DurableByDefault reports whether the topic syncs each record because no flush key is set for it.
func (t Topic) DurableByDefault() bool { return !t.hasFlushMessages() && !t.HasFlushInterval() }

func (t Topic) hasFlushMessages() bool {
	return t.IsSet(flushMessagesKey) || t.broker.IsSet(brokerFlushMessagesKey)
}

// replaceDurableDefault gives a topic that sets only flush.ms Kafka's default for flush.messages.
func (t *Topic) replaceDurableDefault() {
	if t.IsSet(flushMsKey) && !t.hasFlushMessages() {
		t.enforced = map[string]string{flushMessagesKey: NoFlushLimit}
	}
}
