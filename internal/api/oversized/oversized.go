// Package oversized builds requests of every API that are huge in one respect, to test a broker's memory limits.
// Only tests and benchmarks use it.
//
// The requests are meant to leave the state of a broker small: they only validate changes, and they delete only what
// does not exist.
package oversized

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A Target names resources that exist on the broker and have large descriptions.
type Target struct {
	Topic   string
	TopicID [16]byte
	Group   string // it has committed offsets for the topic
}

// A Fill determines what the entries of a large array contain.
type Fill string

// The fills.
const (
	Repeated Fill = "repeated" // the same existing names in every entry
	Distinct Fill = "distinct" // different names and numbers, most of which do not exist
	Empty    Fill = "empty"    // as few bytes as possible
	Extreme  Fill = "extreme"  // like Repeated, with the largest counts, sizes and timeouts
)

// A Shape is one way in which a request is huge. Fields are named by their paths in kmsg's structs.
type Shape struct {
	Key, Version int16
	Fill         Fill
	Many         string // the array, or the UnknownTags, with many entries; "" for none
	Long         string // the string or the bytes that are long; "" for none
}

func (s Shape) String() string {
	return fmt.Sprintf("%s v%d fill=%s many=%s long=%s", kmsg.NameForKey(s.Key), s.Version, s.Fill, s.Many, s.Long)
}

// Shapes lists the shapes of an API. Some of them concern fields that the version does not have.
func Shapes(key, version int16) []Shape {
	var arrays, tags, texts []string
	var walk func(t reflect.Type, path string)
	walk = func(t reflect.Type, path string) {
		switch {
		case t == reflect.TypeFor[kmsg.Tags]():
			tags = append(tags, path)
		case t.Kind() == reflect.String || t == reflect.TypeFor[[]byte]():
			texts = append(texts, path)
		case t.Kind() == reflect.Slice:
			arrays = append(arrays, path)
			walk(t.Elem(), path)
		case t.Kind() == reflect.Pointer:
			walk(t.Elem(), path)
		case t.Kind() == reflect.Struct:
			for f := range t.Fields() {
				walk(f.Type, path+"."+f.Name)
			}
		}
	}
	walk(reflect.TypeOf(kmsg.RequestForKey(key)), "")

	shapes := []Shape{{key, version, Extreme, "", ""}}
	for _, many := range arrays {
		for _, fill := range []Fill{Repeated, Distinct, Empty} {
			shapes = append(shapes, Shape{key, version, fill, many, ""})
		}
	}
	for _, many := range tags {
		shapes = append(shapes, Shape{key, version, Repeated, many, ""})
	}
	for _, long := range texts {
		shapes = append(shapes, Shape{key, version, Repeated, "", long})
		for _, many := range arrays {
			if strings.HasPrefix(many, long[:strings.LastIndex(long, ".")+1]) && many != long { // one long name for many entries
				shapes = append(shapes, Shape{key, version, Distinct, many, long})
			}
		}
	}
	return shapes
}

// Build returns a request with the given number of entries in its large array and length bytes in its long field. In
// versions that are not flexible, strings are limited to 32,767 bytes.
func (s Shape) Build(t Target, entries, length int) kmsg.Request {
	req := kmsg.RequestForKey(s.Key)
	req.SetVersion(s.Version)
	if strings.Contains(kmsg.NameForKey(s.Key), "Delete") {
		t.Topic, t.TopicID, t.Group = "missing", [16]byte{1}, "missing"
	}
	b := builder{s, t, entries, length, req.IsFlexible()}
	b.fill(reflect.ValueOf(req).Elem(), "", outside)
	req.SetVersion(s.Version)
	return req
}

// Frame returns the result of Build as it is sent. kmsg does not encode a string of more than 32,767 bytes, although
// flexible versions can carry one, so such a string replaces a shorter one in the encoded request.
func (s Shape) Frame(f *kmsg.RequestFormatter, t Target, entries, length int) []byte {
	if frame := f.AppendRequest(nil, s.Build(t, entries, length), 1); frame != nil {
		return frame
	}
	compact := func(length int) []byte {
		text := longText(s.Long, length)
		return append(binary.AppendUvarint(nil, uint64(len(text)+1)), text...)
	}
	const short = 30_000
	head, tail, found := bytes.Cut(f.AppendRequest(nil, s.Build(t, entries, short), 1), compact(short))
	if !found {
		panic(fmt.Sprintf("BUG: %v cannot be encoded", s))
	}
	frame := slices.Concat(head, compact(length), tail)
	binary.BigEndian.PutUint32(frame, uint32(len(frame)-4))
	return frame
}

// longText returns the value of the string at a path, with about length bytes.
func longText(path string, length int) string {
	unit := "\x01" // quoting makes it four times as long
	if strings.HasSuffix(path, "Regex") || strings.HasSuffix(path, "Pattern") {
		unit = []string{`\pL`, `a{999}`, `(a|b)`}[length%3]
	}
	return strings.Repeat(unit, length/len(unit))
}

type builder struct {
	Shape
	Target
	entries, length int
	flexible        bool
}

// outside is the entry number of fields that are not in the large array.
const outside = -1

