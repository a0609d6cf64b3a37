package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
)

// The ages, by the store's clock, at which the lock of a prune and the pending object of a backup are taken to belong
// to a process that has ended.
const (
	lockLife    = 2 * time.Minute
	pendingLife = time.Hour
)

var errLockLost = fmt.Errorf("the prune was too slow to keep its lock: %w", context.DeadlineExceeded)

// hasExpired reports whether a lock no longer counts. One from the future expires too, because it would otherwise stop
// backups and prunes until the store's clock reaches it.
func hasExpired(written, now time.Time) bool { return now.Sub(written).Abs() > lockLife }

// modified returns the time of an object, which is the store's clock if the object was just written.
func (r *Repository) modified(ctx context.Context, key string) (at time.Time, _ error) {
	err := r.list(ctx, key, func(o objectstore.Object) error {
		if o.Key == key {
			at = o.Modified
		}
		return nil
	})
	if err == nil && at.IsZero() {
		err = r.objectError(key, errors.New("the store does not list the object that was just written"))
	}
	return at, err
}

// A foundLock is the lock of one prune in a listing.
type foundLock struct {
	keys     []string
	renewed  time.Time // of the newest key
	released bool
}

func (f *foundLock) isHeld(now time.Time) bool { return !f.released && !hasExpired(f.renewed, now) }

// listLocks returns the locks by their first key.
func (r *Repository) listLocks(ctx context.Context) (map[string]*foundLock, error) {
	locks := map[string]*foundLock{}
	err := r.list(ctx, locksDir, func(o objectstore.Object) error {
		match := lockKey().FindStringSubmatch(o.Key)
		if match == nil {
			return nil
		}
		base := locksDir + match[1]
		f := cmp.Or(locks[base], new(foundLock))
		locks[base] = f
		f.keys = append(f.keys, o.Key)
		f.released = f.released || match[2] == releasedSuffix
		if o.Modified.After(f.renewed) {
			f.renewed = o.Modified
		}
		return nil
	})
	return locks, err
}

// awaitPrunes calls write, which stores the object written, until no prune is running afterwards.
func (r *Repository) awaitPrunes(ctx context.Context, written *renewable, write func() error) error {
	for wait := backoff.Exponential(200*time.Millisecond, 10*time.Second); ; {
		if err := write(); err != nil {
			return err
		}
		locks, err := r.listLocks(ctx)
		if err != nil || len(locks) == 0 {
			return err
		}
		now, err := r.modified(ctx, written.key())
		isHeld := func(f *foundLock) bool { return f.isHeld(now) }
		if err != nil || !slices.ContainsFunc(slices.Collect(maps.Values(locks)), isHeld) {
			return err
		}
		if err := wait.Wait(ctx); err != nil {
			return fmt.Errorf("waiting for a prune of %s to end: %w", r.URL(), err)
		}
	}
}

// reserveLocks creates the directory of the locks in a folder, because a prune cannot do that once the disk is full.
func (r *Repository) reserveLocks() {
	if folder, ok := r.store.(*objectstore.Folder); ok {
		// If this fails, writing the lock creates the directory.
		folder.Reserve(r.place.Prefix + strings.TrimSuffix(locksDir, "/"))
	}
}

// A lock keeps backups from finishing while a prune runs.
type lock struct {
	r      *Repository
	object renewable

	// renewed is when the last successful write began. It has no monotonic reading, so that a suspension counts.
	renewed time.Time
}

func (r *Repository) newLock(now time.Time) *lock {
	return &lock{r: r, object: renewable{base: locksDir + newID(now)}}
}

// release deletes the lock, or marks it if the store does not permit that. It expires if this fails.
func (l *lock) release(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lockLife/8)
	defer cancel()
	if gone, err := deleteInOrder(ctx, l.r.delete, l.object.keys()...); !gone && err == nil {
		l.r.put(ctx, l.object.base+releasedSuffix, nil)
	}
}

// renew writes the lock if that is due. It fails if the lock may have expired, because a backup can have finished then.
func (l *lock) renew(ctx context.Context) error {
	now := time.Now().Round(0)
	wasHeld := !l.renewed.IsZero()
	if wasHeld && now.Sub(l.renewed) < lockLife/8 {
		return nil
	}
	if err := l.r.renew(ctx, &l.object, nil); err != nil { // an empty file needs no space on a full disk
		return err
	}
	// The time is read after the write, because the earlier lock had to last until then.
	if wasHeld && time.Since(l.renewed) > lockLife*3/4 {
		return errLockLost
	}
	l.renewed = now
	return nil
}

// delete deletes objects while the lock is valid.
func (l *lock) delete(ctx context.Context, keys ...string) error {
	if invariant.Enabled() {
		invariant.Assert(l.checkWritten())
	}
	if err := l.renew(ctx); err != nil {
		return err
	}
	// The lock is not renewed during the request, so the request must end before the lock expires.
	ctx, cancel := context.WithTimeoutCause(ctx, lockLife/2, errLockLost)
	defer cancel()
	err := l.r.delete(ctx, keys...)
	if err != nil && context.Cause(ctx) == errLockLost {
		return fmt.Errorf("%w: %w", errLockLost, err)
	}
	return err
}

// checkWritten checks that a deletion follows acquire. Otherwise renew would write the lock for the first time, and
// backups could have finished since the plan.
func (l *lock) checkWritten() error {
	if l.renewed.IsZero() {
		return fmt.Errorf("a prune would delete objects before it has written its lock %s", l.object.base)
	}
	return nil
}

// acquire writes the lock, and returns the store's time. It fails if another prune is running, and deletes expired
// locks.
func (l *lock) acquire(ctx context.Context) (time.Time, error) {
	l.renewed = time.Time{}
	if err := l.renew(ctx); err != nil {
		return time.Time{}, err
	}
	now, err := l.r.modified(ctx, l.object.key())
	if err != nil {
		return now, err
	}
	// The lock is written before the listing, so that of two prunes at least one sees the other.
	others, err := l.r.listLocks(ctx)
	if err != nil {
		return now, err
	}
	delete(others, l.object.base)
	for _, other := range others {
		if other.isHeld(now) {
			return now, fmt.Errorf("another prune of %s is running, or was killed less than %v ago; try again later",
				l.r.URL(), lockLife)
		}
	}
	for _, other := range others {
		if _, err := deleteInOrder(ctx, l.delete, other.keys...); err != nil {
			return now, err
		}
	}
	return now, nil
}
