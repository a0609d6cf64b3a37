package main

import (
	"errors"
	"fmt"
	"maps"
	"slices"
)

// A tally has the results of many cases, by the name of their check.
type tally map[string][]error

func (t tally) add(name string, err error) { t[name] = append(t[name], err) }

// report prints one line for each check, followed by its first failures.
func (t tally) report() {
	for _, name := range slices.Sorted(maps.Keys(t)) {
		var err error
		failed := slices.DeleteFunc(slices.Clone(t[name]), func(err error) bool { return err == nil })
		if len(failed) > 0 {
			err = fmt.Errorf("%d cases failed\n%w", len(failed), errors.Join(failed[:min(len(failed), 3)]...))
		}
		report(err, "%s (%d cases)", name, len(t[name]))
	}
}
