// Package subject has functions with each kind of signature, for planted faults to change.
package subject

type adder struct{}

func (adder) add(_ string, to *int, values ...int) {
	for _, v := range values {
		*to += v
	}
}

func one[T any](bool) int { return 1 }
