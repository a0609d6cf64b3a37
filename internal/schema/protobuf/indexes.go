package protobuf

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/gregor-kafka/gregor/internal/schema"
)

// The ways in which serializers count nested messages.
const (
	asWritten    = iota // the rule: the messages of the text, followed by those that fields declare
	asProtoc            // as in code that was generated from the text, where a map entry is at the place of its field
	withoutEntry        // as Confluent's JavaScript client counts
	countings
)

// orderComment marks a canonical text that has nested messages before fields, so that it is printed in that order again.
const orderComment = "// Nested messages come first, so that they keep their message indexes.\n"

// declaredName returns the name of a message. For a map entry, it is the name that protoc requires.
func (n *node) declaredName() string {
	if n.isEntry {
		return entryName(n.owner.name)
	}
	return n.name
}

const placeholderSuffix = "_Placeholder"

// placeholderName returns the name of the empty message that takes the index of a map entry or a group in a text.
func (n *node) placeholderName() string { return n.declaredName() + placeholderSuffix }

// unusedPlaceholderName avoids a placeholder that the file already has, because it was generated from a stored text.
func (n *node) unusedPlaceholderName() string {
	name := n.placeholderName()
	for n.file.symbols[join(n.parent.fullName, name)] != nil {
		name += placeholderSuffix
	}
	return name
}

// assignIndexes lists the messages of a scope for each way of counting. A message replaces its placeholder.
func (l *linker) assignIndexes(scope *node) {
	if scope.kind != messageNode && scope.kind != fileNode {
		return
	}
	all, replacements := scope.all(messageNode), map[string]*node{}
	for _, m := range all {
		m.isPlaceholder = strings.HasSuffix(m.name, placeholderSuffix) && len(m.children)+len(m.options) == 0 && l.users[m] == 0
		if !m.hasIndex {
			replacements[m.placeholderName()] = m
		}
	}
	var written, inline []*node
	for _, m := range all {
		switch other := replacements[m.name]; {
		case m.inline && l.text != "":
			inline = append(inline, m)
		case other != nil && m.isPlaceholder && !other.hasIndex:
			other.hasIndex, written = true, append(written, other)
			delete(l.symbols, m.fullName)
			all, l.hasPlaceholders = nil, true
		default:
			written = append(written, m)
		}
	}
	written = append(written, slices.DeleteFunc(inline, func(m *node) bool { return m.hasIndex })...)
	if all == nil {
		all = written
	}
	scope.messages = [countings][]*node{written, all, slices.DeleteFunc(slices.Clone(all), func(m *node) bool { return m.isEntry })}
}

// maySkipEntries reports whether map entries shift an index, but neither way of counting then selects another declared message.
// Each shifted index must be past the messages of the text without entries, and right for a reader that counts as protoc does.
func (f *File) maySkipEntries() (shifted bool) {
	for scope := range f.nodes() {
		if scope.kind != messageNode {
			continue
		}
		all, others, before := scope.messages[asWritten], len(scope.messages[withoutEntry]), 0
		for i, m := range all {
			switch {
			case m.isEntry:
				before++
			case before == 0 || !m.hasIndex:
			case i < others || before < len(all)-others:
				return false
			default:
				shifted = true
			}
		}
	}
	return shifted
}

// indexed returns the file whose messages the indexes select. As for Confluent's serializers, a file that consists of one public
// import stands for that import.
func (f *File) indexed() *File {
	if only := f.root.children; len(only) == 1 && only[0].public && f.imported[only[0].name] != nil {
		return f.imported[only[0].name]
	}
	return f
}

// messagesAt returns the message that indexes select in each way of counting. It is nil if an earlier way has the same one.
func (f *File) messagesAt(indexes []int) (found [countings]*node) {
	for counting := range found {
		m := f.indexed().root
		for _, i := range indexes {
			if i >= len(m.messages[counting]) {
				m = nil
				break
			}
			m = m.messages[counting][i]
		}
		if m != nil && m.kind == messageNode && !m.isEntry && !slices.Contains(found[:], m) {
			found[counting] = m
		}
	}
	return found
}

func noMessage(indexes []int) error {
	return fmt.Errorf("the schema has no message with the indexes %v", slices.Clone(indexes))
}

// Select returns the message of a record. If serializers disagree on the indexes, it prefers a message that has all fields of the
// payload. other names a second message if neither the schema nor the payload rules it out.
func (f *File) Select(indexes []int, payload []byte) (_ protoreflect.MessageDescriptor, other string, _ error) {
	found := f.messagesAt(indexes)
	if found[asProtoc] != nil || found[withoutEntry] != nil {
		fitting := found
		for i, m := range found {
			if m != nil && (checker{schema.NewBudget(nil, schema.PayloadSteps(len(payload))), true}).message(m, payload) != nil {
				fitting[i] = nil
			}
		}
		if cmp.Or(fitting[:]...) != nil {
			found = fitting
		}
	}
	m := cmp.Or(found[:]...)
	if m == nil {
		return nil, "", noMessage(indexes)
	}
	if found[asWritten] != nil && found[asProtoc] != nil {
		other = found[asProtoc].fullName
	}
	d, err := descriptorOf[protoreflect.MessageDescriptor](m)
	return d, other, err
}

// RecordName implements schema.Compiled.
func (s *Schema) RecordName(indexes []int) string {
	found := s.messagesAt(indexes)
	if m := cmp.Or(found[:]...); m != nil {
		return m.fullName
	}
	return ""
}

// HasMessage reports whether RecordName returns name for some indexes.
func (s *Schema) HasMessage(name string) bool {
	m := s.indexed().symbols[name]
	return m != nil && m.kind == messageNode && !m.isEntry
}
