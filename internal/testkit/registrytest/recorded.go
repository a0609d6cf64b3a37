package registrytest

import (
	"bytes"
	"compress/gzip"
	_ "embed" // for the recorded topic
	"encoding/json"
	"testing"
)

//go:embed testdata/schemas-topic.jsonl.gz
var recordedTopic []byte

// A Record is a record of _schemas. A nil Value is a tombstone.
type Record struct{ Key, Value []byte }

// RecordedTopic returns the records of a topic that Confluent's registry wrote. The index of a record is its offset.
func RecordedTopic(tb testing.TB) (records []Record) {
	tb.Helper()
	text, err := gzip.NewReader(bytes.NewReader(recordedTopic))
	if err != nil {
		tb.Fatal(err)
	}
	for lines := json.NewDecoder(text); lines.More(); {
		var r Record
		if err := lines.Decode(&r); err != nil {
			tb.Fatal(err)
		}
		records = append(records, r)
	}
	return records
}
