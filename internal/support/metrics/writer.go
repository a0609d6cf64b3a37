package metrics

import (
	"io"
	"strconv"
	"strings"
	"time"
)

// A Kind is the Prometheus type of a metric family.
type Kind string

// The kinds of families.
const (
	KindCounter   Kind = "counter" // starts at 0 with the process and only increases
	KindGauge     Kind = "gauge"
	KindHistogram Kind = "histogram"
)

// A Family is a metric whose samples differ in their label values.
type Family struct {
	Name   string
	Kind   Kind
	Help   string
	Labels []string
}

// ContentType is the HTTP content type of a Writer's output.
const ContentType = "text/plain; version=0.0.4; charset=utf-8"

// flushBytes is the number of bytes that a Writer buffers before it writes.
const flushBytes = 32 << 10

// A Writer writes metric families and their samples. It does not allocate per sample, because a broker with ten
// thousand partitions has a hundred thousand samples. It is not safe for concurrent use.
type Writer struct {
	out    io.Writer
	buf    []byte
	family *Family
	prefix []byte // see Series
	err    error
}

// NewWriter returns a Writer to out.
func NewWriter(out io.Writer) *Writer {
	return &Writer{out: out, buf: make([]byte, 0, flushBytes+4<<10)}
}

// Begin writes the HELP and TYPE lines of a family. The following samples belong to it.
func (w *Writer) Begin(f *Family) {
	w.family = f
	w.buf = append(append(append(w.buf, "# HELP "...), f.Name...), ' ')
	w.buf = appendEscaped(w.buf, f.Help, false)
	w.buf = append(append(append(w.buf, "\n# TYPE "...), f.Name...), ' ')
	w.buf = append(append(w.buf, f.Kind...), '\n')
}

// Int writes an integer sample. Pass one value for each label of the family, or none for a total, such as the one that
// Kafka reports in addition to its per-topic values.
func (w *Writer) Int(value int64, labels ...string) {
	w.name("", labels)
	w.buf = append(w.buf, ' ')
	w.buf = strconv.AppendInt(w.buf, value, 10)
	w.endLine()
}

// Series starts a run of samples that differ only in the last label of the family, which is a number such as a
// partition. Pass the values of the other labels. They are escaped once for all following calls of Numbered.
func (w *Writer) Series(labels ...string) {
	w.prefix = append(append(w.prefix[:0], w.family.Name...), '{')
	for i, value := range labels {
		w.prefix = append(appendLabel(w.prefix, w.family.Labels[i], value), ',')
	}
	w.prefix = append(append(w.prefix, w.family.Labels[len(labels)]...), `="`...)
}

// Numbered writes a sample of the run that Series has started. number is the value of its last label.
func (w *Writer) Numbered(number int32, value int64) {
	b := appendInt(append(w.buf, w.prefix...), int64(number))
	w.buf = appendInt(append(b, `"} `...), value)
	w.endLine()
}

// appendInt is strconv.AppendInt with an inlined case for one digit, which most per-partition values have.
func appendInt(b []byte, n int64) []byte {
	if uint64(n) < 10 {
		return append(b, '0'+byte(n))
	}
	return strconv.AppendInt(b, n, 10)
}

// Float is like Int for a floating-point value.
func (w *Writer) Float(value float64, labels ...string) {
	w.name("", labels)
	w.buf = append(w.buf, ' ')
	w.buf = strconv.AppendFloat(w.buf, value, 'g', -1, 64)
	w.endLine()
}

// Bool is like Int and writes 1 for true and 0 for false.
func (w *Writer) Bool(value bool, labels ...string) {
	n := int64(0)
	if value {
		n = 1
	}
	w.Int(n, labels...)
}

// Single writes a family that has one sample.
func (w *Writer) Single(f *Family, value int64) {
	w.Begin(f)
	w.Int(value)
}

// Histogram writes the samples of a histogram. They are in seconds if the family's name ends in _seconds, and otherwise
// in milliseconds, like Kafka's metrics.
func (w *Writer) Histogram(h *Histogram, labels ...string) {
	var count int64
	for i := range h.buckets {
		count += h.buckets[i].Load()
		w.name("_bucket", labels)
		w.le(i)
		w.buf = append(w.buf, ' ')
		w.buf = strconv.AppendInt(w.buf, count, 10)
		w.endLine()
	}
	w.name("_sum", labels)
	w.buf = append(w.buf, ' ')
	w.buf = w.appendDuration(w.buf, time.Duration(h.sum.Load()))
	w.endLine()
	w.name("_count", labels)
	w.buf = append(w.buf, ' ')
	w.buf = strconv.AppendInt(w.buf, count, 10)
	w.endLine()
}

// le adds the "le" label, which holds the upper bound of a bucket.
func (w *Writer) le(bucket int) {
	if last := len(w.buf) - 1; w.buf[last] == '}' {
		w.buf[last] = ','
	} else {
		w.buf = append(w.buf, '{')
	}
	w.buf = append(w.buf, `le="`...)
	if bucket == bucketCount-1 {
		w.buf = append(w.buf, "+Inf"...)
	} else {
		w.buf = w.appendDuration(w.buf, boundOf(bucket))
	}
	w.buf = append(w.buf, `"}`...)
}

// appendDuration appends a duration in the unit of the current histogram.
func (w *Writer) appendDuration(b []byte, d time.Duration) []byte {
	unit := time.Millisecond
	if strings.HasSuffix(w.family.Name, "_seconds") {
		unit = time.Second
	}
	return strconv.AppendFloat(b, float64(d)/float64(unit), 'g', -1, 64)
}

// name writes the name of a sample and its labels.
func (w *Writer) name(suffix string, values []string) {
	w.buf = append(append(w.buf, w.family.Name...), suffix...)
	if len(values) == 0 {
		return
	}
	w.buf = append(w.buf, '{')
	for i, value := range values {
		if i > 0 {
			w.buf = append(w.buf, ',')
		}
		w.buf = appendLabel(w.buf, w.family.Labels[i], value)
	}
	w.buf = append(w.buf, '}')
}

func appendLabel(b []byte, name, value string) []byte {
	b = append(append(b, name...), `="`...)
	return append(appendEscaped(b, value, true), '"')
}

// appendEscaped appends text with backslashes and newlines escaped, and also quotes if quoted is true. It replaces
// invalid UTF-8, which would make Prometheus reject the whole scrape.
func appendEscaped(b []byte, text string, quoted bool) []byte {
	if !needsEscape(text) {
		return append(b, text...)
	}
	for _, r := range strings.ToValidUTF8(text, "\uFFFD") {
		switch {
		case r == '\\':
			b = append(b, `\\`...)
		case r == '\n':
			b = append(b, `\n`...)
		case r == '"' && quoted:
			b = append(b, `\"`...)
		default:
			b = append(b, string(r)...)
		}
	}
	return b
}

func needsEscape(text string) bool {
	for i := range len(text) {
		if c := text[i]; c == '\\' || c == '\n' || c == '"' || c >= 0x80 {
			return true
		}
	}
	return false
}

func (w *Writer) endLine() {
	w.buf = append(w.buf, '\n')
	if len(w.buf) >= flushBytes {
		w.Flush()
	}
}

// Flush writes the buffered output. It returns the first error of any write; after an error nothing more is written.
func (w *Writer) Flush() error {
	if w.err == nil && len(w.buf) > 0 {
		_, w.err = w.out.Write(w.buf)
	}
	w.buf = w.buf[:0]
	return w.err
}
