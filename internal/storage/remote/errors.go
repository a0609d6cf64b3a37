package remote

import (
	"errors"
	"fmt"

	"github.com/gregor-kafka/gregor/internal/storage/record"
)

var (
	// ErrMissing is the cause of a *CorruptError for an object that does not exist.
	ErrMissing = errors.New("object does not exist")

	// ErrNoKey means that a segment is encrypted with a key pair that is not configured.
	ErrNoKey = errors.New("no private key to decrypt the segment")

	// ErrClosed rejects a read after Close.
	ErrClosed = errors.New("remote storage is closed")
)

// A CorruptError reports a corrupt or missing object, as opposed to a failure of the store. It matches
// segment.ErrCorrupt, and also ErrMissing if the object does not exist.
type CorruptError struct {
	Object     string // key in the store
	Position   int64  // first affected byte of the segment's log, or -1 if the error is not about a part of the log
	Length     int64  // of the affected bytes, or 0 if it is not known
	Start, End int64  // the affected offsets are in this range, which includes End; End is -1 if it is not known
	Err        error  // what is wrong
}

func (e *CorruptError) Error() string {
	where := fmt.Sprintf("offsets %d to %d", e.Start, e.End)
	if e.End < 0 {
		where = fmt.Sprintf("offsets from %d", e.Start)
	}
	if e.Position >= 0 {
		where = fmt.Sprintf("byte %d, %s", e.Position, where)
	}
	return fmt.Sprintf("remote object %s (%s): %v", e.Object, where, e.Err)
}

func (e *CorruptError) Unwrap() error { return e.Err }

// Is makes errors.Is(err, segment.ErrCorrupt) true.
func (e *CorruptError) Is(target error) bool { return target == record.ErrCorrupt }
