package records

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A download of the console shows each key and value in its decoded form. Where that form has lost bytes, the fields keyBytes
// and valueBytes have the original in base64, so that a Parser can restore the record.

// AppendRestorableJSON is like AppendDecodedJSON, but adds keyBytes and valueBytes where they are needed.
func AppendRestorableJSON(dst []byte, r *kgo.Record, key, value Decoded) []byte {
	dst = appendMetadata(dst, r)
	dst = key.appendRestorable(append(dst, ','), "key", r.Key)
	dst = value.appendRestorable(append(dst, ','), "value", r.Value)
	return appendHeaders(dst, r)
}

func (d Decoded) appendRestorable(dst []byte, name string, data []byte) []byte {
	dst = d.appendFields(dst, name, data)
	if d.keepsBytes(data) {
		return dst
	}
	return appendBase64(append(append(append(dst, `,"`...), name...), `Bytes":`...), data)
}

// keepsBytes reports whether the fields that appendFields writes have every byte of data.
func (d Decoded) keepsBytes(data []byte) bool {
	switch {
	case data == nil:
		return true
	case d.Schema != "":
		return false
	case d.JSON != nil: // a Parser takes the JSON value null for a tombstone
		return d.Format == "json" && !isNull(data) && bytes.Equal(AppendCompact(nil, d.JSON), data)
	}
	return d.Format == "bytes" || d.Format == "text" && utf8.Valid(data)
}

// decodedFields are the fields that AppendRestorableJSON can write in addition to those of AppendJSON.
var decodedFields = []string{
	"keyFormat", "keySchema", "keyError", "keyWarning", "keyReadable", "keyBytes",
	"valueFormat", "valueSchema", "valueError", "valueWarning", "valueReadable", "valueBytes",
}

// part returns the key or the value, which may be shown in a decoded form. It returns that form if the caller encodes it, and
// otherwise the original bytes.
func (p *Parser) part(f fields, name string, form unlabeled, encodes bool) ([]byte, error) {
	encoding := string(bytes.Trim(f[name+"Encoding"], `"`))
	decoded := encoding == encodingDecoded || encoding == encodingJSON && f[name+"Schema"] != nil
	if encodes && decoded {
		return f[name], nil // a decoded null was data, and must not become a tombstone
	}
	if isNull(f[name+"Bytes"]) {
		if decoded {
			return nil, fmt.Errorf("field %q is decoded, so its bytes cannot be restored: encode it again with --%[1]s-schema, or run gregor consume without --decode", name)
		}
		return f.data(name, form)
	}
	data, err := decodeData(f[name+"Bytes"], encodingBase64)
	plainJSON := encoding == encodingJSON && json.Valid(data) // only then can an edit be detected without a decoder
	switch {
	case err != nil:
		return nil, fmt.Errorf("field %q: %w", name+"Bytes", err)
	case plainJSON && !bytes.Equal(AppendCompact(nil, data), AppendCompact(nil, f[name])):
		return nil, fmt.Errorf("field %q differs from the original in %q: to send the edited data, remove %[2]q", name, name+"Bytes")
	case !plainJSON && p.Notify != nil && !slices.Contains(p.toldBytes, name):
		p.toldBytes = append(p.toldBytes, name)
		advice := fmt.Sprintf("remove %q", name+"Bytes")
		if decoded {
			advice = "add --" + name + "-schema"
		}
		p.Notify(fmt.Sprintf("sending the original bytes in %q, so any edit of %q is ignored; to send edits, %s", name+"Bytes", name, advice))
	}
	return data, nil
}

// csvDownloadAdvice returns what to do if line is the header of a CSV download, and otherwise "".
func csvDownloadAdvice(line []byte) string {
	if !bytes.HasPrefix(line, []byte("topic,partition,offset,timestamp,key,keyFormat,")) {
		return ""
	}
	return "the input is a CSV download of the console, which does not keep all bytes; to restore the records, download them as JSON lines and use --json"
}

// checkDownloadLine explains the lines of a download that are not records.
func checkDownloadLine(line []byte) error {
	if advice := csvDownloadAdvice(line); advice != "" {
		return errors.New(advice)
	}
	var last struct{ Error string }
	if bytes.HasPrefix(line, []byte(`{"incomplete":true,`)) && json.Unmarshal(line, &last) == nil {
		return fmt.Errorf("the download lacks records: %.500s\nTo send the records that it has, remove this line", last.Error)
	}
	return nil
}

// A sourceOrder notices that JSON records were saved newest first, which is the default of a download.
type sourceOrder struct {
	last map[string]int64 // the latest offset by topic and partition
	told bool
}

// reversed reports whether a record is the first that has a lower offset than its predecessor in the same partition.
func (o *sourceOrder) reversed(f fields) bool {
	const partitionsMax = 10_000
	offset, err := strconv.ParseInt(string(f["offset"]), 10, 64)
	if err != nil || o.told || len(f["topic"])+len(f["partition"]) > 300 {
		return false
	}
	if o.last == nil || len(o.last) >= partitionsMax {
		o.last = map[string]int64{}
	}
	key := string(f["topic"]) + string(f["partition"])
	o.told, o.last[key] = offset < o.last[key], offset
	return o.told
}
