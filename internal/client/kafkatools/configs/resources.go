package configs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sort"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
)

// resourceOf returns the protocol's type of an entity whose settings DescribeConfigs returns, and the source of the
// settings that were made for that entity itself.
func resourceOf(entityType, name string) (kmsg.ConfigResourceType, kmsg.ConfigSource) {
	switch {
	case entityType == topics:
		return kmsg.ConfigResourceTypeTopic, kmsg.ConfigSourceDynamicTopicConfig
	case entityType == brokerLoggers:
		return kmsg.ConfigResourceTypeBrokerLogger, kmsg.ConfigSourceDynamicBrokerLoggerConfig
	case entityType == clientMetrics:
		return kmsg.ConfigResourceTypeClientMetrics, kmsg.ConfigSourceClientMetricsConfig
	case entityType == groups:
		return kmsg.ConfigResourceTypeGroupConfig, kmsg.ConfigSourceGroupConfig
	case name == "":
		return kmsg.ConfigResourceTypeBroker, kmsg.ConfigSourceDynamicDefaultBrokerConfig
	}
	return kmsg.ConfigResourceTypeBroker, kmsg.ConfigSourceDynamicBrokerConfig
}

// sourceName returns the name of Java's ConfigEntry.ConfigSource.
func sourceName(source kmsg.ConfigSource) string {
	if source == kmsg.ConfigSourceClientMetricsConfig || source == kmsg.ConfigSourceGroupConfig {
		return "DYNAMIC_" + source.String()
	}
	return source.String()
}

// route sends a call about one broker or its loggers to that node.
func (c *command) route(call tool.Call, name string) tool.Call {
	if id, err := tool.ParseInt(name); err == nil && c.hasType(brokers, brokerLoggers) {
		return call.To(id)
	}
	return call
}

func (c *command) alterResource(ctx context.Context, ch change) error {
	name := c.names[0]
	call := c.client.Call("incrementalAlterConfigs")
	if c.hasType(brokerLoggers) {
		if err := c.checkLoggers(ctx, name, ch); err != nil {
			return err
		}
	}
	if c.hasType(brokerLoggers) || !c.client.UsesControllers() {
		call = c.route(call, name)
	}
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceName: name}
	resource.ResourceType, _ = resourceOf(c.types[0], name)
	for _, key := range ch.setKeys() {
		resource.Configs = append(resource.Configs,
			kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: key, Op: kmsg.IncrementalAlterConfigOpSet, Value: new(ch.set[key])})
	}
	for _, key := range ch.remove {
		resource.Configs = append(resource.Configs,
			kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: key, Op: kmsg.IncrementalAlterConfigOpDelete, Value: new("")})
	}
	req := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{resource}}
	resp, err := req.RequestWith(ctx, call)
	if err != nil {
		return tool.Execution(err)
	}
	for _, r := range resp.Resources {
		err = cmp.Or(err, tool.ErrorForCode(r.ErrorCode, r.ErrorMessage))
	}
	return tool.Execution(err)
}

func (c *command) checkLoggers(ctx context.Context, broker string, ch change) error {
	described, err := c.fetch(ctx, []string{broker})
	if err == nil {
		err = tool.ErrorForCode(described[0].ErrorCode, described[0].ErrorMessage)
	}
	if err != nil {
		return tool.Execution(err)
	}
	unknown := without(slices.Concat(ch.remove, ch.setKeys()), func(logger string) bool {
		return slices.ContainsFunc(described[0].Configs, func(e kmsg.DescribeConfigsResponseResourceConfig) bool { return e.Name == logger })
	})
	if len(unknown) > 0 {
		return tool.ErrorForCode(kerr.InvalidConfig.Code, new("Invalid broker logger(s): "+strings.Join(unknown, ",")))
	}
	return nil
}

// fetch describes entities that one node can respond for. The result is in the order of names.
func (c *command) fetch(ctx context.Context, names []string) ([]kmsg.DescribeConfigsResponseResource, error) {
	req := &kmsg.DescribeConfigsRequest{IncludeSynonyms: true}
	for _, name := range names {
		resourceType, _ := resourceOf(c.types[0], name)
		req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: resourceType, ResourceName: name})
	}
	resp, err := req.RequestWith(ctx, c.route(c.client.Call("describeConfigs"), names[0]))
	if err != nil {
		return nil, err
	}
	byName := map[string]kmsg.DescribeConfigsResponseResource{}
	for _, r := range resp.Resources {
		byName[r.ResourceName] = r
	}
	described := make([]kmsg.DescribeConfigsResponseResource, len(names))
	for i, name := range names {
		var ok bool
		if described[i], ok = byName[name]; !ok {
			return nil, fmt.Errorf("the response has no result for %s %q", singular(c.types[0]), name)
		}
	}
	return described, nil
}

func (c *command) describeResources(ctx context.Context) error {
	names, err := c.selectResources(ctx)
	if err != nil {
		return err
	}
	perRequest := 1000 // limits the size of a response
	if c.hasType(brokers, brokerLoggers) {
		perRequest = 1
	}
	for page := range slices.Chunk(names, perRequest) {
		described, err := c.fetch(ctx, page)
		if err != nil {
			c.printHeading(page[0])
			return tool.Execution(err)
		}
		for _, r := range described {
			c.printHeading(r.ResourceName)
			if err := tool.ErrorForCode(r.ErrorCode, r.ErrorMessage); err != nil {
				return tool.Execution(err)
			}
			c.printSettings(r)
		}
	}
	return nil
}

