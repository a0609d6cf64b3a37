package protobuf

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/schema"
)

// A Schema is a compiled Protobuf schema. It implements schema.Compiled.
type Schema struct {
	*File
	fromDescriptor    bool
	normalizingClient bool
}

// ForNormalizingClient returns the schema as a client means it that asks for normalization. Confluent's Java serializer then sends
// written-out map entries as usual, but does not count them in its message indexes.
func (s *Schema) ForNormalizingClient() *Schema { return &Schema{s.File, s.fromDescriptor, true} }

// Canonical implements schema.Compiled. The text has no comments of the source, and a fixed layout and order of declarations. With
// normalize, fields are sorted by number, names are fully qualified, and all maps are written as map fields.
func (s *Schema) Canonical(normalize bool) string {
	return s.print(style{resolved: normalize, sorted: normalize, skipEntries: normalize && s.normalizingClient})
}

func (f *File) print(s style) string {
	var text bytes.Buffer
	(&printer{style: s, out: &text}).file(f)
	return text.String()
}

// Meanings implements schema.Compiled. Each digest covers the message indexes. A second one describes what Confluent's registry
// stores, if that loses something.
func (s *Schema) Meanings(normalize bool) []schema.Digest {
	own := style{resolved: true, sorted: normalize, meaning: true, skipEntries: s.normalizingClient}
	lossy := own
	lossy.wireStrings, lossy.keptOnly, lossy.sortedFully = !s.fromDescriptor, s.fromDescriptor, normalize && s.normalizingClient
	return slices.Compact([]schema.Digest{s.digest(own), s.digest(lossy)})
}

func (f *File) digest(s style) schema.Digest {
	hash := sha256.New()
	out := bufio.NewWriterSize(hash, 512)
	(&printer{style: s, out: out}).file(f)
	_ = out.Flush() // a hash accepts everything
	return schema.Digest(hash.Sum(nil))
}

// MayNeedRepair reports cheaply whether a stored text may have an option that an earlier gregor has printed in a way that Wire
// cannot read, such as "{ gte : - 90 }" or "1e+06".
func MayNeedRepair(text string) bool {
	return strings.Contains(text, " = { ") || strings.Contains(text, "e+")
}

// Repaired returns the text of the schema, or its canonical text if Wire cannot read that.
func (s *Schema) Repaired() string {
	if s.needsRepair {
		return s.Canonical(false)
	}
	return s.text
}
