package protobuf

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
)

// optionsOf returns the options that are printed for a declaration.
func (p *printer) optionsOf(n *node) []*option {
	if !p.resolved || len(n.options) == 0 {
		return n.options
	}
	defaultName := jsonName(n.name)
	return slices.DeleteFunc(slices.Concat(p.byName(n.options)...), func(o *option) bool {
		dropped := p.keptOnly && o.rank() == len(keptOptions) && !strings.HasPrefix(o.fullName(), "confluent.")
		return dropped || p.meaning && o.is("json_name") && o.text == defaultName
	})
}

// byName returns the values of each name. The resolved style sorts the names, and merges the parts of one message.
func (p *printer) byName(options []*option) (groups [][]*option) {
	type key struct {
		name      string
		extension bool
	}
	positions := map[key]int{}
	for _, o := range options {
		if p.resolved && o.form == emptyListForm || p.meaning && o.isImplied() {
			continue
		}
		k := key{o.fullName(), o.extension}
		i, ok := positions[k]
		if !ok {
			i, positions[k], groups = len(groups), len(groups), append(groups, nil)
		}
		groups[i] = append(groups[i], o)
	}
	if !p.resolved {
		return groups
	}
	for i, group := range groups {
		groups[i] = p.merged(group)
	}
	slices.SortStableFunc(groups, func(a, b []*option) int { return cmp.Compare(a[0].fullName(), b[0].fullName()) })
	return groups
}

// isImplied reports whether a member has the value that it would have if it were missing.
func (o *option) isImplied() bool {
	if o.field == nil || o.is("default") || !o.field.hasImplicitPresence() {
		return false
	}
	bits, isNumber := o.bits()
	return isNumber && bits == 0 || o.form == stringForm && o.text == ""
}

// merged joins the values of one name if they are parts of one message.
func (p *printer) merged(values []*option) []*option {
	f := values[0].field
	if p.meaning && f != nil && f.isMap() {
		keys := map[*option]string{}
		for _, entry := range values {
			keys[entry] = (&node{options: entry.members}).setting("key", "")
		}
		slices.SortStableFunc(values, func(a, b *option) int { return cmp.Compare(keys[a], keys[b]) })
	}
	singular := f != nil && !f.isRepeated() || (p.meaning || p.folded) && f == nil && values[len(values)-1].form == pathForm
	if len(values) == 1 || !singular || slices.ContainsFunc(values, func(o *option) bool { return !o.hasMembers() }) {
		return values
	}
	whole := *values[0]
	whole.form, whole.members = messageForm, nil
	for _, part := range values {
		whole.members = append(whole.members, part.members...)
	}
	return []*option{&whole}
}

func (p *printer) optionStatement(o *option) {
	p.write("option ")
	p.option(o)
	p.write(";\n")
}

func (p *printer) optionsInBrackets(n *node) {
	switch options := p.optionsOf(n); len(options) {
	case 0:
	case 1:
		p.write(" [")
		p.option(options[0])
		p.write("]")
	default:
		lines(p, " [\n", options, p.option, "]")
	}
}

// lines prints items with commas between them, each on a line of its own.
func lines[T any](p *printer, start string, items []T, print func(T), end string) {
	p.write(start)
	p.depth++
	for i, item := range items {
		print(item)
		if i < len(items)-1 {
			p.write(",")
		}
		p.write("\n")
	}
	p.depth--
	p.write(end)
}

func (p *printer) option(o *option) {
	switch {
	case !o.extension:
		p.write(o.name)
	case o.rooted && !p.meaning && (p.resolved || o.name == o.fullName()):
		p.write("(.", o.fullName(), ")")
	case p.resolved:
		p.write("(", o.fullName(), ")")
	default:
		p.write("(", o.name, ")")
	}
	if o.form == pathForm && !p.meaning && (!p.resolved || o.field == nil) {
		p.write(".")
		p.option(o.members[0])
		return
	}
	p.write(" = ")
	p.value(o)
}

func (p *printer) member(values []*option) {
	switch o := values[0]; {
	case o.extension && p.resolved:
		p.write("[", o.fullName(), "]: ")
	case o.extension:
		p.write("[", o.name, "]: ")
	case o.field != nil && o.field.isGroup():
		p.write(o.field.target.name, ": ")
	default:
		p.write(o.name, ": ")
	}
	if len(values) == 1 && (p.resolved || !values[0].listed) {
		p.value(values[0])
	} else {
		lines(p, "[\n", slices.DeleteFunc(values, func(o *option) bool { return o.form == emptyListForm }), p.value, "]")
	}
}

func (p *printer) value(o *option) {
	switch bits, isNumber := o.bits(); {
	case o.hasMembers():
		groups := p.byName(o.members)
		if p.resolved { // the bracket of an extension counts as its first letter
			slices.SortStableFunc(groups, func(a, b []*option) int { return cmp.Compare(a[0].initial(), b[0].initial()) })
		}
		lines(p, "{\n", groups, p.member, "}")
	case o.form == emptyListForm:
		p.write("[]")
	case p.meaning && isNumber:
		p.write("#", strconv.FormatUint(bits, 16))
	case o.form == stringForm && p.asWire:
		p.write(quote(cmp.Or(o.wireText, o.text)))
	case o.form == stringForm:
		p.write(quote(o.text))
	case p.resolved:
		p.write(normalNumber(o.text))
	default:
		p.write(o.text)
	}
}

func (o *option) initial() byte {
	if o.extension {
		return '['
	}
	return o.name[0]
}
