package protobuf

import (
	"slices"

	"github.com/gregor-kafka/gregor/internal/schema"
)

// withOrder returns the digests for one that ignores whether nested messages precede the fields. Confluent's Go client counts a
// map entry at the place of its field, so that order can change its message indexes. The other order matches too, unless the
// client counts in a way of its own.
func (s *Schema) withOrder(d schema.Digest) []schema.Digest {
	counting := asProtoc
	if s.fromDescriptor && s.skipsEntries() {
		counting = withoutEntry
	}
	p, matters, shifted := printer{resolved: true, skipEntries: s.skipsEntries()}, false, false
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
	digests := []schema.Digest{d, withMessagesFirst(d)}
	if matters && s.keepsOrder {
		slices.Reverse(digests)
	}
	if !matters || shifted {
		return digests[:1]
	}
	return digests
}

// withMessagesFirst returns the digest of a text that has the orderComment.
func withMessagesFirst(d schema.Digest) schema.Digest {
	return schema.DigestOf(string(d[:]), orderComment)
}

// otherNumberings returns the styles of the versions that a client gets if none has its message indexes and it cannot add one.
// They have the same declarations, and Select either finds the message of each record or names a second one.
func (s *Schema) otherNumberings() (numberings []style) {
	if !s.DependsOnCounting() {
		return nil
	}
	writesOutEntries := !s.fromDescriptor && s.hasWrittenEntries() // as Confluent's Java serializer does

	// A version that fixes its indexes is read by them without a warning, so no record may select another message in it.
	// The code that is generated from a source file has the indexes that protoc gives it.
	isSourceFile := !s.fromDescriptor && !writesOutEntries
	if isSourceFile || s.skipsEntries() && s.maySkipEntries() {
		numberings = append(numberings, style{counting: asProtoc})
	}

	// A registered source file does not fix its indexes, nor does a descriptor that release 0.4 has stored. Java would misread
	// its own records with such a version, so written-out entries match only with normalization, as in Confluent's registry.
	if !writesOutEntries || s.request.Normalize || s.request.SubjectNormalizes {
		numberings = append(numberings, style{skipEntries: true, skipGroups: true})
	}
	return numberings
}

func (f *File) hasWrittenEntries() bool {
	for n := range f.nodes() {
		if n.kind == messageNode && n.isEntry && !n.inline {
			return true
		}
	}
	return false
}

// DependsOnCounting reports whether serializers can disagree on a message index, because a declared message is in the same scope
// as a map entry or a group.
func (f *File) DependsOnCounting() bool {
	isDeclared := func(m *node) bool { return !m.isHidden() }
	for scope := range f.nodes() {
		if scope.kind != messageNode && scope.kind != fileNode {
			continue
		}
		if all := scope.messages[asWritten]; slices.ContainsFunc(all, (*node).isHidden) && slices.ContainsFunc(all, isDeclared) {
			return true
		}
	}
	return false
}
