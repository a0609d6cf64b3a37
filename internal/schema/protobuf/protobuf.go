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
	fromDescriptor bool
	request        Request
}

// A Request has what affects the meaning of a submitted schema.
type Request struct {
	// Normalize is set if the client itself asks for normalization. Confluent's Java serializer then sends written-out map entries
	// as usual, but does not count them in its message indexes.
	Normalize bool
	// SubjectNormalizes is set if the subject's config asks for normalization, which the client does not know.
	SubjectNormalizes bool
	// SkipsEntries is set if the client does not count the map entries of a descriptor.
	SkipsEntries bool
	// Lookup is set if the client fails without a match, instead of getting a new version.
	Lookup bool
}

// For returns the schema as the client of a request means it.
func (s *Schema) For(r Request) *Schema { return &Schema{s.File, s.fromDescriptor, r} }

// ForLookup returns the schema for the same request with Lookup set.
func (s *Schema) ForLookup() *Schema {
	r := s.request
	r.Lookup = true
	return s.For(r)
}

// skipsEntries reports whether the client's message indexes do not count the map entries that have an index in s.
func (s *Schema) skipsEntries() bool {
	if s.fromDescriptor {
		return s.request.SkipsEntries
	}
	return s.request.Normalize && !s.keepsOrder && !s.hasPlaceholders
}

// Canonical implements schema.Compiled. The text has no comments of the source, and a fixed layout and order of declarations. With
// normalize, fields are sorted by number, names are fully qualified, and all maps are written as map fields.
func (s *Schema) Canonical(normalize bool) string {
	return s.print(style{resolved: normalize, sorted: normalize, skipEntries: s.skipsEntries()})
}

func (f *File) print(s style) string {
	var text bytes.Buffer
	(&printer{style: s, out: &text}).file(f)
	return text.String()
}

// Meanings implements schema.Compiled. The first digests cover the message indexes. A lookup also gets those of the same
// declarations with other indexes.
func (s *Schema) Meanings(normalize bool) (digests []schema.Digest) {
	for _, d := range s.digests(style{skipEntries: s.skipsEntries()}, normalize) {
		digests = append(digests, s.withOrder(d)...)
	}
	if s.request.Lookup {
		for _, numbering := range s.otherNumberings() {
			for _, d := range s.digests(numbering, normalize) {
				digests = append(digests, d, withMessagesFirst(d))
			}
		}
	}
	return digests
}

// digests returns the digest of the schema with a numbering of its messages, and that of what Confluent's registry stores for it,
// if that loses something.
func (s *Schema) digests(numbering style, normalize bool) []schema.Digest {
	own := numbering
	own.resolved, own.sorted, own.meaning = true, normalize, true
	lossy := own
	lossy.asWire, lossy.keptOnly, lossy.sortedFully = !s.fromDescriptor, s.fromDescriptor, normalize && s.request.Normalize
	return slices.Compact([]schema.Digest{s.digest(own), s.digest(lossy)})
}

// LooseMeaningsOf returns the normalized Meanings that an import has if the client sends it in the same way as s. A registration
// gets none, because it may move to that import for the sake of what another version has lost.
func (s *Schema) LooseMeaningsOf(imported *Schema) []schema.Digest {
	if !s.request.Lookup {
		return nil
	}
	return (&Schema{imported.File, s.fromDescriptor, s.request}).Meanings(true)
}

func (f *File) digest(s style) schema.Digest {
	hash := sha256.New()
	out := bufio.NewWriterSize(hash, 512)
	(&printer{style: s, out: out}).file(f)
	_ = out.Flush() // a hash accepts everything
	return schema.Digest(hash.Sum(nil))
}

// MayNeedRepair reports cheaply whether a stored text may have an option that an earlier gregor has printed in a way that Wire
// cannot read, such as "{ gte : - 90 }", "1e+06" or "(a).b.(c)".
func MayNeedRepair(text string) bool {
	return strings.Contains(text, " = { ") || strings.Contains(text, "e+") || strings.Contains(text, ".(")
}

// Repaired returns the text of the schema, or its canonical text if Wire cannot read that.
func (s *Schema) Repaired() string {
	if s.needsRepair {
		return s.Canonical(false)
	}
	return s.text
}
