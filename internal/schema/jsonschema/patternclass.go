package jsonschema

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf16"
)

// A class is a set of characters.
type class func(rune) bool

const classSize = 48

func between(first, last rune) class { return func(r rune) bool { return first <= r && r <= last } }

func (c class) negatedIf(negated bool) class { return func(r rune) bool { return c(r) != negated } }

func isDigit(r rune) bool { return '0' <= r && r <= '9' }

func isWord(r rune) bool {
	return isDigit(r) || 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || r == '_'
}

func isLineEnd(r rune) bool { return r == '\n' || r == '\r' || r == '\u2028' || r == '\u2029' }

func isSpace(r rune) bool { return unicode.IsSpace(r) && r != '\u0085' || r == '\uFEFF' }

// oneOf returns a term for one character that is in any of the classes or, if negated, in none.
func (p *patternParser) oneOf(negated bool, classes ...class) term {
	ignoreCase, cost := p.ignoreCase, len(classes)
	if cost == 1 && !negated && !ignoreCase {
		return p.single(state{kind: character, class: classes[0]})
	}
	p.budget.Take(classSize * (1 + cost))
	if ignoreCase {
		cost = 3 * (cost + 1)
	}
	return p.single(state{kind: character, cost: cost, class: func(r rune) bool {
		for variant := r; ; {
			if slices.ContainsFunc(classes, func(c class) bool { return c(variant) }) {
				return !negated
			}
			if ignoreCase {
				variant = unicode.SimpleFold(variant)
			}
			if variant == r {
				return negated
			}
		}
	}})
}

// brackets reads what follows an opening bracket.
func (p *patternParser) brackets() term {
	negated := p.skip("^")
	var classes []class
	// [] and [^] are complete in ECMA-262. Elsewhere that bracket is a member, which a further closing bracket reveals.
	if rest, found := strings.CutPrefix(p.rest, "]"); found && strings.HasPrefix(rest[max(strings.IndexAny(rest, "[]"), 0):], "]") {
		classes, p.rest = append(classes, between(']', ']')), rest
	}
	for !p.failed && !p.skip("]") {
		if p.skip("&&[") {
			p.fail()
		}
		classes = append(classes, p.span()...)
	}
	return p.oneOf(negated, classes...)
}

// span reads an element, a range or a POSIX class within brackets.
func (p *patternParser) span() []class {
	if strings.HasPrefix(p.rest, "[:") && strings.Contains(p.rest[2:min(len(p.rest), len("[:^xdigit:]"))], ":]") {
		p.skip("[:")
		negated := p.skip("^")
		return []class{p.posix(p.until(":]")).negatedIf(negated)}
	}
	first, c := p.element()
	if first < 0 || strings.HasPrefix(p.rest, "-]") || !p.skip("-") {
		return []class{c}
	}
	last, d := p.element()
	if last < 0 {
		return []class{c, between('-', '-'), d}
	}
	p.failed = p.failed || last < first
	return []class{between(first, last)}
}

// element reads a character or an escape. The rune is -1 if the class has several characters.
func (p *patternParser) element() (rune, class) {
	r := p.next()
	if r != '\\' {
		return r, between(r, r)
	}
	r = p.next()
	switch r {
	case 'd', 'D':
		return -1, class(isDigit).negatedIf(r == 'D')
	case 'w', 'W':
		return -1, class(isWord).negatedIf(r == 'W')
	case 's', 'S':
		return -1, class(isSpace).negatedIf(r == 'S')
	case 'p', 'P':
		if !p.skip("{") {
			return -1, p.named(string(p.next())).negatedIf(r == 'P')
		}
		negated := p.skip("^") != (r == 'P')
		return -1, p.named(p.until("}")).negatedIf(negated)
	case 'a', 'b', 't', 'n', 'v', 'f', 'r':
		r = '\a' + rune(strings.IndexRune("abtnvfr", r))
	case 'c':
		r = p.next() % 32
	case '0':
		for r = 0; r < 8 && p.rest != "" && '0' <= p.rest[0] && p.rest[0] <= '7'; {
			r = 8*r + p.next() - '0'
		}
	case 'x':
		r = p.hex(2)
	case 'u':
		r = p.codePoint()
	default:
		p.failed = p.failed || isWord(r) && r != '_'
	}
	return r, between(r, r)
}

// codePoint reads what follows \u, and joins a surrogate pair.
func (p *patternParser) codePoint() rune {
	r := p.hex(4)
	before := p.rest
	if utf16.IsSurrogate(r) && p.skip(`\u`) {
		if pair := utf16.DecodeRune(r, p.hex(4)); pair != unicode.ReplacementChar {
			return pair
		}
	}
	p.rest = before
	return r
}

// hex reads so many hexadecimal digits, or any number of them in braces.
func (p *patternParser) hex(size int) rune {
	var digits string
	if p.skip("{") {
		digits = p.until("}")
	} else if len(p.rest) >= size {
		digits, p.rest = p.rest[:size], p.rest[size:]
	}
	n, err := strconv.ParseUint(digits, 16, 21)
	p.failed = p.failed || err != nil
	return rune(n)
}

// posixClasses has the first and the last character of each range.
var posixClasses = map[string]string{
	"alnum": "09AZaz", "alpha": "AZaz", "ascii": "\x00\x7f", "blank": "\t\t  ", "cntrl": "\x00\x1f\x7f\x7f", "digit": "09", "graph": "!~",
	"lower": "az", "print": " ~", "punct": "!/:@[`{~", "space": "\t\r  ", "upper": "AZ", "word": "09AZ__az", "xdigit": "09AFaf",
}

// named returns a Unicode category, script or property, or else a POSIX class.
func (p *patternParser) named(name string) class {
	name = strings.TrimPrefix(name[strings.IndexByte(name, '=')+1:], "Is")
	table := cmp.Or(unicode.Categories[cmp.Or(unicode.CategoryAliases[name], name)], unicode.Scripts[name], unicode.Properties[name])
	switch {
	case table != nil:
		return func(r rune) bool { return unicode.Is(table, r) }
	case name == "Any":
		return between(0, unicode.MaxRune)
	case name == "Alphabetic":
		return func(r rune) bool { return unicode.In(r, unicode.L, unicode.Nl, unicode.Other_Alphabetic) }
	}
	return p.posix(strings.ToLower(name))
}

func (p *patternParser) posix(name string) class {
	ranges, found := posixClasses[name]
	p.failed = p.failed || !found
	return func(r rune) bool {
		for i := 0; i < len(ranges); i += 2 {
			if rune(ranges[i]) <= r && r <= rune(ranges[i+1]) {
				return true
			}
		}
		return false
	}
}
