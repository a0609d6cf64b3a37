package search

import (
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/admin/records"
	"github.com/gregor-kafka/gregor/internal/client/decode"
)

// AppendJSON appends a record with its decoded key and value as one line of JSON, as "gregor consume --decode" prints it.
func AppendJSON(dst []byte, r *kgo.Record, key, value decode.Value) []byte {
	return records.AppendDecodedJSON(dst, r, Decoded(key), Decoded(value))
}

// Decoded converts a decoded key or value for package records, which does not depend on the decoders.
func Decoded(v decode.Value) records.Decoded {
	return records.Decoded{Format: v.Format, Schema: v.Schema, JSON: v.JSON, Text: v.Text, Error: v.Error}
}
