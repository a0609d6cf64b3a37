package api

import (
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/net/wire"
)

// fillRandomly gives every field below v a random value, including unknown tagged fields.
func fillRandomly(v reflect.Value, rng *rand.Rand) {
	switch v.Kind() {
	case reflect.String:
		v.SetString(string(make([]byte, rng.IntN(200))))
	case reflect.Pointer:
		if rng.IntN(3) > 0 {
			v.Set(reflect.New(v.Type().Elem()))
			fillRandomly(v.Elem(), rng)
		}
	case reflect.Slice:
		if n := rng.IntN(4); n > 0 {
			v.Set(reflect.MakeSlice(v.Type(), n, n))
			for i := range n {
				fillRandomly(v.Index(i), rng)
			}
		}
	case reflect.Struct:
		if tags, ok := v.Addr().Interface().(*kmsg.Tags); ok {
			if rng.IntN(3) == 0 {
				tags.Set(100, []byte("value"))
			}
			return
		}
		for _, field := range v.Fields() {
			fillRandomly(field, rng)
		}
	case reflect.Array:
		fillRandomly(v.Index(0), rng)
	case reflect.Bool:
		v.SetBool(rng.IntN(2) == 0)
	default:
		if rng.IntN(2) == 0 {
			v.Set(reflect.ValueOf(1).Convert(v.Type()))
		}
	}
}

// eachServed calls do for every version of every API of brokers and controllers.
func eachServed(do func(key, version int16)) {
	for _, a := range specs() {
		for version := a.min; version <= a.max; version++ {
			do(a.key.Int16(), version)
		}
	}
}

func TestSchemaReadsWhatKmsgWrites(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	eachServed(func(key, version int16) {
		l := schemaOf(key, version)
		for range 10 {
			req := kmsg.RequestForKey(key)
			fillRandomly(reflect.ValueOf(req).Elem(), rng)
			req.SetVersion(version)
			d := wire.NewDecoder(req.AppendTo(nil))
			l.Count(&d, req.IsFlexible())
			if d.Bad() || d.Len() > 0 {
				t.Fatalf("%s version %d: bad: %v, %d bytes are left", kmsg.NameForKey(key), version, d.Bad(), d.Len())
			}
		}
	})
}

func TestEntriesCost(t *testing.T) {
	req := &kmsg.OffsetCommitRequest{Version: 8, Group: "group", Topics: []kmsg.OffsetCommitRequestTopic{
		{Topic: "abc", Partitions: make([]kmsg.OffsetCommitRequestTopicPartition, 10)},
	}}
	req.UnknownTags.Set(7, nil)
	d := wire.NewDecoder(req.AppendTo(nil))
	want := entryCost(len("group")) + 10*entryCost(len("groupabc")) + entryCost(0)
	if got := entriesCost(schemaOf(req.Key(), 8).Count(&d, true)); got != want {
		t.Errorf("got %d, want %d", got, want)
	}
}

func TestSizerIsAnUpperBound(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	eachServed(func(key, version int16) {
		resp := kmsg.ResponseForKey(key)
		v := reflect.ValueOf(resp).Elem()
		fillRandomly(v, rng)
		resp.SetVersion(version)
		clearTags(v)
		if bound, size := newSizer(v.Type()).of(v), len(resp.AppendTo(nil)); bound < size {
			t.Errorf("%s version %d: the estimate is %d, but the response has %d bytes", kmsg.NameForKey(key), version, bound, size)
		}
	})
}

// clearTags removes unknown tagged fields, which no handler sets.
func clearTags(v reflect.Value) {
	switch {
	case v.Type() == reflect.TypeFor[kmsg.Tags]():
		v.SetZero()
	case v.Kind() == reflect.Pointer && !v.IsNil():
		clearTags(v.Elem())
	case v.Kind() == reflect.Slice:
		for i := range v.Len() {
			clearTags(v.Index(i))
		}
	case v.Kind() == reflect.Struct:
		for _, field := range v.Fields() {
			clearTags(field)
		}
	}
}
