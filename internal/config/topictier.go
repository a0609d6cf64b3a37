package config

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
)

const (
	tieredKey          = "remote.storage.enable"
	deleteOnDisableKey = "remote.log.delete.on.disable"
	copyDisableKey     = "remote.log.copy.disable"
)

// Tiered reports whether the topic has remote.storage.enable=true and the broker has tiered storage.
func (t Topic) Tiered() bool { return t.broker.tier != nil && t.Bool(tieredKey) }

// checkTiering enforces Kafka's rules for a tiered topic. On a broker with tiered storage the limits must also fit
// together in the broker's defaults.
func (t Topic) checkTiering() error {
	available := t.broker.tier != nil || t.broker.Bool("remote.log.storage.system.enable")
	switch enabled := t.Bool(tieredKey); {
	case enabled && t.broker.tierErr != nil:
		return fmt.Errorf("%s=true: tiered storage is off on this node: %v", tieredKey, t.broker.tierErr)
	case enabled && !available:
		return errors.New(tieredKey + "=true: tiered storage is off on this node; start all brokers and controllers with --tier or remote.log.storage.system.enable=true")
	case enabled && slices.Contains(t.List("cleanup.policy"), "compact"):
		return errors.New(tieredKey + "=true: a compacted topic cannot be tiered; want cleanup.policy=delete or an empty one")
	case enabled, available && t.overrides == nil:
		return cmp.Or(t.checkLocalRetention("bytes"), t.checkLocalRetention("ms"))
	}
	return nil
}

// checkLocalRetention compares the total retention, the local retention and the copy lag in one unit.
func (t Topic) checkLocalRetention(unit string) error {
	totalKey, localKey, lagKey := "retention."+unit, "local.retention."+unit, "remote.copy.lag."+unit
	total, local, lag := t.Long(totalKey), t.Long(localKey), t.Long(lagKey)
	if local == -2 {
		local = total
	}
	switch {
	case total >= 0 && (local == -1 || local > total):
		return fmt.Errorf("%s=%d: want a limit of at most %s, which is %d, or -2 for the same", localKey, local, totalKey, total)
	case local != total && t.Bool(copyDisableKey):
		return fmt.Errorf("%s=%d: want -2 or the value of %s, which is %d, because %s=true stops uploads", localKey, local, totalKey, total, copyDisableKey)
	case local >= 0 && lag > local:
		return fmt.Errorf("%s=%d: want at most the local retention (%s), which is %d", lagKey, lag, localKey, local)
	}
	return nil
}

// ValidateTopicChange checks the step between two valid sets of a topic's overrides. Switching tiering off deletes the
// remote records, so the topic must ask for that.
func ValidateTopicChange(before, after map[string]string) error {
	isTrue := func(value string) bool { return strings.EqualFold(trim(value), "true") }
	if isTrue(before[tieredKey]) && !isTrue(after[tieredKey]) && !isTrue(after[deleteOnDisableKey]) {
		return errors.New("switching " + tieredKey + " off deletes the topic's remote records; set " + deleteOnDisableKey +
			"=true to confirm that, or keep them readable with " + tieredKey + "=true and " + copyDisableKey + "=true")
	}
	return nil
}
