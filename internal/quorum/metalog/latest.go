package metalog

import (
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// featureRecords returns the records after the snapshot that change a feature level or the state of a migration from
// ZooKeeper. It skips batches that cannot be decoded, which are reported when they are applied. Call it while the log is
// opened.
func (l *Log) featureRecords() (list []metadata.Record) {
	for _, e := range l.mu.entries {
		if e.control {
			continue
		}
		records, _ := DecodeBatch(record.Batch(e.data))
		for _, r := range records {
			switch r.(type) {
			case *metadata.FeatureLevelRecord, *metadata.ZkMigrationStateRecord:
				list = append(list, r)
			}
		}
	}
	return list
}
