package records

import (
	"bytes"
	"cmp"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/support/textfile"
)

// An InputForm says how input is divided into records.
type InputForm int

// The input forms. Both JSON forms follow the encoding fields that AppendJSON writes, and differ only for data that has
// no such field.
const (
	Lines      InputForm = iota // each line is a value, or a key and a value
	Whole                       // each file is one value, byte for byte
	JSON                        // JSON records whose strings are text
	Base64JSON                  // JSON records whose strings are base64
)

// A Parser turns input into records. The zero value uses each line as a value without a key.
type Parser struct {
	Input         InputForm
	Delimiter     string             // ends a record in place of LF or CRLF; the input is then never decoded
	Key           []byte             // the key of every record; nil for none
	KeySeparator  string             // splits a line into key and value; "" for no keys
	NullMarker    string             // a key or value that equals this text is null; "" for no marker
	Tombstones    bool               // each line is a key with a null value; with KeySeparator, each empty value is null
	KeepPartition bool               // each JSON record must name its partition
	Headers       []kgo.RecordHeader // added to every record
	Notify        func(string)       // optional; receives advice about input that is probably not meant as it is sent

	// Encode, if set, replaces the key and the value of each record with their encoded form. It takes JSON for the parts that
	// EncodesKey and EncodesValue name, so those may be decoded in a JSON record.
	Encode                   func(*kgo.Record) error
	EncodesKey, EncodesValue bool

	decoder   jsontext.Decoder
	order     sourceOrder
	toldBytes []string // the parts, "key" or "value", for which Notify has learned that edits are ignored
}

// ParseHeaders parses headers of the form name=value.
func ParseHeaders(list []string) (headers []kgo.RecordHeader, _ error) {
	for _, h := range list {
		name, value, ok := strings.Cut(h, "=")
		if !ok || name == "" {
			return nil, fmt.Errorf("header %q: want name=value", h)
		}
		headers = append(headers, kgo.RecordHeader{Key: name, Value: []byte(value)})
	}
	return headers, nil
}

// Records yields the records of a stream, and stops after the first error. Lines keep their bytes unless the stream
// starts with a byte order mark. JSON must be valid Unicode.
func (p *Parser) Records(in io.Reader) iter.Seq2[*kgo.Record, error] {
	return func(yield func(*kgo.Record, error) bool) { p.read(in, "", yield) }
}

// Files yields the records of each file as Records does. The path "-" stands for stdin. An error that check finds comes
// before any record, so that the user can fix the input and send it again without duplicates.
func (p *Parser) Files(paths []string, stdin io.Reader) iter.Seq2[*kgo.Record, error] {
	return func(yield func(*kgo.Record, error) bool) {
		stdin, err := p.check(paths, stdin)
		if err != nil {
			yield(nil, err)
			return
		}
		for _, path := range paths {
			var wantsMore bool
			if path == "-" {
				wantsMore = p.read(stdin, "", yield)
			} else {
				wantsMore = p.readFile(path, yield)
			}
			if !wantsMore {
				return
			}
		}
	}
}

func (p *Parser) readFile(path string, yield func(*kgo.Record, error) bool) bool {
	file, err := os.Open(path)
	if err != nil {
		yield(nil, err)
		return false
	}
	defer file.Close()
	return p.read(file, path, yield)
}

// read yields the records of a file or, if path is empty, of a stream. It reports whether it reached the end.
func (p *Parser) read(in io.Reader, path string, yield func(*kgo.Record, error) bool) bool {
	parts, shared := p.split(in)
	for {
		part, at, err := parts()
		if err == io.EOF {
			return true
		}
		if err == nil && at.number == 1 && p.readsTextLines() {
			p.checkFirstLine(part)
		}
		var r *kgo.Record
		if err == nil {
			r, err = p.parse(part)
		}
		if err == nil && r != nil && p.Encode != nil {
			err = p.Encode(r)
		}
		if err != nil {
			yield(nil, p.locate(err, cmp.Or(path, "input"), at))
			return false
		}
		if r == nil {
			continue
		}
		if shared != nil {
			shared.attach(r)
		}
		r.Headers = append(r.Headers, p.Headers...)
		if !yield(r, nil) {
			return false
		}
	}
}

// readsTextLines reports whether a line end, and not a delimiter, ends each record that is not a JSON record.
func (p *Parser) readsTextLines() bool { return p.Input == Lines && p.Delimiter == "" }

// readsJSONValues reports whether the whole input is JSON, in which each value is the value of a record.
func (p *Parser) readsJSONValues() bool {
	onlyValues := p.KeySeparator == "" && !p.Tombstones
	return p.readsTextLines() && p.EncodesValue && onlyValues
}

