package protobuf

import (
	"strings"

	"github.com/gregor-kafka/gregor/internal/schema"
)

type valueForm uint8

const (
	wordForm      valueForm = iota // a number or an identifier
	stringForm                     // a string literal
	messageForm                    // NAME = { MEMBER: VALUE, ... }
	pathForm                       // NAME.MEMBER = VALUE
	emptyListForm                  // NAME: []
	encodedForm                    // all options of a declaration in a descriptor, until the file is linked
)

// An option is one value of an option, or of a member of one. Each value of a list is an option of its own.
type option struct {
	name      string
	extension bool // the name is in parentheses or brackets
	rooted    bool // the full name needs a leading dot
	listed    bool // the value is in a list
	form      valueForm

	text     string
	wireText string // how Wire reads a string literal, if that is known
	members  []*option
	field    *node // the definition; nil if it is missing
}

// is reports whether o is the standard option with a name.
func (o *option) is(name string) bool { return !o.extension && o.name == name }

func (o *option) hasMembers() bool { return o.form == messageForm || o.form == pathForm }

func (o *option) fullName() string {
	if o.extension && o.field != nil {
		return o.field.fullName
	}
	return o.name
}

// newOption charges a copy of o, including its share of the canonical text.
func (b *builder) newOption(o option, position int32, depth int) *option {
	if depth > schema.NestingMax {
		b.failAt(position, "%w: an option has more than %d levels of nesting", schema.ErrLimit, schema.NestingMax)
	}
	b.charge(10+depth/4, optionBytes+2*len(o.name)+optionLevelBytes*depth)
	return &o
}

func (p *parser) optionsInBrackets() (options []*option) {
	if p.token != "[" {
		return nil
	}
	p.next()
	for more := true; more; more = p.accept(",") {
		options = append(options, p.option()...)
	}
	p.expect("]")
	return options
}

// option reads NAME = VALUE.
func (p *parser) option() []*option {
	var path []*option
	for more := true; more && p.err == nil; {
		word := ""
		if p.token == "(" {
			p.next()
			path = append(path, p.newOption(option{name: p.name(), extension: true}, p.start, len(path)))
			p.expect(")")
		} else {
			word = p.word("the name of an option")
		}
		for part := range strings.SplitSeq(word, ".") {
			if part != "" && p.err == nil {
				path = append(path, p.newOption(option{name: p.checkName(p.start, part)}, p.start, len(path)))
			}
		}
		more = strings.HasSuffix(word, ".") || strings.HasPrefix(p.token, ".")
	}
	p.expect("=")
	if p.err != nil {
		return nil
	}
	last := len(path) - 1
	p.charge(0, -optionBytes) // the values replace the last part
	values := p.values(nil, *path[last], last)
	for i := range values {
		for depth := last - 1; depth >= 0 && p.err == nil; depth-- {
			outer := path[depth]
			if i > 0 {
				outer = p.newOption(*outer, p.start, depth)
			}
			outer.form, outer.members, values[i] = pathForm, []*option{values[i]}, outer
		}
	}
	return values
}

// values reads a value or a list, and appends a copy of named for each value.
func (p *parser) values(list []*option, named option, depth int) []*option {
	if p.token == "[" && !named.listed {
		p.next()
		named.listed = true
		if p.token == "]" {
			named.form = emptyListForm
			list = append(list, p.newOption(named, p.start, depth))
		}
		for p.until("]") {
			list = p.values(list, named, depth)
			if p.token != "]" {
				p.expect(",")
			}
		}
		return list
	}
	o := p.newOption(named, p.start, depth)
	switch {
	case p.accept("{"):
		p.members(o, "}", depth+1)
	case p.accept("<"):
		p.needsRepair = true
		p.members(o, ">", depth+1)
	case p.atString():
		o.form = stringForm
		o.text, o.wireText = p.literal()
	default:
		o.text = p.signed("a value")
		p.charge(0, 2*len(o.text)) // for the canonical text
	}
	return append(list, o)
}

func (p *parser) members(o *option, end string, depth int) {
	o.form = messageForm
	for p.until(end) {
		closing := map[string]string{"[": "]", "(": ")"}[p.token]
		member := option{extension: p.accept("[") || p.accept("("), name: p.name()}
		if member.extension && p.token == "/" { // the type URL of a google.protobuf.Any
			member.name, p.needsRepair = member.name+p.next()+p.name(), true
		}
		if member.extension {
			p.expect(closing)
		}
		switch p.token {
		case "{":
		case "<", "[":
			p.needsRepair = true
		default:
			p.expect(":")
		}
		o.members = p.values(o.members, member, depth)
		if p.token == "," || p.token == ";" {
			p.next()
		}
	}
}
