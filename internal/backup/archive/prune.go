package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
)

// lockAttempts is how often a prune takes its lock. That is enough for an outage of ten minutes that affects only
// deletions.
const lockAttempts = 10

// A Pruning is the result of a prune.
type Pruning struct {
	DryRun  bool     `json:"dryRun"`
	Deleted []string `json:"deleted"` // the IDs of backups
	Kept    []string `json:"kept"`
	Objects int      `json:"objects"` // the deleted data objects
	Bytes   int64    `json:"bytes"`

	// The store does not permit deleting these yet. The backups are also in Kept, and no backup uses the objects.
	Immutable        []string `json:"immutable,omitempty"`
	ImmutableObjects int      `json:"immutableObjects,omitempty"`

	Held      []Hold   `json:"held,omitempty"`      // the backups that stay whatever their age
	Uncovered []string `json:"uncovered,omitempty"` // the IDs of those that stay because later backups cover less
	Warnings  []string `json:"warnings,omitempty"`

	sizes     map[string]int64 // of all data objects, by key
	used      map[string]bool  // the keys that kept and pending backups need, and the IDs of the pending ones
	unused    map[string]int64 // the part of sizes to delete
	abandoned []*Entry         // unfinished backups, and finished ones with documents that they no longer need
}

// Prune deletes backups, and the data objects that no other backup uses. It deletes nothing unless it has read every
// manifest that it keeps. It may be interrupted at any point, and may run concurrently with backups.
func (r *Repository) Prune(ctx context.Context, policy Policy, dryRun bool) (*Pruning, error) {
	now := time.Now()
	// A plan without the lock also keeps a lock out of a URL that has no backups.
	p, err := r.planPrune(ctx, policy, now, nil)
	if err != nil {
		return nil, fmt.Errorf("%w; nothing was deleted", err)
	}
	if dryRun {
		return p, nil
	}
	r.reserveLocks()
	l := r.newLock(now)
	defer l.release(ctx)
	var earlier *Pruning
	// A backup can finish while the lock has expired, so each attempt needs a new plan.
	for attempt := 1; ; attempt++ {
		if now, err = l.acquire(ctx); err == nil {
			p, err = r.planPrune(ctx, policy, now, l)
		}
		if err == nil {
			err = r.applyPrune(ctx, p, l)
			p.include(earlier)
			earlier = p
			policy.resumed = true
		}
		if !errors.Is(err, errLockLost) || attempt == lockAttempts {
			break
		}
	}
	switch {
	case err != nil && earlier != nil: // an attempt has begun to delete
		return nil, fmt.Errorf("the prune of %s has stopped, and can be repeated: %w", r.URL(), err)
	case err != nil:
		return nil, fmt.Errorf("%w; nothing was deleted", err)
	}
	return p, r.abortUploads(ctx, p, now)
}

// abortUploads frees the parts that interrupted backups have left. That needs permissions of its own, which many
// policies leave out. The backups are pruned by then, so a denial is only a warning.
func (r *Repository) abortUploads(ctx context.Context, p *Pruning, now time.Time) error {
	_, err := objectstore.AbortUploads(ctx, r.store, r.place.Prefix+dataDir, now.Add(-pendingLife))
	if errors.Is(err, objectstore.ErrDenied) {
		p.Warnings = append(p.Warnings, fmt.Sprintf("unfinished uploads were not removed; "+
			"permit s3:ListBucketMultipartUploads and s3:AbortMultipartUpload, "+
			"or give the bucket a lifecycle rule that aborts them: %v", err))
		return nil
	}
	return err
}

// include adds what an earlier attempt, which may be nil, has deleted.
func (p *Pruning) include(earlier *Pruning) {
	if earlier == nil {
		return
	}
	// The earlier attempt has not completed its plan, so only what this one no longer found counts.
	stillExisted := func(id string) bool { return slices.Contains(p.Deleted, id) || slices.Contains(p.Kept, id) }
	gone := slices.DeleteFunc(earlier.Deleted, stillExisted)
	p.Deleted = append(gone, p.Deleted...)
	for key, size := range earlier.unused {
		if _, exists := p.sizes[key]; !exists {
			p.addUnused(key, size)
		}
	}
}

