package config

import (
	"fmt"
	"math"
	"regexp"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/probetopic"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// The keys of the topic policy. Each is a rule if it is set.
const (
	PolicyKeyPrefix = "gregor.topic.policy."

	policyReplicasKey   = PolicyKeyPrefix + "min.replication.factor"
	policyMinISRKey     = PolicyKeyPrefix + "min.insync.replicas"
	policyPartitionsKey = PolicyKeyPrefix + "max.partitions"
	policyRetentionKey  = PolicyKeyPrefix + "max.retention.ms"
	policyNameKey       = PolicyKeyPrefix + "name.pattern"
)

var (
	policyKeys      = []string{policyReplicasKey, policyMinISRKey, policyPartitionsKey, policyRetentionKey, policyNameKey}
	policyClassKeys = []string{"create.topic.policy.class.name", "alter.config.policy.class.name"}
)

// A TopicPolicy has an operator's rules for topics. It takes the place of Kafka's CreateTopicPolicy and
// AlterConfigPolicy.
type TopicPolicy struct {
	broker *Broker

	replicasMin    int64
	minISRMin      int64
	partitionsMax  int64
	retentionMsMax int64
	names          *regexp.Regexp // nil allows every name
}

// A TopicShape is what a TopicPolicy knows about a topic.
type TopicShape struct {
	Partitions int
	Replicas   int
	Configs    map[string]string // the topic's overrides
}

// PolicyKeysInUse returns the keys of the topic policy that are set.
func (b *Broker) PolicyKeysInUse() (keys []string) {
	for _, key := range policyKeys {
		if value, _ := b.Get(key); value != "" {
			keys = append(keys, key)
		}
	}
	return keys
}

// TopicPolicy returns the rules that are set, or nil if there are none.
func (b *Broker) TopicPolicy() *TopicPolicy {
	if len(b.PolicyKeysInUse()) == 0 {
		return nil
	}
	limit := func(key string, unset int64) int64 {
		text, _ := b.Get(key)
		value, err := parseLong(text)
		if err != nil {
			return unset
		}
		return value
	}
	names, _ := b.policyNames() // it was checked when it was set
	return &TopicPolicy{
		broker:         b,
		replicasMin:    limit(policyReplicasKey, 1),
		minISRMin:      limit(policyMinISRKey, 1),
		partitionsMax:  limit(policyPartitionsKey, math.MaxInt64),
		retentionMsMax: limit(policyRetentionKey, math.MaxInt64),
		names:          names,
	}
}

// policyNames returns the expression that matches the allowed names as a whole, or nil if no pattern is set.
func (b *Broker) policyNames() (*regexp.Regexp, error) {
	pattern, _ := b.Get(policyNameKey)
	if pattern == "" {
		return nil, nil
	}
	// The pattern is first compiled alone, because the group around it would make one such as "a)(b" valid.
	names, err := regexp.Compile(pattern)
	if err == nil {
		names, err = regexp.Compile("^(?:" + pattern + ")$")
	}
	if err != nil {
		return nil, &ValueError{Key: policyNameKey, Value: pattern, Want: fmt.Sprintf("a regular expression (%v)", err)}
	}
	return names, nil
}

func (b *Broker) checkPolicyNames() error {
	_, err := b.policyNames()
	return err
}

// policyClassErrors rejects Kafka's policy classes, because a cluster without them would accept what they forbid.
func (b *Broker) policyClassErrors() (errs []error) {
	const want = "no value, because gregor cannot load Java classes; set the rules with the keys " + PolicyKeyPrefix +
		"* instead (docs/topic-policy.md)"
	for _, key := range policyClassKeys {
		if class := b.String(key); class != "" {
			errs = append(errs, &ValueError{Key: key, Value: class, Want: want})
		}
	}
	return errs
}

var ofConnect = regexp.MustCompile(`[-._](configs?|offsets?|status(es)?)$|\.internal$|(^|\.)heartbeats$`)

// isOfProgram reports whether a topic belongs to Kafka Streams, Kafka Connect or gregor bench, which choose the names,
// partitions and retention of their topics. A request does not say which program sends it, so the name decides.
func isOfProgram(name string, r Retention) bool {
	isOfConnect := r.Compacts() && ofConnect.MatchString(name)
	return isOfConnect || topic.OfStreams(name) || strings.HasPrefix(name, topic.BenchPrefix)
}

// topicFacts are the values of a topic that the rules limit.
type topicFacts struct {
	replicas    int64
	minISR      int64 // as it is in effect, so at most replicas
	partitions  int64
	retentionMs int64 // math.MaxInt64 if it is unlimited; 0 if compaction or the topic's program decides
	ofProgram   bool  // see isOfProgram
}

// compliant breaks no rule. A new topic is judged as a change of such a topic.
var compliant = topicFacts{replicas: math.MaxInt64, minISR: math.MaxInt64}

func (p *TopicPolicy) factsOf(name string, s TopicShape) topicFacts {
	t := p.broker.Topic(s.Configs)
	retention := t.Retention()
	f := topicFacts{
		replicas:   int64(s.Replicas),
		minISR:     int64(min(t.Int("min.insync.replicas"), s.Replicas)),
		partitions: int64(s.Partitions),
		ofProgram:  isOfProgram(name, retention),
	}
	ms, _ := retention.Limits()
	switch onlyCompacted := retention.Compacts() && !retention.Deletes(); {
	case f.ofProgram || onlyCompacted:
	case retention.Deletes() && ms >= 0:
		f.retentionMs = ms
	default:
		f.retentionMs = math.MaxInt64
	}
	return f
}

// Check returns the first rule that a change of a topic breaks, or nil. before is nil for a new topic. A topic that
// already breaks a rule may be changed in any way that does not move it further from that rule.
func (p *TopicPolicy) Check(name string, before *TopicShape, after TopicShape) error {
	// The registry's topic counts before its first write too, when a controller does not know it as internal yet.
	isInternal := InternalTopicNamed(name) != nil || name == topic.Schemas
	isProbe := probetopic.Marked(name, after.Configs[probetopic.MarkKey])
	if isInternal || isProbe {
		return nil
	}
	was, is := compliant, p.factsOf(name, after)
	if before != nil {
		was = p.factsOf(name, *before)
	}
	broken := func(key, format string, args ...any) error {
		return fmt.Errorf("topic %s %s (%s)", name, fmt.Sprintf(format, args...), key)
	}
	isMisnamed := before == nil && p.names != nil && !p.names.MatchString(name)
	switch {
	case isMisnamed && !is.ofProgram:
		return broken(policyNameKey, "cannot be created, because names in this cluster must match %s",
			p.broker.String(policyNameKey))
	case is.replicas < min(p.replicasMin, was.replicas):
		return broken(policyReplicasKey, "would have a replication factor of %d, but this cluster requires at least %d",
			is.replicas, p.replicasMin)
	case is.minISR < min(p.minISRMin, was.minISR):
		return broken(policyMinISRKey,
			"would accept writes with %s, but this cluster requires a min.insync.replicas and a replication factor of at least %d",
			human.Count(int(is.minISR), "in-sync replica"), p.minISRMin)
	case is.partitions > max(p.partitionsMax, was.partitions) && !is.ofProgram:
		return broken(policyPartitionsKey, "would have %d partitions, but this cluster allows at most %d",
			is.partitions, p.partitionsMax)
	case is.retentionMs > max(p.retentionMsMax, was.retentionMs):
		return broken(policyRetentionKey, "would have %s, but this cluster allows at most %s",
			describeRetention(is.retentionMs), describeRetention(p.retentionMsMax))
	}
	return nil
}

func describeRetention(ms int64) string {
	if ms > Never.Milliseconds() {
		return "unlimited retention"
	}
	return fmt.Sprintf("retention.ms=%d (%s)", ms, human.DurationInWords(time.Duration(ms)*time.Millisecond))
}
