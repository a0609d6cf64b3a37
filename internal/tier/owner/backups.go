package owner

import (
	"context"
	"fmt"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/tier/backup"
)

// FindBackups is backup.Find with each backup's Replaces corrected by the fences. A backup records only what its cluster was
// restored from, but a claim or another takeover may have changed the owner since.
func FindBackups(ctx context.Context, storage *remote.Storage) ([]*backup.Backup, error) {
	all, err := backup.Find(ctx, storage)
	if err != nil || len(all) < 2 {
		return all, err
	}
	l, err := bucketOf(storage).list(ctx)
	if err != nil {
		return nil, fmt.Errorf("cannot list the owners of the tier: %w", err)
	}
	for _, winner := range all {
		for _, loser := range all {
			// An unfinished claim leaves fences in both directions, and changes nothing.
			if !l.hasFenced(winner.Generation, loser.Generation) || l.hasFenced(loser.Generation, winner.Generation) {
				continue
			}
			loser.Replaces = slices.DeleteFunc(loser.Replaces, func(id backup.ID) bool { return id == backup.ID(winner.Generation) })
			if !slices.Contains(winner.Replaces, backup.ID(loser.Generation)) {
				winner.Replaces = append(winner.Replaces, backup.ID(loser.Generation))
			}
		}
	}
	return all, nil
}

// hasFenced reports whether the cluster of one generation has taken the tier from the cluster of another.
func (l *listing) hasFenced(by, replaced uuid.UUID) bool {
	winners, losers := l.generationsOf(Identity{Generation: by}), l.generationsOf(Identity{Generation: replaced})
	return slices.ContainsFunc(l.fences, func(f fence) bool {
		return slices.Contains(winners, f.by) && slices.Contains(losers, f.replaced)
	})
}
