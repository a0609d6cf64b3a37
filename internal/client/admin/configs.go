package admin

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/config"
)

// A ConfigValue is the value of a config, together with the place that sets it.
type ConfigValue struct {
	Value  *string      `json:"value"` // nil if the config has no value or is sensitive
	Origin ConfigOrigin `json:"origin"`

	// From is the key that sets the value, if that has another name, as log.retention.ms has for a topic's retention.ms.
	From string `json:"from,omitempty"`
}

// A Config is one config of a resource.
type Config struct {
	Key string `json:"key"`
	ConfigValue
	Default   *string `json:"default"` // the value if nothing sets one; nil if there is none
	ReadOnly  bool    `json:"readOnly"`
	Sensitive bool    `json:"sensitive"`

	inherited ConfigValue // the value that applies if the resource does not set the key
	ignored   *string     // the value that is set on an internal topic, if the broker uses another
}

// Configs are configs of one resource.
type Configs struct {
	Resource ConfigResource `json:"resource"`
	Configs  []Config       `json:"configs"` // sorted by key
}

// DescribeConfigs returns the named configs of a resource. Without keys, it returns all configs if all is set, and otherwise
// those that are set anywhere. For a key that the cluster does not set, it reports the static value of the online broker
// with the lowest ID.
func (c *Client) DescribeConfigs(ctx context.Context, r ConfigResource, all bool, keys ...string) (*Configs, error) {
	c, release, err := c.reachable(ctx)
	if err != nil {
		return nil, err
	}
	defer release()
	described, err := c.resourceConfigs(ctx, r)
	if err != nil {
		return nil, err
	}
	for _, key := range keys {
		if _, ok := described[key]; !ok {
			err = errors.Join(err, unknownConfig(r, key))
		}
	}
	result := &Configs{Resource: r, Configs: []Config{}}
	for _, key := range slices.Sorted(maps.Keys(described)) {
		entry := described[key]
		listed := all || entry.Origin != DefaultOrigin
		if r.Kind == ClusterConfigs {
			listed = all && !entry.ReadOnly || entry.Origin == ConfigOrigin(ClusterConfigs)
		}
		if len(keys) == 0 && listed || slices.Contains(keys, key) {
			result.Configs = append(result.Configs, entry)
		}
	}
	if err != nil && len(result.Configs) == 0 {
		return nil, err
	}
	return result, err
}

// unknownConfig returns the error for a key that the broker does not describe.
func unknownConfig(r ConfigResource, key string) error {
	scope, ok := r.Kind.Scope()
	if !ok {
		return fmt.Errorf("%v has no logger %q; `gregor configs get %[1]v` lists the loggers", r, key)
	}
	if near, ok := config.Nearest(scope, key); ok && near != key {
		return fmt.Errorf("%v has no config %q; did you mean %s?", r, key, near)
	}
	return fmt.Errorf("%v has no config %q; `gregor configs get %[1]v --all` lists the keys", r, key)
}

// resourceConfigs returns all configs of one resource by key.
func (c *Client) resourceConfigs(ctx context.Context, r ConfigResource) (map[string]Config, error) {
	id, needsNode := r.node()
	resources := []ConfigResource{r}
	if needsNode || r.Kind == ClusterConfigs {
		online, err := c.onlineBrokers(ctx)
		if err == nil && needsNode {
			err = checkOnline(online, id)
		}
		if err != nil {
			return nil, err
		}
		if !needsNode && len(online) > 0 { // brokers describe only those cluster configs that are set, without their defaults
			resources = append(resources, ConfigResource{BrokerConfigs, strconv.Itoa(int(online[0]))})
		}
	}
	described, err := describeConfigs(ctx, c.kafka, resources, nil)
	if err != nil {
		return nil, err
	}
	if r.Kind == TopicConfigs {
		c.addTimeSynonyms(ctx, described)
	}
	configs := map[string]Config{}
	if len(resources) > 1 {
		for _, entry := range described[resources[1]] {
			configs[entry.Name] = configOf(ClusterConfigs, withoutBrokerValue(entry))
		}
	}
	for _, entry := range described[r] {
		next := configOf(r.Kind, entry)
		if ofBroker, ok := configs[entry.Name]; ok {
			next.Default, next.inherited = ofBroker.Default, ofBroker.inherited
		}
		configs[entry.Name] = next
	}
	return configs, nil
}

type describedConfig = kmsg.DescribeConfigsResponseResourceConfig

