package reader

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/remote"
)

const (
	confirmTimeout = 30 * time.Second
	confirmRounds  = 3
	// confirmedFor is how long the same corruption needs no new confirmation, while a client probes for the end of the range.
	confirmedFor = 5 * time.Second
)

// confirmed calls read, and returns a *remote.CorruptError only if the fault is in the stored object. Clients skip corrupt
// records for good, but retry after any other error. So the store must be this cluster's tier, its listing must agree, and
// a second download must have the same result.
func (a *attempt) confirmed(s span, part remote.IndexKind, read func(span) error) error {
	var previous *remote.CorruptError
	for round := 0; ; round++ {
		err := read(s)
		found, ok := errors.AsType[*remote.CorruptError](err)
		switch {
		case !ok || a.mode == cachedOnly || a.corrupt.recentlyConfirmed(found):
			return err
		case previous != nil && sameCorruption(previous, found):
			return err
		case round == confirmRounds:
			err = errors.New("each download has another result")
		default:
			err = a.checkStore(found)
		}
		a.storage.Evict(s.Segment, found)
		if err != nil {
			return a.unconfirmed(s, part, *found, err)
		}
		previous = found
	}
}

// unconfirmed returns a failure of the store in place of corruption, and makes sure that Health lists it.
func (a *attempt) unconfirmed(s span, part remote.IndexKind, found remote.CorruptError, why error) error {
	found.Err = fmt.Errorf("%v; the object may be intact: %v", found.Err, why)
	if !a.storage.HasFailed(s.Segment) {
		a.suspect.add(s.Segment, part, &found, a.offsets.LogStart)
	}
	return errors.New(found.Error())
}

func (a *attempt) checkStore(found *remote.CorruptError) error {
	ctx, cancel := context.WithTimeout(a.ctx, confirmTimeout)
	defer cancel()
	err := a.storage.CrossCheck(ctx, found)
	if err == nil && a.CheckPlace != nil {
		err = a.CheckPlace(ctx)
	}
	return err
}

func sameCorruption(a, b *remote.CorruptError) bool {
	return a.Object == b.Object && a.Position == b.Position && a.Err.Error() == b.Err.Error()
}
