package archive

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
)

// deletionsPerRequest is S3's limit.
const deletionsPerRequest = 1000

// applyPrune deletes the manifests before any data, and each backup's documents in an order that never shows it as
// corrupt.
func (r *Repository) applyPrune(ctx context.Context, p *Pruning, l *lock) error {
	if invariant.Enabled() {
		invariant.Assert(p.checkDeletions())
	}
	for _, e := range p.abandoned {
		var documents []string
		// The summary goes first, because one without any other document shows a lost manifest.
		if !e.has(manifestSuffix) {
			documents = append(documents, keyOf(e.ID, summarySuffix))
		}
		documents = slices.Concat(documents, e.pending.keys(), []string{keyOf(e.ID, deletingSuffix)})
		if _, err := deleteInOrder(ctx, l.delete, documents...); err != nil {
			return err
		}
	}
	for _, id := range slices.Clone(p.Deleted) {
		if err := r.deleteBackup(ctx, p, l, id); err != nil {
			return err
		}
	}
	for keys := range slices.Chunk(slices.Sorted(maps.Keys(p.unused)), deletionsPerRequest) {
		if err := p.deleteData(ctx, l, keys); err != nil {
			return err
		}
	}
	return nil
}

// deleteBackup deletes the documents of a backup. If the store keeps its manifest, the backup stays whole.
func (r *Repository) deleteBackup(ctx context.Context, p *Pruning, l *lock, id string) error {
	// This object explains the missing manifest if the prune is interrupted.
	if err := r.put(ctx, keyOf(id, deletingSuffix), nil); err != nil {
		return err
	}
	err := l.delete(ctx, keyOf(id, manifestSuffix))
	if errors.Is(err, objectstore.ErrImmutable) {
		return r.keepImmutable(ctx, p, id)
	}
	if err == nil {
		_, err = deleteInOrder(ctx, l.delete, keyOf(id, summarySuffix), keyOf(id, deletingSuffix))
	}
	return err
}

// keepImmutable takes a backup out of the deletions, together with its objects. Those that it shares with earlier backups
// are older than its manifest, so the store may no longer protect them.
func (r *Repository) keepImmutable(ctx context.Context, p *Pruning, id string) error {
	p.Deleted = slices.DeleteFunc(p.Deleted, func(deleted string) bool { return deleted == id })
	p.Kept = append(p.Kept, id)
	p.Immutable = append(p.Immutable, id)
	m, err := r.Load(ctx, id)
	if IsLost(err) {
		return nil // nothing can be restored from it
	}
	if err != nil {
		return err
	}
	for o := range m.objects {
		p.keepObject(o.Key)
	}
	return nil
}

// deleteData deletes unused data objects, and counts those that the store keeps.
func (p *Pruning) deleteData(ctx context.Context, l *lock, keys []string) error {
	if err := l.delete(ctx, keys...); !errors.Is(err, objectstore.ErrImmutable) {
		return err
	}
	for _, key := range keys { // the error does not say which ones are left
		gone, err := deleteInOrder(ctx, l.delete, key)
		if err != nil {
			return err
		}
		if !gone {
			p.keepObject(key)
			p.ImmutableObjects++
		}
	}
	return nil
}

// checkDeletions checks that a plan was made under the lock, and deletes nothing that it keeps, holds or needs.
func (p *Pruning) checkDeletions() error {
	switch {
	case p.DryRun:
		return errors.New("a prune would apply a plan that was made without the lock")
	case len(p.Kept) == 0:
		return errors.New("a prune would keep no backup")
	}
	for _, id := range p.Deleted {
		isHeld := slices.ContainsFunc(p.Held, func(h Hold) bool { return h.ID == id })
		if isHeld || slices.Contains(p.Kept, id) {
			return fmt.Errorf("a prune would delete backup %s, which it holds or keeps", id)
		}
	}
	for key := range p.unused {
		if writerOf(key) == "" || p.isUsed(key) {
			return fmt.Errorf("a prune would delete %s, which is no unused data object", key)
		}
	}
	return nil
}
