package telemetry

import (
	"encoding/hex"
	"errors"
	"iter"
	"math"
	"strconv"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/gregor-kafka/gregor/internal/support/metrics"
)

var errMalformed = errors.New("not a valid OTLP MetricsData message")

// A field is one field of a protobuf message.
type field struct {
	number protowire.Number
	typ    protowire.Type
	scalar uint64 // of a varint or a fixed64
	bytes  []byte
}

func (f field) is(number protowire.Number, typ protowire.Type) bool {
	return f.number == number && f.typ == typ
}

// A decoder reads OTLP messages in place. It does not recurse, so no message can exhaust the stack.
type decoder struct{ err error }

// fields iterates over a message. At the first malformed field it sets d.err, which also ends all enclosing iterations.
func (d *decoder) fields(b []byte) iter.Seq[field] {
	return func(yield func(field) bool) {
		for len(b) > 0 && d.err == nil {
			var f field
			var tag int
			size := -1
			if f.number, f.typ, tag = protowire.ConsumeTag(b); tag >= 0 {
				b = b[tag:]
				switch f.typ {
				case protowire.VarintType:
					f.scalar, size = protowire.ConsumeVarint(b)
				case protowire.Fixed64Type:
					f.scalar, size = protowire.ConsumeFixed64(b)
				case protowire.Fixed32Type:
					_, size = protowire.ConsumeFixed32(b)
				case protowire.BytesType:
					f.bytes, size = protowire.ConsumeBytes(b)
				}
			}
			if size < 0 {
				d.err = errMalformed
				return
			}
			b = b[size:]
			if !yield(f) {
				return
			}
		}
	}
}

// each iterates over the messages or strings in a repeated field.
func (d *decoder) each(b []byte, number protowire.Number) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for f := range d.fields(b) {
			if f.is(number, protowire.BytesType) && !yield(f.bytes) {
				return
			}
		}
	}
}

// last returns a field that holds one message or string.
func (d *decoder) last(b []byte, number protowire.Number) (value []byte) {
	for value = range d.each(b, number) {
	}
	return value
}

// The field numbers in metrics.proto, resource.proto and common.proto.
const (
	dataResources      = 1 // MetricsData
	resourceItself     = 1 // ResourceMetrics
	resourceScopes     = 2
	resourceAttributes = 1 // Resource
	scopeMetrics       = 2 // ScopeMetrics

	metricName        = 1 // Metric
	metricGauge       = 5
	metricSum         = 7
	metricHistogram   = 9
	metricExponential = 10
	metricSummary     = 11

	seriesPoints      = 1 // Gauge, Sum, Histogram, ExponentialHistogram and Summary
	seriesTemporality = 2
	seriesMonotonic   = 3

	numberDouble = 4 // NumberDataPoint
	numberInt    = 6

	histogramCount   = 4 // HistogramDataPoint; the first two also in the points of the other distributions
	histogramSum     = 5
	histogramBuckets = 6
	histogramBounds  = 7

	pairKey   = 1 // KeyValue
	pairValue = 2

	anyString = 1 // AnyValue
	anyBool   = 2
	anyInt    = 3
	anyDouble = 4
	anyBytes  = 7
)

const (
	temporalityDelta    = 1
	flagNoRecordedValue = 1
)

// An otlpMetric is a Metric message whose data points are not decoded yet.
type otlpMetric struct {
	name   []byte
	form   protowire.Number // the field that holds data, or 0 if the type is unknown
	data   []byte
	kind   metrics.Kind
	deltas bool // each point is the change since the previous push
}

func (d *decoder) metric(b []byte) (m otlpMetric) {
	for f := range d.fields(b) {
		if f.typ != protowire.BytesType {
			continue
		}
		switch f.number {
		case metricName:
			m.name = f.bytes
		case metricGauge, metricSum:
			m.form, m.data, m.kind = f.number, f.bytes, metrics.KindGauge
		case metricHistogram, metricExponential, metricSummary:
			m.form, m.data, m.kind = f.number, f.bytes, metrics.KindHistogram
		}
	}
	if m.form == metricGauge || m.form == metricSummary {
		return m
	}
	for f := range d.fields(m.data) {
		switch {
		case f.is(seriesTemporality, protowire.VarintType):
			m.deltas = f.scalar == temporalityDelta
		case f.is(seriesMonotonic, protowire.VarintType) && m.form == metricSum && f.scalar != 0:
			m.kind = metrics.KindCounter
		}
	}
	return m
}

