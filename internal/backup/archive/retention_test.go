package archive

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

// Without its strategy, a restored topic would keep the last record of a key instead of its highest version.
func TestConfigsThatNeedAnotherKeyAreRestored(t *testing.T) {
	want := map[string]string{
		"cleanup.policy": "compact", "gregor.compaction.strategy": "header", "gregor.compaction.strategy.header": "version",
		"confluent.value.schema.validation": "true", "gregor.schema.validation": "payload", "retention.ms": "-1", "retention.bytes": "-1",
	}
	topic := &Topic{Name: "orders", Configs: maps.Clone(want)}
	topic.Configs["compression.type"] = "unknown"
	topic.Overrides = slices.Collect(maps.Keys(topic.Configs))
	got, warnings := topic.RestoredConfigs(1)
	if diff := cmp.Diff(want, got); diff != "" || len(warnings) != 1 {
		t.Errorf("got the warnings %q, want one about compression.type; configs (-want +got):\n%s", warnings, diff)
	}
}

func TestRestoredConfigs(t *testing.T) {
	f := func(key, value string, overridden bool, replicas int, want string, warnings int) {
		t.Helper()
		topic := &Topic{Configs: map[string]string{key: value}}
		if overridden {
			topic.Overrides = []string{key}
		}
		configs, got := topic.RestoredConfigs(replicas)
		if configs[key] != want || len(got) != warnings {
			t.Errorf("%s=%s: got %q and the warnings %q, want %q and %d", key, value, configs[key], got, want, warnings)
		}
	}
	f("preallocate", "false", false, 1, "", 0)
	f("preallocate", "false", true, 1, "false", 0)
	f("preallocate", "true", false, 1, "true", 0)
	f("preallocate", "invalid", false, 1, "", 0)
	f("vendor.key", "x", false, 1, "", 0)
	f("vendor.key", "x", true, 1, "", 1)
	f("retention.ms", "604800000", false, 1, "604800000", 0)
	f("retention.bytes", "invalid", false, 1, "-1", 1)
	f("cleanup.policy", "delete", false, 1, "delete", 0)
	f("leader.replication.throttled.replicas", "*", true, 1, "", 0)
	f("local.retention.ms", "1", true, 1, "", 0)
	f("remote.storage.enable", "true", true, 1, "", 1)
	f("remote.storage.enable", "false", true, 1, "", 0)
	f("remote.log.copy.disable", "true", true, 1, "", 0)
	f("min.insync.replicas", "2", true, 2, "2", 0)
	f("min.insync.replicas", "2", true, 1, "1", 1)
	f("min.insync.replicas", "2", true, 0, "2", 0)
	unknown, _ := new(Topic).RestoredConfigs(1)
	if want := map[string]string{"retention.ms": "-1", "retention.bytes": "-1", "cleanup.policy": "delete"}; !maps.Equal(unknown, want) {
		t.Errorf("got %v for unknown configs, want %v", unknown, want)
	}
}

// The partition has the offsets 0 to 14, in two objects of 100 bytes. An hour after the restore, they are 2000 and 1000 ms old.
func TestExpiringRecords(t *testing.T) {
	f := func(c Consent, adjust func(*Partition), policy, ms, bytes, want string) {
		t.Helper()
		p := &Partition{End: 15, Objects: []Object{{First: 0, Last: 9, Size: 100}, {First: 10, Last: 19, Size: 100, MinTimestamp: 1000}}}
		adjust(p)
		configs := map[string]string{"cleanup.policy": policy, "retention.ms": ms, "retention.bytes": bytes}
		list, warnings := c.Apply(&Topic{Partitions: []*Partition{p}}, configs, time.UnixMilli(2000).Add(-expiryMargin))
		got := strings.Repeat("!", len(warnings))
		for _, e := range list {
			got += fmt.Sprintf("%d-%d %s", e.FirstOffset, e.LastOffset, e.Setting)
		}
		if got != want {
			t.Errorf("%+v with %v: got %q, want %q", c, configs, got, want)
		}
	}
	same := func(*Partition) {}
	f(Consent{}, same, "delete", "-1", "-1", "")
	f(Consent{}, same, "delete", "2000", "200", "")
	f(Consent{}, same, "delete", "1999", "-1", "0-9 retention.ms=1999")
	f(Consent{}, same, "delete", "0", "-1", "0-14 retention.ms=0")
	f(Consent{}, same, "delete", "-1", "100", "0-9 retention.bytes=100")
	f(Consent{}, same, "delete", "-1", "0", "0-14 retention.bytes=0")
	f(Consent{}, same, "compact", "0", "0", "")
	f(Consent{}, func(p *Partition) { p.Start = 9 }, "delete", "1999", "-1", "9-9 retention.ms=1999")
	f(Consent{}, func(p *Partition) { p.Start = 10 }, "delete", "1999", "-1", "")
	f(Consent{}, func(p *Partition) { p.End = 10 }, "delete", "-1", "100", "")
	f(Consent{}, func(p *Partition) { p.Objects[0].MinTimestamp = -1 }, "delete", "0", "-1", "")
	f(Consent{KeepAll: true}, same, "delete", "0", "-1", "!")
	f(Consent{KeepAll: true}, func(p *Partition) { p.Start = p.End }, "delete", "0", "0", "")

	for n, want := range map[int]string{1: "of -0; add --keep-all", 2: "and of 1 more partitions"} {
		if err := new(Consent).Check(make([]Expiring, n)); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
