package console

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/search"
)

const (
	downloadTimeMax = time.Hour
	downloadRows    = 20_000    // in one step of the search
	downloadChunk   = 256 << 10 // bytes in one write
)

// A downloadFormat says how to write a file of records.
type downloadFormat struct {
	extension, contentType string
	header                 []byte

	record     func(*download, []byte, *kgo.Record) []byte
	incomplete func(reason string) []byte // the last line of a file that lacks records
}

func downloadFormatOf(f *messageForm, name string) (downloadFormat, error) {
	switch name {
	case "", "jsonl", formatJSON:
		return downloadFormat{".jsonl", "application/jsonl", nil, (*download).appendRestorableJSON, func(reason string) []byte {
			text, _ := json.Marshal(reason) // a string always has a JSON form
			return fmt.Appendf(nil, "{\"incomplete\":true,\"error\":%s}\n", text)
		}}, nil
	case "csv":
		return downloadFormat{".csv", "text/csv; charset=utf-8; header=present", f.csvHeader(), (*download).appendCSV, func(reason string) []byte {
			return append(appendCSVCell(nil, "INCOMPLETE DOWNLOAD: "+reason), "\r\n"...) // strict parsers reject the short row
		}}, nil
	}
	return downloadFormat{}, errorf(http.StatusBadRequest, "invalid format %q: want jsonl or csv", name)
}

// appendRestorableJSON appends a record as a line that `gregor produce --json` reads back.
func (d *download) appendRestorableJSON(dst []byte, r *kgo.Record) []byte {
	key, value := d.decoder.Record(d.r.ctx, r)
	return search.AppendRestorableJSON(dst, r, key, value)
}

// downloadMessages streams all records of a search.
//
// A file that lacks records or fields ends with a line that says why. Its name also says so, if that is known when the download
// starts. If the search cannot reach the end of its range, the connection is aborted after that line, so that browsers
// and curl report a failure.
func downloadMessages(r *request) (*page, error) {
	f, err := r.validMessageForm()
	if err != nil {
		return nil, err
	}
	format, err := downloadFormatOf(f, r.format)
	if err != nil {
		return nil, err
	}
	release, err := r.startRead(readDownload)
	if err != nil {
		return nil, err
	}
	defer release()
	d := &download{r: r, query: f.query, decoder: f.decoder, form: f, format: format, buffer: format.header}
	records, err := d.step(searchMoment)
	if err != nil {
		return nil, err
	}
	records = d.encode(records)
	if d.missed() != "" || d.Stuck() {
		format.extension = "-INCOMPLETE" + format.extension
	}
	r.attach(f.Topic, format.extension)
	r.w.Header().Set("Content-Type", format.contentType)
	r.w.Header().Set("X-Accel-Buffering", "no") // for nginx
	if r.http.Method == http.MethodHead {
		return nil, nil
	}
	if err := d.copy(records); err != nil {
		_ = r.send(format.incomplete(strings.TrimSuffix(fmt.Sprintf("stopped after %s: %v; %s", plural(d.written, "record"), r.interruption(err), d.missed()), "; ")))
		panic(http.ErrAbortHandler)
	}
	if reason := d.missed(); reason != "" {
		_ = r.send(format.incomplete(reason)) // fails only if the client has disconnected
	}
	return nil, nil
}

// A download is a search that is written to a file.
type download struct {
	searchState
	form   *messageForm
	format downloadFormat
	buffer []byte // not sent yet

	written, undecoded                     int64 // records
	firstGap, firstFailure, firstUndecoded string
}

// step returns the next records.
func (d *download) step(limit time.Duration) ([]*kgo.Record, error) {
	result, err := d.run(downloadRows, search.Budget{Time: limit}, nil)
	if err != nil {
		return nil, err
	}
	problems := problemsOf(result.Progress, false)
	if d.firstGap == "" && len(problems.Gaps) > 0 {
		d.firstGap = problems.Gaps[0].String()
	}
	d.firstFailure = cmp.Or(d.firstFailure, problems.Failure)
	return result.Records, nil
}

// encode fills the buffer, and returns the records that did not fit.
func (d *download) encode(records []*kgo.Record) []*kgo.Record {
	for ; len(records) > 0 && len(d.buffer) < downloadChunk; records = records[1:] {
		d.buffer = d.format.record(d, d.buffer, records[0])
		d.written++
	}
	return records
}

// copy sends the rest of the first step, and the records of all further ones. It returns nil at the end of the range.
func (d *download) copy(records []*kgo.Record) (err error) {
	for start := time.Now(); err == nil; records, err = d.step(4 * searchMoment) {
		for more := true; more; more = len(records) > 0 {
			records = d.encode(records)
			if err := cmp.Or(d.r.send(d.buffer), d.r.ctx.Err()); err != nil { // a slow browser must not outlast its session
				return err
			}
			d.buffer = d.buffer[:0]
		}
		switch {
		case d.Finished:
			return nil
		case d.Stuck():
			return fmt.Errorf("%v", d.Unavailable.Gaps[0])
		case time.Since(start) >= downloadTimeMax:
			return fmt.Errorf("a download may take at most %d minutes: choose a smaller range, or use gregor consume", downloadTimeMax/time.Minute)
		}
	}
	return err
}

// missed describes what the search has passed without reading or evaluating it, or returns "".
func (d *download) missed() string {
	var reasons []string
	if d.Skipped > 0 {
		reasons = append(reasons, fmt.Sprintf("%s could not be read (first: %s)", plural(d.Skipped, "offset"), d.firstGap))
	}
	if d.Unstable > 0 {
		reasons = append(reasons, "an open transaction hides the last "+plural(d.Unstable, "offset"))
	}
	if d.Failed > 0 {
		what := "the expression"
		if d.form.Filter == "" {
			what = "decoding"
		}
		reasons = append(reasons, fmt.Sprintf("%s failed for %s (first: %s)", what, plural(d.Failed, "record"), shorten(1000, d.firstFailure)))
	}
	if d.undecoded > 0 {
		reasons = append(reasons, fmt.Sprintf("%s could not be decoded (first: %s)", plural(d.undecoded, "record"), shorten(1000, d.firstUndecoded)))
	}
	return strings.Join(reasons, "; ")
}
