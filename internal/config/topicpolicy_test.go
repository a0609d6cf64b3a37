package config

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/probetopic"
)

func strictPolicy(t *testing.T) *TopicPolicy {
	b, rejected := Default().With(map[string]string{
		policyReplicasKey: "3", policyMinISRKey: "2", policyPartitionsKey: "12", policyRetentionKey: "604800000",
		policyNameKey: `shop\..+|billing`,
	}, nil)
	if rejected != nil {
		t.Fatal(rejected)
	}
	return b.TopicPolicy()
}

func shape(partitions, replicas int, configs ...string) TopicShape {
	s := TopicShape{Partitions: partitions, Replicas: replicas, Configs: map[string]string{"min.insync.replicas": "2"}}
	for _, c := range configs {
		key, value, _ := strings.Cut(c, "=")
		s.Configs[key] = value
	}
	return s
}

func wantBroken(t *testing.T, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
		t.Errorf("got %v, want %q", err, want)
	}
}

func TestPolicyForNewTopics(t *testing.T) {
	p := strictPolicy(t)
	f := func(name string, s TopicShape, want string) {
		t.Helper()
		wantBroken(t, p.Check(name, nil, s), want)
	}
	const compact, forever = "cleanup.policy=compact", "retention.ms=-1"
	f("shop.orders", shape(12, 3), "")
	f("billing", shape(1, 5), "")
	f("orders", shape(1, 3), `topic orders cannot be created, because names in this cluster must match shop\..+|billing (`+policyNameKey+")")
	f("old.shop.orders", shape(1, 3), policyNameKey)
	f("billing2", shape(1, 3), policyNameKey)
	f("shop.a", shape(1, 2), "would have a replication factor of 2, but this cluster requires at least 3")
	f("shop.a", shape(1, 3, "min.insync.replicas=1"), "would accept writes with 1 in-sync replica, but")
	f("shop.a", shape(13, 3), "would have 13 partitions, but this cluster allows at most 12")
	f("shop.a", shape(1, 3, "retention.ms=691200000"), "retention.ms=691200000 (8 days), but this cluster allows at most retention.ms=604800000 (7 days)")
	f("shop.a", shape(1, 3, forever), "would have unlimited retention")
	f("shop.a", shape(1, 3, "retention.ms=9223372036854775806"), "would have unlimited retention")
	f("shop.a", shape(1, 3, "cleanup.policy="), "would have unlimited retention")
	f("shop.a", shape(1, 3, "cleanup.policy=compact,delete", forever), "would have unlimited retention")
	f("shop.a", shape(1, 3, compact, forever), "")

	f("app-KSTREAM-AGGREGATE-STATE-STORE-0000000003-repartition", shape(50, 3, forever), "")
	f("app-KTABLE-FK-JOIN-SUBSCRIPTION-REGISTRATION-0000000006-topic", shape(50, 3, forever), "")
	f("app-join-subscription-response-topic", shape(50, 3, forever), "")
	f("app-counts-changelog", shape(50, 3, compact), "")
	f("app-windows-changelog", shape(50, 3, "cleanup.policy=compact,delete", "retention.ms=2678400000"), "")
	f("app-KSTREAM-JOINTHIS-0000000004-store-changelog", shape(50, 3, "retention.ms=2678400000"), "")
	for _, name := range []string{"connect-offsets", "docker-connect-configs", "_connect.status", "mm2-offset-syncs.b.internal", "heartbeats"} {
		f(name, shape(25, 3, compact), "")
		f(name, shape(25, 3), policyNameKey)
	}
	f("app-counts-changelog", shape(1, 1, compact), policyReplicasKey)

	f("__consumer_offsets", shape(50, 1, compact), "")
	f("_schemas", shape(1, 1, compact), "")
	probe := probetopic.Name(1, time.Now(), 7)
	f(probe, shape(1, 1, probetopic.MarkKey+"="+probetopic.Mark(probe)), "")
	f(probe, shape(1, 1), policyNameKey)
}

func TestPolicyForExistingTopics(t *testing.T) {
	p := strictPolicy(t)
	const year, one = "retention.ms=31536000000", "min.insync.replicas=1"
	before := shape(50, 2, year, one)
	f := func(after TopicShape, want string) {
		t.Helper()
		wantBroken(t, p.Check("legacy", &before, after), want)
	}
	f(before, "")
	f(shape(50, 2, year, one, "max.message.bytes=5000000"), "")
	f(shape(50, 3, "retention.ms=2678400000"), "")
	f(shape(51, 2, year, one), policyPartitionsKey)
	f(shape(50, 1, year, one), policyReplicasKey)
	f(shape(50, 2, "retention.ms=-1", one), policyRetentionKey)

	before = shape(1, 3, "cleanup.policy=compact", "retention.ms=-1")
	f(shape(1, 3, "cleanup.policy=delete", "retention.ms=-1"), policyRetentionKey)
}

func TestPolicyKeysAreChecked(t *testing.T) {
	if Default().TopicPolicy() != nil {
		t.Error("there is a policy by default")
	}
	for _, pattern := range []string{"shop.(", "a)(b", "(?!test).*", "*"} {
		wantBroken(t, Default().ValidateDynamic(map[string]string{policyNameKey: pattern}, false), "a regular expression")
	}
	wantBroken(t, Default().ValidateDynamic(map[string]string{policyRetentionKey: "-1"}, false), policyRetentionKey)
}
