package filter

import (
	"bytes"
	"strings"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"
)

// HeaderIsBinary reports whether the console shows the value of a header in hexadecimal, unless it is a HeaderNumber.
func HeaderIsBinary(data []byte) bool { return !utf8.Valid(data) || bytes.IndexByte(data, 0) >= 0 }

// HeaderNumber decodes the headers in which Spring Kafka and Spring Cloud Stream write a big-endian integer. Other
// libraries write digits under similar names, so a value that starts with a printable character is not decoded.
func HeaderNumber(h kgo.RecordHeader) (n int64, ok bool) {
	if len(h.Value) == 0 || len(h.Value) > 8 || h.Value[0] >= ' ' && h.Value[0] != 0xff {
		return 0, false
	}
	n = int64(int8(h.Value[0]))
	for _, b := range h.Value[1:] {
		n = n<<8 | int64(b)
	}
	for _, suffix := range []string{"original-partition", "original-offset", "original-timestamp",
		"retry_topic-attempts", "retry_topic-backoff-timestamp", "kafka_deliveryAttempt", "kafka_replyPartition"} {
		if strings.HasSuffix(h.Key, suffix) {
			return n, true
		}
	}
	return 0, false
}

func headerValue(h kgo.RecordHeader) value {
	if h.Value == nil {
		return value{kind: null}
	}
	v := textValue(h.Value)
	v.integer, v.binary = HeaderNumber(h)
	return v
}
