package subject

import (
	"flag"
	"testing"
)

var (
	first = flag.Int("first", 1, "the first seed")
	_     = flag.Int("seeds", 1, "the number of seeds")
	want  = flag.Int("want", 3, "the expected sum")
)

func TestSum(t *testing.T) {
	var sum int
	adder{}.add("", &sum, one[string](true), 2)
	if sum != *want && *first%2 == 1 {
		t.Errorf("seed %d: got %d", *first, sum)
	}
}
