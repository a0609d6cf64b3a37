package console

import (
	"cmp"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/admin/records"
	"github.com/gregor-kafka/gregor/internal/client/decode"
	"github.com/gregor-kafka/gregor/internal/client/search"
	"github.com/gregor-kafka/gregor/internal/client/typed"
)

const csvColumns = "topic,partition,offset,timestamp,key,keyFormat,value,valueFormat,headers"

// csvHeader returns the names of csvColumns and of the form's fields. A last column has the marks of uncommitted records,
// if the form asks for those.
func (f *messageForm) csvHeader() []byte {
	header := []byte(csvColumns)
	for _, field := range f.Fields {
		header = appendCSVCell(append(header, ','), field.Name)
	}
	if !f.query.ReadCommitted {
		header = append(header, ",transaction"...)
	}
	return append(header, "\r\n"...)
}

// appendCSV appends a record as one row of csvHeader. Data that cannot be decoded is hexadecimal, and its fields are empty.
// The row has no place for the reason, so the download counts it as missed.
func (d *download) appendCSV(dst []byte, r *kgo.Record) []byte {
	f := d.form
	dst = fmt.Appendf(appendCSVCell(dst, r.Topic), ",%d,%d,", r.Partition, r.Offset)
	if r.Timestamp.UnixMilli() >= 0 {
		dst = r.Timestamp.UTC().AppendFormat(dst, "2006-01-02T15:04:05.000Z")
	}
	key, value := f.decoder.Record(d.r.ctx, r)
	if reason := cmp.Or(value.Error, key.Error); reason != "" {
		d.undecoded++
		d.firstUndecoded = cmp.Or(d.firstUndecoded, fmt.Sprintf("partition %d offset %d: %s", r.Partition, r.Offset, reason))
	}
	for _, v := range []decode.Result{key, value} {
		dst = appendCSVCell(append(dst, ','), csvText(v))
		dst = append(append(dst, ','), v.Format...)
	}
	var line struct{ Headers json.RawMessage }
	if len(r.Headers) > 0 {
		_ = json.Unmarshal(records.AppendJSON(nil, &kgo.Record{Headers: r.Headers}), &line) // AppendJSON writes valid JSON
	}
	dst = appendCSVCell(append(dst, ','), string(line.Headers))
	for _, field := range f.Fields {
		text, _, _ := field.Text(r, key, value)
		dst = appendCSVCell(append(dst, ','), strings.ToValidUTF8(string(text), "\ufffd")) // a header may be binary
	}
	if !f.query.ReadCommitted {
		dst = append(append(dst, ','), records.Uncommitted(r)...)
	}
	return append(dst, "\r\n"...)
}

func csvText(r decode.Result) string {
	switch {
	case r.Structured():
		return strings.TrimSpace(string(search.ExportedJSON(r)))
	case r.Value.Kind() == typed.Bytes:
		return hex.EncodeToString(r.Value.Data())
	}
	return string(r.Value.Data())
}

// appendCSVCell appends a quoted cell. An apostrophe precedes text that a spreadsheet would run as a formula.
func appendCSVCell(dst []byte, text string) []byte {
	if text == "" {
		return dst
	}
	dst = append(dst, '"')
	if looksLikeFormula(text) {
		dst = append(dst, '\'')
	}
	return append(append(dst, strings.ReplaceAll(text, `"`, `""`)...), '"')
}

// looksLikeFormula reports whether the first visible character starts a formula, also in its full-width form, or
// whether a tab or a carriage return precedes that character. A negative number is not a formula.
func looksLikeFormula(text string) bool {
	first, _ := utf8.DecodeRuneInString(strings.TrimLeftFunc(text, func(c rune) bool {
		return c != '\t' && c != '\r' && (unicode.IsSpace(c) || unicode.In(c, unicode.Cc, unicode.Cf))
	}))
	return strings.ContainsRune("=+-@\t\r＝＋－＠", first) && !isSignedNumber(text)
}

// isSignedNumber reports whether text is a sign that is followed by a decimal number, and by nothing else.
func isSignedNumber(text string) bool {
	if len(text) < 2 || text[0] != '-' && text[0] != '+' || text[1] < '0' || text[1] > '9' {
		return false
	}
	return strings.Trim(text[1:], "0123456789") == "" || json.Valid([]byte(text[1:]))
}
