package mirrorstate

import (
	"maps"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// Overrides are the ConfigKeys that were set on a copy. They last as long as the topic, so that they hold again after a failback.
type Overrides struct {
	Keys []string `json:"keys,omitempty"`
}

var overridesTable = metadata.Table[Overrides]{Resource: Resource, Prefix: extension.MirrorOverridesKey}

// OverridesKey returns the key of a topic's Overrides.
func OverridesKey(id uuid.UUID) string { return extension.MirrorOverridesKey + id.String() }

// OverridesOf returns the configs of a topic that do not follow the source, sorted. Earlier releases store no Overrides, so a value
// also counts if nothing else explains why it differs from the source's.
func OverridesOf(img *metadata.Image, t *metadata.Topic) (keys []string) {
	s, local := orZero(TopicOf(img, t)), img.TopicConfigs(t.Name)
	stored := orZero(overridesTable.Get(img, OverridesKey(t.ID))).Keys
	for _, key := range ConfigKeys() {
		own, set := local[key]
		source, copied := s.Configs[key]
		if set && (slices.Contains(stored, key) || copied && own != source && s.Pending[key] == 0) {
			keys = append(keys, key)
		}
	}
	return keys
}

// Follow stores the source's configs in t, and returns the changes of the local ones that are due. A value that deletes more is
// due once the source has had it for the delay. The caller must call Settle with the resulting configs.
func (t *Topic) Follow(source *SourceTopic, local map[string]string, overrides []string, p Policy, now time.Time) map[string]string {
	changes, pending := map[string]string{}, map[string]int64{}
	for _, key := range ConfigKeys() {
		value, copied := source.Configs[key]
		own, set := local[key]
		if !copied || set && own == value || slices.Contains(overrides, key) {
			continue
		}
		pending[key] = t.Pending[key]
		if pending[key] == 0 || config.KeepingBoth(key, t.Configs[key], value) != value {
			pending[key] = now.UnixMilli()
		}
		if set && (source.Stale || !p.Due(pending[key], now)) {
			value = config.KeepingBoth(key, own, value)
		}
		if !set || value != own {
			changes[key] = value
		}
	}
	t.Configs = source.Configs
	t.Handover = source.Handover
	t.Pending = pending
	return changes
}

// Settle removes the Pending configs that the copy has taken over. One that this cluster rejects stays.
func (t *Topic) Settle(local map[string]string) {
	maps.DeleteFunc(t.Pending, func(key string, _ int64) bool {
		own, set := local[key]
		return set && own == t.Configs[key]
	})
}
