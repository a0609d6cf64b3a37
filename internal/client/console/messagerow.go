package console

import (
	"bytes"
	"context"
	"net/http"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/admin/records"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/client/search"
)

const recordTimeLayout = "2006-01-02 15:04:05.000"

// recordLimits say how much of a record a page shows. They keep a page small, whatever the records hold.
type recordLimits struct {
	key, value valueLimits
	headers    int
	headerLine int // bytes of a name, or of a value that is shown on one line
	shared     int // bytes for the value and the longer headers together; with 0, each header has one line
}

var (
	rowLimits       = recordLimits{valueLimits{60, 400, 40, 64}, valueLimits{200, 2000, 240, 192}, 20, 100, 0}
	permalinkLimits = recordLimits{valueLimits{0, 16 << 10, 1000, 4 << 10}, valueLimits{0, 128 << 10, 12000, 16 << 10}, 200, 200, 144 << 10}
)

// A shownRecord is a record, prepared for a template. It does not refer to the record's memory.
type shownRecord struct {
	Partition   int32
	Offset      int64
	Time        string // in UTC, with milliseconds
	URL         string
	Size        int // of the key, the value and the headers
	Key, Value  shownValue
	Cells       []shownCell
	Headers     []shownHeader
	MoreHeaders int
	Cause       string // see failureCause
	Uncommitted string // see records.Uncommitted
}

func (f *messageForm) show(ctx context.Context, r *kgo.Record, limits recordLimits) *shownRecord {
	key, value := f.decoder.Record(ctx, r)
	s := &shownRecord{
		Partition: r.Partition, Offset: r.Offset, Time: unknown, URL: f.recordURL(r.Partition, r.Offset), Size: len(r.Key) + len(r.Value),
		Key: showValue(key, r.Key, limits.key), Cause: previewText(failureCause(r.Headers), 4*limits.headerLine),
		Cells: f.showCells(r, key, value), MoreHeaders: max(0, len(r.Headers)-limits.headers), Uncommitted: records.Uncommitted(r),
	}
	if r.Timestamp.UnixMilli() != -1 { // Kafka's value for no timestamp
		s.Time = r.Timestamp.UTC().Format(recordTimeLayout)
	}
	for _, h := range r.Headers {
		s.Size += len(h.Key) + len(h.Value)
	}
	used := s.addHeaders(r, limits)
	if used > 0 {
		limits.value.text = min(limits.value.text, limits.shared-used)
	}
	s.Value = showValue(value, r.Value, limits.value)
	return s
}

// Cut reports whether a part of the record is left out.
func (s *shownRecord) Cut() bool {
	return s.Key.Cut || s.Value.Cut || s.MoreHeaders > 0 || slices.ContainsFunc(s.Headers, func(h shownHeader) bool { return h.Cut })
}

func (f *messageForm) showRows(ctx context.Context, list []*kgo.Record) (rows []*shownRecord) {
	for _, r := range list {
		rows = append(rows, f.show(ctx, r, rowLimits))
	}
	return rows
}

// appendJSON appends a record as the line that `gregor consume --decode -o json` prints.
func (f *messageForm) appendJSON(ctx context.Context, dst []byte, r *kgo.Record) []byte {
	key, value := f.decoder.Record(ctx, r)
	return search.AppendJSON(dst, r, key, value)
}

// writeRecords responds with a JSON object that has the fields of status, and "records" with one record on each line.
// It does not leave the records to respond, whose indentation would change embedded JSON and multiply its size.
func (r *request) writeRecords(f *messageForm, status any, list []*kgo.Record) error {
	var b bytes.Buffer
	if err := render.WriteJSON(&b, status); err != nil {
		return err
	}
	body := append(bytes.TrimSuffix(b.Bytes(), []byte("\n}\n")), ",\n  \"records\": ["...)
	for i, record := range list {
		if i > 0 {
			body = append(body, ',')
		}
		body = bytes.TrimSuffix(f.appendJSON(r.ctx, append(body, "\n    "...), record), []byte("\n"))
	}
	r.write(http.StatusOK, "application/json", append(body, "\n  ]\n}\n"...))
	return nil
}
