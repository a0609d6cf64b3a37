package config

import "slices"

// A deletingKey is a setting that decides which records or group offsets are deleted.
type deletingKey struct {
	broker, topic string                 // its names; topic may be empty
	keepsAsMuch   func(a, b string) bool // whether the value a keeps all that the value b keeps
	policy        string                 // the cleanup policy without which it has no effect, if any
	forNewRecords bool                   // it does not affect the records that are already stored
}

// The cleanup policies.
const (
	deletePolicy  = "delete"
	compactPolicy = "compact"
)

// deletingKeys is the only list of these settings. Mirrors, restores and the check for older metadata all use it.
var deletingKeys = []deletingKey{
	{broker: "log.cleanup.policy", topic: policyKey, keepsAsMuch: isSubset},
	{broker: "log.retention.ms", topic: timeLimitKey, keepsAsMuch: isAsHigh, policy: deletePolicy},
	{broker: "log.retention.bytes", topic: sizeLimitKey, keepsAsMuch: isAsHigh, policy: deletePolicy},
	{broker: "log.cleaner.min.compaction.lag.ms", topic: "min.compaction.lag.ms", keepsAsMuch: isAsHigh, policy: compactPolicy},
	{broker: "log.cleaner.max.compaction.lag.ms", topic: "max.compaction.lag.ms", keepsAsMuch: isAsHigh, policy: compactPolicy},
	{broker: "log.cleaner.delete.retention.ms", topic: "delete.retention.ms", keepsAsMuch: isAsHigh, policy: compactPolicy},
	{broker: "gregor.compaction.strategy", topic: "gregor.compaction.strategy", keepsAsMuch: isSame, policy: compactPolicy},
	{broker: "gregor.compaction.strategy.header", topic: "gregor.compaction.strategy.header", keepsAsMuch: isSame, policy: compactPolicy},
	{broker: "log.message.timestamp.type", topic: "message.timestamp.type", keepsAsMuch: isSame, forNewRecords: true},
	{broker: "offsets.retention.minutes", keepsAsMuch: isAsHigh},
}

func findDeletingKey(name string) int {
	return slices.IndexFunc(deletingKeys, func(k deletingKey) bool { return name == k.broker || name == k.topic })
}

// CanDelete reports whether a value of a topic or broker key deletes something that some other value keeps.
func CanDelete(name, value string) bool { return findDeletingKey(name) >= 0 && value != "-1" }

// DeletesMore reports whether a value of a topic or broker key deletes something that the other value keeps.
func DeletesMore(name, value, other string) bool {
	i := findDeletingKey(name)
	return i >= 0 && !deletingKeys[i].keepsAsMuch(value, other)
}

// isAsHigh compares two valid limits. A negative one is unlimited.
func isAsHigh(a, b string) bool {
	x, _ := parseLong(a)
	y, _ := parseLong(b)
	return x < 0 || y >= 0 && x >= y
}

func isSubset(a, b string) bool {
	x, _ := parseList(a)
	y, _ := parseList(b)
	return !slices.ContainsFunc(x, func(item string) bool { return !slices.Contains(y, item) })
}

func isSame(a, b string) bool { return a == b }
