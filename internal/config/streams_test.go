package config

import (
	"strings"
	"testing"
)

func TestStreamsKeys(t *testing.T) {
	for setting, want := range map[string]string{
		"group.streams.num.standby.replicas=3":  "group.streams.max.standby.replicas",
		"group.streams.session.timeout.ms=1000": "group.streams.min.session.timeout.ms",
	} {
		if _, _, err := Parse(nil, "", []string{setting}); !strings.Contains(errorText(err), want) {
			t.Errorf("%s: got %v, want %q", setting, err, want)
		}
	}
	for key, value := range map[string]string{"streams.assignor.name": "range", "streams.rack.aware.assignment.tags": "zone,rack,zone"} {
		if err := Default().ValidateGroup(map[string]string{key: value}); !strings.HasPrefix(errorText(err), key) {
			t.Errorf("%s=%s: got %v", key, value, err)
		}
	}
}

func TestStoredGroupValuesAreClamped(t *testing.T) {
	own := map[string]string{"streams.num.standby.replicas": "9", "streams.task.offset.interval.ms": "1", "streams.acceptable.recovery.lag": "5000000000"}
	for name, want := range map[string]int64{
		"group.streams.num.standby.replicas": 2, "group.streams.task.offset.interval.ms": 15_000,
		"group.streams.acceptable.recovery.lag": 5_000_000_000, "group.streams.initial.rebalance.delay.ms": 3000,
	} {
		if got := Default().GroupLong(own, name); got != want {
			t.Errorf("%s: got %d, want %d", name, got, want)
		}
	}
}

// Kafka 4.4.0 describes the first of the broker's assignors by its short name.
func TestDescribeStreamsAssignor(t *testing.T) {
	f := func(file string, overrides map[string]string, want string) {
		t.Helper()
		if got := find(mustParse(t, file).DescribeGroup(overrides), assignorKey); got != assignorKey+want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	const class, byDefault = "org.apache.kafka.coordinator.group.streams.assignor.StickyTaskAssignor", "5:group.streams.assignors=sticky}"
	f("", nil, "=sticky source=5 sensitive=false {"+byDefault)
	f("group.streams.assignors="+class, nil, "=sticky source=4 sensitive=false {4:group.streams.assignors="+class+", "+byDefault)
	f("", map[string]string{assignorKey: "sticky"}, "=sticky source=8 sensitive=false {8:streams.assignor.name=sticky, "+byDefault)
}
