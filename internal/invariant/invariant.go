// Package invariant switches on the assertions of the code under test, so that a test fails where a state becomes wrong and
// not where a client notices it:
//
//	if invariant.Enabled() {
//		invariant.Assert(o.checkOrder())
//	}
//
// The assertions are off in production and in benchmarks. They may therefore be expensive, and cannot stop a broker.
package invariant

import "sync/atomic"

var enabled atomic.Bool

// Enable switches the assertions on for the rest of the process. Every test on virtual time calls it.
func Enable() { enabled.Store(true) }

// Enabled reports whether the assertions are on.
func Enabled() bool { return enabled.Load() }

// Assert panics with the error of a check, unless that is nil.
func Assert(err error) {
	if err != nil {
		panic("BUG: " + err.Error())
	}
}
