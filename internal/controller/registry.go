package controller

import (
	"context"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/metadata/registrystate"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// StoreRegistryProgress records how far _schemas has been written. A late call of a former leader changes nothing. The
// result is the stored progress, which covers all writes that were acknowledged before the call.
func (c *Controller) StoreRegistryProgress(
	ctx context.Context, w extension.RegistryProgress,
) (extension.RegistryProgress, error) {
	var records []metadata.Record
	stored, err := c.decide(ctx, false,
		func(img *metadata.Image, _ decisionContext) ([]metadata.Record, extension.RegistryProgress, error) {
			if mirrorstate.TopicOf(img, img.Topic(topic.Schemas)).ReadOnly() {
				w.Sequence = 0 // a late call about the writes before the mirror
			}
			records = registrystate.Changes(img, w)
			return records, w.Merge(registrystate.Of(img)), nil
		})
	// A commit confirms the leadership. Without one, a deposed controller could return stale progress.
	if err == nil && len(records) == 0 && c.opts.ConfirmLeadership != nil {
		err = notController(c.opts.ConfirmLeadership(ctx))
	}
	return stored, err
}

// checkSchemaValidation rejects a topic config that turns on schema validation while a broker would ignore it.
func checkSchemaValidation(img *metadata.Image, before, after map[string]string) error {
	key := config.SchemaValidationKey(after)
	// A topic that already validates is not checked, so that its other configs can still change.
	if key == "" || config.SchemaValidationKey(before) != "" {
		return nil
	}
	for _, b := range img.Brokers() {
		if !registrystate.HasRegistry(b) {
			return reject(InvalidConfig,
				"%s=true: broker %d would not validate records, because it runs Apache Kafka, an earlier gregor, or a Go program without the package schemaregistry",
				key, b.ID)
		}
	}
	return nil
}
