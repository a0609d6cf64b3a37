package config

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// groupLimits maps a group key to the broker keys that hold its minimum and maximum; "" means no limit. (Kafka class
// GroupConfig)
var groupLimits = []struct{ key, low, high string }{
	{"consumer.session.timeout.ms", "group.consumer.min.session.timeout.ms", "group.consumer.max.session.timeout.ms"},
	{"consumer.heartbeat.interval.ms", "group.consumer.min.heartbeat.interval.ms", "group.consumer.max.heartbeat.interval.ms"},
	{"consumer.assignment.interval.ms", "group.consumer.min.assignment.interval.ms", "group.consumer.max.assignment.interval.ms"},
	{"share.session.timeout.ms", "group.share.min.session.timeout.ms", "group.share.max.session.timeout.ms"},
	{"share.heartbeat.interval.ms", "group.share.min.heartbeat.interval.ms", "group.share.max.heartbeat.interval.ms"},
	{"share.assignment.interval.ms", "group.share.min.assignment.interval.ms", "group.share.max.assignment.interval.ms"},
	{"share.record.lock.duration.ms", "group.share.min.record.lock.duration.ms", "group.share.max.record.lock.duration.ms"},
	{"share.delivery.count.limit", "group.share.min.delivery.count.limit", "group.share.max.delivery.count.limit"},
	{"share.partition.max.record.locks", "group.share.min.partition.max.record.locks", "group.share.max.partition.max.record.locks"},
	{"streams.session.timeout.ms", "group.streams.min.session.timeout.ms", "group.streams.max.session.timeout.ms"},
	{"streams.heartbeat.interval.ms", "group.streams.min.heartbeat.interval.ms", "group.streams.max.heartbeat.interval.ms"},
	{"streams.assignment.interval.ms", "group.streams.min.assignment.interval.ms", "group.streams.max.assignment.interval.ms"},
	{"streams.num.standby.replicas", "", "group.streams.max.standby.replicas"},
	{"streams.num.warmup.replicas", "", "group.streams.max.warmup.replicas"},
	{"streams.task.offset.interval.ms", "group.streams.min.task.offset.interval.ms", ""},
}

// ValidateGroup checks the overrides of a group (resource type 32). Each value must be valid and within the broker's
// limits, and the session timeout must be longer than the heartbeat interval.
func (b *Broker) ValidateGroup(overrides map[string]string) error {
	if err := validate(ScopeGroup, overrides); err != nil {
		return err
	}
	if err := validateShareGroup(overrides); err != nil {
		return err
	}
	if err := validateStreamsGroup(overrides); err != nil {
		return err
	}
	for _, limit := range groupLimits {
		if err := b.checkGroupLimits(overrides, limit.key, limit.low, limit.high); err != nil {
			return err
		}
	}
	for _, kind := range []string{"consumer", "share", "streams"} {
		if err := b.checkHeartbeat(overrides, kind+".heartbeat.interval.ms", kind+".session.timeout.ms"); err != nil {
			return err
		}
	}
	return nil
}

func (b *Broker) checkHeartbeat(overrides map[string]string, heartbeat, session string) error {
	_, given := overrides[heartbeat]
	if _, ok := overrides[session]; !ok && !given {
		return nil // a conflict between the broker's defaults is not an error in this group
	}
	if h, s := b.groupInt(overrides, heartbeat), b.groupInt(overrides, session); h >= s {
		return fmt.Errorf("%s=%d: want less than %s, which is %d", heartbeat, h, session, s)
	}
	return nil
}

func (b *Broker) checkGroupLimits(overrides map[string]string, key, low, high string) error {
	if _, ok := overrides[key]; !ok {
		return nil
	}
	n := b.groupInt(overrides, key)
	switch {
	case low != "" && n < b.Int(low):
		return &ValueError{Key: key, Value: overrides[key], Want: fmt.Sprintf("at least %d (%s)", b.Int(low), low)}
	case high != "" && n > b.Int(high):
		return &ValueError{Key: key, Value: overrides[key], Want: fmt.Sprintf("at most %d (%s)", b.Int(high), high)}
	}
	return nil
}

// groupInt returns a group's override for a key, or else the broker's default for all groups.
func (b *Broker) groupInt(overrides map[string]string, key string) int {
	if text, ok := overrides[key]; ok {
		if n, err := parseInteger(text, 32); err == nil {
			return int(n)
		}
	}
	return b.Int("group." + key)
}

// GroupLong returns the group's override of a numeric broker key, clamped to the broker's current limits. Without an
// override it returns the broker's value.
func (b *Broker) GroupLong(overrides map[string]string, name string) int64 {
	key := strings.TrimPrefix(name, "group.")
	text, own := overrides[key]
	if !own {
		return b.Long(name)
	}
	n, err := parseInteger(text, 64)
	if err != nil {
		return b.Long(name)
	}
	for _, limit := range groupLimits {
		if limit.key == key && limit.low != "" {
			n = max(n, b.Long(limit.low))
		}
		if limit.key == key && limit.high != "" {
			n = min(n, b.Long(limit.high))
		}
	}
	return n
}

// GroupList returns the group's override of a broker key that is a list, or else the broker's value.
func (b *Broker) GroupList(overrides map[string]string, name string) []string {
	if text, own := overrides[strings.TrimPrefix(name, "group.")]; own {
		return SplitList(text)
	}
	return b.List(name)
}

// GroupMilliseconds is GroupLong for a key that counts milliseconds.
func (b *Broker) GroupMilliseconds(overrides map[string]string, name string) time.Duration {
	return time.Duration(b.GroupLong(overrides, name)) * time.Millisecond
}

// Assignors returns group.consumer.assignors, with short names for Kafka's classes.
func (b *Broker) Assignors() []string {
	const in = "org.apache.kafka.coordinator.group.assignor."
	return SplitList(strings.NewReplacer(in+"UniformAssignor", "uniform", in+"RangeAssignor", "range").Replace(strings.Join(b.List("group.consumer.assignors"), ",")))
}

func (b *Broker) checkAssignors() error {
	if list := b.Assignors(); len(list) == 0 || slices.ContainsFunc(list, func(name string) bool { return name != "uniform" && name != "range" }) {
		return &ValueError{Key: "group.consumer.assignors", Value: strings.Join(list, ","), Want: "uniform, range or both; gregor cannot load Java classes"}
	}
	return nil
}

// checkConsumerGroups checks that the defaults for consumer groups are within their limits.
func (b *Broker) checkConsumerGroups() error {
	defaults := map[string]string{}
	for _, limit := range groupLimits {
		if strings.HasPrefix(limit.key, "consumer.") {
			defaults[limit.key], _ = b.Get("group." + limit.key)
		}
	}
	if err := b.ValidateGroup(defaults); err != nil {
		return fmt.Errorf("group.%w", err)
	}
	return nil
}