func (p *Pruning) addUnused(key string, size int64) {
	p.unused[key] = size
	p.Objects++
	p.Bytes += size
}

// keepObject takes a data object out of the deletions, if it is among them.
func (p *Pruning) keepObject(key string) {
	if size, unused := p.unused[key]; unused {
		delete(p.unused, key)
		p.Objects--
		p.Bytes -= size
	}
}

// planPrune decides what a prune deletes. It writes nothing but the lock, which is nil for a dry run.
func (r *Repository) planPrune(ctx context.Context, policy Policy, now time.Time, l *lock) (*Pruning, error) {
	// The data objects are listed first, so that those of a backup that begins later are not taken for unused ones.
	const exclusive = false // a prune leaves the objects alone that no backup has written
	sizes, err := r.dataSizes(ctx, exclusive)
	if err != nil {
		return nil, err
	}
	p := &Pruning{
		DryRun:  l == nil,
		Deleted: []string{},
		Kept:    []string{},
		sizes:   sizes,
		used:    map[string]bool{},
		unused:  map[string]int64{},
	}
	// The pending objects come before the manifests, because a backup deletes the one after writing the other.
	if err := r.readPending(ctx, p, now); err != nil {
		return nil, err
	}
	all, err := r.List(ctx)
	if err != nil {
		return nil, err
	}
	list := finished(all)
	if len(list) == 0 {
		return nil, fmt.Errorf("%s has no finished backup", r.URL())
	}
	// Reading all manifests can take longer than the lock lasts.
	renew := func(context.Context) error { return nil }
	if l != nil {
		renew = l.renew
	}
	if err := r.readCoverage(ctx, list, renew); err != nil {
		return nil, err
	}
	doomed, err := policy.choose(list)
	if err != nil {
		return nil, err
	}
	p.Uncovered = policy.uncovered(list, doomed) // before hold, which takes backups out of doomed for another reason
	p.Held = policy.hold(list, doomed)
	p.Warnings = policy.warnings(list, doomed)
	if invariant.Enabled() {
		invariant.Assert(policy.checkKeepsNewest(list, doomed))
	}
	var kept []*Entry
	for _, e := range list {
		if doomed[e.ID] {
			p.Deleted = append(p.Deleted, e.ID)
		} else {
			p.Kept = append(p.Kept, e.ID)
			kept = append(kept, e)
		}
	}
	remaining, err := r.readKept(ctx, p, kept, renew)
	if err != nil {
		return nil, err
	}
	isExpired := func(e *Entry) bool { return doomed[e.ID] && !slices.Contains(policy.Delete, e.ID) }
	if err := remaining.checkReplaces(only(list, isExpired)); err != nil {
		return nil, err
	}
	for key, size := range sizes {
		if !p.isUsed(key) {
			p.addUnused(key, size)
		}
	}
	return p, r.checkListing(ctx, all, p)
}

// isUsed reports whether a kept or pending backup needs a data object. A pending backup needs all that it has written,
// because its pending object may not list them yet.
func (p *Pruning) isUsed(key string) bool { return p.used[key] || p.used[writerOf(key)] }

// A remainder is the condition of the backups that a prune keeps.
type remainder struct {
	intact []*Entry // those that have all of their objects, and are not emptied
	broken error    // names an object that one of the others lacks, or is nil
}

// readKept adds the objects of the kept backups to p.used. It calls renew after each manifest.
func (r *Repository) readKept(
	ctx context.Context, p *Pruning, kept []*Entry, renew func(context.Context) error,
) (found remainder, _ error) {
	for _, e := range kept {
		// Without this manifest, any object might be one that the backup needs.
		m, err := r.Load(ctx, e.ID)
		if IsLost(err) {
			return found, fmt.Errorf("%w; give up this backup with --delete %s", err, e.ID)
		}
		if err != nil {
			return found, err
		}
		if err := renew(ctx); err != nil {
			return found, err
		}
		whole := true
		for o := range m.objects {
			p.used[o.Key] = true
			if p.sizes[o.Key] != o.Size {
				whole = false
				found.broken = r.objectError(o.Key, errors.New("the object is missing or has a wrong size"))
			}
		}
		if whole && !e.emptied {
			found.intact = append(found.intact, e)
		}
	}
	return found, nil
}

