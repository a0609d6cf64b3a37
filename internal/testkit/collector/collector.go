// Package collector tunes the garbage collector for tests.
package collector

import (
	"os"
	"runtime/debug"
	"slices"
	"strings"
)

// ballast is never touched, so it takes no physical memory.
//
//lint:ignore U1000 the variable only keeps the memory alive
var ballast []byte

// Relax makes the garbage collector of a test binary run rarely. Call it in TestMain, but not in a child process that
// stands for the product. It does nothing if benchmarks run, because those must measure the product's settings.
//
// Most tests keep a few MB alive and allocate much more, so with the default settings the collector takes up to half of
// their CPU time. The ballast counts as live memory, which keeps the goal of the heap high and steady. The runtime then
// also does not return pages that the next test would fault in again.
func Relax() {
	// TestMain runs before the flags are parsed.
	if slices.ContainsFunc(os.Args, func(arg string) bool { return strings.HasPrefix(arg, "-test.bench") }) {
		return
	}
	ballast = make([]byte, 24<<20)
	debug.SetGCPercent(300)
}
