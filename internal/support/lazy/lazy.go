// Package lazy delays the work of package-level variables until their first use. Go would do it at every startup, also for the
// features that a process never uses.
package lazy

import (
	"regexp"
	"sync"
)

// Regexp returns a function that compiles a constant pattern once.
func Regexp(pattern string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(pattern) })
}
