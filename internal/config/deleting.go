package config

import "slices"

// A deletingKey is a setting that decides which records or group offsets are deleted.
type deletingKey struct {
	broker, topic string                 // its names; topic may be empty
	keepsAsMuch   func(a, b string) bool // whether the value a keeps all that the value b keeps
}

var deletingKeys = []deletingKey{
	{"log.retention.ms", "retention.ms", isAsHigh},
	{"log.retention.bytes", "retention.bytes", isAsHigh},
	{"log.cleaner.delete.retention.ms", "delete.retention.ms", isAsHigh},
	{"log.cleaner.min.compaction.lag.ms", "min.compaction.lag.ms", isAsHigh},
	{"log.cleaner.max.compaction.lag.ms", "max.compaction.lag.ms", isAsHigh},
	{"offsets.retention.minutes", "", isAsHigh},
	{"log.cleanup.policy", "cleanup.policy", isSubset},
	{"log.message.timestamp.type", "message.timestamp.type", isSame},
	{"gregor.compaction.strategy", "gregor.compaction.strategy", isSame},
	{"gregor.compaction.strategy.header", "gregor.compaction.strategy.header", isSame},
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
