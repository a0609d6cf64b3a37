package dump

import (
	"bytes"
	"fmt"
	"io"

	"github.com/gregor-kafka/gregor/internal/offline/files"
	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// A Printer prints batches exactly as kafka-dump-log does, for a caller that reads the file by itself. It does not
// choose a decoder by the topic, hide secrets, mark uncommitted records, or print fields that only gregor knows.
type Printer struct{ l logDump }

// NewPrinter returns a Printer that writes to w. The caller must call Flush.
func NewPrinter(w io.Writer, o Options) *Printer {
	return &Printer{logDump{dumper: &dumper{o: o, out: &output{w: w}}, decoder: o.Decoder}}
}

// Batch prints the line of a batch. If the options require it, Batch also prints the records, and passes the offset of
// each to printed. A record that the decoder rejects is printed as it is, and reported to Options.Warnings.
func (p *Printer) Batch(position int64, b record.Batch, printed func(offset int64)) error {
	l := &p.l
	l.out.b = appendBatch(l.out.b, files.Span{Position: position, Batch: b, Err: b.Verify()}, committed)
	if !l.o.DeepIteration && !l.o.PrintDataLog {
		return l.out.flushFull()
	}
	checksums := checksums(b)
	for r, err := range b.AllRecords() {
		if err != nil {
			return err
		}
		l.at = r
		start := len(l.out.b)
		if err := l.record(b, &l.at, checksums); err != nil && l.o.Warnings != nil {
			fmt.Fprintf(l.o.Warnings, "cannot decode the record at offset %d: %v\n", r.Offset, err)
		}
		if b.IsControl() {
			l.out.b = dropOwnFields(l.out.b, start)
		}
		printed(r.Offset)
		if err := l.out.flushFull(); err != nil {
			return err
		}
		checksums = checksums[min(1, len(checksums)):]
	}
	return l.out.flushFull()
}

// dropOwnFields removes the tagged fields that gregor adds to KRaft's control records from the line that begins at
// start. They are the last fields of their JSON object.
func dropOwnFields(text []byte, start int) []byte {
	for _, field := range []string{`,"raftIndex":`, `,"endOffset":`, `,"votersIndex":`} {
		if i := bytes.Index(text[start:], []byte(field)); i >= 0 {
			return append(text[:start+i], "}\n"...)
		}
	}
	return text
}

// Flush writes the buffered text.
func (p *Printer) Flush() error { return p.l.out.flush() }
