package restore

import (
	"github.com/gregor-kafka/gregor/internal/registry/store"
	"github.com/gregor-kafka/gregor/internal/registry/witness"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/tier/backup"
	"github.com/gregor-kafka/gregor/internal/topic"
)

// planSchemas chooses the records of _schemas. Their checkpoint keeps the registry from giving out IDs until an operator has said
// where they continue, because the last schemas may not have reached the backup.
func (p *plan) planSchemas() {
	if !witness.Exists(p.old.Image) || p.topics[topic.Schemas] == nil {
		return
	}
	if len(p.old.Schemas) == 0 {
		p.warnf("the backup has no readable copy of the schema registry, so %s is empty", topic.Schemas)
		for _, r := range store.New().Snapshot() {
			p.old.Schemas = append(p.old.Schemas, backup.SchemaRecord{Key: string(r.Key), Value: string(r.Value)})
		}
	}
	p.warnf("the schema registry accepts no changes until you run gregor schemas accept-loss, because the backup may lack its last schemas")
}

// restoresSchemasTo reports whether a topic gets the records of the built-in registry.
func (p *plan) restoresSchemasTo(name string) bool {
	return name == topic.Schemas && witness.Exists(p.old.Image)
}

func (p *plan) addSchemas(records contents) {
	for _, r := range p.old.Schemas {
		records.addRecord(topic.Partition{Topic: topic.Schemas}, record.Record{Timestamp: r.Timestamp, Key: []byte(r.Key), Value: []byte(r.Value)})
	}
}
