package protobuf

import (
	"slices"

	"github.com/gregor-kafka/gregor/internal/schema"
)

// withOrder returns the digests for one that ignores whether nested messages precede the fields. Confluent's Go client counts a
// map entry at the place of its field, so that order can change its message indexes. The other order matches too, unless the
// client counts in a way of its own and can register a version for it.
func (s *Schema) withOrder(d schema.Digest, skipEntries bool) []schema.Digest {
	counting := asProtoc
	if s.fromDescriptor && skipEntries {
		counting = withoutEntry
	}
	p, matters, shifted := printer{style: style{resolved: true, skipEntries: skipEntries}}, false, false
	for scope := range s.nodes() {
		if scope.kind != messageNode {
			continue
		}
		nested, written := p.messagesOf(scope), scope.messages[asWritten]
		if slices.ContainsFunc(nested, p.isInline) { // placeholders imply the order
			return []schema.Digest{d}
		}
		matters = matters || len(nested) > 0 && len(nested) < len(written)
		shifted = shifted || !slices.Equal(scope.messages[counting][:len(nested)], written[:len(nested)])
	}
	digests := []schema.Digest{d, schema.DigestOf(string(d[:]), orderComment)}
	if matters && s.keepsOrder {
		slices.Reverse(digests)
	}
	if !matters || shifted && !s.request.Lookup {
		return digests[:1]
	}
	return digests
}
