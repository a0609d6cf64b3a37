package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// Schemas holds the records from which a restore creates _schemas.
type Schemas []SchemaRecord

// A SchemaRecord is a record of _schemas. Its key and value are JSON.
type SchemaRecord struct {
	Key       string `json:"key"`
	Value     string `json:"value"`
	Timestamp int64  `json:"timestamp,omitempty"`
}

// A SchemaSource returns the state of the schema registry with the offset that it has reached. It returns no records if the cluster
// has no registry or that offset is unchanged, and ErrLoading if the state is not known yet.
type SchemaSource func(unchanged int64) (_ Schemas, offset int64, _ error)

// ErrLoading is an error of a SchemaSource.
var ErrLoading = errors.New("the schema registry is loading")

// HasSchemas reports whether any backup in a bucket has schemas. It reads no object, so it needs no key.
func HasSchemas(ctx context.Context, objects *remote.Storage) (bool, error) {
	names, err := objects.ListState(ctx, "")
	if err != nil {
		return false, fmt.Errorf("cannot list the backups: %w", err)
	}
	return slices.ContainsFunc(names, func(name string) bool {
		_, series, _, ok := parseName(name)
		return ok && series == schemasSeries
	}), nil
}

// A schemaSeries is written by the leader of _schemas.
type schemaSeries struct {
	series

	// What the newest copy holds, as far as this broker knows.
	topicID uuid.UUID
	epoch   int32
	offset  int64
}

func (w *Writer) writeSchemas(ctx context.Context, img *metadata.Image, now time.Time) error {
	t, s := img.Topic(topic.Schemas), &w.schemas
	if t == nil || t.Partitions[0].Leader != w.o.NodeID || w.o.Schemas == nil {
		return nil
	}
	if epoch := t.Partitions[0].LeaderEpoch; !s.listed || s.topicID != t.ID || s.epoch != epoch {
		s.listed, s.topicID, s.epoch, s.offset = false, t.ID, epoch, -1
	}
	records, offset, err := w.o.Schemas(s.offset)
	if err == nil && len(records) > 0 {
		err = s.next(ctx, s.epoch, records, now)
	}
	if err == nil {
		s.offset = offset
	}
	return err
}
