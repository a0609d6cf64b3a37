// Package testsize selects one of the two sizes of gregor's tests.
//
// The short size is the default, and answers whether a change is right: it runs every table and script beside the code,
// each scenario once, and the tests of known bugs. LONG=1 in the environment selects the long size, which adds
// repetition: further seeds, the rest of a cross product, days of virtual time, and real timeouts. The conformance suites
// read the same variable, and .ci/nightly sets it.
//
// Call these functions in a test, and not to initialize a package variable or a flag. go test records only the variables
// that are read while the tests run, and would otherwise report a cached result of the other size.
package testsize

import (
	"os"
	"testing"
)

// Long reports whether the long size is selected.
func Long() bool { return os.Getenv("LONG") != "" }

// Of returns the value for the selected size.
func Of[T any](short, long T) T {
	if Long() {
		return long
	}
	return short
}

// SkipInShortUnless skips a repetition in the short size, unless it is one of those chosen. The chosen cases of a cross
// product must include each value of each dimension.
func SkipInShortUnless(t testing.TB, chosen bool) {
	t.Helper()
	if !chosen && !Long() {
		t.Skip("LONG=1 runs this repetition")
	}
}