// selectResources returns the names to describe. For a name that does not exist it prints a line and returns none.
func (c *command) selectResources(ctx context.Context) ([]string, error) {
	if len(c.names) == 0 {
		names, _, err := c.listResources(ctx)
		return names, tool.Execution(err)
	}
	name := c.names[0]
	if len(c.names) > 1 {
		c.env.Log("WARN", "describing only the first entity, as Kafka does, and ignoring %q", c.names[1:])
	}
	if c.hasType(topics) && (name != "" || !c.all.Has()) {
		if err := tool.ValidateTopicName(name); err != nil {
			return nil, err
		}
	}
	if c.all.Has() {
		return []string{name}, nil
	}
	names, complete, err := c.listResources(ctx)
	if err != nil {
		return nil, tool.Execution(err)
	}
	if complete && !slices.Contains(names, name) {
		fmt.Fprintf(c.out, "The %s '%s' doesn't exist and doesn't have dynamic config.\n", singular(c.types[0]), name)
		return nil, nil
	}
	return []string{name}, nil
}

// listResources returns all entities of the type, in Kafka's order. The list is not complete if the cluster does not
// reveal which groups have settings but no members or offsets.
func (c *command) listResources(ctx context.Context) (names []string, complete bool, err error) {
	switch c.types[0] {
	case topics:
		names, err = c.listTopics(ctx)
	case clientMetrics:
		names, err = c.listConfigured(ctx, kmsg.ConfigResourceTypeClientMetrics)
	case groups:
		return c.listGroups(ctx)
	default:
		names, err = c.listNodes(ctx)
	}
	return names, true, err
}

func (c *command) listTopics(ctx context.Context) (names []string, _ error) {
	metadata, err := c.client.AllTopics(ctx)
	if err != nil {
		return nil, err
	}
	for _, t := range metadata.Topics {
		names = append(names, tool.OrNull(t.Topic))
	}
	return tool.HashOrder(names, tool.StringHash), nil
}

// listNodes returns the node IDs, and then the empty name of the cluster's defaults.
func (c *command) listNodes(ctx context.Context) (names []string, _ error) {
	cluster, err := c.client.Cluster(ctx, false)
	if err != nil {
		return nil, err
	}
	for _, node := range tool.HashOrder(cluster.Brokers, func(b kmsg.DescribeClusterResponseBroker) int32 { return b.NodeID }) {
		names = append(names, strconv.Itoa(int(node.NodeID)))
	}
	return append(names, ""), nil
}

func (c *command) listGroups(ctx context.Context) (names []string, complete bool, _ error) {
	resp, err := kmsg.NewPtrListGroupsRequest().RequestWith(ctx, c.client.Call("listGroups"))
	if err == nil {
		err = tool.ErrorForCode(resp.ErrorCode, nil)
	}
	if err != nil {
		return nil, false, err
	}
	seen := map[string]bool{}
	add := func(name string) {
		if !seen[name] {
			names, seen[name] = append(names, name), true
		}
	}
	for _, g := range resp.Groups {
		add(g.Group)
	}
	names = tool.HashOrder(names, tool.StringHash)
	configured, err := c.listConfigured(ctx, kmsg.ConfigResourceTypeGroupConfig)
	if errors.Is(err, kerr.UnsupportedVersion) || errors.Is(err, kerr.ClusterAuthorizationFailed) {
		return names, false, nil
	}
	for _, name := range configured {
		add(name)
	}
	return names, true, err
}

func (c *command) listConfigured(ctx context.Context, resourceType kmsg.ConfigResourceType) (names []string, _ error) {
	req := &kmsg.ListConfigResourcesRequest{ResourceTypes: []int8{int8(resourceType)}}
	resp, err := req.RequestWith(ctx, c.client.Call("listConfigResources"))
	if err != nil {
		return nil, err
	}
	if resp.Version == 0 && resourceType != kmsg.ConfigResourceTypeClientMetrics { // version 0 lists only those
		return nil, tool.ErrorForCode(kerr.UnsupportedVersion.Code, nil)
	}
	for _, r := range resp.ConfigResources {
		names = append(names, r.Name)
	}
	return names, tool.ErrorForCode(resp.ErrorCode, nil)
}

func (c *command) printHeading(name string) {
	switch {
	case name == "":
		fmt.Fprintf(c.out, "Default configs for %s in the cluster are:\n", c.types[0])
	case c.all.Has():
		fmt.Fprintf(c.out, "All configs for %s %s are:\n", singular(c.types[0]), name)
	default:
		fmt.Fprintf(c.out, "Dynamic configs for %s %s are:\n", singular(c.types[0]), name)
	}
}

func (c *command) printSettings(r kmsg.DescribeConfigsResponseResource) {
	_, own := resourceOf(c.types[0], r.ResourceName)
	sort.Slice(r.Configs, func(i, j int) bool { return r.Configs[i].Name < r.Configs[j].Name })
	for _, e := range r.Configs {
		if e.Source != own && !c.all.Has() {
			continue
		}
		synonyms := make([]string, len(e.ConfigSynonyms))
		for i, s := range e.ConfigSynonyms {
			synonyms[i] = sourceName(s.Source) + ":" + s.Name + "=" + tool.OrNull(s.Value)
		}
		fmt.Fprintf(c.out, "  %s=%s sensitive=%t synonyms={%s}\n", e.Name, tool.OrNull(e.Value), e.IsSensitive, strings.Join(synonyms, ", "))
	}
}
