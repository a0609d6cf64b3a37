package config

import (
	"slices"
	"testing"

	"github.com/gregor-kafka/gregor/internal/support/topic"
)

const harmfulDefaults = `log.retention.bytes=0
log.retention.hours=1
log.cleanup.policy=compact,delete
message.max.bytes=10
max.decompressed.message.bytes=10
log.message.timestamp.before.max.ms=0
log.message.timestamp.after.max.ms=0
log.message.format.version=0.10.0
unclean.leader.election.enable=true
gregor.compaction.strategy=timestamp
`

func TestInternalTopicsInheritNoHarmfulDefault(t *testing.T) {
	key, _ := Lookup(ScopeBroker, UnprotectedKey)
	for _, internal := range InternalTopics {
		if !topic.IsBrokerState(internal.Name) || key.checkNew(internal.Name) != nil {
			t.Errorf("topic.IsBrokerState or %s does not know %s", UnprotectedKey, internal.Name)
		}
		for _, unprotected := range []string{"", internal.Name} {
			b := mustParse(t, harmfulDefaults+UnprotectedKey+"="+unprotected)
			for _, r := range slices.Concat(internal.needs, commonNeeds) {
				if got, _ := b.TopicNamed(internal.Name, nil).Get(r.key); got != r.safe {
					t.Errorf("%s: got %s=%s, want %s", internal.Name, r.key, got, r.safe)
				}
			}
			if got := b.TopicNamed("orders", nil).Long("retention.bytes"); got != 0 {
				t.Errorf("an ordinary topic has retention.bytes=%d, want 0", got)
			}
		}
		durable := mustParse(t, "log.flush.interval.messages=1") // the only built-in default that is replaced
		if got := durable.Harms(internal.Name, Default().NewInternalTopic(internal, 3).Configs); got != nil {
			t.Errorf("%s is created with %v", internal.Name, got)
		}
	}
}

func TestCheckProtectedChange(t *testing.T) {
	type m = map[string]string
	f := func(name string, before, after m, accepted bool) {
		t.Helper()
		if err := Default().CheckProtectedChange(name, before, after); (err == nil) != accepted {
			t.Errorf("%s from %v to %v: got %v, want accepted=%v", name, before, after, err, accepted)
		}
	}
	f(topic.ConsumerOffsets, nil, m{"cleanup.policy": " compact ", "retention.ms": "1", "segment.ms": "1"}, true)
	f(topic.ConsumerOffsets, m{"cleanup.policy": "compact"}, nil, false)
	f(topic.ConsumerOffsets, m{"cleanup.policy": "delete"}, nil, true)
	f(topic.ConsumerOffsets, nil, m{"remote.storage.enable": "TRUE"}, false)
	f(topic.TransactionState, nil, m{"unclean.leader.election.enable": "true"}, true)
	f(topic.ShareGroupState, m{"retention.ms": "5"}, m{"retention.ms": "5", "flush.messages": "1"}, true)
	f(topic.ShareGroupState, m{"retention.ms": "5"}, m{"retention.ms": "4"}, false)
	f("orders", nil, m{"retention.ms": "4"}, true)
}

func TestRemoteLogMetadataHasItsConfiguredRetention(t *testing.T) {
	b := mustParse(t, "gregor.tier=s3://bucket\nrlmm.config.remote.log.metadata.topic.retention.ms=5000")
	for own, want := range map[string]int64{"5000": 5000, "-1": -1, "10": 5000} {
		if got := b.TopicNamed(topic.RemoteLogMetadata, map[string]string{"retention.ms": own}).Long("retention.ms"); got != want {
			t.Errorf("retention.ms=%s: got %d, want %d", own, got, want)
		}
	}
}
