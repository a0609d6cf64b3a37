package consumer

import (
	"context"
	"fmt"
	"regexp"
	"regexp/syntax"
	"slices"

	"github.com/gregor-kafka/gregor/internal/metadata"
)

// patternSizeMax bounds a pattern with its repetitions written out, and so the time and the memory of a match. The longest list of
// names that a request can hold is below it.
const patternSizeMax = 1 << 16

// CheckPattern says why a text is no pattern that topics are matched with.
func CheckPattern(text string) error {
	tree, err := syntax.Parse(text, syntax.Perl)
	if err == nil && sizeOf(tree) > patternSizeMax {
		return fmt.Errorf("with its repetitions written out it has more than %d parts", patternSizeMax)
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

// Match returns the topics whose whole names match a pattern, in order; not all of them if ctx ends.
func Match(ctx context.Context, pattern string, img *metadata.Image) (names []string) {
	re, err := regexp.Compile(pattern)
	if err != nil { // of a log: a request with it is refused
		return nil
	}
	re.Longest()
	for t := range img.Topics() {
		if ctx.Err() == nil && re.FindString(t.Name) == t.Name {
			names = append(names, t.Name)
		}
	}
	slices.Sort(names)
	return names
}
