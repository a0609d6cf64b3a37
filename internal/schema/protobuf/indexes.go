package protobuf

import (
	"fmt"
	"iter"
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

	// asUnknownSource is as protoc counts in any source that has this text. A text does not tell where the map fields were.
	asUnknownSource = countings
)

// isHidden reports whether a message is a map entry or a group, which only some serializers count.
func (n *node) isHidden() bool { return n.isEntry || n.inline }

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
	for i := 1; i < len(written); i++ {
		l.fixesIndexes = l.fixesIndexes || written[i-1].isHidden() && !written[i].isHidden()
	}
	scope.messages = [countings][]*node{written, all, slices.DeleteFunc(slices.Clone(all), func(m *node) bool { return m.isEntry })}
}

// maySkipEntries reports whether map entries shift an index, but a client that does not count them then selects no other declared
// message, only entries. Readers fail on such a record instead of misreading it, and Select finds its message.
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

// messagesAt yields each message that indexes can select, with the first way of counting that selects it. A lookup gives a schema
// that does not fix its indexes to the clients of every source with the same declarations, so its hidden messages can be anywhere.
// The search for those cases ends early if the budget is exhausted.
func (f *File) messagesAt(indexes []int, budget *schema.Budget) iter.Seq2[int, *node] {
	return func(yield func(int, *node) bool) {
		var found [countings]*node
		file := f.indexed()
		for counting := range found {
			if m := file.root.messageAt(indexes, counting); m != nil && !slices.Contains(found[:], m) {
				found[counting] = m
				if !yield(counting, m) {
					return
				}
			}
		}
		if !file.fixesIndexes && len(indexes) > 0 {
			file.root.reach(indexes, budget, func(m *node) bool { return slices.Contains(found[:], m) || yield(asUnknownSource, m) })
		}
	}
}

// messageAt returns the message that indexes select in one way of counting, or nil if that is not the type of a record.
func (n *node) messageAt(indexes []int, counting int) *node {
	for _, i := range indexes {
		if i >= len(n.messages[counting]) {
			return nil
		}
		n = n.messages[counting][i]
	}
	if n.kind != messageNode || n.isEntry {
		return nil
	}
	return n
}

// reach visits the messages that indexes select if the hidden messages of each scope, which must be its last, take any positions.
// It returns false as soon as visit does, or the budget is exhausted.
func (n *node) reach(indexes []int, budget *schema.Budget, visit func(*node) bool) bool {
	if len(indexes) == 0 {
		return visit(n)
	}
	all, index := n.messages[asWritten], indexes[0]
	if index >= len(all) {
		return true
	}
	declared := len(all)
	for declared > 0 && all[declared-1].isHidden() {
		declared--
	}
	hidden := all[declared:]
	if !budget.Spend(1 + len(hidden)) {
		return false
	}
	shifted := all[max(0, index-len(hidden)):min(index+1, declared)] // by none to all of the hidden messages
	for _, list := range [...][]*node{shifted, hidden} {
		for _, m := range list {
			if !m.isEntry && !m.reach(indexes[1:], budget, visit) {
				return false
			}
		}
	}
	return true
}

func noMessage(indexes []int) error {
	return fmt.Errorf("the schema has no message with the indexes %v", slices.Clone(indexes))
}

// Select returns the message of a record. If serializers disagree on the indexes, it prefers a message that has all fields of the
// payload. other names a second message if neither the schema nor the payload rules it out.
func (f *File) Select(indexes []int, payload []byte) (_ protoreflect.MessageDescriptor, other string, _ error) {
	type choice struct {
		counting int
		message  *node
	}
	choices := make([]choice, 0, countings)
	for counting, m := range f.messagesAt(indexes, schema.NewBudget(nil, schema.RequestStepsMax)) {
		choices = append(choices, choice{counting, m})
	}
	if len(choices) == 0 {
		return nil, "", noMessage(indexes)
	}
	if len(choices) > 1 {
		budget := schema.NewBudget(nil, countings*schema.PayloadSteps(len(payload)))
		fitting := slices.DeleteFunc(slices.Clone(choices), func(c choice) bool {
			return checker{budget, true}.message(c.message, payload) != nil && budget.Err() == nil // a limit rules nothing out
		})
		if len(fitting) > 0 {
			choices = fitting
		}
	}
	// A client that skips entries does not get a schema with fixed indexes if it would select another message; see maySkipEntries.
	if len(choices) > 1 && (choices[1].counting != withoutEntry || !f.indexed().fixesIndexes) {
		other = choices[1].message.fullName
	}
	d, err := descriptorOf[protoreflect.MessageDescriptor](choices[0].message)
	return d, other, err
}

// recordNameSteps limits the search for a record's name, which no request pays for.
const recordNameSteps = 1000

// RecordName implements schema.Compiled.
func (s *Schema) RecordName(indexes []int) string {
	for _, m := range s.messagesAt(indexes, schema.NewBudget(nil, recordNameSteps)) {
		return m.fullName
	}
	return ""
}

// HasMessage reports whether RecordName returns name for some indexes.
func (s *Schema) HasMessage(name string) bool {
	m := s.indexed().symbols[name]
	return m != nil && m.kind == messageNode && !m.isEntry
}