// fill sets v, which is at a path and belongs to an entry of the large array.
func (b *builder) fill(v reflect.Value, path string, entry int) {
	name := path[strings.LastIndex(path, ".")+1:]
	switch t := v.Type(); {
	case t == reflect.TypeFor[kmsg.Tags]():
		if path == b.Many {
			for i := range b.entries {
				v.Addr().Interface().(*kmsg.Tags).Set(uint32(100+i), nil)
			}
		}
	case t == reflect.TypeFor[[]byte]():
		if path == b.Long {
			v.SetBytes(make([]byte, b.length))
		}
	case t.Kind() == reflect.String:
		v.SetString(b.text(path, name, entry))
	case t.Kind() == reflect.Pointer:
		if t.Elem().Kind() == reflect.String && (name == "Topic" || name == "GroupID" || name == "MemberID" && b.isShareSession() || path == b.Long) || t.Elem().Kind() == reflect.Struct && b.leadsOn(path) {
			v.Set(reflect.New(t.Elem()))
			b.fill(v.Elem(), path, entry)
		}
	case t.Kind() == reflect.Slice:
		b.fillArray(v, path, entry)
	case t.Kind() == reflect.Struct:
		if d, ok := v.Addr().Interface().(interface{ Default() }); ok {
			d.Default()
		}
		for i := range v.NumField() {
			b.fill(v.Field(i), path+"."+t.Field(i).Name, entry)
		}
	case name == "TopicID":
		id := b.TopicID
		if b.Fill == Distinct && entry > 0 {
			copy(id[:], strconv.Itoa(entry))
		}
		v.Set(reflect.ValueOf(id))
	case t.Kind() == reflect.Bool:
		v.SetBool(name == "ValidateOnly" || strings.HasPrefix(name, "Include"))
	case v.CanInt():
		v.SetInt(b.number(name, v.Int(), entry))
	}
}

// isShareSession reports whether the request belongs to a share session, which needs a member ID.
func (b *builder) isShareSession() bool {
	return kmsg.Key(b.Key) == kmsg.ShareFetch || kmsg.Key(b.Key) == kmsg.ShareAcknowledge
}

// leadsOn reports whether the large array or the long field is at a path or below it.
func (b *builder) leadsOn(path string) bool {
	return strings.HasPrefix(b.Many+".", path+".") || strings.HasPrefix(b.Long+".", path+".")
}

func (b *builder) fillArray(v reflect.Value, path string, entry int) {
	if path != b.Many {
		// A null array requests everything, so arrays stay null. The exceptions are partition lists, and the top-level
		// lists that Extreme needs.
		if b.leadsOn(path) || b.Fill == Extreme && strings.Count(path, ".") == 1 || strings.HasSuffix(path, ".Partitions") {
			v.Set(reflect.MakeSlice(v.Type(), 1, 1))
			b.fill(v.Index(0), path, entry)
		}
		return
	}
	v.Set(reflect.MakeSlice(v.Type(), b.entries, b.entries))
	for i := range b.entries {
		switch {
		case b.Fill == Distinct || b.Fill == Repeated && i == 0:
			b.fill(v.Index(i), path, i)
		case b.Fill == Repeated:
			v.Index(i).Set(v.Index(0))
		}
	}
}

func (b *builder) text(path, name string, entry int) string {
	switch {
	case path == b.Long:
		if !b.flexible || b.Many != "" {
			return longText(path, min(b.length, math.MaxInt16))
		}
		return longText(path, b.length)
	case b.Fill == Distinct && entry > 0:
		return "n" + strconv.Itoa(entry)
	case strings.HasPrefix(name, "Group"):
		return b.Group
	case name == "Topic" && kmsg.Key(b.Key) == kmsg.CreateTopics:
		return "new"
	}
	return b.Topic
}

func (b *builder) number(name string, byDefault int64, entry int) int64 {
	switch {
	case (name == "Partition" || name == "Partitions") && b.Fill == Distinct:
		return int64(max(entry, 0))
	case name == "ShareSessionEpoch" && kmsg.Key(b.Key) == kmsg.ShareAcknowledge:
		return -1
	case name == "MaxRecords" && b.Fill != Extreme: // which would wait for weeks
		return 1
	case name == "BrokerID" || name == "ControllerID" || name == "VoterID":
		return 999_999
	case b.Fill == Extreme && slices.ContainsFunc([]string{"Count", "NumPartitions", "Bytes", "WaitMillis", "Limit", "NumOffsets"},
		func(suffix string) bool { return strings.HasSuffix(name, suffix) }):
		return math.MaxInt32
	case name == "ResourceType" || name == "ResourceTypes":
		return int64(kmsg.ConfigResourceTypeTopic)
	case name == "ReplicationFactor" && b.Version == 0:
		return math.MaxInt16 // this version has no validate-only mode
	case name == "NumPartitions" || name == "ReplicationFactor" || name == "Acks":
		return 1
	case strings.HasSuffix(name, "MaxBytes"):
		return 1 << 20
	case name == "SessionTimeoutMillis":
		return 6000
	case strings.HasSuffix(name, "TimeoutMillis"):
		return 1000
	}
	return byDefault
}
