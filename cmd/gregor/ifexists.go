package main

import (
	"errors"
	"slices"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// addIfExistsFlag gives --if-exists to a command that deletes what its arguments name.
func addIfExistsFlag(cmd *cobra.Command) {
	if slices.Contains([]string{"delete", "delete-offsets", "remove"}, cmd.Name()) {
		cmd.Flags().Bool("if-exists", false, "skip what does not exist, instead of failing")
	}
}

// skipAbsent returns err without the parts that --if-exists excuses. It mentions those once, because a name may be misspelled.
func (c *call) skipAbsent(err error) error {
	if !isSet(c.cmd, "if-exists") || !admin.Absent(err) {
		return err
	}
	if joined, ok := errors.AsType[interface {
		error
		Unwrap() []error
	}](err); ok {
		var rest error
		for _, part := range joined.Unwrap() {
			rest = errors.Join(rest, c.skipAbsent(part))
		}
		return rest
	}
	if !slices.Contains(c.skipped, err.Error()) {
		c.skipped = append(c.skipped, err.Error())
		c.notice("skipped: " + human.Printable(err.Error()))
	}
	return nil
}

// run runs an action and applies --if-exists to its error. An action with several names must continue after an absent one.
func (c *call) run(do action) error {
	err := c.skipAbsent(do(c))
	if err == nil && c.skipped != nil && !c.written {
		return c.done("nothing to delete")
	}
	return err
}

// existing returns the names without those that check reports as absent, if --if-exists is given. It is for an operation that rejects
// all names if one is absent, and leaves the other errors to that operation.
func (c *call) existing(names []string, check func(name string) error) []string {
	if !isSet(c.cmd, "if-exists") {
		return names
	}
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		err := check(name)
		return err != nil && c.skipAbsent(err) == nil
	})
}
