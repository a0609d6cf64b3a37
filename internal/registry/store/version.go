package store

import (
	"cmp"
	"crypto/md5"
	"encoding/binary"
	"errors"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/cespare/xxhash/v2"

	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/schema/jsontree"
)

// A Content is what an ID stands for.
type Content struct {
	Type       schema.Type
	Text       string
	References []schema.Reference
	Metadata   string // JSON, or empty
	RuleSet    string // JSON, or empty
}

// Equal reports whether two contents are the same in every byte.
func (c *Content) Equal(o *Content) bool {
	return c.Type == o.Type && c.Text == o.Text && slices.Equal(c.References, o.References) && c.Metadata == o.Metadata && c.RuleSet == o.RuleSet
}

// Hash computes the GUID as Confluent's registry does. MD5 is not trusted to tell contents apart.
func (c *Content) Hash() schema.GUID {
	data := append(make([]byte, 0, 2048), c.Text...) // on the stack for most schemas
	for _, r := range c.References {
		data = binary.BigEndian.AppendUint32(append(append(data, r.Name...), r.Subject...), uint32(r.Version))
	}
	if c.Metadata != "" {
		metadata, _ := jsontree.Parse(c.Metadata)
		data = append(data, 1)
		for _, member := range []string{"tags", "properties", "sensitive"} {
			data = appendStrings(data, metadata.Get(member).Sorted())
		}
	}
	if c.RuleSet != "" {
		rules, _ := jsontree.Parse(c.RuleSet)
		data = appendStrings(append(data, 1), rules)
	}
	return md5.Sum(data)
}

// appendStrings appends the names and the strings of a value.
func appendStrings(data []byte, v *jsontree.Value) []byte {
	for _, item := range v.Items() {
		data = appendStrings(data, item)
	}
	for name, member := range v.Members() {
		data = appendStrings(append(data, name...), member)
	}
	return append(data, v.Str()...)
}

// A Schema is a Content with its ID in one context.
type Schema struct {
	Content
	GUID schema.GUID
	ID   int32
	Sum  uint32 // of the text; versions often differ only near their ends

	Meaning atomic.Pointer[Meaning] // nil until a lookup has needed it

	// Guarded by State.mu.
	holders  []*Version // never empty while the State has the Schema
	sameGUID *Schema    // the previous Schema of the context with this GUID
}

// SumOf returns the checksum of a text.
func SumOf(text string) uint32 { return uint32(xxhash.Sum64String(text)) }

// A Meaning has the first results of schema.Compiled.Meanings.
type Meaning struct{ Ordered, Normalized schema.Digest }

// NewSchema returns a Schema that is not stored yet.
func NewSchema(id int32, c Content) *Schema {
	return &Schema{Content: c, GUID: c.Hash(), ID: id, Sum: SumOf(c.Text)}
}

// A Version is a schema's place in a subject.
type Version struct {
	*Schema
	Subject   string
	Number    int32
	Deleted   bool
	Timestamp int64 // of its record

	unknown string // the other members of its record in JSON, each after a comma
}

func (v *Version) key() key { return key{schemaKey, v.Subject, v.Number} }

// The memory of the state's objects with their entries in its indexes, but without their texts.
const (
	subjectSize   = 100
	schemaSize    = 210
	versionSize   = 70
	referenceSize = 80
)

func (s *Schema) size() int64 {
	texts := len(s.Text) + len(s.Metadata) + len(s.RuleSet)
	for _, r := range s.References {
		texts += referenceSize + len(r.Name) + len(r.Subject)
	}
	return int64(schemaSize + texts + texts/16) // allocations are rounded up
}

func (v *Version) size() int64 { return int64(versionSize + len(v.unknown)) }

// value returns the value of the version's record.
func (v *Version) value() []byte {
	o := jsontree.NewObject().Set("subject", jsontree.NewString(v.Subject)).Set("version", jsontree.NewInt(v.Number)).Set("id", jsontree.NewInt(v.ID))
	b := o.Append(nil)
	b = v.AppendMembers(append(b[:len(b)-1], ','), v.Text)
	b = append(b, v.unknown...)
	return append(jsontree.NewBool(v.Deleted).Append(append(b, `,"deleted":`...)), '}')
}

// AppendMembers appends the content as members of a JSON object, with text in place of its own.
func (c *Content) AppendMembers(b []byte, text string) []byte {
	b = jsontree.AppendString(append(b, `"schemaType":`...), string(c.Type))
	if len(c.References) > 0 {
		items := make([]*jsontree.Value, len(c.References))
		for i, r := range c.References {
			items[i] = jsontree.NewObject().Set("name", jsontree.NewString(r.Name)).Set("subject", jsontree.NewString(r.Subject)).Set("version", jsontree.NewInt(r.Version))
		}
		b = jsontree.NewArray(items...).Append(append(b, `,"references":`...))
	}
	if c.Metadata != "" {
		b = append(append(b, `,"metadata":`...), c.Metadata...)
	}
	if c.RuleSet != "" {
		b = append(append(b, `,"ruleSet":`...), c.RuleSet...)
	}
	return jsontree.AppendString(append(b, `,"schema":`...), text)
}

// ParseContent reads the members that AppendMembers writes. The result does not keep the text of v alive, and is complete even after an error.
func ParseContent(v *jsontree.Value) (c Content, err error) {
	c.Type, c.Text = schema.Type(cmp.Or(v.Get("schemaType").Str(), string(schema.Avro))), v.Get("schema").Str()
	if !strings.Contains(c.Text, `"`) { // the parser has already copied a string with an escape
		c.Text = strings.Clone(c.Text)
	}
	known := []schema.Type{schema.Avro, schema.Protobuf, schema.JSON}
	if i := slices.Index(known, c.Type); i >= 0 {
		c.Type = known[i]
	}
	for _, r := range v.Get("references").Items() {
		version, ok := r.Get("version").Int(32)
		if !ok || r.Get("name").Str() == "" || r.Get("subject").Str() == "" {
			err = errors.New("a reference needs a name, a subject and a version")
		}
		c.References = append(c.References, schema.Reference{Name: strings.Clone(r.Get("name").Str()), Subject: strings.Clone(r.Get("subject").Str()), Version: int32(version)})
	}
	if m := v.Get("metadata"); m.IsSet() {
		c.Metadata = m.String()
	}
	if r := v.Get("ruleSet"); r.IsSet() {
		c.RuleSet = r.String()
	}
	return c, err
}

func parseVersion(k key, id int32, value *jsontree.Value, timestamp int64) *Version {
	c, _ := ParseContent(value) // Confluent's registry serves a version with an incomplete reference
	v := &Version{Schema: NewSchema(id, c), Subject: k.subject, Number: k.version, Timestamp: timestamp}
	v.Deleted, _ = boolean(value.Get("deleted"))
	known := valueShapes[schemaKey]
	var unknown []byte
	for name, member := range value.Members() {
		if known[name] == nil {
			unknown = member.Append(append(jsontree.AppendString(append(unknown, ','), name), ':'))
		}
	}
	v.unknown = string(unknown)
	return v
}
