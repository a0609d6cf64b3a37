package main

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/records"
)

// addRegexFlag lets the arguments of a command with addChangeFlags be patterns.
func addRegexFlag(cmd *cobra.Command) {
	cmd.Flags().BoolP("regex", "r", false, "treat arguments as regular expressions for whole names, which never match names that start with _; a script also needs --yes")
}

// matching returns the items whose names match an argument, and fails if an argument matches none. By convention, the topics and
// groups of brokers, registries and other infrastructure start with an underscore, so those must be named.
func matching[T any](c *call, noun string, items []T, nameOf func(T) string) ([]T, error) {
	matched := map[string]bool{}
	var unmatched error
	for _, arg := range c.args {
		pattern, err := records.ParsePatterns([]string{arg})
		if err != nil {
			return nil, usageError{err}
		}
		found := false
		for _, item := range items {
			if name := nameOf(item); !strings.HasPrefix(name, "_") && pattern.MatchString(name) {
				matched[name], found = true, true
			}
		}
		if !found {
			unmatched = errors.Join(unmatched, admin.AbsentError(fmt.Sprintf(
				"no %s matches %q; a pattern matches whole names, as in 'test-.*', and none that starts with _", noun, arg)))
		}
	}
	return slices.DeleteFunc(items, func(item T) bool { return !matched[nameOf(item)] }), c.skipAbsent(unmatched)
}
