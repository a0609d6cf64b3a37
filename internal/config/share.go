package config

import (
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// ShareDelivery holds the settings with which a partition leader delivers records to one share group.
type ShareDelivery struct {
	LockDuration       time.Duration // share.record.lock.duration.ms
	DeliveryCountLimit int           // share.delivery.count.limit
	MaxRecordLocks     int           // share.partition.max.record.locks
	ReadCommitted      bool          // share.isolation.level
	Renew              bool          // share.renew.acknowledge.enable
	Reset              OffsetReset   // share.auto.offset.reset

	DeadLetterTopic string // errors.deadletterqueue.topic.name; "" if the group has none
	DeadLetterCopy  bool   // errors.deadletterqueue.copy.record.enable
}

// An OffsetReset selects where a share group starts in a partition that it has not read before. The zero value selects
// the latest offset.
type OffsetReset struct {
	Earliest   bool
	ByDuration bool // start at the first record that is not older than Duration
	Duration   time.Duration
}

// ShareDelivery returns the settings of a share group that has the given overrides. Numbers are clamped to the broker's
// current limits. It parses the values, so a caller on a hot path should keep the result until they change.
func (b *Broker) ShareDelivery(overrides map[string]string) ShareDelivery {
	text := func(key string) string { return trim(overrides[key]) }
	reset, _ := parseOffsetReset(text("share.auto.offset.reset"))
	return ShareDelivery{
		LockDuration:       b.GroupMilliseconds(overrides, "group.share.record.lock.duration.ms"),
		DeliveryCountLimit: b.clampedShareInt(overrides, "delivery.count.limit"),
		MaxRecordLocks:     b.clampedShareInt(overrides, "partition.max.record.locks"),
		ReadCommitted:      text("share.isolation.level") == "read_committed",
		Renew:              !strings.EqualFold(text("share.renew.acknowledge.enable"), "false"),
		Reset:              reset,
		DeadLetterTopic:    text("errors.deadletterqueue.topic.name"),
		DeadLetterCopy:     strings.EqualFold(text("errors.deadletterqueue.copy.record.enable"), "true"),
	}
}

func (b *Broker) clampedShareInt(overrides map[string]string, name string) int {
	return min(max(b.groupInt(overrides, "share."+name), b.Int("group.share.min."+name)), b.Int("group.share.max."+name))
}

func parseOffsetReset(text string) (reset OffsetReset, ok bool) {
	duration, byDuration := strings.CutPrefix(text, "by_duration:")
	if !byDuration {
		return OffsetReset{Earliest: text == "earliest"}, true
	}
	ms, ok := human.ISODurationMillis(duration)
	if !ok || ms < 0 {
		return OffsetReset{}, false
	}
	return OffsetReset{ByDuration: true, Duration: time.Duration(min(ms, math.MaxInt64/int64(time.Millisecond))) * time.Millisecond}, true
}

// validateShareGroup enforces the rules for a share group's overrides that keys.tsv cannot express.
func validateShareGroup(overrides map[string]string) error {
	const reset, deadLetters = "share.auto.offset.reset", "errors.deadletterqueue.topic.name"
	if _, ok := parseOffsetReset(trim(overrides[reset])); !ok {
		return &ValueError{Key: reset, Value: overrides[reset], Want: "an ISO 8601 duration that is not negative, such as by_duration:PT1H"}
	}
	name := trim(overrides[deadLetters])
	isReserved := strings.HasPrefix(name, "__")
	isIllegal := name != "" && topic.ValidateName(name) != nil // the dead letters would wait forever for such a topic
	if isReserved || isIllegal {
		want := fmt.Sprintf("a topic name that does not start with __, of at most %d letters, digits, '.', '_' and '-'",
			topic.NameLengthMax)
		return &ValueError{Key: deadLetters, Value: overrides[deadLetters], Want: want}
	}
	return nil
}

// checkShareGroups checks the broker's settings for share groups: the defaults must be within their limits.
func (b *Broker) checkShareGroups() error {
	defaults := map[string]string{}
	for _, limit := range groupLimits {
		if strings.HasPrefix(limit.key, "share.") {
			defaults[limit.key], _ = b.Get("group." + limit.key)
		}
	}
	if err := b.ValidateGroup(defaults); err != nil {
		return fmt.Errorf("group.%w", err)
	}
	return nil
}
