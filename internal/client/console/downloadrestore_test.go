package console

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/admin/records"
)

func TestProduceRestoresDownload(t *testing.T) {
	type content struct {
		Key, Value []byte
		Headers    []kgo.RecordHeader
		Millis     int64
	}
	data := [][]byte{nil}
	for _, text := range []string{"", "text", "null", "7", `"quoted"`, `{"a":1}`, `{"a": 1.50}`, " [1,\r\n2] ", "{\"a\":\"\u202e\"}", "line\n\x1b",
		"\x00\xff", "\x00\x00\x00\x07", "\x00\x00\x00\x00\x01{}", "Müller", strings.Repeat("[", 200) + strings.Repeat("]", 200)} {
		data = append(data, []byte(text))
	}
	withConsole(t, 1, "", func(f *fixture) {
		f.createTopic("t", 1)
		var sent []*kgo.Record
		var want []content
		for i, d := range data {
			c := content{data[len(data)-1-i], d, []kgo.RecordHeader{{Key: "h", Value: d}, {Key: "h"}}, time.Now().UnixMilli() + int64(i)}
			want, sent = append(want, c), append(sent, &kgo.Record{Topic: "t", Key: c.Key, Value: c.Value, Headers: c.Headers, Timestamp: time.UnixMilli(c.Millis)})
		}
		f.produce(sent...)
		for _, formats := range []string{"", "&key-format=int32&value-format=text", "&key-format=bytes&value-format=json"} {
			file := f.page("download?topic=t&order=oldest" + formats).body
			for _, form := range []records.InputForm{records.JSON, records.Base64JSON} {
				var got []content
				for r, err := range (&records.Parser{Input: form}).Records(strings.NewReader(file)) {
					f.must(err)
					got = append(got, content{r.Key, r.Value, r.Headers, r.Timestamp.UnixMilli()})
				}
				if diff := cmp.Diff(want, got); diff != "" {
					f.Errorf("formats %q: -want +got:\n%s", formats, diff)
				}
			}
		}
	})
}
