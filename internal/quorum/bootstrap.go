package quorum

import (
	"errors"
	"slices"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum/lineage"
)

// DefaultRecords returns the initial records of a cluster that kafka-storage has not formatted.
func DefaultRecords(extra ...metadata.Record) []metadata.Record {
	return append([]metadata.Record{
		&metadata.FeatureLevelRecord{Name: metadata.MetadataVersion, FeatureLevel: metadata.LevelCurrent},
		&metadata.FeatureLevelRecord{Name: metadata.TransactionVersion, FeatureLevel: 2},
		&metadata.FeatureLevelRecord{Name: metadata.GroupVersion, FeatureLevel: 1},
		&metadata.FeatureLevelRecord{Name: metadata.ShareVersion, FeatureLevel: 2},
		&metadata.FeatureLevelRecord{Name: metadata.StreamsVersion, FeatureLevel: 1},
	}, extra...)
}

// writeCompanions writes the files that Kafka expects next to the log.
func (q *Quorum) writeCompanions() {
	q.store.WriteCompanions(DefaultRecords(q.opts.peers.FirstRecords...))
}

// versionBelow reports whether bootstrap records set a metadata.version below level.
func versionBelow(records []metadata.Record, level int16) bool {
	return slices.ContainsFunc(records, func(r metadata.Record) bool {
		f, ok := r.(*metadata.FeatureLevelRecord)
		return ok && f.Name == metadata.MetadataVersion && f.FeatureLevel < level
	})
}

// bootstrapRecords returns the first records of a cluster as one transaction. They come from the checkpoint of
// kafka-storage format if there is one, and from DefaultRecords otherwise.
func (q *Quorum) bootstrapRecords() ([]metadata.Record, error) {
	records, err := q.store.FormattedRecords()
	if err != nil {
		return nil, err
	}
	if records == nil {
		records = DefaultRecords(q.opts.peers.FirstRecords...)
	} else if lacksClusterMinISR(records) {
		records = slices.Concat(records, q.opts.WithELR)
	}
	if len(q.opts.FirstUsers) > 0 && versionBelow(records, metadata.Level3_5IV2) {
		return nil, errors.New("SCRAM users require a directory that is formatted with metadata.version 3.5-IV2 or higher")
	}
	name := "Bootstrap records"
	return slices.Concat(
		[]metadata.Record{&metadata.BeginTransactionRecord{Name: &name}},
		records,
		q.opts.FirstUsers,
		q.historyRecords(lineage.Position{}),
		[]metadata.Record{metadata.NewEndTransactionRecord()},
	), nil
}

// lacksClusterMinISR reports whether bootstrap records enable eligible leader replicas without setting the cluster's
// min.insync.replicas. Kafka's storage tool leaves that record to the first controller.
func lacksClusterMinISR(records []metadata.Record) (lacks bool) {
	for _, r := range records {
		switch r := r.(type) {
		case *metadata.FeatureLevelRecord:
			enablesELR := r.Name == metadata.ELRVersion && r.FeatureLevel > 0
			lacks = lacks || enablesELR
		case *metadata.ConfigRecord:
			isClusterDefault := r.ResourceType == metadata.ResourceBroker && r.ResourceName == ""
			if isClusterDefault && r.Name == "min.insync.replicas" {
				return false
			}
		}
	}
	return lacks
}
