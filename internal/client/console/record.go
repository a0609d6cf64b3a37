package console

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/search"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// A recordView is what the page of one record shows.
type recordView struct {
	Form             *messageForm
	Partition        int32
	Offset           int64
	Previous, Next   string // URLs
	Record           *shownRecord
	Raw              *kgo.Record
	KeyURL, ValueURL string       // of the downloads
	Original         *recordPlace // of a dead letter
	Missing          string       // why there is no Record
}

// recordPage shows the record at an offset. With go=previous or go=next it redirects to the nearest other record,
// because compaction and transaction markers leave offsets without one. With raw=key, raw=value or raw=header-N it
// sends those bytes.
func recordPage(r *request) (*page, error) {
	id, err := r.partition()
	if err != nil {
		return nil, err
	}
	offset, err := r.integer("offset", 0, math.MaxInt64-1)
	if err != nil {
		return nil, err
	}
	f, err := r.validMessageForm()
	if err != nil {
		return nil, err
	}
	release, err := r.startRead(readSearch)
	if err != nil {
		return nil, err
	}
	defer release()
	v := &recordView{Form: f, Partition: id.Partition, Offset: offset,
		Previous: f.recordURL(id.Partition, offset, "go", "previous"), Next: f.recordURL(id.Partition, offset, "go", "next")}
	p := &page{template: "record", Title: fmt.Sprintf("%s@%d", id, offset), View: v, Parents: topicParents(id.Topic)}
	if direction := r.param("go"); direction != "" {
		switch other, found, err := r.adjacentRecord(id, offset, direction); {
		case err != nil:
			return nil, err
		case found:
			return nil, redirect(f.recordURL(id.Partition, other))
		}
		p.Notes = append(p.Notes, fmt.Sprintf("Partition %d has no %s record.", id.Partition, direction))
	}
	record, err := search.Get(r.ctx, r.brokers, id, offset)
	switch missing := errors.Is(err, search.ErrNoRecord); {
	case missing && r.format != formatJSON:
		p.status, v.Missing = http.StatusNotFound, err.Error()
		return p, nil
	case missing:
		return nil, &statusError{err, http.StatusNotFound}
	case err != nil:
		return nil, searchError(err)
	case r.param("raw") != "":
		return nil, r.sendRaw(record, r.param("raw"))
	case r.format == formatJSON:
		r.write(http.StatusOK, "application/json", f.appendJSON(r.ctx, nil, record))
		return nil, nil
	}
	v.Record, v.Raw, p.Data = f.show(r.ctx, record, permalinkLimits), record, record
	v.Original = originalRecord(record.Headers)
	v.KeyURL, v.ValueURL = f.recordURL(id.Partition, offset, "raw", "key"), f.recordURL(id.Partition, offset, "raw", "value")
	return p, nil
}

// adjacentRecord returns the offset of the previous or the next record of a partition.
func (r *request) adjacentRecord(id topic.Partition, offset int64, direction string) (_ int64, found bool, _ error) {
	q := search.Query{Topic: id.Topic, Partitions: []int32{id.Partition}, Limit: 1}
	switch direction {
	case "previous":
		q.To = new(admin.OffsetPosition(offset))
	case "next":
		q.From, q.Oldest = new(admin.OffsetPosition(offset+1)), true
	default:
		return 0, false, errorf(http.StatusBadRequest, "invalid go %q: want previous or next", direction)
	}
	switch result, err := search.Run(r.ctx, r.brokers, q, nil); {
	case err != nil:
		return 0, false, searchError(err)
	case len(result.Records) > 0:
		return result.Records[0].Offset, true, nil
	case result.Stopped == search.StoppedUnavailable:
		return 0, false, fmt.Errorf("cannot find the %s record: %v", direction, result.Gaps[0])
	case result.Cursor != "":
		return 0, false, fmt.Errorf("the %s record of %s@%d was not found in time: %w", direction, id, offset, context.DeadlineExceeded)
	}
	return 0, false, nil
}

// sendRaw sends the key, the value or a header unchanged, as a file that a browser does not interpret.
func (r *request) sendRaw(record *kgo.Record, part string) error {
	data, ok := map[string][]byte{"key": record.Key, "value": record.Value}[part]
	number, isHeader := strings.CutPrefix(part, "header-")
	if i, err := strconv.ParseUint(number, 10, 31); isHeader && err == nil && int(i) < len(record.Headers) {
		data, ok = record.Headers[i].Value, true
	}
	switch {
	case !ok:
		return errorf(http.StatusBadRequest, "invalid raw %q: want key or value, or header-N with N below %d", part, len(record.Headers))
	case data == nil:
		return errorf(http.StatusNotFound, "the %s of this record is null", part)
	}
	r.attach(record.Topic, fmt.Sprintf("-%d-%d-%s.bin", record.Partition, record.Offset, part))
	r.write(http.StatusOK, "application/octet-stream", data)
	return nil
}

// attach makes the response a download. The file name is a topic's name, without anything that a header, a shell or a
// file system could interpret, followed by a suffix that the caller trusts.
func (r *request) attach(name, suffix string) {
	name = strings.Map(func(c rune) rune {
		if 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' || c == '-' {
			return c
		}
		return '_'
	}, name)
	if strings.HasPrefix(name, "-") {
		name = "_" + name
	}
	r.w.Header().Set("Content-Disposition", `attachment; filename="`+name[:min(len(name), 150)]+suffix+`"`)
}
