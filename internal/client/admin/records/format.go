package records

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/support/human"
)

// A Format is a parsed output pattern for records. The placeholders follow kcat's.
type Format struct {
	// Escape makes control characters in keys, values and headers visible, so that a record cannot send commands to a
	// terminal. Tabs and line feeds stay as they are.
	Escape bool

	parts []formatPart
}

// A formatPart is a placeholder letter, or a literal byte.
type formatPart struct {
	c       byte
	literal bool
}

// FormatHelp lists the placeholders of a pattern.
const FormatHelp = `%t topic, %p partition, %o offset, %k key, %v or %s value, %K and %S key and value size (-1 for null),
%h headers as name=value,..., %T timestamp in ms, %d timestamp as a date, %e leader epoch,
%D delivery count in a share group, %% a percent sign; the escapes are \n, \r, \t, \0 and \\`

// ParseFormat parses a pattern. See FormatHelp.
func ParseFormat(pattern string) (*Format, error) {
	f := &Format{}
	for i := 0; i < len(pattern); i++ {
		c := pattern[i]
		if c != '%' && c != '\\' {
			f.parts = append(f.parts, formatPart{c, true})
			continue
		}
		i++
		if i == len(pattern) {
			return nil, fmt.Errorf("format %q ends with an incomplete %q sequence", pattern, c)
		}
		switch next := pattern[i]; {
		case c == '\\':
			b, err := unescape(next)
			if err != nil {
				return nil, fmt.Errorf("format %q: %w", pattern, err)
			}
			f.parts = append(f.parts, formatPart{b, true})
		case strings.IndexByte("%tpokvsKShTdeD", next) < 0:
			return nil, fmt.Errorf("format %q: unknown placeholder %%%c; want %s", pattern, next, FormatHelp)
		default:
			f.parts = append(f.parts, formatPart{next, next == '%'})
		}
	}
	return f, nil
}

// Has reports whether the pattern has a placeholder with one of the letters.
func (f *Format) Has(letters string) bool {
	return slices.ContainsFunc(f.parts, func(p formatPart) bool { return !p.literal && strings.IndexByte(letters, p.c) >= 0 })
}

// unescape returns the byte that a backslash followed by c stands for.
func unescape(c byte) (byte, error) {
	i := strings.IndexByte(`nrt0\`, c)
	if i < 0 {
		return 0, fmt.Errorf(`unknown escape \%c; want \n, \r, \t, \0 or \\`, c)
	}
	return "\n\r\t\x00\\"[i], nil
}

// ParseDelimiter parses a delimiter, which may have the same escapes as a pattern.
func ParseDelimiter(text string) (string, error) {
	var delimiter []byte
	for i := 0; i < len(text); i++ {
		c := text[i]
		if c == '\\' && i+1 < len(text) {
			i++
			var err error
			if c, err = unescape(text[i]); err != nil {
				return "", err
			}
		}
		delimiter = append(delimiter, c)
	}
	if len(delimiter) == 0 {
		return "", fmt.Errorf(`want at least one character, or an escape such as \n or \0`)
	}
	return string(delimiter), nil
}

// Append appends the formatted record to dst. The mark of a record that is not committed precedes it in brackets.
func (f *Format) Append(dst []byte, r *kgo.Record) []byte {
	if mark := Uncommitted(r); mark != "" {
		dst = fmt.Appendf(dst, "[%s] ", mark)
	}
	for _, part := range f.parts {
		if part.literal {
			dst = append(dst, part.c)
		} else {
			dst = f.appendField(dst, part.c, r)
		}
	}
	return dst
}

func (f *Format) appendField(dst []byte, placeholder byte, r *kgo.Record) []byte {
	switch placeholder {
	case 't':
		return f.appendData(dst, []byte(r.Topic))
	case 'p':
		return strconv.AppendInt(dst, int64(r.Partition), 10)
	case 'o':
		return strconv.AppendInt(dst, r.Offset, 10)
	case 'k':
		return f.appendData(dst, r.Key)
	case 'K':
		return appendSize(dst, r.Key)
	case 'S':
		return appendSize(dst, r.Value)
	case 'h':
		return f.appendHeaders(dst, r)
	case 'T':
		return strconv.AppendInt(dst, r.Timestamp.UnixMilli(), 10)
	case 'd':
		return r.Timestamp.AppendFormat(dst, time.RFC3339Nano)
	case 'e':
		return strconv.AppendInt(dst, int64(r.LeaderEpoch), 10)
	case 'D':
		return strconv.AppendInt(dst, int64(DeliveryCount(r)), 10)
	}
	return f.appendData(dst, r.Value)
}

func (f *Format) appendData(dst, data []byte) []byte {
	if f.Escape {
		return append(dst, human.PrintableLines(string(data))...)
	}
	return append(dst, data...)
}

func appendSize(dst, b []byte) []byte {
	if b == nil {
		return append(dst, "-1"...)
	}
	return strconv.AppendInt(dst, int64(len(b)), 10)
}

func (f *Format) appendHeaders(dst []byte, r *kgo.Record) []byte {
	for i, h := range r.Headers {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = append(f.appendData(dst, []byte(h.Key)), '=')
		if h.Value == nil {
			dst = append(dst, "NULL"...)
		}
		dst = f.appendData(dst, h.Value)
	}
	return dst
}
