// Package takeover checks whether gregor's schema registry can replace one that keeps its topic in a cluster. It uses only Kafka's
// own requests, so the brokers may still be Apache Kafka.
package takeover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/records"
	"github.com/gregor-kafka/gregor/internal/client/schemas"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/registry"
	"github.com/gregor-kafka/gregor/internal/registry/store"
	"github.com/gregor-kafka/gregor/internal/support/security"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

const (
	groupKey   = "gregor.registry.takeover.group"
	remedyCopy = "use gregor schemas copy instead of a takeover (docs/schema-registry.md#copy-a-registry)"

	fetchTimeout = 30 * time.Second
)

type check struct {
	*schemas.Preflight
	cluster *admin.Client
}

func (c check) problem(kind, cause, remedy string) {
	c.Add(&c.Problems, schemas.Finding{Kind: kind, Cause: cause, Remedy: remedy})
}
func (c check) note(kind, cause, remedy string) {
	c.Add(&c.Notes, schemas.Finding{Kind: kind, Cause: cause, Remedy: remedy})
}

// Check compares a running registry with what gregor would serve. It changes nothing. cluster must be connected to brokers.
func Check(ctx context.Context, cluster *admin.Client, brokers admin.Brokers, running *schemas.Client) (*schemas.Preflight, error) {
	c := check{&schemas.Preflight{Problems: []schemas.Finding{}, Notes: []schemas.Finding{}}, cluster}
	settings, err := c.brokerSettings(ctx)
	if err != nil {
		return nil, fmt.Errorf("read the brokers' configs: %w", err)
	}
	state, err := c.replay(ctx, brokers, settings[config.RegistryLevelKey])
	if err != nil {
		return nil, fmt.Errorf("read the registry's topic: %w", err)
	}
	if state == nil {
		return c.Preflight, nil
	}
	err = c.checkGroup(ctx, settings[groupKey])
	if err != nil {
		return nil, err
	}
	preview := registry.Preview(state)
	err = c.Compare(ctx, running, schemas.New(func(ctx context.Context, r schemas.Request) (schemas.Response, error) {
		response := preview.Serve(ctx, security.Caller{}, extension.RegistryRequest{Method: r.Method, Target: r.Target, Body: r.Body})
		return schemas.Response{Status: response.Status, Body: response.Body, Stale: response.Stale}, nil
	}))
	if err != nil {
		return nil, fmt.Errorf("compare with the running registry: %w", err)
	}
	return c.Preflight, nil
}

// brokerSettings returns the values of the keys that a takeover depends on. Apache Kafka reports none.
func (c check) brokerSettings(ctx context.Context) (map[string]string, error) {
	brokers, err := c.cluster.BrokerEndpoints(ctx)
	if err != nil {
		return nil, err
	}
	settings := map[string]string{}
	for _, b := range brokers {
		described, err := c.cluster.DescribeConfigs(ctx, admin.ConfigResource{Kind: admin.BrokerConfigs, Name: fmt.Sprint(b.Node)}, true)
		if err != nil {
			return nil, err
		}
		for _, entry := range described.Configs {
			if entry.Key != groupKey && entry.Key != config.RegistryLevelKey || entry.Sensitive {
				continue
			}
			value := *cmp.Or(entry.Value, new(string))
			if entry.Key == config.RegistryLevelKey {
				value = strings.ToUpper(value)
			}
			if other, seen := settings[entry.Key]; seen && other != value {
				c.problem("broker", fmt.Sprintf("%s is %q on broker %d, but %q on another", entry.Key, value, b.Node, other), "give all brokers the same value")
			}
			settings[entry.Key] = value
		}
	}
	return settings, nil
}

// replay returns the state of the topic, or nil after a problem that leaves nothing to compare.
func (c check) replay(ctx context.Context, brokers admin.Brokers, level string) (*store.State, error) {
	topics, err := c.cluster.DescribeTopics(ctx, topic.Schemas)
	switch {
	case err != nil:
		return nil, err
	case len(topics) != 1 || len(topics[0].Partitions) != 1:
		c.problem("topic", topic.Schemas+" does not have exactly one partition", remedyCopy)
		return nil, nil
	}
	err = c.checkPolicy(ctx)
	if err != nil {
		return nil, err
	}
	state := store.NewWithLevel(level)
	switch start := topics[0].Partitions[0].Start; {
	case start == admin.Unknown:
		return nil, errors.New("its leader does not report its offsets")
	case start > 0:
		state.SkipTo(start, "were deleted")
	}
	err = records.Consume(ctx, records.ConsumeOptions{
		Brokers: brokers, Topics: []string{topic.Schemas}, To: new(admin.End()), Timeout: cmp.Or(brokers.Timeout, fetchTimeout),
		OnCorrupt: func(r records.CorruptRange) { state.SkipTo(r.Last+1, "are corrupt or lost") },
	}, func(list []*kgo.Record) error {
		for _, r := range list {
			state.Apply([]store.Record{{Offset: r.Offset, Timestamp: r.Timestamp.UnixMilli(), Key: r.Key, Value: r.Value}}, r.Offset+1)
		}
		return nil
	})
	err = cmp.Or(context.Cause(ctx), err)
	if err != nil && !errors.Is(err, records.ErrCorrupt) {
		return nil, err
	}
	for _, skipped := range state.Skipped() {
		c.note("record", "gregor would skip the record at "+skipped, "see docs/problems.md#registry-records-ignored")
	}
	if loss := state.Loss(extension.RegistryProgress{}); loss != "" {
		c.problem("topic", fmt.Sprintf("gregor would accept no changes, because %s may have lost schemas: %s", topic.Schemas, loss), remedyCopy)
		return nil, nil
	}
	return state, nil
}

func (c check) checkPolicy(ctx context.Context) error {
	described, err := c.cluster.DescribeConfigs(ctx, admin.ConfigResource{Kind: admin.TopicConfigs, Name: topic.Schemas}, false, "cleanup.policy")
	if err != nil {
		return err
	}
	if policy := described.Configs[0].Value; policy != nil && strings.Contains(*policy, "delete") {
		c.problem("topic", "the cleanup.policy of "+topic.Schemas+" deletes old records", "run gregor configs set topic:"+topic.Schemas+" cleanup.policy=compact")
	}
	return nil
}

// checkGroup checks that gregor would notice the running registry, and so would not write at the same time. configured is "" if
// no broker has the key yet.
func (c check) checkGroup(ctx context.Context, configured string) error {
	groups, err := c.cluster.ListGroups(ctx)
	if err != nil {
		return err
	}
	var active []string
	for _, g := range groups {
		if g.ProtocolType == "sr" && g.State != "Empty" {
			active = append(active, g.Group)
		}
	}
	key, _ := config.Lookup(config.ScopeBroker, groupKey)
	watched, report := cmp.Or(configured, key.Default), c.problem
	if configured == "" || len(active) == 0 {
		report = c.note
	}
	if !slices.Contains(active, watched) {
		report("broker", fmt.Sprintf("gregor waits only for a registry in the group %q, but this user sees registries in the groups %q", watched, active),
			"set "+groupKey+" to the registry's group, or stop the registry before you turn on gregor's")
	}
	return nil
}
