package owner

import (
	"context"
	"fmt"

	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// RanWithoutBackup reports whether the cluster of a generation last ran without becoming the owner, as it does for a while
// after a crash. Its backup then lacks the changes of that time.
func RanWithoutBackup(ctx context.Context, storage *remote.Storage, generation uuid.UUID) (bool, error) {
	b := bucketOf(storage)
	l, err := b.list(ctx)
	if err != nil {
		return false, fmt.Errorf("cannot list the brokers that have used the tier: %w", err)
	}
	lastEpoch := map[role]int32{}
	for _, s := range l.only(l.generationsOf(Identity{Generation: generation})).sessions {
		p, err := b.presence(ctx, s)
		if ignoreMissing(err) != nil {
			return false, fmt.Errorf("cannot read when broker %d last used the tier: %w", s.node, err)
		}
		lastEpoch[p.Role] = max(lastEpoch[p.Role], p.Metadata.Epoch)
	}
	return max(lastEpoch[roleCandidate], lastEpoch[roleDiverged]) > lastEpoch[roleOwner], nil
}
