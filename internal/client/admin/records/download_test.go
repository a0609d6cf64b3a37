package records

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestDownloadLines(t *testing.T) {
	spaced := []byte(`{"a": 1}`)
	line := string(AppendRestorableJSON(nil, &kgo.Record{Value: spaced, Timestamp: time.UnixMilli(1)}, Decoded{}, Decoded{Format: "json", JSON: spaced}))
	avro := &kgo.Record{Value: []byte{2}}
	for input, want := range map[string]string{
		strings.Replace(line, `{"a":1}`, `{"a":2}`, 1):                                              `to send the edited data, remove "valueBytes"`,
		string(AppendDecodedJSON(nil, avro, Decoded{}, Decoded{Format: "avro", JSON: []byte("1")})): "its bytes cannot be restored",
		`{"incomplete":true,"error":"3 offsets could not be read"}`:                                 "the download lacks records: 3 offsets",
		"topic,partition,offset,timestamp,key,keyFormat,value,valueFormat,headers":                  "download them as JSON lines",
	} {
		if _, err := (&Parser{Input: JSON}).parseJSON([]byte(input)); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %q", input, err, want)
		}
	}
	if r, err := (&Parser{Input: JSON}).parseJSON([]byte(line)); err != nil || !bytes.Equal(r.Value, spaced) {
		t.Errorf("got %v, %v, want the original white space", r, err)
	}
}

func TestNewestFirstInputIsReported(t *testing.T) {
	var notices []string
	p := &Parser{Input: JSON, Notify: func(notice string) { notices = append(notices, notice) }}
	for i, c := range []struct{ partition, offset, notices int }{{0, 5, 0}, {1, 2, 0}, {0, 6, 0}, {1, 1, 1}, {1, 0, 1}} {
		_, err := p.parseJSON(fmt.Appendf(nil, `{"topic":"t","partition":%d,"offset":%d,"value":"v"}`, c.partition, c.offset))
		if err != nil || len(notices) != c.notices {
			t.Errorf("record %d: got %v and the notices %q, want %d", i, err, notices, c.notices)
		}
	}
}

func TestIgnoredEditsAreReportedOnce(t *testing.T) {
	for line, want := range map[string]string{
		`{"value":2,"valueEncoding":"decoded","valueBytes":"Ag=="}`:                    "add --value-schema",
		`{"value":2,"valueEncoding":"json","valueSchema":"s","valueBytes":"AAAAAAEx"}`: "add --value-schema",
		`{"key":2,"keyEncoding":"decoded","keyBytes":"Ag==","value":null}`:             "add --key-schema",
		`{"value":"x","valueEncoding":"text","valueBytes":"/w=="}`:                     `remove "valueBytes"`,
		`{"value":1,"valueEncoding":"json","valueBytes":"IDE="}`:                       "",
	} {
		var notices string
		p := &Parser{Input: JSON, Notify: func(notice string) { notices += notice }}
		for range 2 {
			if _, err := p.parseJSON([]byte(line)); err != nil {
				t.Fatal(err)
			}
		}
		if _, advice, _ := strings.Cut(notices, "to send edits, "); advice != want {
			t.Errorf("%s: got the notices %q, want the advice %q", line, notices, want)
		}
	}
}
