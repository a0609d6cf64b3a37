package owner

import (
	"errors"
	"fmt"
)

// ErrFrozen matches the errors with which a Gate rejects an operation. The state is temporary, like an outage.
var ErrFrozen = errors.New("tiered storage is frozen")

// ClaimKey is the broker config with which an operator overrides a freeze.
const ClaimKey = "gregor.tier.claim"

// A cause classifies a freeze.
type cause int

const (
	unverified cause = iota // the broker lacks an input, such as a response of the store
	alone                   // a new tier that too few brokers have reached
	wrongPlace
	occupied // by another cluster with the same topic IDs
	replaced
	diverged
	lagging // like diverged, but the broker may still receive the metadata that it lacks
	wrongKey
	misconfigured
	unwritable  // the store rejects the presence
	deletesOnly // likewise, but the broker may delete segments
)

// claimIf returns when an operator should override a freeze, or "" if that is not possible.
func (c cause) claimIf() string {
	return map[cause]string{
		alone:      "this is the right place",
		wrongPlace: "the missing objects are lost for good",
		occupied:   "the other cluster is given up",
		replaced:   "the other cluster is given up",
		diverged:   "the rollback was deliberate or the other cluster is given up",
		wrongKey:   "that key pair is lost for good",
	}[c]
}

// A freeze is the reason why a broker must not change the tier.
type freeze struct {
	cause cause
	text  string // what is wrong, and the remedy other than a claim

	isCopy bool // the owner was seen running after this cluster had started from its directories
}

func frozen(c cause, format string, args ...any) error {
	return &freeze{cause: c, text: fmt.Sprintf(format, args...)}
}

func (f *freeze) Error() string { return ErrFrozen.Error() + ": " + f.text }
func (f *freeze) Unwrap() error { return ErrFrozen }

// MayHaveRival reports whether an error of a Gate means that another history of the cluster may have used the tier. Segments
// that the catalog lacks may then belong to that history.
func MayHaveRival(err error) bool { return HasRival(err) || causeOf(err) == lagging }

// HasRival is like MayHaveRival, but is false while a delay of this broker's metadata could explain the error.
func HasRival(err error) bool { return causeOf(err) == diverged || causeOf(err) == replaced }

func causeOf(err error) cause {
	f, ok := errors.AsType[*freeze](err)
	if !ok {
		return unverified
	}
	return f.cause
}
