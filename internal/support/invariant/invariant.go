// Package invariant switches on the assertions of the code under test, so that a test fails where a state becomes wrong and
// not where a client notices it:
//
//	if invariant.Enabled() {
//		invariant.Assert(o.checkOrder())
//	}
//
// The assertions are off in production and in benchmarks. They may therefore be expensive, and cannot stop a broker.
// A cheap check that protects data also runs in production, and returns a Violation.
package invariant

import (
	"fmt"
	"sync/atomic"
)

var enabled atomic.Bool

// Enable switches the assertions on for the rest of the process. Every test on virtual time calls it.
func Enable() { enabled.Store(true) }

// Suspend switches the assertions off until resume is called. It is for a test of what a Violation does in production,
// because an earlier test of the process may have called Enable. That test must not be parallel.
func Suspend() (resume func()) {
	was := enabled.Swap(false)
	return func() { enabled.Store(was) }
}

// Enabled reports whether the assertions are on.
func Enabled() bool { return enabled.Load() }

// Assert panics with the error of a check, unless that is nil.
func Assert(err error) {
	if err != nil {
		panic("BUG: " + err.Error())
	}
}

// Violation returns the error for a broken invariant, with which the caller fails only its own log, task or connection.
// If the assertions are on, it panics instead, because a retry or a failover would hide the error from the test.
func Violation(format string, args ...any) error {
	err := fmt.Errorf("BUG: "+format, args...)
	if Enabled() {
		panic(err.Error())
	}
	return err
}
