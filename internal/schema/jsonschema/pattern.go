package jsonschema

import (
	"math"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/gregor-kafka/gregor/internal/schema"
)

// A pattern is a compiled regular expression. Its size is proportional to its text, because a repetition has a counter instead of
// copies, and a class refers to Unicode's tables.
type pattern struct {
	start  *state // nil if the pattern is not supported
	states uint64
}

// A state is a node of a pattern's automaton.
type state struct {
	id         uint64
	next, body *state

	class class
	cost  int // of class, as a number of threads

	least, radix uint64 // a loop counts to radix-1
	endless      bool   // and may then continue without counting

	kind    stateKind
	negated bool
}

type stateKind uint8

const (
	accept stateKind = iota
	character
	fork
	enterLoop
	loop
	atStart
	atEnd
	atBoundary
	lookahead
	lookbehind
)

// A term is a parsed part of a pattern. It creates its states before next, and returns the first.
type term func(next *state) *state

const (
	stateSize = 96  // with its class
	termSize  = 160 // for each byte of a pattern, while it is parsed
)

// compilePattern reads the syntax of ECMA-262, and the flags, anchors and named classes that Java and Go add to it.
// It does not support backreferences, atomic groups, possessive quantifiers or intersections of classes.
func compilePattern(source string, budget *schema.Budget) (*pattern, error) {
	if !budget.Spend(3*len(source)) || !budget.Take(termSize*len(source)) {
		return nil, budget.Err()
	}
	p, compiled := &patternParser{rest: source, budget: budget}, &pattern{}
	whole := p.alternatives()
	if !p.failed && p.rest == "" {
		compiled.start = whole(p.add(state{kind: accept}))
		compiled.states = p.states
	}
	budget.Free(termSize * len(source))
	return compiled, budget.Err()
}

type patternParser struct {
	rest   string
	budget *schema.Budget
	states uint64
	failed bool
	modes
}

// modes last until the end of a group.
type modes struct{ ignoreCase, dotAll, multiline, backward, quoted bool }

func (p *patternParser) fail() { p.failed, p.rest = true, "" }

func (p *patternParser) skip(prefix string) (found bool) {
	p.rest, found = strings.CutPrefix(p.rest, prefix)
	return found
}

func (p *patternParser) next() rune {
	r, size := utf8.DecodeRuneInString(p.rest)
	if size == 0 {
		p.fail()
	}
	p.rest = p.rest[size:]
	return r
}

// until returns the text before end, and skips both.
func (p *patternParser) until(end string) string {
	text, rest, found := strings.Cut(p.rest, end)
	p.rest, p.failed = rest, p.failed || !found
	return text
}

// add creates a state. If the budget is exhausted, it returns the one that follows.
func (p *patternParser) add(s state) *state {
	if !p.budget.Take(stateSize) && s.next != nil {
		return s.next
	}
	s.id = p.states
	p.states++
	return new(s)
}

func (p *patternParser) single(s state) term {
	return func(next *state) *state {
		s.next = next
		return p.add(s)
	}
}

func (p *patternParser) alternatives() term {
	if !p.budget.Enter() {
		p.fail()
		return nil
	}
	defer p.budget.Leave()
	terms := []term{p.sequence()}
	for p.skip("|") {
		terms = append(terms, p.sequence())
	}
	return func(next *state) *state {
		first := terms[0](next)
		for _, t := range terms[1:] {
			first = p.add(state{kind: fork, next: first, body: t(next)})
		}
		return first
	}
}

func (p *patternParser) sequence() term {
	var terms []term
	for p.rest != "" && (p.quoted || p.rest[0] != '|' && p.rest[0] != ')') {
		terms = append(terms, p.repeated(p.atom()))
	}
	if !p.backward {
		slices.Reverse(terms)
	}
	return func(next *state) *state {
		for _, t := range terms {
			next = t(next)
		}
		return next
	}
}

