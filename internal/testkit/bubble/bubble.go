// Package bubble starts the testing/synctest bubbles of gregor's tests, so that all of them run with assertions.
package bubble

import (
	"testing"
	"testing/synctest"

	"github.com/gregor-kafka/gregor/internal/support/invariant"
)

// Test is synctest.Test with the assertions of package invariant.
func Test(t *testing.T, f func(*testing.T)) {
	t.Helper()
	invariant.Enable()
	synctest.Test(t, f)
}

// Measure is like Test, but does not switch on the assertions, whose cost would distort a measurement.
func Measure(t *testing.T, f func(*testing.T)) {
	t.Helper()
	synctest.Test(t, f)
}
