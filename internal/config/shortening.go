package config

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/human"
)

// A Shortening is a change of a topic's retention after which it keeps less.
type Shortening struct {
	before, after Retention
	keys          []string // those that make it keep less

	LimitMs, LimitBytes int64 // the new limits; negative unless they are stricter than before
	Compacts            bool  // compaction removes more than before
}

// NewShortening compares two settings. A change of the policy shortens nothing if no limit is set.
func NewShortening(before, after Retention) (s Shortening, shortened bool) {
	s = Shortening{before: before, after: after, LimitMs: -1, LimitBytes: -1, Compacts: before.CompactsLess(after)}
	for _, change := range before.ShortenedBy(after) {
		s.keys = append(s.keys, change.Key)
	}
	ms, bytes := after.Limits()
	if s.startsExpiry() && ms >= 0 {
		s.keys = append(s.keys, timeLimitKey)
	}
	if s.startsExpiry() && bytes >= 0 {
		s.keys = append(s.keys, sizeLimitKey)
	}
	if slices.Contains(s.keys, timeLimitKey) {
		s.LimitMs = ms
	}
	if slices.Contains(s.keys, sizeLimitKey) {
		s.LimitBytes = bytes
	}
	return s, s.Compacts || s.LimitMs >= 0 || s.LimitBytes >= 0
}

func (s Shortening) startsCompaction() bool { return s.after.Compacts() && !s.before.Compacts() }

// startsExpiry reports whether the limits begin to apply, whatever their values were.
func (s Shortening) startsExpiry() bool { return s.after.Deletes() && !s.before.Deletes() }

// InWords returns a sentence for each key, with its name in a scope.
func (s Shortening) InWords(scope Scope) (sentences []string) {
	for _, key := range s.keys {
		name := key
		if scope == ScopeBroker {
			name = deletingKeys[findDeletingKey(key)].broker
		}
		now, was := " is "+amountInWords(key, s.after[key]), "was "+amountInWords(key, s.before[key])
		switch {
		case key == policyKey:
			now = " " + s.policyEffect()
		case slices.Contains(LimitKeys(), key) && s.startsExpiry():
			was = "did not apply"
		case !strings.HasSuffix(key, ".ms") && key != sizeLimitKey:
			now = " changes which record of a key compaction keeps"
		}
		sentences = append(sentences, fmt.Sprintf("%s=%s%s; it %s", name, s.after[key], now, was))
	}
	return sentences
}

func (s Shortening) policyEffect() string {
	var effects []string
	if s.startsCompaction() {
		effects = append(effects, "keeps only the latest record of each key")
	}
	if s.startsExpiry() {
		effects = append(effects, "deletes old records, even the latest of a key")
	}
	return strings.Join(effects, ", and ")
}

// amountInWords writes the value of a time or a size with its unit, and any other value as it is.
func amountInWords(key, value string) string {
	n, err := strconv.ParseInt(value, 10, 64)
	isTime, isSize := strings.HasSuffix(key, ".ms"), key == sizeLimitKey
	switch {
	case err != nil || !isTime && !isSize:
		return cmp.Or(value, "empty")
	case n < 0 || isTime && n > Never.Milliseconds():
		return "unlimited"
	case isSize:
		return human.Bytes(n) + " per partition"
	}
	return human.DurationInWords(time.Duration(n) * time.Millisecond)
}
