package records

import (
	"io"

	"github.com/twmb/franz-go/pkg/kgo"
)

// writeSize is the amount of output that a Writer collects for one write.
const writeSize = 64 << 10

// An Encoder appends the text form of a record to dst. AppendJSON, AppendBase64JSON and Format.Append are encoders.
type Encoder func(dst []byte, r *kgo.Record) []byte

// A Writer writes records as text.
type Writer struct {
	out    io.Writer
	encode Encoder
	buffer []byte
	singly int // the records that Deliver has written one at a time
}

// NewWriter returns a Writer that encodes each record with encode.
func NewWriter(out io.Writer, encode Encoder) *Writer { return &Writer{out: out, encode: encode} }

// Write writes the records and keeps nothing buffered.
func (w *Writer) Write(records []*kgo.Record) error {
	for i, r := range records {
		if w.buffer = w.encode(w.buffer, r); len(w.buffer) < writeSize && i < len(records)-1 {
			continue
		}
		_, err := w.out.Write(w.buffer)
		w.buffer = w.buffer[:0]
		if err != nil {
			return err
		}
	}
	return nil
}
