package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
)

// deletionsPerRequest is S3's limit.
const deletionsPerRequest = 1000

// lockAttempts is how often a prune takes its lock. That is enough for an outage of ten minutes that affects only deletions.
const lockAttempts = 10

// A Pruning is the result of a prune.
type Pruning struct {
	DryRun  bool     `json:"dryRun"`
	Deleted []string `json:"deleted"` // the IDs of backups
	Kept    []string `json:"kept"`
	Objects int      `json:"objects"` // the deleted data objects
	Bytes   int64    `json:"bytes"`

	Held      []Hold   `json:"held,omitempty"`      // the backups that stay whatever their age
	Uncovered []string `json:"uncovered,omitempty"` // the IDs of those that stay because later backups cover less
	Warnings  []string `json:"warnings,omitempty"`

	sizes     map[string]int64 // of all data objects, by key
	unused    map[string]int64 // the part of sizes to delete
	abandoned []*Entry         // unfinished backups, and finished ones with documents that they no longer need
}

// Prune deletes backups, and the data objects that no other backup uses. It deletes nothing unless it has read every
// manifest that it keeps. It may be interrupted at any point, and may run concurrently with backups.
func (r *Repository) Prune(ctx context.Context, policy Policy, dryRun bool) (*Pruning, error) {
	now := time.Now()
	p, err := r.planPrune(ctx, policy, now, nil) // also keeps a lock out of a URL that has no backups
	if err != nil {
		return nil, fmt.Errorf("%w; nothing was deleted", err)
	}
	if dryRun {
		return p, nil
	}
	r.reserveLocks()
	l := &lock{r: r, key: locksDir + newID(now)}
	defer func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lockLife/8)
		defer cancel()
		r.delete(ctx, l.key) // it expires if this fails
	}()
	var earlier *Pruning
	for attempt := 1; ; attempt++ { // a backup can finish while the lock has expired, so each attempt needs a new plan
		if now, err = l.acquire(ctx); err == nil {
			p, err = r.planPrune(ctx, policy, now, l)
		}
		if err == nil {
			err = r.applyPrune(ctx, p, l)
			p.include(earlier)
			earlier, policy.resumed = p, true
		}
		if !errors.Is(err, errLockLost) || attempt == lockAttempts {
			break
		}
	}
	switch {
	case err != nil && earlier != nil:
		return nil, fmt.Errorf("the prune of %s has stopped, and can be repeated: %w", r.URL(), err)
	case err != nil:
		return nil, fmt.Errorf("%w; nothing was deleted", err)
	}
	return p, r.abortUploads(ctx, p, now)
}

// abortUploads frees the parts that interrupted backups have left. That needs permissions of its own, which many policies
// leave out. The backups are pruned by then, so a denial is only a warning.
func (r *Repository) abortUploads(ctx context.Context, p *Pruning, now time.Time) error {
	_, err := objectstore.AbortUploads(ctx, r.store, r.place.Prefix+dataDir, now.Add(-pendingLife))
	if errors.Is(err, objectstore.ErrDenied) {
		p.Warnings = append(p.Warnings, fmt.Sprintf("unfinished uploads were not removed; permit s3:ListBucketMultipartUploads and "+
			"s3:AbortMultipartUpload, or give the bucket a lifecycle rule that aborts them: %v", err))
		return nil
	}
	return err
}

// include adds what an earlier attempt, which may be nil, has deleted.
func (p *Pruning) include(earlier *Pruning) {
	if earlier == nil {
		return
	}
	gone := slices.DeleteFunc(earlier.Deleted, func(id string) bool { return slices.Contains(p.Deleted, id) || slices.Contains(p.Kept, id) })
	p.Deleted = append(gone, p.Deleted...)
	for key, size := range earlier.unused {
		if _, exists := p.sizes[key]; !exists {
			p.addUnused(key, size)
		}
	}
}

func (p *Pruning) addUnused(key string, size int64) {
	p.unused[key], p.Objects, p.Bytes = size, p.Objects+1, p.Bytes+size
}

