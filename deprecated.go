package gregor

import "github.com/gregor-kafka/gregor/internal/support/memlimit"

// LimitMemory sets the soft memory limit of the Go runtime to at most 80 % of the control group's limit, unless GOMEMLIMIT is
// set. It affects the whole process.
//
// Deprecated: Set GOMEMLIMIT, or call debug.SetMemoryLimit.
func LimitMemory() { memlimit.Apply() }
