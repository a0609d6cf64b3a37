package decode

import (
	"encoding/base64"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/typed"
)

// The names of Kafka Connect's and Debezium's decimals. The first is bytes with the scale in its schema, and the second
// a record of "scale" and "value".
const (
	connectDecimal       = "org.apache.kafka.connect.data.Decimal"
	variableScaleDecimal = "io.debezium.data.VariableScaleDecimal"
)

// timeType returns the time that an integer counts, and the Avro type that stores it. name is a logical type of Avro,
// or the name of a schema in Kafka Connect or Debezium. For other names, the Avro type is "".
func timeType(name string) (_ typed.Time, avroType string) {
	switch name {
	case "date", "org.apache.kafka.connect.data.Date", "io.debezium.time.Date":
		return typed.Time{Kind: typed.Date, Unit: typed.Day}, "int"
	case "time-millis", "org.apache.kafka.connect.data.Time", "io.debezium.time.Time":
		return typed.Time{Kind: typed.TimeOfDay, Unit: time.Millisecond}, "int"
	case "time-micros", "io.debezium.time.MicroTime":
		return typed.Time{Kind: typed.TimeOfDay, Unit: time.Microsecond}, "long"
	case "io.debezium.time.NanoTime":
		return typed.Time{Kind: typed.TimeOfDay, Unit: time.Nanosecond}, "long"
	case "timestamp-millis", "org.apache.kafka.connect.data.Timestamp":
		return typed.Time{Kind: typed.Timestamp, Unit: time.Millisecond}, "long"
	case "timestamp-micros":
		return typed.Time{Kind: typed.Timestamp, Unit: time.Microsecond}, "long"
	case "timestamp-nanos":
		return typed.Time{Kind: typed.Timestamp, Unit: time.Nanosecond}, "long"
	case "local-timestamp-millis", "io.debezium.time.Timestamp":
		return typed.Time{Kind: typed.Timestamp, Unit: time.Millisecond, Local: true}, "long"
	case "local-timestamp-micros", "io.debezium.time.MicroTimestamp":
		return typed.Time{Kind: typed.Timestamp, Unit: time.Microsecond, Local: true}, "long"
	case "local-timestamp-nanos", "io.debezium.time.NanoTimestamp":
		return typed.Time{Kind: typed.Timestamp, Unit: time.Nanosecond, Local: true}, "long"
	case "io.debezium.time.MicroDuration":
		return typed.Time{Kind: typed.Duration, Unit: time.Microsecond}, "long"
	}
	return typed.Time{}, ""
}

// markTime annotates v as a count of t's unit, if v is an integer.
func markTime(b *typed.Builder, v typed.Value, t typed.Time) {
	var ok bool
	if t.Count, ok = v.Int(); ok {
		b.MarkTime(v, t)
	}
}

// markDecimal annotates v as a decimal, if unscaled is bytes or their base64.
func markDecimal(b *typed.Builder, v, unscaled typed.Value, scale int64) {
	switch unscaled.Kind() {
	case typed.Bytes:
		b.MarkDecimal(v, unscaled.Data(), scale)
	case typed.Text:
		if data, err := base64.StdEncoding.AppendDecode(nil, unscaled.Data()); err == nil && len(data) > 0 {
			b.MarkDecimal(v, data, scale)
		}
	}
}

// markVariableScaleDecimal annotates v as a decimal, if it has exactly the fields of variableScaleDecimal.
func markVariableScaleDecimal(b *typed.Builder, v typed.Value) {
	unscaled, _ := v.Member("value")
	member, _ := v.Member("scale")
	if scale, ok := member.Int(); ok && scale == int64(int32(scale)) && v.Count() == 3 {
		markDecimal(b, v, unscaled, scale)
	}
}
