package archive

import (
	"maps"
	"slices"
	"testing"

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
