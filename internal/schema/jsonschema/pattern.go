package jsonschema

import (
	"regexp"
	"regexp/syntax"
)

// compilePattern returns nil if Go's regular expressions lack a feature of the pattern, or if it is too large.
func compilePattern(pattern string) *regexp.Regexp {
	if len(pattern) > patternSizeMax {
		return nil
	}
	tree, err := syntax.Parse(pattern, syntax.Perl)
	if err != nil || expandedSize(tree) > patternSizeMax {
		return nil
	}
	compiled, _ := regexp.Compile(pattern)
	return compiled
}

// expandedSize estimates the instructions of a pattern.
func expandedSize(r *syntax.Regexp) int {
	size := 1
	if r.Op == syntax.OpLiteral {
		size = len(r.Rune)
	}
	for _, sub := range r.Sub {
		size += expandedSize(sub) * max(r.Min, r.Max, 1)
	}
	return size
}
