package restore

import (
	"github.com/gregor-kafka/gregor/internal/metadata/registrystate"
	"github.com/gregor-kafka/gregor/internal/registry/store"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/tier/backup"
)

// planSchemas chooses the records of _schemas. Their checkpoint makes the registry continue with much higher
// IDs, because the last schemas may not have reached the backup. The topic therefore exists even if it is
// excluded or its backup is unusable.
func (p *plan) planSchemas() {
	if !registrystate.Exists(p.old.Image) && len(p.old.Schemas) == 0 && !p.survey.hasUnusedSchemas {
		return
	}
	if p.topics[topic.Schemas] == nil {
		if p.old.Image.Topic(topic.Schemas) != nil {
			p.old.Schemas = nil // it is excluded
		}
		t := &plannedTopic{name: topic.Schemas, id: uuid.From(p.o.Random), configs: map[string]string{"cleanup.policy": "compact"}}
		t.grow(1, defaultFactor)
		p.topics[t.name] = t
	}
	if len(p.old.Schemas) == 0 {
		p.warnf("the schema registry is empty, because %s is excluded or has no usable backup", topic.Schemas)
		for _, r := range store.New().Snapshot() {
			p.old.Schemas = append(p.old.Schemas, backup.SchemaRecord{Key: string(r.Key), Value: string(r.Value)})
		}
	}
	p.warnf(registryWarning)
}

const registryWarning = "the backup may lack the last schemas, so the schema registry continues with much higher IDs"

// restoresSchemasTo reports whether a topic gets the records of the built-in registry.
func (p *plan) restoresSchemasTo(name string) bool {
	return name == topic.Schemas && len(p.old.Schemas) > 0
}

func (p *plan) addSchemas(records contents) {
	for _, r := range p.old.Schemas {
		records.addRecord(topic.Partition{Topic: topic.Schemas}, record.Record{Timestamp: r.Timestamp, Key: []byte(r.Key), Value: []byte(r.Value)})
	}
}
