package controller

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension/audit"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum"
)

// describeDecision returns what records do for a client. The entry has no changes if the cluster acts for itself.
func describeDecision(img *metadata.Image, records []metadata.Record, by audit.Author, now time.Time) audit.Entry {
	if by.Principal == "" || len(records) == 0 {
		return audit.Entry{}
	}
	_, d, err := img.Apply(records, img.Offset, img.Epoch)
	if err != nil {
		return audit.Entry{} // Propose rejects the records
	}
	return audit.Entry{Time: now, Author: by, Changes: describeChanges(d, records)}
}

// appendEntry returns records with the entry for the history, so that one is never committed without the other. It is
// the last record, because a decision may have computed the offsets of its own.
func appendEntry(records []metadata.Record, e *audit.Entry) []metadata.Record {
	kept, ok := e.ForHistory()
	if !ok {
		return records
	}
	return append(slices.Clip(records), entryRecord(&kept))
}

func entryRecord(e *audit.Entry) metadata.Record {
	encoded, _ := json.Marshal(e) // its types cannot fail
	return &metadata.NoOpRecord{Changes: encoded}
}

// logChanges logs the changes of a proposal, given the result of waiting for its commit.
func (c *Controller) logChanges(ctx context.Context, e *audit.Entry, result error) {
	mayCommit := result != nil && (ctx.Err() != nil || errors.Is(result, quorum.ErrOutcomeUnknown))
	if result != nil && !mayCommit {
		return
	}
	for i := range e.Changes {
		e.Changes[i].Unconfirmed = mayCommit
	}
	e.Log(c.opts.Logger)
}

// RecordChanges adds results of audit.Entry.ForHistory to the history, and returns their number.
func (c *Controller) RecordChanges(ctx context.Context, entries []audit.Entry) (int, error) {
	return len(entries), c.change(ctx, func(*metadata.Image) (records []metadata.Record, _ error) {
		for i := range entries {
			records = append(records, entryRecord(&entries[i]))
		}
		return records, nil
	})
}
