package problems

import (
	"fmt"
	"log/slog"
	"slices"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/metadata"
)

// LogInternalTopics logs harmful changes to internal topics. This broker cannot prevent those that were made while a
// topic was unprotected, or through other software.
func LogInternalTopics(c *config.Broker, d *metadata.Delta, logger *slog.Logger) {
	for _, t := range append(slices.Clip(config.InternalTopics), config.SchemasTopic) {
		before, after := d.Before.Topic(t.Name), d.After.Topic(t.Name)
		switch {
		case before == nil || c.InternalTopic(t.Name) == nil:
		case after == nil || after.ID != before.ID:
			logger.Warn("an internal topic was deleted; see docs/cluster.md#internal-topics", "topic", t.Name, "held", t.Holds)
		case len(after.Partitions) > len(before.Partitions):
			logger.Warn("partitions were added to an internal topic, so most of its records are no longer found; see docs/cluster.md#internal-topics",
				"topic", t.Name, "holds", t.Holds, "before", len(before.Partitions), "after", len(after.Partitions))
		}
		if slices.Contains(d.Configs, metadata.ConfigResource{Type: metadata.ResourceTopic, Name: t.Name}) {
			logHarmfulConfigs(c, t.Name, d.After.TopicConfigs(t.Name), logger)
		}
	}
}

func logHarmfulConfigs(c *config.Broker, name string, overrides map[string]string, logger *slog.Logger) {
	for _, h := range c.Harms(name, overrides) {
		if h.Own && c.Protects(name) {
			logger.Warn("ignoring a harmful config of an internal topic", "topic", name, "key", h.Key, "value", h.Value,
				"remedy", fmt.Sprintf("gregor configs set topic:%s %s=%s", name, h.Key, h.Safe))
		}
	}
}
