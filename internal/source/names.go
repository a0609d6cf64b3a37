package source

import (
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// topicNames translates between the local IDs and the names of the topics in a fetch session. It remembers them, because an
// incremental response has topics that its request lacks, and a request forgets topics that no longer exist locally.
type topicNames struct {
	lookup   func(uuid.UUID) (name string, ownID bool)
	required bool // a topic has had an ID that the source does not know
	names    map[uuid.UUID]string
	ids      map[string]uuid.UUID
}

// update adds the topics of a request. It returns false if the session must restart, because a name now has another ID.
func (t *topicNames) update(q *replica.LeaderFetch) bool {
	full := q.SessionEpoch <= 0
	if t.names == nil {
		t.names, t.ids = map[uuid.UUID]string{}, map[string]uuid.UUID{}
	} else if full {
		clear(t.names)
		clear(t.ids)
	}
	for i := range q.Partitions {
		id := q.Partitions[i].TopicID
		if _, known := t.names[id]; known {
			continue
		}
		name, ownID := t.lookup(id)
		if name == "" {
			name = "?" + id.String() // no topic can have this name, so the source responds with an error for it
		}
		if _, taken := t.ids[name]; taken && !full {
			return false
		}
		t.names[id], t.ids[name], t.required = name, id, t.required || ownID
	}
	return true
}
