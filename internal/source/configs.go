package source

import (
	"context"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/config"
)

// Configs are the configs of a topic of the source.
type Configs struct {
	Values    map[string]string // the effective values of all keys that are not sensitive, in Kafka's terms
	Overrides []string          // the keys that are set on the topic, sorted
	Err       error
}

// configsChunk is the number of topics in one DescribeConfigs request. Each takes about 2 KiB of the response.
const configsChunk = 500

// Configs returns an entry for each of the topics.
func (c *Cluster) Configs(ctx context.Context, topics []string) (map[string]Configs, error) {
	all := make(map[string]Configs, len(topics))
	if len(topics) == 0 {
		return all, nil
	}
	address, err := c.address(ctx, AnyBroker)
	if err != nil {
		return nil, err
	}
	missing := Configs{Err: omitted("the topic's configs")}
	for chunk := range slices.Chunk(topics, configsChunk) {
		req := kmsg.NewPtrDescribeConfigsRequest()
		for _, name := range chunk {
			req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name})
			all[name] = missing
		}
		resp, err := c.send(ctx, address, req, 4)
		if err != nil {
			return nil, err
		}
		for _, r := range resp.(*kmsg.DescribeConfigsResponse).Resources {
			if _, requested := all[r.ResourceName]; requested {
				all[r.ResourceName] = configsOf(&r, resp.GetVersion())
			}
		}
	}
	return all, nil
}

func configsOf(r *kmsg.DescribeConfigsResponseResource, version int16) Configs {
	if err := topicError(r.ErrorCode, "DescribeConfigs", r.ResourceName); err != nil {
		return Configs{Err: err}
	}
	c := Configs{Values: map[string]string{}}
	for _, entry := range r.Configs {
		if entry.IsSensitive || entry.Value == nil {
			continue
		}
		c.Values[entry.Name] = *entry.Value
		if entry.Source == kmsg.ConfigSourceDynamicTopicConfig || version == 0 && !entry.IsDefault {
			c.Overrides = append(c.Overrides, entry.Name)
		}
	}
	c.translateTimestampLimit()
	c.translateNoCleanup()
	for key, value := range c.Values {
		c.Values[key] = translate(key, value)
	}
	slices.Sort(c.Overrides)
	c.Overrides = slices.Compact(c.Overrides)
	return c
}

// Unlimited replaces "no limit" in the configs for which Kafka has no such value. Unlike the maximum, it can be added to a timestamp.
const Unlimited = 100 * 365 * 24 * time.Hour

// segmentBytesMin is the minimum since Kafka 4.0.
const segmentBytesMin = 1 << 20

// translate returns the value in Kafka's range that is closest in meaning to another vendor's. It keeps a value that Kafka accepts.
func translate(key, value string) string {
	n, _ := strconv.ParseFloat(value, 64) // 0 for a word
	switch key {
	case "delete.retention.ms", "max.compaction.lag.ms", "segment.ms", "message.timestamp.before.max.ms", "message.timestamp.after.max.ms":
		if n < 0 || value == "0" && (key == "segment.ms" || key == "max.compaction.lag.ms") {
			return strconv.FormatInt(Unlimited.Milliseconds(), 10)
		}
	case "retention.ms", "retention.bytes":
		if n > math.MaxInt64 || n < 0 && key == "retention.ms" {
			return "-1"
		}
	case "segment.bytes", "max.message.bytes":
		if n < 0 || n > math.MaxInt32 {
			return strconv.Itoa(math.MaxInt32)
		} else if key == "segment.bytes" && n < segmentBytesMin {
			return strconv.Itoa(segmentBytesMin)
		}
	case "min.cleanable.dirty.ratio", "min.compaction.lag.ms":
		if n < 0 {
			return "0"
		}
	case "cleanup.policy":
		return strings.ToLower(value)
	case "compression.type":
		if value == "none" { // Redpanda keeps the producer's codec
			return "producer"
		}
	}
	return value
}

// translateNoCleanup replaces Redpanda's cleanup.policy=none, which keeps all records whatever the retention limits are.
func (c *Configs) translateNoCleanup() {
	if c.Values["cleanup.policy"] != "none" {
		return
	}
	maps.Copy(c.Values, config.UnlimitedRetention())
	if slices.Contains(c.Overrides, "cleanup.policy") {
		c.Overrides = append(c.Overrides, config.LimitKeys()...)
	}
}

// translateTimestampLimit replaces the key that Kafka 4.0 removed with its two successors. Kafka 3.6 to 3.9 have all three, and
// apply the old one if a successor is unlimited.
func (c *Configs) translateTimestampLimit() {
	const old = "message.timestamp.difference.max.ms"
	limit, ok := c.Values[old]
	if !ok {
		return
	}
	overridden := slices.Contains(c.Overrides, old)
	for _, key := range []string{"message.timestamp.before.max.ms", "message.timestamp.after.max.ms"} {
		if value, ok := c.Values[key]; !ok || value == strconv.FormatInt(math.MaxInt64, 10) {
			c.Values[key] = limit
			if overridden {
				c.Overrides = append(c.Overrides, key)
			}
		}
	}
	delete(c.Values, old)
	c.Overrides = slices.DeleteFunc(c.Overrides, func(key string) bool { return key == old })
}