// pointFields returns the numbers of the fields that hold the attributes and the flags in the metric's data points.
func (m *otlpMetric) pointFields() (attributes, flags protowire.Number) {
	switch m.form {
	case metricHistogram:
		return 9, 10
	case metricExponential:
		return 1, 10
	}
	return 7, 8
}

// bucketsMax limits the buckets of a histogram.
const bucketsMax = 200

// A value is the value of a series. Its slices are never modified.
type value struct {
	number float64   // of a histogram: the sum
	bounds []float64 // the upper bounds of a histogram's buckets, without the last one, which is +Inf
	counts []uint64  // per bucket, not cumulative
}

// point decodes the value of a data point. recorded is false for a point that only marks the end of a series. Of an
// exponential histogram or a summary, it returns the sum and the count.
func (d *decoder) point(m *otlpMetric, b []byte) (v value, recorded bool) {
	_, flags := m.pointFields()
	var count uint64
	recorded = true
	for f := range d.fields(b) {
		switch {
		case f.is(flags, protowire.VarintType):
			recorded = f.scalar&flagNoRecordedValue == 0
		case m.kind != metrics.KindHistogram:
			if f.is(numberDouble, protowire.Fixed64Type) {
				v.number = math.Float64frombits(f.scalar)
			} else if f.is(numberInt, protowire.Fixed64Type) {
				v.number = float64(int64(f.scalar))
			}
		case f.is(histogramCount, protowire.Fixed64Type):
			count = f.scalar
		case f.is(histogramSum, protowire.Fixed64Type):
			v.number = math.Float64frombits(f.scalar)
		case m.form == metricHistogram && f.number == histogramBuckets:
			v.counts = appendFixed64(d, v.counts, f, func(n uint64) uint64 { return n })
		case m.form == metricHistogram && f.number == histogramBounds:
			v.bounds = appendFixed64(d, v.bounds, f, math.Float64frombits)
		}
	}
	if m.kind == metrics.KindHistogram && len(v.counts) == 0 {
		v.counts = []uint64{count}
	}
	return v, recorded
}

// appendFixed64 appends the elements of a repeated field, which may be packed. It stops at bucketsMax+1 elements.
func appendFixed64[T any](d *decoder, list []T, f field, convert func(uint64) T) []T {
	if f.typ == protowire.Fixed64Type && len(list) <= bucketsMax {
		return append(list, convert(f.scalar))
	}
	for b := f.bytes; len(b) > 0 && len(list) <= bucketsMax; {
		n, size := protowire.ConsumeFixed64(b)
		if size < 0 {
			d.err = errMalformed
			break
		}
		list, b = append(list, convert(n)), b[size:]
	}
	return list
}

// attribute decodes a KeyValue, and formats at most limit bytes of its value. Arrays and maps have an empty text.
func (d *decoder) attribute(b []byte, limit int) (key []byte, text string) {
	for f := range d.fields(d.last(b, pairValue)) {
		switch {
		case f.is(anyString, protowire.BytesType):
			text = string(f.bytes[:min(len(f.bytes), limit)])
		case f.is(anyBool, protowire.VarintType):
			text = strconv.FormatBool(f.scalar != 0)
		case f.is(anyInt, protowire.VarintType):
			text = strconv.FormatInt(int64(f.scalar), 10)
		case f.is(anyDouble, protowire.Fixed64Type):
			text = strconv.FormatFloat(math.Float64frombits(f.scalar), 'g', -1, 64)
		case f.is(anyBytes, protowire.BytesType):
			text = hex.EncodeToString(f.bytes[:min(len(f.bytes), limit)])
		}
	}
	return d.last(b, pairKey), text
}
