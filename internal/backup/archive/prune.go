package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/objectstore"
)

// deletionsPerRequest is S3's limit.
const deletionsPerRequest = 1000

// A Policy says which backups a prune deletes. With Keep or KeepWithin, it deletes those that neither of them keeps.
// The newest complete backup is always kept. A backup that has what the cluster has lost is deleted only by Delete.
type Policy struct {
	Keep       int           // the number of newest backups to keep
	KeepWithin time.Duration // keep the backups that are at most this much older than the newest one
	Delete     []string      // the IDs of backups to delete in any case
}

// A Pruning is the result of a prune.
type Pruning struct {
	DryRun  bool     `json:"dryRun"`
	Deleted []string `json:"deleted"` // the IDs of backups
	Kept    []string `json:"kept"`
	Objects int      `json:"objects"` // the deleted data objects
	Bytes   int64    `json:"bytes"`

	Held []Hold `json:"held,omitempty"` // the backups that stay whatever their age

	unused    []string // keys of data objects
	abandoned []*Entry // unfinished backups, and finished ones with documents that they no longer need
}

// Prune deletes backups, and the data objects that no other backup uses. It deletes nothing unless it has read every
// manifest that it keeps. It may be interrupted at any point, and may run concurrently with backups.
func (r *Repository) Prune(ctx context.Context, policy Policy, dryRun bool) (*Pruning, error) {
	now := time.Now()
	p, err := r.planPrune(ctx, policy, now, nil) // also keeps a lock out of a URL that has no backups
	if err != nil || dryRun {
		return p, err
	}
	r.reserveLocks()
	l := &lock{r: r, key: locksDir + newID(now)}
	defer func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lockLife/8)
		defer cancel()
		r.delete(ctx, l.key) // it expires if this fails
	}()
	if now, err = l.acquire(ctx); err != nil {
		return nil, err
	}
	if p, err = r.planPrune(ctx, policy, now, l); err != nil {
		return nil, err
	}
	if err := r.applyPrune(ctx, p, l); err != nil {
		return nil, fmt.Errorf("the prune of %s has stopped, and can be repeated: %w", r.URL(), err)
	}
	_, err = objectstore.AbortUploads(ctx, r.store, r.place.Prefix+dataDir, now.Add(-pendingLife))
	return p, err
}

// planPrune only reads. l is nil for a dry run.
func (r *Repository) planPrune(ctx context.Context, policy Policy, now time.Time, l *lock) (*Pruning, error) {
	p, used := &Pruning{DryRun: l == nil, Deleted: []string{}, Kept: []string{}}, map[string]bool{}
	sizes, err := r.dataSizes(ctx, false)
	if err != nil {
		return nil, err
	}
	// The pending objects come before the manifests, because a backup deletes the one after writing the other.
	if err := r.usedByPending(ctx, p, now, used); err != nil {
		return nil, fmt.Errorf("%w; nothing was deleted", err)
	}
	all, err := r.List(ctx)
	if err != nil {
		return nil, err
	}
	list := finished(all)
	if len(list) == 0 {
		return nil, fmt.Errorf("%s has no finished backup; nothing was deleted", r.URL())
	}
	doomed, err := policy.choose(list)
	if err != nil {
		return nil, err
	}
	p.Held = policy.hold(list, doomed)
	var broken error
	anyWhole := false
	for _, e := range list {
		if doomed[e.ID] {
			p.Deleted = append(p.Deleted, e.ID)
			continue
		}
		m, err := r.Load(ctx, e.ID)
		if isFinding(err) {
			err = fmt.Errorf("%w; give up this backup with --delete %s", err, e.ID)
		}
		if err == nil && l != nil {
			err = l.renew(ctx)
		}
		if err != nil {
			return nil, fmt.Errorf("nothing was deleted: %w", err)
		}
		whole := true
		for o := range m.objects {
			used[o.Key] = true
			if sizes[o.Key] != o.Size {
				whole, broken = false, r.objectError(o.Key, errors.New("the object is missing or has a wrong size"))
			}
		}
		p.Kept, anyWhole = append(p.Kept, e.ID), anyWhole || whole
	}
	if !anyWhole {
		return nil, fmt.Errorf("nothing was deleted, because no backup that would be kept has all of its objects: %w", broken)
	}
	for key, size := range sizes {
		if !used[key] && !used[writerOf(key)] {
			p.unused, p.Objects, p.Bytes = append(p.unused, key), p.Objects+1, p.Bytes+size
		}
	}
	slices.Sort(p.unused)
	return p, nil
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

// choose returns the IDs to delete. list has the finished backups, the oldest first.
func (p Policy) choose(list []*Entry) (map[string]bool, error) {
	doomed := map[string]bool{}
	for _, id := range p.Delete {
		if !slices.ContainsFunc(list, func(e *Entry) bool { return e.ID == id }) {
			return nil, fmt.Errorf("there is no finished backup %.100q; nothing was deleted", id)
		}
		doomed[id] = true
	}
	var newest time.Time
	kept, hasComplete := 0, false
	for _, e := range slices.Backward(list) {
		switch {
		case doomed[e.ID]:
			continue
		case kept == 0:
			newest = e.Time
		case p.Keep == 0 && p.KeepWithin == 0, kept < p.Keep, p.KeepWithin > 0 && newest.Sub(e.Time) <= p.KeepWithin:
		case e.State != Complete || hasComplete:
			doomed[e.ID] = true
			continue
		}
		kept, hasComplete = kept+1, hasComplete || e.State == Complete
	}
	if kept == 0 || !hasComplete && slices.ContainsFunc(list, func(e *Entry) bool { return e.State == Complete }) {
		return nil, errors.New("a prune never deletes the last backup, or the last complete one; nothing was deleted")
	}
	return doomed, nil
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
	for keys := range slices.Chunk(p.unused, deletionsPerRequest) {
		if err := l.delete(ctx, keys...); err != nil {
			return err
		}
	}
	return nil
}
