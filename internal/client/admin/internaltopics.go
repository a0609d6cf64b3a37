package admin

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/config"
)

// ManualFactorsKey is the cluster-wide config that lists the replication factors that the controller leaves unchanged.
const ManualFactorsKey = "gregor.internal.topics.manual"

// fewestReplicas returns the lowest replication factor among the partitions of a topic, or 0 if there is no such topic.
func (s *clusterState) fewestReplicas(name string) (fewest int) {
	for _, p := range s.partitions {
		if p.Topic == name && (fewest == 0 || len(p.Replicas) < fewest) {
			fewest = len(p.Replicas)
		}
	}
	return fewest
}

// internalMinISRs returns min.insync.replicas of the internal topics. It omits a topic that is not fully
// replicated or whose config cannot be read.
func (c *Client) internalMinISRs(ctx context.Context, s *clusterState) map[string]string {
	var names []string
	for _, t := range config.InternalTopics {
		if s.fewestReplicas(t.Name) >= config.DefaultReplicas {
			names = append(names, t.Name)
		}
	}
	if len(names) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, controllerTimeout)
	defer cancel()
	described, _ := c.adm().DescribeTopicConfigs(ctx, names...) // the user may not be authorized
	values := map[string]string{}
	for _, r := range described {
		if config, ok := findConfig(kadm.ResourceConfigs{r}, "min.insync.replicas"); ok {
			values[r.Name] = config.MaybeValue()
		}
	}
	return values
}

// internalTopicWarnings returns a warning for each internal topic that is less durable than the cluster's size allows.
func (s *clusterState) internalTopicWarnings(minISRs map[string]string) (list []string) {
	for _, t := range config.InternalTopics {
		if has, want := s.fewestReplicas(t.Name), min(len(s.brokers), config.DefaultReplicas); has > 0 && has < want {
			list = append(list, fmt.Sprintf("%s has a replication factor of %d, and %d brokers allow %d. "+
				"gregor's controller adds replicas unless a broker sets a lower %s, %s lists that key, or a broker runs Apache Kafka or an older gregor: "+
				"remove the setting, or run `gregor topics alter %[1]s --replicas %[4]d`", t.Name, has, len(s.brokers), want, t.FactorKey, ManualFactorsKey))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(minISRs)) {
		if minISRs[name] == "1" {
			list = append(list, fmt.Sprintf("%s has min.insync.replicas=1, so the loss of one disk can lose %s: "+
				"run `gregor configs set topic:%[1]s min.insync.replicas=2`", name, config.InternalTopicNamed(name).Holds))
		}
	}
	return list
}

// findConfig returns the config with the given key from the first resource that has it.
func findConfig(resources kadm.ResourceConfigs, key string) (kadm.Config, bool) {
	for _, r := range resources {
		if i := slices.IndexFunc(r.Configs, func(c kadm.Config) bool { return c.Key == key }); i >= 0 {
			return r.Configs[i], true
		}
	}
	return kadm.Config{}, false
}

// automaticTopics returns the internal topics whose replication factor gregor derives from the number of brokers. That
// requires that every broker runs gregor and that none of them sets the factor.
func (c *Client) automaticTopics(ctx context.Context, s *clusterState) (names []string) {
	described, err := c.adm().DescribeBrokerConfigs(ctx, slices.Collect(maps.Keys(s.brokers))...)
	if err != nil {
		return nil
	}
	topics := config.InternalTopics
	builtIn, _ := c.HasRegistry(ctx) // after a failure, _schemas keeps its replicas
	if builtIn {
		topics = append(slices.Clip(topics), config.SchemasTopic)
	}
	for _, t := range topics {
		setByOperator := func(broker kadm.ResourceConfig) bool {
			_, isGregor := findConfig(kadm.ResourceConfigs{broker}, ManualFactorsKey)
			factor, described := findConfig(kadm.ResourceConfigs{broker}, t.FactorKey) // a plugin's key is described only if it is set
			return !isGregor || described && factor.Source != kmsg.ConfigSourceDefaultConfig
		}
		if !slices.ContainsFunc(described, setByOperator) {
			names = append(names, t.Name)
		}
	}
	return names
}
