package tlsconf

import (
	"fmt"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"
	"unicode"

	"github.com/gregor-kafka/gregor/internal/support/properties"
)

// A rule applies if its pattern matches the whole subject. Kafka 4.5 and gregor build the name from that match. Kafka up to
// 4.4 searches the subject again and replaces every match, so it finds another name in two cases:
//
//   - The search prefers a shorter match. RULE:CN=(.*?),OU=(.*?)/$1/ makes "admin" of CN=ad,OU=min.
//   - The pattern also matches the empty text at the end, so the replacement appears twice. RULE:.*/x/ gives "xx".
//
// ACLs may have been written for either name. This file finds the rules for which one of the cases can occur.

// checkUnambiguous returns an error for the first rule whose names depend on the method.
func (list rules) checkUnambiguous() error {
	for _, r := range list {
		cause := r.ambiguity()
		if cause == "" {
			continue
		}
		rewritten := "`" + r.spelledWith(anchored(r.pattern)) + "`"
		if strings.Contains(rewritten, `\`) {
			rewritten += " (in a properties file or a variable: " + properties.Escape(rewritten) + ")"
		}
		return fmt.Errorf("`%s` can give other user names than in Kafka up to 4.4 and in gregor's earlier releases, because %s. "+
			"Write %s to build the name from the match of the whole subject, and check that the ACLs, quotas and super.users have those names",
			r.spelledWith(r.pattern), cause, rewritten)
	}
	return nil
}

func (r rule) spelledWith(pattern string) string {
	return "RULE:" + pattern + "/" + r.replacement + "/" + r.letterCase
}

// ambiguity returns why the two methods can give different names, or "" if they agree on every subject.
func (r rule) ambiguity() string {
	if r.isDefault() {
		return ""
	}
	hasLiteralText := len(r.whole.ExpandString(nil, r.template, "", nil)) > 0
	if hasLiteralText && matchesEmptyEnd(r.pattern) {
		return "those apply the replacement a second time, to the empty text at the end of the subject"
	}
	if canStopEarly(r.pattern) {
		return "those can build the name from a match of a part of the subject, and append the rest"
	}
	return ""
}

// matchesEmptyEnd reports whether a valid pattern matches the empty text after the last character of some subject.
func matchesEmptyEnd(pattern string) bool {
	afterOne := regexp.MustCompile(`^(?s:.)(?:` + pattern + `)$`)
	return slices.ContainsFunc([]string{"a", "-", "\n"}, afterOne.MatchString) // assertions tell only these kinds apart
}

// searchStatesMax limits the work of canStopEarly. Usual patterns have fewer than a hundred states.
const searchStatesMax = 5000

// A searchState holds the instructions of a pattern that wait for the next character of a subject.
type searchState struct {
	whole    []uint32 // of the match of the whole subject
	search   []uint32 // of the search, in order of preference; a match ends those that are less preferred
	previous rune     // the last character, or -1 at the start
}

// canStopEarly reports whether there is a subject that a valid pattern matches as a whole, but of which a search matches
// only a prefix. It runs both methods side by side on all subjects, which lead to a finite number of states. It also
// returns true if there are too many of them to tell.
func canStopEarly(pattern string) bool {
	tree, _ := syntax.Parse(pattern, syntax.Perl)
	endsWithAnchor := tree.Op == syntax.OpConcat && tree.Sub[len(tree.Sub)-1].Op == syntax.OpEndText
	if endsWithAnchor {
		return false
	}
	program, err := syntax.Compile(tree.Simplify())
	if err != nil {
		return true
	}
	characters := distinctCharacters(program)
	start := []uint32{uint32(program.Start)}
	queue, seen := []searchState{{start, start, -1}}, map[string]bool{}
	for ; len(queue) > 0 && len(seen) <= searchStatesMax; queue = queue[1:] {
		s := queue[0]
		atEnd := syntax.EmptyOpContext(s.previous, -1)
		if hasMatch(program, follow(program, s.whole, atEnd)) && !hasMatch(program, follow(program, s.search, atEnd)) {
			return true
		}
		for _, c := range characters {
			next := s.after(program, c)
			if key := next.key(); len(next.whole) > 0 && !seen[key] {
				seen[key], queue = true, append(queue, next)
			}
		}
	}
	return len(queue) > 0
}

func (s searchState) after(program *syntax.Prog, c rune) searchState {
	context := syntax.EmptyOpContext(s.previous, c)
	search := follow(program, s.search, context)
	if i := slices.IndexFunc(search, func(pc uint32) bool { return program.Inst[pc].Op == syntax.InstMatch }); i >= 0 {
		search = search[:i]
	}
	whole := consume(program, follow(program, s.whole, context), c)
	slices.Sort(whole)
	return searchState{slices.Compact(whole), consume(program, search, c), c}
}

func (s searchState) key() string {
	return fmt.Sprint(s.whole, s.search, syntax.EmptyOpContext(s.previous, -1))
}

// follow returns the instructions that match or consume a character and that can be reached without consuming one, in
// order of preference. context has the assertions that hold at the position.
func follow(program *syntax.Prog, from []uint32, context syntax.EmptyOp) (reached []uint32) {
	visited := make([]bool, len(program.Inst))
	var visit func(pc uint32)
	visit = func(pc uint32) {
		if visited[pc] {
			return
		}
		visited[pc] = true
		switch inst := &program.Inst[pc]; inst.Op {
		case syntax.InstAlt, syntax.InstAltMatch:
			visit(inst.Out)
			visit(inst.Arg)
		case syntax.InstCapture, syntax.InstNop:
			visit(inst.Out)
		case syntax.InstEmptyWidth:
			if syntax.EmptyOp(inst.Arg)&^context == 0 {
				visit(inst.Out)
			}
		case syntax.InstFail:
		default:
			reached = append(reached, pc)
		}
	}
	for _, pc := range from {
		visit(pc)
	}
	return reached
}

// consume returns the successors of the instructions that accept a character.
func consume(program *syntax.Prog, from []uint32, c rune) (next []uint32) {
	for _, pc := range from {
		if inst := &program.Inst[pc]; inst.Op != syntax.InstMatch && inst.MatchRune(c) {
			next = append(next, inst.Out)
		}
	}
	return next
}

func hasMatch(program *syntax.Prog, list []uint32) bool {
	return slices.ContainsFunc(list, func(pc uint32) bool { return program.Inst[pc].Op == syntax.InstMatch })
}

// distinctCharacters returns one character of each group that a program's instructions and assertions treat alike.
func distinctCharacters(program *syntax.Prog) (list []rune) {
	candidates := []rune{0, '\n', '\n' + 1, '0', '9' + 1, 'A', 'Z' + 1, '_', '_' + 1, 'a', 'z' + 1} // the first of each range
	for _, inst := range program.Inst {
		for _, c := range inst.Rune {
			candidates = append(candidates, c, c+1)
			for other := unicode.SimpleFold(c); other != c; other = unicode.SimpleFold(other) {
				candidates = append(candidates, other, other+1)
			}
		}
	}
	slices.Sort(candidates)
	seen := map[string]bool{}
	for _, c := range slices.Compact(candidates) {
		var treatment strings.Builder
		treatment.WriteByte(byte(syntax.EmptyOpContext(c, -1)))
		for _, inst := range program.Inst {
			fmt.Fprint(&treatment, inst.MatchRune(c))
		}
		if c <= unicode.MaxRune && !seen[treatment.String()] {
			seen[treatment.String()], list = true, append(list, c)
		}
	}
	return list
}