// checkReplaces fails if the rules would delete a backup in favor of broken ones. They have only seen the manifests.
func (r remainder) checkReplaces(expired []*Entry) error {
	isIrreplaceable := func(e *Entry) bool {
		return !slices.ContainsFunc(r.intact, func(kept *Entry) bool { return kept.covers(e, Selection{}) })
	}
	switch {
	case r.broken == nil:
		return nil
	case len(r.intact) == 0:
		return fmt.Errorf("no backup that would be kept has all of its objects: %w", r.broken)
	case slices.ContainsFunc(expired, isIrreplaceable):
		return fmt.Errorf("the intact backups that would be kept cover less than one that would be deleted: %w",
			r.broken)
	}
	return nil
}

// readPending adds the objects and the IDs of the backups that may be running or can be resumed to p.used. It adds the
// backups with documents that are no longer needed to p.abandoned.
func (r *Repository) readPending(ctx context.Context, p *Pruning, now time.Time) error {
	entries, err := r.scan(ctx)
	if err != nil {
		return err
	}
	var lastFinished time.Time
	for _, e := range entries {
		if e.documents[manifestSuffix].After(lastFinished) {
			lastFinished = e.documents[manifestSuffix]
		}
	}
	for _, e := range entries {
		written, pending := e.documents[pendingSuffix]
		// Until a later backup has finished, an interrupted one can be resumed, however old it is.
		isOvertaken := now.Sub(written) > pendingLife && written.Before(lastFinished)
		switch {
		case e.has(deletingSuffix): // a prune was interrupted
			p.abandoned = append(p.abandoned, e)
		case !pending:
		case e.has(manifestSuffix), isOvertaken:
			p.abandoned = append(p.abandoned, e)
		default:
			m, err := r.load(ctx, e.ID, e.pending.key())
			if errors.Is(err, ErrMissing) {
				continue // the backup has finished since the scan, so its manifest is read next
			}
			if err != nil {
				return err
			}
			p.used[e.ID] = true
			for o := range m.objects {
				p.used[o.Key] = true
			}
		}
	}
	return nil
}

// checkListing fails if the store has a backup that list omits, and whose objects p might delete.
func (r *Repository) checkListing(ctx context.Context, list []*Entry, p *Pruning) error {
	suspects := map[string]bool{}
	for key := range p.unused {
		suspects[writerOf(key)] = true
	}
	for _, e := range p.abandoned {
		suspects[e.ID] = true
	}
	found, err := r.unlisted(ctx, list, suspects)
	if found != nil {
		return fmt.Errorf("the listing of %s omits backup %s, which exists; try again later", r.URL(), found[0].ID)
	}
	return err
}

// holdsIn returns the holds on the backups in list, sorted.
func holdsIn(list []*Entry) (holds []Hold) {
	present := map[string]bool{}
	for _, e := range list {
		present[e.ID] = true
	}
	for _, e := range list {
		for _, h := range e.Holds {
			if present[h.ID] {
				holds = append(holds, h)
			}
		}
	}
	return sortHolds(holds)
}

func sortHolds(holds []Hold) []Hold {
	slices.SortFunc(holds, func(a, b Hold) int {
		return cmp.Or(cmp.Compare(a.ID, b.ID), cmp.Compare(a.ReportedBy, b.ReportedBy))
	})
	return slices.Compact(holds)
}

// hold removes the held backups from doomed, and their reports, which say what was lost. Only p.Delete overrides that.
func (p Policy) hold(list []*Entry, doomed map[string]bool) (held []Hold) {
	for _, h := range holdsIn(list) {
		if slices.Contains(p.Delete, h.ID) {
			continue
		}
		held = append(held, h)
		delete(doomed, h.ID)
		if !slices.Contains(p.Delete, h.ReportedBy) {
			delete(doomed, h.ReportedBy)
		}
	}
	return held
}
