package lineage

import (
	"cmp"
	"encoding/json"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/metadata"
)

// A Position is the end of a part of the metadata log: the offset after its last batch, and the epoch of that batch.
type Position struct {
	Offset int64 `json:"offset"`
	Epoch  int32 `json:"epoch"`
}

// Before reports whether p is earlier than o, by epoch and then by offset.
func (p Position) Before(o Position) bool {
	return p.Epoch < o.Epoch || p.Epoch == o.Epoch && p.Offset < o.Offset
}

// A History identifies one formation of a cluster. It never changes once it is committed.
type History struct {
	ID string `json:"id,omitempty"` // empty until the cluster has one

	// Origin is a fingerprint of the batch at offset 0. It is empty if a snapshot had already replaced that batch.
	Origin string `json:"origin,omitempty"`

	// Added is where the log ended when the ID was added to an existing cluster. It is zero if the cluster formed with
	// the ID.
	Added Position `json:"added,omitzero"`

	// Serves is set only on a read-only broker. It is the ID of the cluster that has written the broker's directories.
	Serves string `json:"serves,omitempty"`
}

// formedWithID reports whether every log of this history that has committed metadata also has the ID.
func (h History) formedWithID() bool { return h.ID != "" && h.Added == Position{} }

// OfCopy returns the history with which a copy of the cluster presents itself to other nodes. It is h if name is empty.
func (h History) OfCopy(name string) History {
	for _, field := range []*string{&h.ID, &h.Origin} {
		if name != "" && *field != "" {
			*field += "/" + name
		}
	}
	return h
}

// String names the history in messages.
func (h History) String() string {
	if h.ID == "" {
		return "no history ID"
	}
	return "history ID " + h.ID
}

// resource owns the stored History. It is a config because Kafka and earlier releases keep configs in their snapshots,
// whereas they drop unknown tagged fields.
var resource = metadata.ConfigResource{Type: metadata.ResourceBroker, Name: extension.HistoryIDBroker}

// Record returns the record that stores h.
func (h History) Record() metadata.Record {
	value, _ := json.Marshal(h) // cannot fail for these types
	return &metadata.ConfigRecord{
		ResourceType: resource.Type,
		ResourceName: resource.Name,
		Name:         extension.HistoryIDKey,
		Value:        new(string(value)),
	}
}

// Table stores the History.
var Table = metadata.Table[History]{Resource: resource, Prefix: extension.HistoryIDKey}

// Of returns the History in an image. Its ID is empty if there is none.
func Of(img *metadata.Image) History { return *cmp.Or(Table.Get(img, Table.Prefix), new(History)) }

// In returns the History that a record stores. Its ID is empty for any other record.
func In(r metadata.Record) History {
	c, ok := r.(*metadata.ConfigRecord)
	if !ok || c.Value == nil {
		return History{}
	}
	ownResource := c.ResourceType == resource.Type && c.ResourceName == resource.Name
	if !ownResource || c.Name != extension.HistoryIDKey {
		return History{}
	}
	return parse(*c.Value)
}

func parse(value string) (h History) {
	if json.Unmarshal([]byte(value), &h) != nil {
		return History{}
	}
	return h
}
