package avro

import (
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"math"
	"math/big"
	"regexp"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/schema/jsontree"
)

// decimalBytesMax limits the fixed that a decimal is padded to.
const decimalBytesMax = 512

func (n *node) logicalType() string { return n.props.Get("logicalType").Str() }
func (n *node) connectName() string { return n.props.Get("connect.name").Str() }

// The names of Kafka Connect's and Debezium's decimals. The first is bytes with the scale in its schema, and the second
// a record of "scale" and "value".
const (
	ConnectDecimal       = "org.apache.kafka.connect.data.Decimal"
	VariableScaleDecimal = "io.debezium.data.VariableScaleDecimal"
)

// A TimeForm says how a time is written as text.
type TimeForm uint8

// The forms.
const (
	Date TimeForm = iota + 1
	TimeOfDay
	Timestamp
	LocalTimestamp
	Duration
)

// TimeType returns the time that an integer counts, and the Avro type that stores it. name is a logical type of Avro,
// or the name of a schema in Kafka Connect or Debezium. For other names, the Avro type is "".
func TimeType(name string) (_ TimeForm, unit time.Duration, avroType string) {
	switch name {
	case "date", "org.apache.kafka.connect.data.Date", "io.debezium.time.Date":
		return Date, 24 * time.Hour, "int"
	case "time-millis", "org.apache.kafka.connect.data.Time", "io.debezium.time.Time":
		return TimeOfDay, time.Millisecond, "int"
	case "time-micros", "io.debezium.time.MicroTime":
		return TimeOfDay, time.Microsecond, "long"
	case "io.debezium.time.NanoTime":
		return TimeOfDay, time.Nanosecond, "long"
	case "timestamp-millis", "org.apache.kafka.connect.data.Timestamp":
		return Timestamp, time.Millisecond, "long"
	case "timestamp-micros":
		return Timestamp, time.Microsecond, "long"
	case "timestamp-nanos":
		return Timestamp, time.Nanosecond, "long"
	case "local-timestamp-millis", "io.debezium.time.Timestamp":
		return LocalTimestamp, time.Millisecond, "long"
	case "local-timestamp-micros", "io.debezium.time.MicroTimestamp":
		return LocalTimestamp, time.Microsecond, "long"
	case "local-timestamp-nanos", "io.debezium.time.NanoTimestamp":
		return LocalTimestamp, time.Nanosecond, "long"
	case "io.debezium.time.MicroDuration":
		return Duration, time.Microsecond, "long"
	}
	return 0, 0, ""
}

// parseTime converts the text of a time to the number of its logical type. It fails if that would drop digits.
func (n *node) parseTime(text string) (_ int64, ok bool) {
	form, unit, _ := TimeType(n.logicalType())
	if form == 0 {
		form, unit, _ = TimeType(n.connectName())
	}
	nanos := form.nanos(text)
	if nanos == nil {
		return 0, false
	}
	units, rest := nanos.QuoRem(nanos, big.NewInt(int64(unit)), new(big.Int))
	return units.Int64(), units.IsInt64() && rest.Sign() == 0
}

// nanos returns a time in nanoseconds, or nil if the text has another form.
func (f TimeForm) nanos(text string) *big.Int {
	switch f {
	case Duration:
		if d, err := time.ParseDuration(text); err == nil {
			return big.NewInt(int64(d))
		}
	case TimeOfDay:
		text = "1970-01-01 " + text
	}
	layout := [...]string{Date: time.DateOnly, TimeOfDay: time.DateTime, Timestamp: time.RFC3339, LocalTimestamp: "2006-01-02T15:04:05", Duration: ""}[f]
	t, err := time.Parse(layout, text)
	if err != nil || layout == "" {
		return nil
	}
	nanos := new(big.Int).Mul(big.NewInt(t.Unix()), big.NewInt(int64(time.Second)))
	return nanos.Add(nanos, big.NewInt(int64(t.Nanosecond())))
}

// decimal returns the bytes of a number, if n is a decimal. It fails if that would drop digits.
func (n *node) decimal(v *jsontree.Value, anyPrecision bool) ([]byte, error) {
	var scale int64
	switch {
	case n.logicalType() == "decimal":
		scale = integerOf(n.props.Get("scale"))
	case n.logicalType() == "big-decimal":
		scale = v.Scale()
	case n.connectName() == ConnectDecimal:
		scale = integerOf(n.props.Get("connect.parameters").Get("scale"))
	default:
		return nil, mismatch(n, v)
	}
	data, digits := v.Unscaled(scale, min(n.size, decimalBytesMax))
	precision := integerOf(n.props.Get("precision"))
	tooLong := int64(digits) > precision && !anyPrecision
	switch {
	case n.logicalType() == "decimal" && (data == nil || tooLong):
		return nil, fmt.Errorf("%.60s does not fit into a decimal with precision %d and scale %d", v, precision, scale)
	case data == nil:
		return nil, fmt.Errorf("%.60s does not fit into a decimal with scale %d", v, scale)
	case n.logicalType() == "big-decimal":
		return binary.AppendVarint(append(binary.AppendVarint(nil, int64(len(data))), data...), scale), nil
	}
	return data, nil
}

func (n *node) isDecimal() bool {
	return n.logicalType() == "decimal" || n.logicalType() == "big-decimal" || n.connectName() == ConnectDecimal
}

// numeral matches a number as exports quote it in order to keep its digits.
var numeral = regexp.MustCompile(`^[-+]?([0-9]+\.?[0-9]*|\.[0-9]+)([eE][-+]?[0-9]+)?$`)

func isNumeral(text string) bool { return numeral.MatchString(text) }

// quotedDecimal returns the bytes of a decimal that is given as a string, which has a number or the bytes in base64. Many
// numbers and words are valid base64 too, such as "1200" and "null".
func (n *node) quotedDecimal(text string) ([]byte, error) {
	precision, scale := integerOf(n.props.Get("precision")), integerOf(n.props.Get("scale"))
	printedAsNumber := n.logicalType() == "decimal" && precision > 0 && 0 <= scale && scale <= precision // also in the plain form
	data, notBase64 := base64.StdEncoding.DecodeString(text)
	padded := strings.HasSuffix(text, "=")
	switch {
	case isNumeral(text) && (printedAsNumber || notBase64 != nil):
		return n.decimal(jsontree.NewNumber(text), false)
	case isNumeral(text):
		return nil, fmt.Errorf("%.60q may be a number or base64: write the number without quotes", text)
	case notBase64 != nil || printedAsNumber && !padded:
		return nil, fmt.Errorf("%.60q is not a number such as 1200.50", text)
	case printedAsNumber && int64(digitsOf(data)) > precision:
		return nil, fmt.Errorf("%.60q, read as base64, does not fit into a decimal with precision %d", text, precision)
	}
	return data, nil
}

// digitsOf counts the decimal digits of a number in two's complement. It returns math.MaxInt if data exceeds decimalBytesMax.
func digitsOf(data []byte) int {
	if len(data) > decimalBytesMax {
		return math.MaxInt
	}
	x := new(big.Int).SetBytes(data)
	if negative := len(data) > 0 && data[0] >= 0x80; negative {
		x.Sub(new(big.Int).Lsh(big.NewInt(1), uint(8*len(data))), x)
	}
	return len(x.String())
}

// integerOf returns an attribute that is an integer, with or without quotes, or 0.
func integerOf(attribute *jsontree.Value) int64 {
	n, _ := parseInteger(attribute)
	return n
}
