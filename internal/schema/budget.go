package schema

import "fmt"

// An Account pays for the work of one request. It is not safe for concurrent use. After one error it returns only errors, and its
// owner discards the result of the work.
type Account interface {
	// Charge is called before steps are taken and memory is allocated. Negative bytes return memory.
	Charge(steps, bytes int) error

	// Shared returns the immutable value that build has made for key, in this request or an earlier one. The memory that build
	// leaves charged is the value's size. The shared values that build has used stay as long as its own.
	Shared(key Digest, build func() (any, error)) (any, error)
}

// Shared is Account.Shared for an account that may be nil. The key must cover everything on which the value depends.
func Shared[T any](a Account, key Digest, build func() (T, error)) (T, error) {
	if a == nil {
		return build()
	}
	value, err := a.Shared(key, func() (any, error) { return build() })
	typed, _ := value.(T)
	return typed, err
}

// stepsPerCharge keeps the calls of an Account out of inner loops.
const stepsPerCharge = 1024

var errSteps = fmt.Errorf("%w: it is nested too deeply or needs too many steps", ErrLimit)

// A Budget limits the steps of one operation, and charges them and its memory to an Account. A step is the visit of one value, or
// other work of roughly 100 nanoseconds. The zero value is exhausted.
type Budget struct {
	Account Account // may be nil

	left, uncharged int
	depth           int
	err             error
}

// NewBudget returns a Budget of so many steps.
func NewBudget(a Account, steps int) *Budget { return &Budget{Account: a, left: steps} }

// PayloadSteps returns the limit for checking or encoding a payload of that size.
func PayloadSteps(size int) int { return min(1_000_000+512*size, RequestStepsMax) }

// Reset begins the next operation, which has so many steps.
func (b *Budget) Reset(steps int) { b.left, b.depth, b.err = steps, 0, nil }

// Spend takes steps, and reports whether they were available.
func (b *Budget) Spend(steps int) bool {
	b.left -= steps
	b.uncharged += steps
	return b.left >= 0 && (b.uncharged < stepsPerCharge || b.Take(0))
}

// Take charges memory that is about to be allocated, and reports whether it was available.
func (b *Budget) Take(bytes int) bool {
	if b.Account != nil && b.left >= 0 {
		if b.err = b.Account.Charge(b.uncharged, bytes); b.err != nil {
			b.left = -1
		}
	}
	b.uncharged = 0
	return b.left >= 0
}

// Free returns memory that has become garbage. The memory of a comparison, a check or a failed operation is returned without it.
func (b *Budget) Free(bytes int) { b.Take(-bytes) }

// Enter takes one step and one level of recursion. If it returns true, the caller must call Leave.
func (b *Budget) Enter() bool {
	if b.depth >= 4*NestingMax {
		b.left = -1
	}
	if !b.Spend(1) {
		return false
	}
	b.depth++
	return true
}

// Leave ends a level of recursion.
func (b *Budget) Leave() { b.depth-- }

// Err returns the error of the Account, or one that matches ErrLimit if the steps or levels were not sufficient.
func (b *Budget) Err() error {
	if b.left < 0 && b.err == nil {
		return errSteps
	}
	return b.err
}
