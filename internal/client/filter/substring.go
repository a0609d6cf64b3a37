package filter

import (
	"bytes"
	"context"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/decode"
)

// A substring is case-sensitive text to find in a key, a value, or the name or value of a header.
type substring struct {
	text  string
	bytes []byte

	// escapable says that the text has a character that common JSON encoders write as an escape sequence.
	escapable bool
}

func newSubstring(text string) *substring {
	return &substring{text, []byte(text), strings.ContainsFunc(text, func(r rune) bool {
		return r < ' ' || r > '~' || strings.ContainsRune("\"\\/<>&'=+`", r)
	})}
}

// in searches the bytes of a record, and then the decoded form of a binary key or value. If the text is not found and
// decoding has failed, it returns that failure.
func (s *substring) in(ctx context.Context, d *decode.Decoder, r *kgo.Record) (found bool, err error) {
	if s.inData(r.Value) || s.inData(r.Key) {
		return true, nil
	}
	for _, h := range r.Headers {
		if s.inData(h.Value) || strings.Contains(h.Key, s.text) {
			return true, nil
		}
	}
	inDecoded := func(name string, v decode.Value) bool {
		if v.Error != "" {
			err = decodingError(name, v)
		}
		return s.inData(v.JSON) || strings.Contains(v.Text, s.text)
	}
	if d.ConvertsKey(r.Topic, r.Key) && inDecoded("key", d.Key(ctx, r.Topic, r.Key)) ||
		d.ConvertsValue(r.Topic, r.Value) && inDecoded("value", d.Value(ctx, r.Topic, r.Key, r.Value)) {
		return true, nil
	}
	return false, err
}

// inData searches data as it is and, if it looks like JSON, also without its escape sequences.
func (s *substring) inData(data []byte) bool {
	if contains(data, s.bytes) {
		return true
	}
	if !s.escapable || bytes.IndexByte(data, '\\') < 0 {
		return false
	}
	start := skipSpace(data, 0)
	return strings.IndexByte(`{["`, data[start]) >= 0 && bytes.Contains(unescape(data), s.bytes)
}

// contains is bytes.Contains for a part that is not empty. bytes.Contains is slow if the part's first byte is common, as
// letters are in JSON. contains skips ahead with each byte of the part in turn, so the rarest one determines its speed.
func contains(data, part []byte) bool {
	start := 0
	// If the skips are short, bytes.Contains takes over, because its worst case is linear.
	for misses, k := 0, 0; misses < 16+start/(16+len(part)) && start+len(part) <= len(data); misses++ {
		skip := bytes.IndexByte(data[start+k:len(data)-len(part)+k+1], part[k])
		if skip < 0 {
			return false
		}
		if start += skip; bytes.HasPrefix(data[start:], part) {
			return true
		}
		if start, k = start+1, k+1; k == len(part) {
			k = 0
		}
	}
	return bytes.Contains(data[start:], part)
}

func decodingError(name string, v decode.Value) error {
	return fmt.Errorf("cannot decode the %s: %s", name, v.Error)
}
