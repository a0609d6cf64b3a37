package config

import (
	"fmt"
	"strings"
	"testing"
)

func overridesOf(pairs string) map[string]string {
	overrides := map[string]string{}
	for pair := range strings.FieldsSeq(pairs) {
		key, value, _ := strings.Cut(pair, "=")
		overrides[key] = value
	}
	return overrides
}

func TestTieredTopicRules(t *testing.T) {
	b, _, err := Parse(nil, "", []string{TierKey + "=file:///tier"})
	if err != nil {
		t.Fatal(err)
	}
	const on = "remote.storage.enable=true "
	for pairs, want := range map[string]string{
		on:                                   "",
		on + "cleanup.policy=":               "",
		on + "cleanup.policy=compact":        "cannot be tiered",
		on + "cleanup.policy=delete,compact": "cannot be tiered",

		"retention.ms=10 local.retention.ms=20":            "",
		on + "retention.ms=10 local.retention.ms=10":       "",
		on + "retention.ms=-1 local.retention.ms=-1":       "",
		on + "retention.ms=10 local.retention.ms=11":       "local.retention.ms=11",
		on + "local.retention.ms=-1":                       "local.retention.ms=-1",
		on + "retention.bytes=0 local.retention.bytes=1":   "local.retention.bytes=1",
		on + "retention.bytes=10 local.retention.bytes=-1": "local.retention.bytes=-1",

		on + "local.retention.ms=5 remote.copy.lag.ms=5":         "",
		on + "remote.copy.lag.bytes=100":                         "",
		on + "local.retention.ms=5 remote.copy.lag.ms=6":         "remote.copy.lag.ms=6",
		on + "retention.bytes=5 remote.copy.lag.bytes=6":         "remote.copy.lag.bytes=6",
		on + "remote.log.copy.disable=true":                      "",
		on + "remote.log.copy.disable=true local.retention.ms=5": "stops uploads",
	} {
		if err := b.ValidateTopic(overridesOf(pairs)); (err != nil) != (want != "") || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %q", pairs, err, want)
		}
	}
	if err := ValidateTopic(overridesOf(on)); !strings.Contains(fmt.Sprint(err), "--tier") {
		t.Errorf("without tiered storage: got %v", err)
	}
	if _, _, err := Parse(nil, "", []string{TierKey + "=file:///tier", "log.retention.bytes=5", "log.local.retention.bytes=6"}); err == nil {
		t.Error("the broker's default local retention may exceed its total retention")
	}
	for after, allowed := range map[string]bool{"": false, "remote.storage.enable=false": false, "remote.log.delete.on.disable=TRUE": true, on: true} {
		if err := ValidateTopicChange(overridesOf(on), overridesOf(after)); (err == nil) != allowed {
			t.Errorf("change to %q: got %v", after, err)
		}
	}
}
