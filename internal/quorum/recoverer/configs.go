package recoverer

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/applied"
	"github.com/gregor-kafka/gregor/internal/quorum/lineage"
	"github.com/gregor-kafka/gregor/internal/quorum/suspension"
)

// isOwnKey reports whether a config holds gregor's own state instead of a user's setting.
func isOwnKey(key string) bool {
	inTable := strings.HasPrefix(key, extension.UndeleteKeyPrefix) || strings.HasPrefix(key, extension.MovesKeyPrefix)
	if inTable || key == extension.RegistryProgressKey {
		return true
	}
	return suspension.IsKey(key) || lineage.IsDeletionKey(key) || applied.IsKey(key)
}

// lostConfigs names the configs that other sets and that kept lacks or sets differently.
func lostConfigs(kept, other *metadata.Image) (list []string) {
	for r, values := range other.ConfigResources() {
		if r.Type == metadata.ResourceTopic && kept.Topic(r.Name) == nil {
			continue // the topic is listed
		}
		for key, value := range values {
			own, ok := kept.Configs(r)[key]
			differs := !ok || own != value
			if differs && !isOwnKey(key) {
				list = append(list, describeConfig(kept, other, r, key))
			}
		}
	}
	return list
}

// extraConfigs names the configs that only kept sets. Either kept has added them, or other has removed them. Those that
// can delete records count as losses, so that only the operator chooses them.
func extraConfigs(kept, other *metadata.Image) (deleting, harmless []string) {
	for r, values := range kept.ConfigResources() {
		if r.Type == metadata.ResourceTopic && other.Topic(r.Name) == nil {
			continue
		}
		for key, value := range values {
			_, shared := other.Configs(r)[key]
			switch {
			case shared: // lostConfigs compares the values
			case isOwnKey(key): // no user has set it
			case config.CanDelete(key, value):
				deleting = append(deleting, describeConfig(kept, other, r, key))
			default:
				harmless = append(harmless, describeConfig(kept, other, r, key))
			}
		}
	}
	return deleting, harmless
}

// describeConfig shows both values of a config, unless it is sensitive or unknown.
func describeConfig(kept, other *metadata.Image, r metadata.ConfigResource, key string) string {
	kind, scope := "client metrics", config.ScopeClientMetrics
	switch r.Type {
	case metadata.ResourceTopic:
		kind, scope = "topic", config.ScopeTopic
	case metadata.ResourceBroker:
		kind, scope = "broker", config.ScopeBroker
	case metadata.ResourceGroup:
		kind, scope = "group", config.ScopeGroup
	}
	k, known := config.Lookup(scope, key)
	show := func(img *metadata.Image) string {
		value, set := img.Configs(r)[key]
		switch {
		case !set:
			return "the default"
		case config.MayBeSecret(scope, key, value):
			return "a hidden value"
		}
		return fmt.Sprintf("%.100q", value)
	}
	text := fmt.Sprintf("%s %s: %s is %s instead of %s", kind, cmp.Or(r.Name, "defaults"), key, show(kept), show(other))
	value, set := kept.Configs(r)[key]
	if !set && known {
		value = k.Default // the brokers' own default is not known here
	}
	theirs, theySet := other.Configs(r)[key]
	if config.CanDelete(key, value) && (!theySet || config.DeletesMore(key, value, theirs)) {
		text += ", which can delete records"
	}
	return text
}
