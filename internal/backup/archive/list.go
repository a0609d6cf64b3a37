package archive

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/objectstore"
)

// A State says whether a backup can be restored. It does not depend on the data objects, which only Verify reads.
type State string

// The states of a backup.
const (
	Complete   State = "complete"
	Partial    State = "partial"    // finished, but with gaps
	Unfinished State = "unfinished" // running, interrupted, or being deleted
	Unreadable State = "unreadable" // finished, but its manifest is missing or cannot be read
)

// An Entry is a backup in a listing. If it is unfinished or unreadable, its Summary may have only an ID and a time.
type Entry struct {
	Summary
	State   State  `json:"state"`
	Problem string `json:"problem,omitempty"` // names the manifest or summary that cannot be read

	err       error                // of Problem
	documents map[string]time.Time // when each one was written, by suffix
}

func (e *Entry) has(suffix string) bool {
	_, ok := e.documents[suffix]
	return ok
}

// scan lists the documents of all backups, without reading them.
func (r *Repository) scan(ctx context.Context) (map[string]*Entry, error) {
	entries := map[string]*Entry{}
	err := r.list(ctx, backupsDir, func(o objectstore.Object) error {
		match := documentKey.FindStringSubmatch(o.Key)
		if match == nil {
			return nil
		}
		id := match[1]
		if entries[id] == nil {
			began, _ := time.Parse("20060102T150405", id[:15])
			entries[id] = &Entry{Summary: Summary{ID: id, Time: began}, documents: map[string]time.Time{}}
		}
		entries[id].documents[match[2]] = o.Modified
		return nil
	})
	return entries, err
}

// List returns all backups, the oldest first. It needs no key.
func (r *Repository) List(ctx context.Context) ([]*Entry, error) {
	entries, err := r.scan(ctx)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		r.describe(ctx, e)
	}
	list := slices.SortedFunc(maps.Values(entries), func(a, b *Entry) int { return cmp.Or(a.Time.Compare(b.Time), cmp.Compare(a.ID, b.ID)) })
	return list, ctx.Err()
}

// describe reads the summary of an entry, or else its manifest, and sets its state.
func (r *Repository) describe(ctx context.Context, e *Entry) {
	if !e.has(manifestSuffix) && (e.has(pendingSuffix) || e.has(deletingSuffix)) {
		e.State = Unfinished
		return
	}
	var s Summary
	key := keyOf(e.ID, summarySuffix)
	e.State, e.err = Complete, r.getDocument(ctx, key, &s)
	if e.err == nil && s.ID != e.ID {
		e.err = r.corrupt(key, "it belongs to backup %.100q", s.ID)
	}
	if e.err == nil {
		e.Summary = s
	}
	if e.err != nil || !e.has(manifestSuffix) { // a listing can miss a manifest that is being written
		m, err := r.Load(ctx, e.ID)
		if err != nil {
			e.State, e.err = Unreadable, err
		} else {
			e.Summary, e.documents[manifestSuffix] = m.summary(e.KeyID), m.Time
		}
	}
	if e.State == Complete && e.Gaps > 0 {
		e.State = Partial
	}
	if e.err != nil {
		e.Problem = e.err.Error()
	}
}

// finished returns the entries that have or had a manifest.
func finished(list []*Entry) []*Entry {
	return slices.DeleteFunc(slices.Clone(list), func(e *Entry) bool { return e.State == Unfinished })
}
