package discarded

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/textfile"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

const (
	directory = "discarded/"
	sizeMax   = 1 << 30
)

// A Record lists the discarded uploads of a topic.
type Record struct {
	Segments  []string `json:"segments"`            // sorted IDs
	ClaimedMs int64    `json:"claimedMs,omitempty"` // the time of the last claim that has added some
}

// Has reports whether a segment is discarded.
func (r Record) Has(id uuid.UUID) bool {
	_, found := slices.BinarySearch(r.Segments, id.String())
	return found
}

// Key returns the key of a topic's record.
func Key(storage *remote.Storage, topicID uuid.UUID) string {
	_, prefix := storage.Place()
	return prefix + remote.StatePrefix + directory + topicID.String()
}

var errChecksum = errors.New("the list of discarded uploads has a wrong checksum; restore the object, " +
	"or delete it after you have moved those uploads out of the tier")

// Read returns the record of a topic, which is empty if there is none. A corrupt one gives a *remote.CorruptError.
func Read(ctx context.Context, storage *remote.Storage, topicID uuid.UUID) (r Record, _ error) {
	names, err := storage.ListState(ctx, directory+topicID.String()) // a frozen tier reports a missing object as an outage
	if err != nil || !slices.Contains(names, directory+topicID.String()) {
		return r, err
	}
	store, _ := storage.Place()
	key := Key(storage, topicID)
	body, err := store.Get(ctx, key, 0, -1)
	if err != nil {
		return r, err
	}
	defer body.Close()
	data, err := io.ReadAll(io.LimitReader(body, sizeMax))
	if err != nil {
		return r, fmt.Errorf("get %s: %w", key, err)
	}
	text, intact := textfile.CutChecksum(data)
	if !intact || json.Unmarshal(text, &r) != nil {
		return Record{}, &remote.CorruptError{Object: key, Position: -1, End: -1, Err: errChecksum}
	}
	return r, nil
}

// A Change says of some uploads of a topic whether they are discarded. An upload stops being so when its history takes
// the tier back.
type Change map[uuid.UUID]bool

// Update applies a change to the record of a topic, and writes it through store. claimedMs is 0 unless a claim is the cause.
func Update(ctx context.Context, storage *remote.Storage, store objectstore.Store, topicID uuid.UUID, c Change, claimedMs int64) error {
	old, err := Read(ctx, storage, topicID)
	if err != nil {
		return err
	}
	ids := map[string]bool{}
	for _, id := range old.Segments {
		ids[id] = true
	}
	for id, discard := range c {
		if discard {
			ids[id.String()] = true
		} else {
			delete(ids, id.String())
		}
	}
	next := Record{slices.Sorted(maps.Keys(ids)), max(old.ClaimedMs, claimedMs)}
	if slices.Equal(next.Segments, old.Segments) {
		return nil
	}
	text, _ := json.Marshal(next) // no field can fail
	data := textfile.WithChecksum(text)
	return store.Put(ctx, Key(storage, topicID), bytes.NewReader(data), int64(len(data)))
}
