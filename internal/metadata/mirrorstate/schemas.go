package mirrorstate

import (
	"slices"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/registrystate"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// IsUnusedSchemas reports whether t is a _schemas that holds only the first checkpoint of this cluster's registry. The registry
// creates that topic when it starts, usually before any mirror exists, so a mirror may replace it. t may be nil.
func IsUnusedSchemas(img *metadata.Image, t *metadata.Topic) bool {
	if t == nil || t.Name != topic.Schemas || TopicOf(img, t) != nil {
		return false
	}
	// The progress describes the topic only while its leader runs the registry.
	followed := registrystate.Enabled(img) && !slices.ContainsFunc(img.Brokers(), func(b *metadata.Broker) bool { return !registrystate.HasRegistry(b) })
	return followed && registrystate.Of(img) == extension.RegistryProgress{Sequence: 1}
}

// SchemasMirror returns the name of the mirror that copies _schemas, or "". The registry must then not write to that topic.
// A mirror that merely selects the name does not count, because its source may keep its schemas elsewhere. If that source
// gets the topic later, the copy replaces an unused _schemas, and the mirror reports a conflict with a used one.
func SchemasMirror(img *metadata.Image) string {
	own := TopicOf(img, img.Topic(topic.Schemas))
	if !own.ReadOnly() {
		return ""
	}
	return own.Mirror
}

// SchemasReplaced returns when a drill or a recovery has last removed records of _schemas, or 0.
func SchemasReplaced(img *metadata.Image) int64 {
	t := img.Topic(topic.Schemas)
	own := TopicOf(img, t)
	if own == nil {
		return 0
	}
	return max(own.Undone.Ended, PartitionOf(img, t.ID, 0).Replaced.Time)
}