// repeated applies the quantifier that follows, if there is one.
func (p *patternParser) repeated(body term) term {
	least, most, found := p.quantifier()
	if !found {
		return body
	}
	p.skip("?") // a lazy repetition matches the same texts
	return func(next *state) *state {
		if least == 0 && most == 1 {
			return p.add(state{kind: fork, next: next, body: body(next)})
		}
		if least <= 1 && most < 0 {
			again := p.add(state{kind: fork, next: next})
			again.body = body(again)
			return [...]*state{again, again.body}[least]
		}
		again := p.add(state{kind: loop, next: next, least: uint64(least), radix: uint64(max(least, most)) + 1, endless: most < 0})
		again.body = body(again)
		return p.add(state{kind: enterLoop, next: again})
	}
}

// quantifier returns -1 as most if there is no limit.
func (p *patternParser) quantifier() (least, most int64, found bool) {
	before := p.rest
	switch {
	case p.quoted:
	case p.skip("*"):
		return 0, -1, true
	case p.skip("+"):
		return 1, -1, true
	case p.skip("?"):
		return 0, 1, true
	case p.skip("{"):
		least = p.count()
		most = least
		if p.skip(",") {
			most = p.count()
		}
		if least >= 0 && p.skip("}") {
			p.failed = p.failed || 0 <= most && most < least
			return least, most, true
		}
	}
	p.rest = before
	return 0, 0, false
}

// count returns -1 if no digit follows.
func (p *patternParser) count() int64 {
	n := int64(-1)
	for p.rest != "" && isDigit(rune(p.rest[0])) {
		n = min(10*max(n, 0)+int64(p.next()-'0'), math.MaxInt32)
	}
	return n
}

func emptyTerm(next *state) *state { return next }

func (p *patternParser) atom() term {
	if _, _, found := p.quantifier(); found {
		p.fail()
	}
	switch {
	case p.quoted:
		r := p.next()
		p.quoted = !p.skip(`\E`)
		return p.oneOf(false, between(r, r))
	case p.skip(`\Q`):
		p.quoted = !p.skip(`\E`)
		return emptyTerm
	case p.multiline && p.skip("^"):
		return p.lookaround(state{kind: lookbehind, negated: true}, p.oneOf(true, isLineEnd))
	case p.multiline && p.skip("$"):
		return p.lookaround(state{kind: lookahead, negated: true}, p.oneOf(true, isLineEnd))
	case p.skip("^"), p.skip(`\A`):
		return p.single(state{kind: atStart})
	case p.skip("$"), p.skip(`\z`), p.skip(`\Z`):
		return p.single(state{kind: atEnd})
	case p.skip(`\b`):
		return p.single(state{kind: atBoundary})
	case p.skip(`\B`):
		return p.single(state{kind: atBoundary, negated: true})
	case p.dotAll && p.skip("."):
		return p.oneOf(true)
	case p.skip("."):
		return p.oneOf(true, isLineEnd)
	case p.skip("["):
		return p.brackets()
	case p.skip("("):
		return p.group()
	}
	_, c := p.element()
	return p.oneOf(false, c)
}

// group reads what follows an opening parenthesis.
func (p *patternParser) group() term {
	outer := p.modes
	var look state
	switch {
	case p.skip("?="):
		look = state{kind: lookahead}
	case p.skip("?!"):
		look = state{kind: lookahead, negated: true}
	case p.skip("?<="):
		look = state{kind: lookbehind}
	case p.skip("?<!"):
		look = state{kind: lookbehind, negated: true}
	case p.skip("?<"), p.skip("?P<"):
		p.until(">")
	case p.skip("?") && p.flags() == ')':
		return emptyTerm
	}
	if look.kind != accept {
		p.backward = look.kind == lookbehind
	}
	body := p.alternatives()
	if p.next() != ')' {
		p.fail()
	}
	p.modes = outer
	if look.kind != accept {
		return p.lookaround(look, body)
	}
	return body
}

func (p *patternParser) lookaround(s state, body term) term {
	return func(next *state) *state {
		s.next, s.body = next, body(p.add(state{kind: accept}))
		return p.add(s)
	}
}

// flags sets the modes, and returns the character that ends them.
func (p *patternParser) flags() rune {
	for on := true; ; {
		switch r := p.next(); r {
		case 'i':
			p.ignoreCase = on
		case 's':
			p.dotAll = on
		case 'm':
			p.multiline = on
		case '-':
			on = false
		case ':', ')':
			return r
		default:
			p.fail()
			return r
		}
	}
}
