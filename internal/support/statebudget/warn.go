package statebudget

import (
	"errors"
	"log/slog"
	"time"
)

// warnInterval is the least time between two warnings of an account.
const warnInterval = time.Minute

// Warn logs err if it matches ErrFull, but at most once a minute. Many responses have no field for an error message, so
// the log is the only place that names the limit.
func (a *Account) Warn(logger *slog.Logger, err error, by Creator) {
	if a == nil || !errors.Is(err, ErrFull) {
		return
	}
	now := time.Now().UnixNano()
	last := a.warned.Load()
	isDue := last == 0 || now-last >= int64(warnInterval)
	if !isDue || !a.warned.CompareAndSwap(last, now) {
		return
	}
	logger.Warn("rejecting new state because its memory is full",
		"kind", a.kind.Label(),
		"principal", by.Principal,
		"client_id", shorten(by.ClientID),
		"err", err)
}
