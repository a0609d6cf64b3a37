package ownership

import (
	"maps"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// FormerSettings has the retention settings that a broker still applies, although its configuration has replaced them. It is
// never modified.
type FormerSettings struct {
	// Unset has the former values of the broker's defaults that were absent at a startup, under their topic keys.
	Unset config.Retention `json:"unset,omitempty"`
	// Unknown means that Unset keeps everything, because another program has used the log directories before.
	Unknown bool `json:"unknown,omitempty"`

	Topics map[string]*Shortening `json:"topics,omitempty"` // by name
}

// A Shortening is a change of a topic's settings that deletes more records. It is never modified.
type Shortening struct {
	TopicID uuid.UUID        `json:"topicId"`
	Former  config.Retention `json:"former"`
	// Ends has the log end offset of each of this broker's partitions at the change.
	Ends map[int32]int64 `json:"ends"`
	// CompactionFrom is when compaction may begin, in Unix milliseconds, or 0 if it need not wait.
	CompactionFrom int64 `json:"compactionFrom,omitempty"`
}

// WithUnset returns a topic's configs together with the values of Unset that it inherits.
func (f *FormerSettings) WithUnset(own map[string]string) map[string]string {
	if len(f.Unset) == 0 {
		return own
	}
	configs := maps.Clone(f.Unset)
	maps.Copy(configs, own)
	return configs
}

// dynamicKeys returns the keys of a Retention whose default comes from the metadata.
func dynamicKeys(c *config.Broker) (keys []string) {
	for _, key := range config.RetentionKeys() {
		source := c.RetentionSource(key)
		if source != config.SourceStaticBroker && source != config.SourceDefault {
			keys = append(keys, key)
		}
	}
	return keys
}

// RetentionOf returns the settings that the broker has applied to a topic, apart from a Shortening.
func (a *Applied) RetentionOf(topic string) config.Retention {
	r, own := a.Topics[topic]
	if !own {
		r = a.Default
	}
	applied := maps.Clone(r.Configs)
	for key, value := range a.Former.Unset {
		if applied[key] == a.Default.Configs[key] { // so the topic has probably inherited it
			applied[key] = value
		}
	}
	return applied
}