// planPrune only reads. l is nil for a dry run.
func (r *Repository) planPrune(ctx context.Context, policy Policy, now time.Time, l *lock) (*Pruning, error) {
	p, used := &Pruning{DryRun: l == nil, Deleted: []string{}, Kept: []string{}}, map[string]bool{}
	sizes, err := r.dataSizes(ctx, false)
	if err != nil {
		return nil, err
	}
	p.sizes, p.unused = sizes, map[string]int64{}
	// The pending objects come before the manifests, because a backup deletes the one after writing the other.
	if err := r.usedByPending(ctx, p, now, used); err != nil {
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
	var renew func(context.Context) error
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
	p.Uncovered = policy.uncovered(list, doomed)
	p.Held = policy.hold(list, doomed)
	p.Warnings = policy.warnings(list, doomed)
	var broken error
	var intact []*Entry // of those that stay
	for _, e := range list {
		if doomed[e.ID] {
			p.Deleted = append(p.Deleted, e.ID)
			continue
		}
		m, err := r.Load(ctx, e.ID)
		if IsLost(err) {
			err = fmt.Errorf("%w; give up this backup with --delete %s", err, e.ID)
		}
		if err == nil && l != nil {
			err = l.renew(ctx)
		}
		if err != nil {
			return nil, err
		}
		whole := true
		for o := range m.objects {
			used[o.Key] = true
			if sizes[o.Key] != o.Size {
				whole, broken = false, r.objectError(o.Key, errors.New("the object is missing or has a wrong size"))
			}
		}
		p.Kept = append(p.Kept, e.ID)
		if whole && !e.emptied {
			intact = append(intact, e)
		}
	}
	isIrreplaceable := func(e *Entry) bool {
		isExpired := doomed[e.ID] && !slices.Contains(policy.Delete, e.ID)
		return isExpired && !slices.ContainsFunc(intact, func(kept *Entry) bool { return kept.covers(e, Selection{}) })
	}
	switch {
	case broken == nil:
	case intact == nil:
		return nil, fmt.Errorf("no backup that would be kept has all of its objects: %w", broken)
	case slices.ContainsFunc(list, isIrreplaceable):
		return nil, fmt.Errorf("the intact backups that would be kept cover less than one that would be deleted: %w", broken)
	}
	for key, size := range sizes {
		if !used[key] && !used[writerOf(key)] {
			p.addUnused(key, size)
		}
	}
	return p, r.checkListing(ctx, all, p)
}

// usedByPending adds the objects of the backups that may be running or can be resumed to used, and also their IDs.
func (r *Repository) usedByPending(ctx context.Context, p *Pruning, now time.Time, used map[string]bool) error {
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
		switch {
		case e.has(deletingSuffix), pending && e.has(manifestSuffix), pending && now.Sub(written) > pendingLife && written.Before(lastFinished):
			p.abandoned = append(p.abandoned, e)
		case pending:
			m, err := r.load(ctx, e.ID, pendingSuffix)
			if errors.Is(err, ErrMissing) {
				continue
			}
			if err != nil {
				return err
			}
			used[e.ID] = true
			for o := range m.objects {
				used[o.Key] = true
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
	slices.SortFunc(holds, func(a, b Hold) int { return cmp.Or(cmp.Compare(a.ID, b.ID), cmp.Compare(a.ReportedBy, b.ReportedBy)) })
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

// applyPrune deletes the manifests before any data, and each backup's documents in an order that never shows it as corrupt.
func (r *Repository) applyPrune(ctx context.Context, p *Pruning, l *lock) error {
	var documents []string
	for _, e := range p.abandoned {
		if !e.has(manifestSuffix) {
			documents = append(documents, keyOf(e.ID, summarySuffix))
		}
		documents = append(documents, keyOf(e.ID, pendingSuffix), keyOf(e.ID, deletingSuffix))
	}
	for _, key := range documents {
		if err := l.delete(ctx, key); err != nil {
			return err
		}
	}
	for _, id := range p.Deleted {
		if err := r.put(ctx, keyOf(id, deletingSuffix), nil); err != nil {
			return err
		}
		for _, suffix := range []string{manifestSuffix, summarySuffix, deletingSuffix} {
			if err := l.delete(ctx, keyOf(id, suffix)); err != nil {
				return err
			}
		}
	}
	for keys := range slices.Chunk(slices.Sorted(maps.Keys(p.unused)), deletionsPerRequest) {
		if err := l.delete(ctx, keys...); err != nil {
			return err
		}
	}
	return nil
}
