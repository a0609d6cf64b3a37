package records

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestAppendDecodedJSON(t *testing.T) {
	deep := strings.Repeat("[", nestingMax+1) + strings.Repeat("]", nestingMax+1)
	for _, test := range []struct {
		data    []byte
		decoded Decoded
		want    string
	}{
		{nil, Decoded{Format: "null"}, `null,"valueFormat":"null"`},
		{[]byte{}, Decoded{Format: "text"}, `"","valueEncoding":"text","valueFormat":"text"`},
		{[]byte("x"), Decoded{Format: "json", JSON: []byte("{\n\"a \\\" \u202e\": 18446744073709551617 }")},
			`{"a \" \u202e":18446744073709551617},"valueEncoding":"json","valueFormat":"json"`},
		{[]byte(deep), Decoded{Format: "json", JSON: []byte(deep)}, `"` + deep + `","valueEncoding":"text","valueFormat":"json"`},
		{[]byte{1}, Decoded{Format: "avro", Schema: "S", JSON: []byte(deep)}, `"` + deep + `","valueEncoding":"decoded","valueFormat":"avro","valueSchema":"S"`},
		{[]byte{1}, Decoded{Format: "avro", JSON: []byte("1"), Readable: []byte(`"1970-01-02"`), Warning: "w"},
			`1,"valueEncoding":"decoded","valueFormat":"avro","valueWarning":"w","valueReadable":"1970-01-02"`},
		{[]byte{0xff}, Decoded{Format: "bytes", Error: `no "x"`}, `"/w==","valueEncoding":"base64","valueFormat":"bytes","valueError":"no \"x\""`},
	} {
		line := AppendDecodedJSON(nil, &kgo.Record{Value: test.data}, Decoded{Format: "null"}, test.decoded)
		if !strings.HasSuffix(string(line), `,"value":`+test.want+`,"headers":[]}`+"\n") || !json.Valid(line) {
			t.Errorf("got %s want the value %s", line, test.want)
		}
	}
}