func (p *Parser) locate(err error, name string, at place) error {
	switch {
	case p.Input == Whole:
		return fmt.Errorf("%s: %w", name, err)
	case p.Delimiter != "":
		return fmt.Errorf("%s record %d: %w", name, at.number, err)
	case at.item > 0:
		return fmt.Errorf("%s line %d, item %d of the array: %w", name, at.number, at.item, err)
	}
	return fmt.Errorf("%s line %d: %w", name, at.number, err)
}

// checkFirstLine looks for signs that the user wanted another input form.
func (p *Parser) checkFirstLine(line []byte) {
	switch {
	case p.Notify == nil:
	case bytes.HasPrefix(line, []byte(`{"topic":`)) && bytes.Contains(line, []byte(`"timestampType":`)):
		p.Notify("the input looks like JSON records of gregor consume, but each line is sent as a value; to restore the records, add --json")
	case string(line) == "[" || string(line) == "{":
		p.Notify("the input looks like indented JSON, but each line is sent as a value; use --whole, or make one line of each value with jq -c")
	case csvDownloadAdvice(line) != "":
		p.Notify(csvDownloadAdvice(line))
	}
}

// A place says where a part is in the input. Both fields count from 1.
type place struct {
	number int // of the line, or of the part if the input has a delimiter
	item   int // in an array; 0 for none
}

// A partReader returns the next part of the input and its place, or io.EOF.
type partReader func() (part []byte, at place, err error)

// split returns the splitter too if the parts refer to its buffers. Otherwise the caller may keep them.
func (p *Parser) split(in io.Reader) (partReader, *splitter) {
	switch {
	case p.Input == Whole:
		return wholeInput(in), nil
	case p.Input != Lines:
		return arrayItems(jsonValues(unicodeLines(in)), func([]byte, []arrayItem) (bool, error) { return true, nil }), nil
	case p.readsJSONValues():
		return arrayItems(jsonValues(unicodeLines(in)), p.isListOfValues), nil
	}
	growPipe(in)
	if p.Delimiter == "" {
		in = textfile.NewReader(in)
	}
	s, number := newSplitter(in, cmp.Or(p.Delimiter, "\n")), 0
	return func() ([]byte, place, error) {
		part, err := s.next()
		if errors.Is(err, textfile.ErrNotUTF16) {
			err = fmt.Errorf(`%w, or send its bytes with --delimiter '\n'`, err)
		}
		if p.Delimiter == "" && len(part) > 0 && part[len(part)-1] == '\r' {
			part = part[:len(part)-1]
		}
		number++
		return part, place{number: number}, err
	}, s
}

func wholeInput(in io.Reader) partReader {
	done := false
	return func() ([]byte, place, error) {
		if done {
			return nil, place{}, io.EOF
		}
		done = true
		data, err := io.ReadAll(io.LimitReader(in, recordSizeMax+1))
		if len(data) > recordSizeMax {
			err = errTooLong()
		}
		return data, place{number: 1}, err
	}
}

// parse converts one part of the input. It returns nil for a part that holds no record.
func (p *Parser) parse(part []byte) (*kgo.Record, error) {
	switch {
	case p.Input == JSON || p.Input == Base64JSON:
		return p.parseJSON(part)
	case p.KeySeparator != "":
		return p.parsePair(part)
	case p.Tombstones && len(part) == 0:
		return nil, nil
	case p.Tombstones:
		return &kgo.Record{Key: part}, nil
	case p.Delimiter != "" && p.EncodesValue && len(bytes.TrimSpace(part)) == 0: // as after the last delimiter
		return nil, nil
	}
	return &kgo.Record{Key: p.Key, Value: p.null(part)}, nil
}

func (p *Parser) parsePair(line []byte) (*kgo.Record, error) {
	key, value, ok := bytes.Cut(line, []byte(p.KeySeparator))
	switch {
	case !ok && len(bytes.TrimSpace(line)) == 0:
		return nil, nil
	case !ok && p.KeySeparator == `\t`:
		return nil, errors.New(`no key separator \t, which is a backslash and a t: for a tab, write --key-separator $'\t'`)
	case !ok:
		return nil, fmt.Errorf("no key separator %q in %q", p.KeySeparator, line[:min(len(line), 80)])
	case p.Tombstones && len(value) == 0:
		value = nil
	}
	return &kgo.Record{Key: p.null(key), Value: p.null(value)}, nil
}

// null returns nil if b is the null marker, and b otherwise. An empty value is not null.
func (p *Parser) null(b []byte) []byte {
	if p.NullMarker != "" && string(b) == p.NullMarker {
		return nil
	}
	return b
}
