package config

import (
	"maps"
	"slices"
)

// A Drawback is what a topic loses when another default applies to it. It completes the sentence "that default would ...".
type Drawback string

// The drawbacks.
const (
	NoDrawback       Drawback = ""
	DeletesRecords   Drawback = "delete more records"
	RejectsRecords   Drawback = "reject more records"
	ChangesRecords   Drawback = "give records other timestamps"
	EndangersRecords Drawback = "protect records less"
)

// A guardingKey is a topic key outside of Retention with which a default can do harm.
type guardingKey struct {
	drawback Drawback
	isAsGood func(a, b string) bool // whether the value a does no harm to a topic that had the value b
}

var guardingKeys = map[string]guardingKey{
	"max.message.bytes":               {RejectsRecords, isAsHigh},
	"max.decompressed.message.bytes":  {RejectsRecords, isAsHigh},
	"message.timestamp.after.max.ms":  {RejectsRecords, isAsHigh},
	"message.timestamp.before.max.ms": {RejectsRecords, isAsHigh},
	"message.timestamp.type":          {ChangesRecords, isSame},
	"min.insync.replicas":             {EndangersRecords, isAsHigh},
	"flush.messages":                  {EndangersRecords, isAsLow},
	"flush.ms":                        {EndangersRecords, isAsLow},
	"unclean.leader.election.enable":  {EndangersRecords, func(a, b string) bool { return a == "false" || b == "true" }},
}

func isAsLow(a, b string) bool { return isAsHigh(b, a) }

// MayHaveDrawback reports whether DrawbackOf can find one for a topic key.
func MayHaveDrawback(key string) bool {
	_, guards := guardingKeys[key]
	return guards || slices.Contains(RetentionKeys(), key)
}

// DrawbackOf returns what a topic with the given effective configs would lose if a key had the value next.
func DrawbackOf(effective map[string]string, key, next string) Drawback {
	if key == flushMsKey && effective[flushMessagesKey] == SyncEachRecord {
		return NoDrawback // no record waits for the interval, and setting one would replace the durable default
	}
	if k, guards := guardingKeys[key]; guards && !k.isAsGood(next, effective[key]) {
		return k.drawback
	}
	after := maps.Clone(effective)
	after[key] = next
	if len(Retention(effective).ShortenedBy(after)) > 0 {
		return DeletesRecords
	}
	return NoDrawback
}

// TopicDefaults returns the values that a topic without configs has on this broker.
func (b *Broker) TopicDefaults() map[string]string { return maps.Clone(b.topic) }
