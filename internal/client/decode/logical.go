package decode

import (
	"encoding/base64"

	"github.com/gregor-kafka/gregor/internal/client/typed"
	"github.com/gregor-kafka/gregor/internal/schema/avro"
)

const (
	connectDecimal       = avro.ConnectDecimal
	variableScaleDecimal = avro.VariableScaleDecimal
)

// timeType is avro.TimeType in the terms of package typed.
func timeType(name string) (_ typed.Time, avroType string) {
	form, unit, avroType := avro.TimeType(name)
	kinds := [...]typed.Kind{
		avro.Date: typed.Date, avro.TimeOfDay: typed.TimeOfDay, avro.Duration: typed.Duration,
		avro.Timestamp: typed.Timestamp, avro.LocalTimestamp: typed.Timestamp,
	}
	return typed.Time{Kind: kinds[form], Unit: unit, Local: form == avro.LocalTimestamp}, avroType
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
