package admin

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/config"
)

// A ConfigKind is a kind of resource that has configs.
type ConfigKind string

// The kinds of resources.
const (
	TopicConfigs         ConfigKind = "topic"
	BrokerConfigs        ConfigKind = "broker"
	ClusterConfigs       ConfigKind = "cluster" // the dynamic defaults of all brokers
	GroupConfigs         ConfigKind = "group"
	ClientMetricsConfigs ConfigKind = "client-metrics"
	LoggerConfigs        ConfigKind = "loggers" // the log levels of one broker
)

// A ConfigResource is a topic, a broker or another resource that has configs.
type ConfigResource struct {
	Kind ConfigKind `json:"kind"`
	Name string     `json:"name,omitempty"` // empty for the cluster
}

// String returns the resource as CutConfigResource reads it.
func (r ConfigResource) String() string {
	if r.Kind == ClusterConfigs {
		return string(r.Kind)
	}
	return string(r.Kind) + ":" + r.Name
}

const configResourceForms = "topic:NAME, broker:ID, cluster, group:ID, client-metrics:NAME or loggers:ID"

// ParseConfigKind parses the name of a kind. It also accepts the entity types of kafka-configs.
func ParseConfigKind(word string) (ConfigKind, bool) {
	switch strings.ToLower(word) {
	case "topic", "topics":
		return TopicConfigs, true
	case "broker", "brokers":
		return BrokerConfigs, true
	case "cluster":
		return ClusterConfigs, true
	case "group", "groups":
		return GroupConfigs, true
	case "client-metrics":
		return ClientMetricsConfigs, true
	case "loggers", "logger", "broker-loggers", "broker-logger":
		return LoggerConfigs, true
	}
	return "", false
}

// CutConfigResource parses the resource at the start of args, written as KIND:NAME or as the two arguments KIND NAME, and
// returns the remaining arguments. broker:* and broker:default mean the cluster.
func CutConfigResource(args []string) (r ConfigResource, rest []string, _ error) {
	if len(args) == 0 {
		return r, nil, errors.New("missing resource: want " + configResourceForms)
	}
	word, name, joined := strings.Cut(args[0], ":")
	kind, ok := ParseConfigKind(word)
	rest = args[1:]
	if !joined && kind != ClusterConfigs && len(rest) > 0 && !strings.Contains(rest[0], "=") {
		name, rest = rest[0], rest[1:]
	}
	switch {
	case !ok || (name == "") != (kind == ClusterConfigs):
		return r, nil, fmt.Errorf("resource %q: want %s", args[0], configResourceForms)
	case kind == BrokerConfigs && (name == "*" || name == "default"):
		return ConfigResource{Kind: ClusterConfigs}, rest, nil
	case kind == BrokerConfigs || kind == LoggerConfigs:
		id, err := strconv.ParseUint(name, 10, 31)
		if err != nil {
			return r, nil, fmt.Errorf("%s %q: want a node id, as in %[1]s:1", kind, name)
		}
		name = strconv.FormatUint(id, 10)
	}
	return ConfigResource{kind, name}, rest, nil
}

// node returns the broker that has to serve requests for r, if any.
func (r ConfigResource) node() (int32, bool) {
	id, err := strconv.ParseInt(r.Name, 10, 32)
	return int32(id), err == nil && (r.Kind == BrokerConfigs || r.Kind == LoggerConfigs)
}

// protocol returns the resource type of the kind, and the source of the configs that are set on such a resource itself.
func (k ConfigKind) protocol() (kmsg.ConfigResourceType, kmsg.ConfigSource) {
	switch k {
	case TopicConfigs:
		return kmsg.ConfigResourceTypeTopic, kmsg.ConfigSourceDynamicTopicConfig
	case BrokerConfigs:
		return kmsg.ConfigResourceTypeBroker, kmsg.ConfigSourceDynamicBrokerConfig
	case ClusterConfigs:
		return kmsg.ConfigResourceTypeBroker, kmsg.ConfigSourceDynamicDefaultBrokerConfig
	case GroupConfigs:
		return kmsg.ConfigResourceTypeGroupConfig, kmsg.ConfigSourceGroupConfig
	case ClientMetricsConfigs:
		return kmsg.ConfigResourceTypeClientMetrics, kmsg.ConfigSourceClientMetricsConfig
	}
	return kmsg.ConfigResourceTypeBrokerLogger, kmsg.ConfigSourceDynamicBrokerLoggerConfig
}

// Scope returns the scope of the kind's keys in package config. Loggers have none.
func (k ConfigKind) Scope() (config.Scope, bool) {
	switch k {
	case TopicConfigs:
		return config.ScopeTopic, true
	case GroupConfigs:
		return config.ScopeGroup, true
	case ClientMetricsConfigs:
		return config.ScopeClientMetrics, true
	}
	return config.ScopeBroker, k != LoggerConfigs
}

// A ConfigOrigin says where the value of a config is set. A dynamic config has the ConfigKind of the resource that sets it.
type ConfigOrigin string

// The origins of values that are not dynamic configs.
const (
	StaticOrigin  ConfigOrigin = "static" // the broker's server.properties or command line
	DefaultOrigin ConfigOrigin = "default"
)

func configKinds() []ConfigKind {
	return []ConfigKind{ClusterConfigs, BrokerConfigs, TopicConfigs, GroupConfigs, ClientMetricsConfigs, LoggerConfigs}
}

func originOf(source kmsg.ConfigSource) ConfigOrigin {
	kinds := configKinds()
	if i := slices.IndexFunc(kinds, func(k ConfigKind) bool { _, own := k.protocol(); return own == source }); i >= 0 {
		return ConfigOrigin(kinds[i])
	}
	if source == kmsg.ConfigSourceStaticBrokerConfig {
		return StaticOrigin
	}
	return DefaultOrigin
}
