package config

import "maps"

// This file compares the retention settings from before and after a change, for the grace period of its records.

// deadlineKey only makes compaction run sooner. No value of it promises to keep a record.
const deadlineKey = "max.compaction.lag.ms"

// ExpiresLess reports whether next deletes records by their age or by the log's size that r keeps.
func (r Retention) ExpiresLess(next Retention) bool {
	if !next.Deletes() || !r.Has(policyKey) {
		return false
	}
	ms, bytes := r.EffectiveLimits()
	nextMs, nextBytes := next.Limits()
	return exceeds(ms, nextMs) || exceeds(bytes, nextBytes)
}

// exceeds reports whether the limit a keeps more than b. A negative limit is none.
func exceeds(a, b int64) bool { return b >= 0 && (a < 0 || a > b) }

// EffectiveLimits is like Limits, but returns no limits if the policy does not apply them.
func (r Retention) EffectiveLimits() (ms, bytes int64) {
	if !r.Deletes() {
		return -1, -1
	}
	return r.Limits()
}

// HigherLimit returns the limit that keeps more.
func HigherLimit(a, b int64) int64 {
	if exceeds(a, b) {
		return a
	}
	return b
}

// CompactsLess reports whether compaction with next removes records that r keeps.
func (r Retention) CompactsLess(next Retention) bool {
	if !next.Compacts() || !r.Has(policyKey) {
		return false
	}
	if !r.Compacts() {
		return true
	}
	for _, change := range r.ShortenedBy(next) {
		if deletingKeys[findDeletingKey(change.Key)].policy == compactPolicy && change.Key != deadlineKey {
			return true
		}
	}
	return false
}

// Limiting returns the part of r that decides about deletion by age and size.
func (r Retention) Limiting() Retention {
	part := Retention{}
	for _, key := range append(LimitKeys(), policyKey) {
		if r.Has(key) {
			part[key] = r[key]
		}
	}
	return part
}

// Has reports whether the value of a key is known.
func (r Retention) Has(key string) bool {
	_, known := r[key]
	return known
}

// Merged returns the settings that keep the records of both r and later ones. The policy stays that of r, so that a
// return to it is a correction and no further change.
func (r Retention) Merged(later Retention) Retention {
	merged := Retention{}
	maps.Copy(merged, later)
	for key, value := range r {
		if other, known := later[key]; known && key != policyKey {
			value = KeepingBoth(key, value, other)
		}
		merged[key] = value
	}
	return merged
}

// Restoring returns the topic configs that undo a change from r to next, as far as it deletes records. They never switch
// on deletion, because the change to next may itself have corrected a mistake.
func (r Retention) Restoring(next Retention) map[string]string {
	configs := map[string]string{}
	if r.Deletes() && !next.Deletes() {
		return configs
	}
	if DeletesMore(policyKey, next.Policy(), r.Policy()) {
		configs[policyKey] = r.Policy()
		next = maps.Clone(next)
		next[policyKey] = r.Policy()
	}
	for _, change := range r.ShortenedBy(next) {
		configs[change.Key] = change.Value
	}
	return configs
}
