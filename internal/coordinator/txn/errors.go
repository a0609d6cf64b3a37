package txn

import (
	"errors"
	"fmt"
)

// Refusals.
var (
	ErrInvalidID      = errors.New("a transactional id has 1 to 32767 bytes")
	ErrInvalidTimeout = errors.New("the transaction timeout is not between 1 and transaction.max.timeout.ms")
	ErrUnknownID      = errors.New("the transactional id is not known")
	ErrOtherProducer  = errors.New("the producer id is not that of the transactional id")
	ErrFenced         = errors.New("the transactional id has another epoch")
	ErrConcurrent     = errors.New("another change of the transaction is under way")
	ErrInvalidState   = errors.New("the state of the transaction does not allow this")
	ErrNotAdded       = errors.New("the partition was not added to the transaction")
)

// errNeedsID is the answer of a step that is to be taken again with a fresh producer id.
var errNeedsID = errors.New("a producer id is needed")

// An AppendError says that __transaction_state did not take a change.
type AppendError struct {
	ID  string
	Err error
}

func (e *AppendError) Error() string { return fmt.Sprintf("transactional id %q: %v", e.ID, e.Err) }
func (e *AppendError) Unwrap() error { return e.Err }
