package archive

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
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

	Warnings []string `json:"warnings,omitempty"` // what is implausible about the backup
	// Taken is Time, or an estimate if that is implausible. It never decreases along the finished backups of a listing.
	Taken time.Time `json:"-"`

	emptied     bool                 // it has no records, and fewer topics than the last backup that has some
	maybeNewest bool                 // only its own clock says that it is not the newest backup
	err         error                // of Problem
	documents   map[string]time.Time // when each one was written, by suffix
	pending     renewable            // with the highest number in the listing

	// readCoverage sets these.
	coverage *coverage // nil if the manifest was not read
	lost     bool      // the manifest is missing or corrupt
}

func newEntry(id string) *Entry {
	began, _ := time.Parse("20060102T150405", id[:15])
	return &Entry{ID: id, Time: began, documents: map[string]time.Time{}, pending: renewable{base: keyOf(id, pendingSuffix)}}
}

func (e *Entry) has(suffix string) bool {
	_, ok := e.documents[suffix]
	return ok
}

// scan lists the documents of all backups, without reading them.
func (r *Repository) scan(ctx context.Context) (map[string]*Entry, error) {
	entries := map[string]*Entry{}
	err := r.list(ctx, backupsDir, func(o objectstore.Object) error {
		match := documentKey().FindStringSubmatch(o.Key)
		if match == nil {
			return nil
		}
		id := match[1]
		if entries[id] == nil {
			entries[id] = newEntry(id)
		}
		e, suffix := entries[id], match[2]
		if suffix != "" {
			e.documents[suffix] = o.Modified
			return nil
		}
		if number, _ := strconv.Atoi(match[3]); number >= e.pending.number { // 0 if it is missing
			e.pending.number = number
			e.documents[pendingSuffix] = o.Modified
		}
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
	// A store that keeps objects for some time keeps the marker of a deletion longer than the backup.
	maps.DeleteFunc(entries, func(_ string, e *Entry) bool { return len(e.documents) == 1 && e.has(deletingSuffix) })
	return r.extend(ctx, nil, slices.Collect(maps.Values(entries)))
}

// extend describes further entries, and sorts them into list. An outage is an error, because it says nothing about a backup.
func (r *Repository) extend(ctx context.Context, list, further []*Entry) ([]*Entry, error) {
	for _, e := range further {
		r.describe(ctx, e)
		if errors.Is(e.err, objectstore.ErrUnavailable) {
			return nil, e.err
		}
	}
	list = append(list, further...)
	arrange(list, time.Now())
	return list, ctx.Err()
}

// listChecked is like List, but also finds backups that the store's listing omits: the one with the given ID, those that
// others follow, and later ones that have written data.
func (r *Repository) listChecked(ctx context.Context, id string) ([]*Entry, error) {
	list, err := r.List(ctx)
	if err != nil {
		return nil, err
	}
	suspects, newest := map[string]bool{id: true}, predecessorIn(finished(list)).ID
	second, _, _ := strings.Cut(newest, "-")
	if id == "" {
		err = r.list(ctx, dataDir, func(o objectstore.Object) error {
			if writer := writerOf(o.Key); writer > second {
				suspects[writer] = true
			}
			return nil
		})
	}
	if err != nil {
		return nil, err
	}
	found, err := r.unlisted(ctx, list, suspects)
	if err != nil || found == nil {
		return list, err
	}
	for _, e := range found {
		list = slices.DeleteFunc(list, func(listed *Entry) bool { return listed.ID == e.ID })
	}
	return r.extend(ctx, list, found)
}

// unlisted returns the backups that have a manifest although list does not show them as finished. It requests the
// manifests of the suspects, which it modifies, and of the predecessors of the listed backups.
func (r *Repository) unlisted(ctx context.Context, list []*Entry, suspects map[string]bool) (found []*Entry, _ error) {
	for _, e := range list {
		suspects[e.Follows.ID] = true
	}
	for _, e := range finished(list) {
		delete(suspects, e.ID)
	}
	for _, id := range slices.Sorted(maps.Keys(suspects)) {
		if !idSyntax().MatchString(id) {
			continue
		}
		key := keyOf(id, manifestSuffix)
		body, err := r.store.Get(ctx, r.place.Prefix+key, 0, 0)
		if err == nil {
			body.Close()
			found = append(found, newEntry(id))
		} else if !errors.Is(err, objectstore.ErrNotFound) {
			return nil, r.objectError(key, err)
		}
	}
	return found, nil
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
	if errors.Is(e.err, objectstore.ErrUnavailable) {
		return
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
