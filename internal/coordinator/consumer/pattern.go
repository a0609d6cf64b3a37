package consumer

import (
	"context"
	"fmt"
	"iter"
	"regexp"
	"regexp/syntax"
	"slices"

	"github.com/gregor-kafka/gregor/internal/metadata"
)

// patternSizeMax limits the size of a regular expression with its repetitions expanded, and therefore the time and
// memory that matching takes. The longest alternation of topic names that fits in a request is below the limit.
const patternSizeMax = 1 << 16

// CheckPattern returns an error if text is not a valid RE2 regular expression, or is too large.
func CheckPattern(text string) error {
	tree, err := syntax.Parse(text, syntax.Perl)
	if err == nil && sizeOf(tree) > patternSizeMax {
		return fmt.Errorf("the expression is too large: it has more than %d elements when its repetitions are expanded", patternSizeMax)
	}
	return err
}

func sizeOf(tree *syntax.Regexp) int {
	size := 1
	if tree.Op == syntax.OpLiteral {
		size = len(tree.Rune)
	}
	for _, sub := range tree.Sub {
		size += sizeOf(sub)
	}
	if tree.Op == syntax.OpRepeat {
		size *= max(1, tree.Min, tree.Max)
	}
	return min(size, patternSizeMax+1)
}

// Match returns the sorted names of the topics whose whole name matches pattern. The result is incomplete if ctx is
// done.
func Match(ctx context.Context, pattern string, img *metadata.Image) []string {
	return MatchNames(ctx, pattern, func(yield func(string) bool) {
		img.Topics()(func(t *metadata.Topic) bool { return yield(t.Name) })
	})
}

// MatchNames is like Match for the given topic names.
func MatchNames(ctx context.Context, pattern string, candidates iter.Seq[string]) (names []string) {
	re, err := regexp.Compile(pattern)
	if err != nil { // only possible for a pattern from the log; requests are validated
		return nil
	}
	re.Longest()
	for name := range candidates {
		if ctx.Err() == nil && re.FindString(name) == name {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}
