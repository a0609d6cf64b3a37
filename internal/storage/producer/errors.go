package producer

import "errors"

// Reasons for which a leader rejects a batch. The errors of FindRetried, Check, CheckGuard and Pool.Admit match them
// with errors.Is.
var (
	ErrOutOfOrderSequence           = errors.New("out of order sequence number")
	ErrInvalidProducerEpoch         = errors.New("invalid producer epoch")
	ErrInvalidTxnState              = errors.New("invalid transaction state")
	ErrTransactionCoordinatorFenced = errors.New("transaction coordinator fenced")
	ErrUnknownRetry                 = errors.New("the batch may be a duplicate")
	ErrNoMemory                     = errors.New("no room for the producer")

	ErrStaleGuard = errors.New("the log was reloaded during the verification of the transaction; retry the request")
)
