package records

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/support/backoff"
)

// This file decides when a printed record counts as delivered, so that its group may move past it.

const (
	// singlyMax is the number of first records that enter a pipe one at a time, so that a reader such as head takes no more of
	// them than it prints.
	singlyMax = 100

	// lastReadMax is how long the reader of a pipe has after an interrupt.
	lastReadMax = time.Second
)

// A DeliveryError says how many records of a list were delivered before a failure.
type DeliveryError struct {
	Delivered int
	Err       error
}

func (e *DeliveryError) Error() string { return e.Err.Error() }
func (e *DeliveryError) Unwrap() error { return e.Err }

// regularFile is the type of a file that is not a pipe, a device or a directory.
const regularFile = fs.FileMode(0)

func hasType(out io.Writer, want fs.FileMode) bool {
	file, ok := out.(*os.File)
	if !ok {
		return false
	}
	info, err := file.Stat()
	return err == nil && info.Mode().Type() == want
}

// Deliver is like Write, but if the output is a pipe, it also waits for the reader to take the records.
//
// A reader may read a whole buffer and use only a part of it. So a write of several records counts only once the reader has come
// back for a later one, and the last record is written alone.
func (w *Writer) Deliver(ctx context.Context, records []*kgo.Record) error {
	if !isObservablePipe(w.out) {
		return w.Write(records)
	}
	reading, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	defer cancel(nil)
	defer context.AfterFunc(ctx, func() { _ = backoff.Sleep(reading, lastReadMax); cancel(context.Cause(ctx)) })()
	for written, delivered := 0, 0; written < len(records); {
		end := written + 1
		if w.singly < singlyMax {
			w.singly++
		} else {
			end = max(end, len(records)-1)
		}
		err := w.Write(records[written:end])
		if err == nil {
			err = awaitRead(reading, w.out)
		}
		if err != nil {
			return &DeliveryError{delivered, err}
		}
		if end == written+1 {
			delivered = end
		}
		written = end
	}
	return nil
}

// Sync makes the output durable if it is a file. A network file system may report a full disk only now.
func (w *Writer) Sync() error {
	if !hasType(w.out, regularFile) {
		return nil
	}
	err := w.out.(*os.File).Sync()
	if errors.Is(err, errors.ErrUnsupported) || errors.Is(err, syscall.EINVAL) {
		return nil
	}
	return err
}
