package schema

import (
	"fmt"
	"slices"
	"strings"
)

// A fieldError is an error in a part of a payload.
type fieldError struct {
	path []string // from the innermost field outward
	err  error
}

func (e *fieldError) Error() string {
	path := slices.Clone(e.path)
	slices.Reverse(path)
	return fmt.Sprintf("field %.300s: %v", strings.Join(path, "."), e.err)
}

func (e *fieldError) Unwrap() error { return e.err }

// InField adds the name of an enclosing field to the error of a payload, which it may modify. It returns nil for nil.
func InField(name string, err error) error {
	if err == nil {
		return nil
	}
	inner, ok := err.(*fieldError)
	if !ok {
		inner = &fieldError{err: err}
	}
	inner.path = append(inner.path, name)
	return inner
}
