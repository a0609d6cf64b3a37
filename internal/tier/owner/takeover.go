package owner

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// ErrRunning means that a broker of the cluster that owns a tier is running.
var ErrRunning = errors.New("the cluster that owns the tier is running")

const (
	// listingAgeMax is the age up to which a listing permits a change of the tier.
	listingAgeMax = 2 * time.Second
	watchInterval = time.Second
)

// A Takeover describes the transfer of a tier to a restored cluster.
type Takeover struct {
	// Replaces lists the generations that lose the tier, as do the clusters that have replaced them before. If it is
	// empty, all clusters under the prefix do.
	Replaces []uuid.UUID
	By       uuid.UUID // the generation of the new cluster
	Force    bool      // do not check whether an owner is running

	// Waiting, if not nil, is called once before a wait for brokers that have not shut down cleanly.
	Waiting func(atMost time.Duration)
}

// losers returns the generations to fence.
func (t *Takeover) losers(l *listing) []uuid.UUID {
	generations := t.Replaces
	if len(generations) == 0 {
		for _, id := range l.identities {
			generations = append(generations, id.Generation)
		}
	}
	return slices.DeleteFunc(l.withSuccessors(generations), func(g uuid.UUID) bool { return g == t.By })
}

// unstopped returns the sequence number of each presence that the takeover concerns, except those of brokers that have
// shut down cleanly or are fenced already.
func (t *Takeover) unstopped(ctx context.Context, b bucket) (map[session]int64, error) {
	l, err := b.list(ctx)
	if err != nil {
		return nil, fmt.Errorf("cannot list the owners of the tier: %w", err)
	}
	found := map[session]int64{}
	for _, s := range l.only(t.losers(l)).sessions {
		if slices.ContainsFunc(l.fences, func(f fence) bool { return f.replaced == s.generation }) {
			continue
		}
		p, err := b.presence(ctx, s)
		if err != nil && !errors.Is(err, objectstore.ErrNotFound) && !t.Force {
			return nil, fmt.Errorf("cannot find out whether broker %d is running: %w; --force skips this check", s.node, err)
		}
		if !p.Stopped && (p.Role == roleOwner || p.Role == roleCandidate) {
			found[s] = p.Sequence
		}
	}
	return found, nil
}

// CheckStopped returns an error that matches ErrRunning if a cluster that would lose the tier is running, unless t.Force
// is set. After a crash of that cluster it takes as long as Silence. It writes nothing.
func CheckStopped(ctx context.Context, storage *remote.Storage, t Takeover) error {
	if t.Force {
		return nil
	}
	first, err := t.unstopped(ctx, bucketOf(storage))
	if len(first) == 0 {
		return err
	}
	if t.Waiting != nil {
		t.Waiting(Silence)
	}
	for began, last := time.Now(), false; !last; {
		err := backoff.Sleep(ctx, watchInterval)
		if err != nil {
			return err
		}
		last = time.Since(began) >= Silence
		now, err := t.unstopped(ctx, bucketOf(storage))
		if len(now) == 0 {
			return err
		}
		for s, sequence := range now {
			if sequence > first[s] {
				return fmt.Errorf("%w: its broker %d has just written to the tier", ErrRunning, s.node)
			}
		}
	}
	return nil
}

// TakeOver calls CheckStopped, and then fences the previous owners. When it returns, they begin no further change of the
// tier. Repeating it is harmless.
func TakeOver(ctx context.Context, storage *remote.Storage, t Takeover) error {
	b := bucketOf(storage)
	err := CheckStopped(ctx, storage, t)
	if err != nil {
		return err
	}
	unstopped, err := t.unstopped(ctx, b)
	if err != nil {
		return err
	}
	l, err := b.list(ctx)
	if err == nil {
		err = b.fence(ctx, t.losers(l), t.By)
	}
	if err != nil {
		return fmt.Errorf("cannot fence the previous owner of the tier: %w", err)
	}
	if len(unstopped) == 0 {
		return nil
	}
	return backoff.Sleep(ctx, 2*listingAgeMax)
}

func (b bucket) fence(ctx context.Context, generations []uuid.UUID, by uuid.UUID) error {
	for _, g := range generations {
		err := b.mark(ctx, fence{g, by}.name())
		if err != nil {
			return err
		}
	}
	return nil
}

// Record marks a place as the tier of a cluster that has not run yet, and records the key pair that storage encrypts with.
func Record(ctx context.Context, storage *remote.Storage, id Identity) error {
	b, keys := bucketOf(storage), keyringOf(storage)
	err := b.mark(ctx, id.name())
	if err == nil && keys.encrypts() {
		err = b.mark(ctx, usedKey{id.Generation, keys.Active}.name())
	}
	if err != nil {
		return fmt.Errorf("cannot record the owner of the tier: %w", err)
	}
	return nil
}

// Keys returns the key pairs with which the cluster of a generation has encrypted, including retired ones.
func Keys(ctx context.Context, storage *remote.Storage, generation uuid.UUID) ([]Key, error) {
	l, err := bucketOf(storage).list(ctx)
	if err != nil {
		return nil, fmt.Errorf("cannot list the key pairs of the tier: %w", err)
	}
	return l.only(l.generationsOf(Identity{Generation: generation})).usedKeys(), nil
}
