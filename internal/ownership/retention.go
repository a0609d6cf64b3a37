package ownership

import (
	"bytes"
	"encoding/json"
	"maps"

	"github.com/gregor-kafka/gregor/internal/config"
)

const tieredKey = "remote.storage.enable"

// A Retention holds the effective settings by which a topic's records are deleted. A file of an earlier release lacks some keys.
type Retention struct {
	Configs config.Retention
	Tiered  bool // a log that is no longer tiered gives up its remote records
}

// RetentionOf returns the Retention of a topic with the given configs.
func RetentionOf(c *config.Broker, own map[string]string) Retention {
	t := c.Topic(own)
	return Retention{Configs: t.Retention(), Tiered: t.Bool(tieredKey)}
}

func (r Retention) equal(other Retention) bool {
	return r.Tiered == other.Tiered && maps.Equal(r.Configs, other.Configs)
}

// ReplacedPolicy reports whether each of the two cleanup policies deletes records that the other keeps.
func (r Retention) ReplacedPolicy(next Retention) bool {
	before, after := r.Configs.Policy(), next.Configs.Policy()
	return config.DeletesMore("cleanup.policy", before, after) && config.DeletesMore("cleanup.policy", after, before)
}

// ShortenedBy is config.Retention.ShortenedBy with the loss of tiering. It returns the changes as key=value.
func (r Retention) ShortenedBy(next Retention) (list []string) {
	for _, change := range r.Configs.ShortenedBy(next.Configs) {
		list = append(list, change.String())
	}
	if r.Tiered && !next.Tiered {
		list = append(list, tieredKey+"=true")
	}
	return list
}

// MarshalJSON returns an object with a member for each key.
func (r Retention) MarshalJSON() ([]byte, error) {
	members := map[string]any{}
	for key, value := range r.Configs {
		members[key] = value
	}
	if r.Tiered {
		members[tieredKey] = true
	}
	return json.Marshal(members)
}

// UnmarshalJSON is the inverse of MarshalJSON. Releases up to 0.6 have stored the limits as numbers.
func (r *Retention) UnmarshalJSON(data []byte) error {
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.UseNumber()
	var members map[string]any
	if err := decoder.Decode(&members); err != nil {
		return err
	}
	*r = Retention{Configs: config.Retention{}, Tiered: members[tieredKey] == true}
	for key, member := range members {
		switch value := member.(type) {
		case string:
			r.Configs[key] = value
		case json.Number:
			r.Configs[key] = value.String()
		}
	}
	return nil
}
