package search

import (
	"bytes"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/admin/records"
	"github.com/gregor-kafka/gregor/internal/client/decode"
	"github.com/gregor-kafka/gregor/internal/client/typed"
)

// AppendJSON appends a record with its decoded key and value as one line of JSON, as "gregor consume --decode" prints it.
func AppendJSON(dst []byte, r *kgo.Record, key, value decode.Result) []byte {
	return records.AppendDecodedJSON(dst, r, exported(key), exported(value))
}

// AppendRestorableJSON is like AppendJSON, but adds what "gregor produce" needs to restore every byte.
func AppendRestorableJSON(dst []byte, r *kgo.Record, key, value decode.Result) []byte {
	return records.AppendRestorableJSON(dst, r, exported(key), exported(value))
}

// exported converts a decoded key or value for package records, which does not depend on the decoders.
func exported(r decode.Result) records.Decoded {
	d := records.Decoded{Format: r.Format, Schema: r.Schema, JSON: ExportedJSON(r), Error: r.Error, Warning: r.Warning}
	if r.Value.HasTwoForms() {
		if readable := r.Value.AppendJSON(nil, typed.Readable); !bytes.Equal(readable, d.JSON) {
			d.Readable = readable
		}
	}
	return d
}

// ExportedJSON returns the JSON of a key or value for files and scripts: the record's own if it has any, and otherwise the
// plain form. It returns nil for null, text and bytes.
func ExportedJSON(r decode.Result) []byte {
	if source := r.Value.Source(); source != nil || !r.Structured() {
		return source
	}
	return r.Value.AppendJSON(nil, typed.Plain)
}