// describeConfigs requests the given keys of the resources, or all keys if keys is nil. It returns the resources that
// succeeded, together with the failures.
func describeConfigs(ctx context.Context, from kmsg.Requestor, resources []ConfigResource, keys []string) (map[ConfigResource][]describedConfig, error) {
	type id struct {
		kind kmsg.ConfigResourceType
		name string
	}
	described := make(map[ConfigResource][]describedConfig, len(resources))
	var failures []error
	for chunk := range slices.Chunk(resources, resourcesPerRequest) {
		req, requested := kmsg.NewPtrDescribeConfigsRequest(), map[id]ConfigResource{}
		req.IncludeSynonyms = true
		for _, r := range chunk {
			kind, _ := r.Kind.protocol()
			requested[id{kind, r.Name}] = r
			req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kind, ResourceName: r.Name, ConfigNames: keys})
		}
		resp, err := req.RequestWith(ctx, from)
		if err != nil {
			return described, err
		}
		for _, result := range resp.Resources {
			r := requested[id{result.ResourceType, result.ResourceName}]
			if err := responseError(result.ErrorCode, result.ErrorMessage); err != nil {
				failures = append(failures, r.failure(err))
			} else {
				described[r] = result.Configs
			}
		}
	}
	return described, errors.Join(failures...)
}

// failure names the resource in an error.
func (r ConfigResource) failure(err error) error {
	return fmt.Errorf("%s: %w", strings.TrimSpace(string(r.Kind)+" "+r.Name), err)
}

// ListConfigs returns the dynamic configs of the cluster and of all online brokers, topics, groups and client metrics
// subscriptions, or only those of the given kinds. It leaves out resources that set none.
func (c *Client) ListConfigs(ctx context.Context, kinds ...ConfigKind) (list []Configs, _ error) {
	c, release, err := c.reachable(ctx)
	if err != nil {
		return nil, err
	}
	defer release()
	var resources []ConfigResource
	for _, kind := range configKinds() {
		if len(kinds) == 0 && kind != LoggerConfigs || slices.Contains(kinds, kind) {
			names, err := c.configResourceNames(ctx, kind)
			if len(kinds) == 0 && errors.Is(err, errNoConfigListing) {
				continue
			}
			if err != nil {
				return nil, fmt.Errorf("list %s configs: %w", kind, err)
			}
			for _, name := range names {
				resources = append(resources, ConfigResource{kind, name})
			}
		}
	}
	var failures error
	for chunk := range slices.Chunk(resources, resourcesPerRequest) { // keeps only the overrides of many topics in memory
		described, err := describeConfigs(ctx, c.kafka, chunk, nil)
		failures = errors.Join(failures, err)
		if ctx.Err() != nil {
			break
		}
		for _, r := range chunk {
			own := Configs{Resource: r}
			for _, entry := range described[r] {
				if _, source := r.Kind.protocol(); entry.Source == source {
					own.Configs = append(own.Configs, configOf(r.Kind, entry))
				}
			}
			slices.SortFunc(own.Configs, func(a, b Config) int { return strings.Compare(a.Key, b.Key) })
			if len(own.Configs) > 0 {
				list = append(list, own)
			}
		}
	}
	return list, failures
}

var errNoConfigListing = errors.New("the broker cannot list these resources; that needs Kafka 4.1 or later")

func (c *Client) configResourceNames(ctx context.Context, kind ConfigKind) (names []string, _ error) {
	switch kind {
	case ClusterConfigs:
		return []string{""}, nil
	case TopicConfigs:
		return c.ListTopics(ctx, true)
	case BrokerConfigs, LoggerConfigs:
		online, err := c.onlineBrokers(ctx)
		for _, id := range online {
			names = append(names, strconv.Itoa(int(id)))
		}
		return names, err
	}
	req := kmsg.NewPtrListConfigResourcesRequest()
	versions, err := apiVersions(ctx, c.kafka)
	if err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(versions.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool {
		return k.ApiKey == req.Key() && (k.MaxVersion > 0 || kind == ClientMetricsConfigs) // version 0 lists only client metrics
	}) {
		return nil, errNoConfigListing
	}
	resourceType, _ := kind.protocol()
	req.ResourceTypes = []int8{int8(resourceType)}
	resp, err := req.RequestWith(ctx, c.kafka)
	if err != nil {
		return nil, err
	}
	for _, r := range resp.ConfigResources {
		names = append(names, r.Name)
	}
	slices.Sort(names)
	return names, kerr.ErrorForCode(resp.ErrorCode)
}
