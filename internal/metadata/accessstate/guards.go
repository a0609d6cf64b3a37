package accessstate

import (
	"maps"
	"slices"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/applied"
)

// Guards are the facts that keep a startup from opening a cluster, and that Kafka's requests do not show. Backups store them.
type Guards struct {
	Applied applied.Lists `json:"applied,omitempty"` // see applied.WithoutUsers
	Keys    ListenerKeys  `json:"keys,omitempty"`
}

// GuardsOf returns the Guards for a backup that has no credentials.
func GuardsOf(img *metadata.Image) Guards {
	return Guards{Applied: applied.WithoutUsers(img), Keys: KeysOfAny(img)}
}

// ListenerKeys has the GuardKeys of listeners, by name.
type ListenerKeys map[string]GuardKeys

// KeysOfAny returns the keys that guard each listener for clients or brokers on any broker, or nil if none does.
func KeysOfAny(img *metadata.Image) ListenerKeys {
	all := ListenerKeys{}
	for _, b := range img.Brokers() {
		isRestored := len(b.Endpoints) == 0
		for listener, keys := range GuardKeysOf(b) {
			isEndpoint := slices.ContainsFunc(b.Endpoints, func(e metadata.BrokerEndpoint) bool { return e.Name == listener })
			if isEndpoint || isRestored { // the others are controller listeners
				all[listener] |= keys
			}
		}
	}
	if len(all) == 0 {
		return nil
	}
	return all
}

// RestoredFeatures returns the features for a broker that a restore registers. They keep it from starting without the keys.
func (l ListenerKeys) RestoredFeatures() (features []metadata.BrokerFeature) {
	for _, listener := range slices.Sorted(maps.Keys(l)) {
		if keys := l[listener]; keys > 0 { // a feature's level cannot be negative
			features = append(features, keys.Announce(listener))
		}
	}
	return features
}
