package lineage

import (
	"fmt"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// deletedTopicsMax is how many deletions the metadata remembers. Brokers normally act on one within seconds.
const deletedTopicsMax = 1000

// IsDeletionKey reports whether a config records the deletion of a topic.
func IsDeletionKey(key string) bool { return strings.HasPrefix(key, extension.DeletedTopicKeyPrefix) }

// Deleted reports whether an image records the deletion of a topic. Unlike a RemoveTopicRecord, that survives a
// snapshot.
func Deleted(img *metadata.Image, id uuid.UUID) bool {
	_, found := img.Configs(resource)[extension.DeletedTopicKeyPrefix+id.String()]
	return found
}

// RecordDeletions returns at most limit records, which store the deletion of topics and forget the oldest deletions.
func RecordDeletions(img *metadata.Image, ids []uuid.UUID, limit int) (records []metadata.Record) {
	// Each deletion can take two records: one stores it, and one forgets an older deletion.
	ids = ids[:min(len(ids), deletedTopicsMax, max(limit/2, 0))]
	if len(ids) == 0 {
		return nil
	}
	set := func(key string, value *string) {
		records = append(records, &metadata.ConfigRecord{
			ResourceType: resource.Type,
			ResourceName: resource.Name,
			Name:         key,
			Value:        value,
		})
	}
	var stored []string
	for key, offset := range img.Configs(resource) {
		if IsDeletionKey(key) {
			stored = append(stored, offset+" "+key)
		}
	}
	// The offsets are padded with zeros, so this puts the oldest deletions first.
	slices.Sort(stored)
	for _, entry := range stored[:max(len(stored)+len(ids)-deletedTopicsMax, 0)] {
		_, key, _ := strings.Cut(entry, " ")
		set(key, nil)
	}
	for _, id := range ids {
		set(extension.DeletedTopicKeyPrefix+id.String(), new(fmt.Sprintf("%020d", img.Offset)))
	}
	return records
}
