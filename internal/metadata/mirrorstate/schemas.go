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

// SchemasMirror returns the name of the mirror that copies _schemas, or that would if its source had that topic. The registry
// must then neither create the topic nor write to it.
func SchemasMirror(img *metadata.Image) string {
	t := img.Topic(topic.Schemas)
	switch own := TopicOf(img, t); {
	case own.ReadOnly():
		return own.Mirror
	case Used(img) && (t == nil || IsUnusedSchemas(img, t)):
		return Selecting(img, topic.Schemas)
	}
	return ""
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
