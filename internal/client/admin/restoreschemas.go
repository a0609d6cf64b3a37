package admin

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/gregor-kafka/gregor/internal/backup/archive"
	"github.com/gregor-kafka/gregor/internal/client/schemas"
	"github.com/gregor-kafka/gregor/internal/registry/store"
	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// This file compares the schema IDs of restored topics with the registry of the running cluster. A record names its schema only by
// an ID, so consumers decode it wrongly where that ID has another schema.

// The part of a topic that is searched for schema IDs.
const (
	sampledPartitions = 3
	sampledRecords    = 1000 // of each
)

// A schemaSum stands for what decides how a record is decoded.
type schemaSum [sha256.Size]byte

func sumOf(s *schemas.Schema) schemaSum {
	return sha256.Sum256(fmt.Appendf(nil, "%q %q %v", cmp.Or(s.Type, schema.Avro), s.Text, s.References))
}

// storedSchemas are the schemas of a backup's default context.
type storedSchemas struct {
	sums      map[int32]schemaSum
	bySubject map[string][]int32
}

// schemaWarnings never fails, because the records are worth restoring in any case.
func (r *topicRestorer) schemaWarnings(ctx context.Context) (warnings []string) {
	clusterID, _ := r.c.ClusterID(ctx) // an unknown cluster is another one
	isOrigin := clusterID != "" && clusterID == r.Snapshot.ClusterID
	if isOrigin && r.Snapshot.Schemas == nil {
		return nil
	}
	stored, err := r.readSchemas(ctx)
	if err != nil {
		return []string{fmt.Sprintf("cannot compare the backup's schemas with this cluster's: %v", err)}
	}
	for _, t := range r.Snapshot.Topics {
		ids, err := r.sampleIDs(ctx, t)
		var difference string
		if err == nil {
			difference, err = r.compareIDs(ctx, stored, slices.Concat(ids, stored.bySubject[t.Name+"-key"], stored.bySubject[t.Name+"-value"]))
		}
		switch name := t.Name + r.Suffix; {
		case difference != "":
			warnings = append(warnings, fmt.Sprintf("consumers may fail to decode topic %s, or decode it wrongly, because %s", name, difference))
		case err == nil, isOrigin && errors.Is(err, schemas.ErrNoRegistry): // the cluster still has its own external registry
		default:
			warnings = append(warnings, fmt.Sprintf("cannot check that the schema IDs of topic %s mean the same in this cluster: %v", name, err))
		}
	}
	return warnings
}

// compareIDs describes the first of the IDs that has another meaning in this cluster, or returns "".
func (r *topicRestorer) compareIDs(ctx context.Context, stored storedSchemas, ids []int32) (string, error) {
	if len(ids) > 0 && r.Snapshot.Schemas == nil {
		return "", fmt.Errorf("its records seem to use schema ID %d, and the backup has no schemas", ids[0])
	}
	for _, id := range slices.Compact(slices.Sorted(slices.Values(ids))) {
		want, known := stored.sums[id]
		if !known { // binary data can begin like a schema ID
			continue
		}
		found, err := r.c.Registry().Find(ctx, schema.Identifier{ID: id}, "")
		switch {
		case schemas.IsNotFound(err):
			return fmt.Sprintf("this cluster's registry lacks schema ID %d, and may give it to another schema", id), nil
		case err != nil:
			return "", err
		case sumOf(found) != want:
			return fmt.Sprintf("schema ID %d has another schema in this cluster's registry than in the backup", id), nil
		}
	}
	return "", nil
}

// readSchemas includes deleted schemas, because records may still use them.
func (r *topicRestorer) readSchemas(ctx context.Context) (storedSchemas, error) {
	stored := storedSchemas{sums: map[int32]schemaSum{}, bySubject: map[string][]int32{}}
	if r.Snapshot.Schemas == nil {
		return stored, nil
	}
	err := r.eachRecord(ctx, r.Snapshot.Schemas.Partitions[0], func(rec record.Record) bool {
		var s schemas.Schema
		isSchema := json.Unmarshal(rec.Value, &s) == nil && s.ID > 0 && s.Text != ""
		if isSchema && store.ContextOf(s.Subject) == store.DefaultContext {
			stored.sums[s.ID] = sumOf(&s)
			stored.bySubject[s.Subject] = append(stored.bySubject[s.Subject], s.ID)
		}
		return true
	})
	return stored, err
}

// sampleIDs returns the schema IDs in the first records of a topic, sorted. Those need not belong to the topic's own subjects.
func (r *topicRestorer) sampleIDs(ctx context.Context, t *archive.Topic) ([]int32, error) {
	ids := map[int32]bool{}
	withRecords := slices.DeleteFunc(slices.Clone(t.Partitions), func(p *archive.Partition) bool { return p.End <= p.Start })
	for _, p := range withRecords[:min(len(withRecords), sampledPartitions)] {
		count := 0
		err := r.eachRecord(ctx, p, func(rec record.Record) bool {
			for _, data := range [][]byte{rec.Key, rec.Value} {
				if id, _, ok := schema.CutID(data); ok {
					ids[id] = true
				}
			}
			count++
			return count < sampledRecords
		})
		if err != nil {
			return nil, err
		}
	}
	return slices.Sorted(maps.Keys(ids)), nil
}

// eachRecord calls f for the data records of a partition, until it returns false.
func (r *topicRestorer) eachRecord(ctx context.Context, p *archive.Partition, f func(record.Record) bool) error {
	for batch, err := range r.Repository.Batches(ctx, p, p.Start) {
		if err != nil {
			return err
		}
		for rec, err := range batch.Records() {
			if err != nil {
				return err
			}
			if !batch.IsControl() && !f(rec) {
				return nil
			}
		}
	}
	return nil
}
