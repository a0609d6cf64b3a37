package replicas

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
)

// The keys of brokers, and those of topics.
const (
	leaderRate   = "leader.replication.throttled.rate"
	followerRate = "follower.replication.throttled.rate"
	logDirRate   = "replica.alter.log.dirs.io.max.bytes.per.second"

	leaderReplicas   = "leader.replication.throttled.replicas"
	followerReplicas = "follower.replication.throttled.replicas"
)

type (
	resource = kmsg.IncrementalAlterConfigsRequestResource
	setting  = kmsg.IncrementalAlterConfigsRequestResourceConfig
)

func set(key string, value any) setting {
	return setting{Name: key, Op: kmsg.IncrementalAlterConfigOpSet, Value: new(fmt.Sprint(value))}
}

func unset(key string) setting { return setting{Name: key, Op: kmsg.IncrementalAlterConfigOpDelete} }

// throttle applies the limits of the options to a plan and to the reassignments that are in progress.
func (s session) throttle(ctx context.Context, pl *plan, current assignment, active map[tool.Partition]reassignment, o *reassignOptions) error {
	rate, dirRate := o.throttle.Long(), o.dirThrottle.Long()
	if rate >= 0 || dirRate >= 0 {
		s.env.Println("Warning: You must run --verify periodically, until the reassignment completes, to ensure the throttle is removed.")
	}
	if rate >= 0 {
		sources, targets := maps.Clone(current), assignment{}
		for p, r := range active {
			sources[p], targets[p] = without(r.Replicas, r.AddingReplicas), r.AddingReplicas
		}
		for p, brokers := range pl.replicas {
			targets[p] = without(brokers, sources[p])
		}
		if err := s.configure(ctx, s.client.Call(alterConfigs), throttledTopics(sources, targets)); err != nil {
			return err
		}
		if err := s.configureBrokers(ctx, slices.Concat(sources.brokers(), targets.brokers()), set(leaderRate, rate), set(followerRate, rate)); err != nil {
			return err
		}
		s.env.Printf("The inter-broker throttle limit was set to %d B/s\n", rate)
	}
	if dirRate >= 0 {
		var brokers []int32
		for r := range pl.dirs {
			brokers = append(brokers, r.broker)
		}
		if err := s.configureBrokers(ctx, brokers, set(logDirRate, dirRate)); err != nil {
			return err
		}
		s.env.Printf("The replica-alter-dir throttle limit was set to %d B/s\n", dirRate)
	}
	return nil
}

// throttledTopics returns the settings that mark the replicas that may send, and those that receive.
func throttledTopics(sources, targets assignment) (topics []resource) {
	for name, numbers := range tool.ByTopic(sortedPartitions(sources)) {
		list := func(a assignment) string {
			var items []string
			for _, n := range numbers {
				for _, broker := range a[tool.Partition{Topic: name, Number: n}] {
					items = append(items, fmt.Sprintf("%d:%d", n, broker))
				}
			}
			slices.Sort(items)
			return strings.Join(items, ",")
		}
		topics = append(topics, resource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name,
			Configs: []setting{set(leaderReplicas, list(sources)), set(followerReplicas, list(targets))}})
	}
	return topics
}

// clearThrottles removes the limits from all brokers and from the topics of a plan.
func (s session) clearThrottles(ctx context.Context, pl *plan) error {
	live, err := s.brokerIDs(ctx)
	if err != nil {
		return err
	}
	brokers := idSet(slices.Concat(live, pl.replicas.brokers()))
	s.env.Printf("Clearing broker-level throttles on broker%s %s\n", plural(len(brokers)), tool.Join(brokers, ","))
	if err := s.configureBrokers(ctx, brokers, unset(leaderRate), unset(followerRate), unset(logDirRate)); err != nil {
		return err
	}
	names := tool.HashOrder(tool.TopicsOf(pl.listed), tool.StringHash)
	s.env.Printf("Clearing topic-level throttles on topic%s %s\n", plural(len(names)), strings.Join(names, ","))
	var topics []resource
	for _, name := range names {
		topics = append(topics, resource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name, Configs: []setting{unset(leaderReplicas), unset(followerReplicas)}})
	}
	return s.configure(ctx, s.client.Call(alterConfigs), topics)
}

const alterConfigs = "incrementalAlterConfigs"

// configureBrokers changes the settings of each broker, and continues after an error. A broker validates its own
// settings, so it must be running, unless the client is connected to the controllers.
func (s session) configureBrokers(ctx context.Context, brokers []int32, settings ...setting) error {
	brokers = idSet(brokers)
	errs := make([]error, len(brokers))
	var requests sync.WaitGroup
	for i, id := range brokers {
		call := s.client.Call(alterConfigs)
		if !s.client.UsesControllers() {
			call = call.To(id)
		}
		requests.Go(func() {
			errs[i] = s.configure(ctx, call, []resource{{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: fmt.Sprint(id), Configs: settings}})
		})
	}
	requests.Wait()
	return cmp.Or(errs...)
}

func (s session) configure(ctx context.Context, call tool.Call, resources []resource) error {
	if len(resources) == 0 {
		return nil
	}
	_, err := tool.ToController(ctx, call, &kmsg.IncrementalAlterConfigsRequest{Resources: resources}, func(r *kmsg.IncrementalAlterConfigsResponse) (int16, *string) {
		for _, result := range r.Resources {
			if result.ErrorCode != 0 {
				return result.ErrorCode, result.ErrorMessage
			}
		}
		return 0, nil
	})
	return tool.Execution(err)
}
