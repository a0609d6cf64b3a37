package config

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

const (
	policyKey    = "cleanup.policy"
	timeLimitKey = "retention.ms"
	sizeLimitKey = "retention.bytes"
)

// A Retention has the values of the topic keys that decide which stored records are deleted. A key that it lacks is unknown. Its
// methods ignore all other keys, so any map of topic configs can be converted to it.
type Retention map[string]string

// retentionKeys yields the keys of a Retention.
func retentionKeys(yield func(deletingKey) bool) {
	for _, k := range deletingKeys {
		if k.topic != "" && !k.forNewRecords && !yield(k) {
			return
		}
	}
}

// RetentionKeys returns the keys of a Retention.
func RetentionKeys() (names []string) {
	for k := range retentionKeys {
		names = append(names, k.topic)
	}
	return names
}

// LimitKeys returns the keys that limit the age and the size of a log. The value NoLimit in all of them keeps every record of a
// topic without compaction.
func LimitKeys() (names []string) {
	for k := range retentionKeys {
		if k.policy == deletePolicy {
			names = append(names, k.topic)
		}
	}
	return names
}

// NoLimit is the value of LimitKeys that deletes nothing.
const NoLimit = "-1"

// NoLimits returns the configs with which no record expires.
func NoLimits() map[string]string {
	configs := map[string]string{}
	for _, key := range LimitKeys() {
		configs[key] = NoLimit
	}
	return configs
}

// UnlimitedRetention returns the configs with which a topic keeps every record.
func UnlimitedRetention() Retention {
	r := NoLimits()
	r[policyKey] = deletePolicy
	return r
}

// Retention returns the values that are in effect for the topic.
func (t Topic) Retention() Retention {
	r := Retention{}
	for k := range retentionKeys {
		r[k.topic], _ = t.Get(k.topic)
	}
	return r
}

// Policy returns the value of cleanup.policy.
func (r Retention) Policy() string { return r[policyKey] }

// Deletes reports whether the limits apply.
func (r Retention) Deletes() bool { return r.has(deletePolicy) }

// Compacts reports whether the topic is known to be compacted.
func (r Retention) Compacts() bool { return r.has(compactPolicy) }

// Strategy returns which record of a key compaction keeps, and the header with the version for the strategy header.
func (r Retention) Strategy() (strategy, header string) {
	return r["gregor.compaction.strategy"], r["gregor.compaction.strategy.header"]
}

func (r Retention) has(policy string) bool {
	items, _ := parseList(r[policyKey])
	return slices.Contains(items, policy)
}

// Limits returns retention.ms and retention.bytes, whatever the policy is. A negative result means no limit, or an unknown one.
func (r Retention) Limits() (ms, bytes int64) { return r.limit(timeLimitKey), r.limit(sizeLimitKey) }

func (r Retention) limit(key string) int64 {
	value, err := parseLong(r[key])
	if err != nil {
		return -1
	}
	return value
}

// Unlimited reports whether no record is ever deleted.
func (r Retention) Unlimited() bool {
	ms, bytes := r.Limits()
	expires := r.Deletes() && (ms >= 0 || bytes >= 0)
	return !expires && !r.Compacts()
}

// A Setting is a key with its value.
type Setting struct{ Key, Value string }

func (s Setting) String() string { return s.Key + "=" + s.Value }

// ShortenedBy returns the changes to next after which it keeps all records that r keeps. The result is empty if next keeps as much
// already. None of the changes deletes a record that next keeps, because either of the two may be what the user wants.
func (r Retention) ShortenedBy(next Retention) (changes []Setting) {
	for k := range retentionKeys {
		before, knownBefore := r[k.topic]
		after, knownAfter := next[k.topic]
		applies := k.policy == "" || r.has(k.policy) && next.has(k.policy)
		if knownBefore && knownAfter && applies && !k.keepsAsMuch(after, before) {
			changes = append(changes, Setting{k.topic, KeepingBoth(k.topic, before, after)})
		}
	}
	return changes
}

// KeepingBoth returns a value of a topic key that keeps the stored records that either of two values keeps. That is next, unless
// next deletes more than current. Where no value keeps both, as with two compaction strategies, it returns current.
func KeepingBoth(key, current, next string) string {
	i := findDeletingKey(key)
	if i < 0 || deletingKeys[i].forNewRecords || deletingKeys[i].keepsAsMuch(next, current) {
		return next
	}
	if key != policyKey {
		return current
	}
	policies, _ := parseList(next)
	own := Retention{policyKey: current}
	return strings.Join(slices.DeleteFunc(policies, func(policy string) bool { return !own.has(policy) }), ",")
}

// A Span is a part of a log for which a restore predicts the expiry.
type Span struct {
	Bytes int64
	// Whole means that the span is one segment, which expires only as a whole. Otherwise its records will be divided among new
	// segments, and it counts as expired as soon as one of them may expire.
	Whole bool
	// TimestampMs is the newest timestamp of a Whole span, and the oldest one of another. It is negative if that is unknown.
	TimestampMs int64
}

// Expired returns how many of the first spans of a log exceed a limit at a time, and the limit that the last of them exceeds.
func (r Retention) Expired(spans []Span, now time.Time) (count int, limit Setting) {
	if !r.Deletes() {
		return 0, Setting{}
	}
	limitMs, limitBytes := r.Limits()
	excess := -limitBytes
	for _, s := range spans {
		excess += s.Bytes
	}
	for _, s := range spans {
		tooOld := limitMs >= 0 && s.TimestampMs >= 0 && now.UnixMilli()-s.TimestampMs > limitMs
		beyondLimit := excess > 0
		if s.Whole { // retention.bytes deletes a segment only if the rest of the log still reaches the limit
			beyondLimit = excess >= s.Bytes
		}
		tooLarge := limitBytes >= 0 && beyondLimit
		switch {
		case tooOld:
			limit = Setting{timeLimitKey, fmt.Sprint(limitMs)}
		case tooLarge:
			limit = Setting{sizeLimitKey, fmt.Sprint(limitBytes)}
		default:
			return count, limit
		}
		count++
		excess -= s.Bytes
	}
	return count, limit
}

// LiftLimits sets the limits of r in the configs of a topic to NoLimit. It returns a warning for each, with the given reason.
func (r Retention) LiftLimits(configs map[string]string, topic, because string) (warnings []string) {
	for _, key := range LimitKeys() {
		limit := r.limit(key)
		if limit < 0 {
			continue
		}
		configs[key] = NoLimit
		warnings = append(warnings, fmt.Sprintf("topic %[1]s has %[2]s=-1 instead of %[3]d, because %[4]s; "+
			"to bring the limit back, run: gregor configs set topic:%[1]s %[2]s=%[3]d", topic, key, limit, because))
	}
	return warnings
}
