package main

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/gregor-kafka/gregor/internal/client/admin"
)

// addAliases lets a command go by the name that other tools use, unless that is taken: ls, rm, or the singular of a family.
func addAliases(cmd *cobra.Command) {
	alias := map[string]string{"list": "ls", "delete": "rm", "remove": "rm"}[cmd.Name()]
	if cmd.HasSubCommands() {
		alias = strings.TrimSuffix(cmd.Name(), "s")
	}
	if alias != "" && cmd.HasParent() && !slices.ContainsFunc(cmd.Parent().Commands(), func(c *cobra.Command) bool { return c.Name() == alias }) {
		cmd.Aliases = append(cmd.Aliases, alias)
	}
}

// addTopicFlag makes --topic another way to write the argument that Use calls TOPIC.
func addTopicFlag(cmd *cobra.Command) {
	at := slices.IndexFunc(strings.Fields(cmd.Use)[1:], func(word string) bool {
		return strings.HasPrefix(strings.TrimLeft(word, "["), "TOPIC") && word != "TOPIC-PARTITION"
	})
	if at < 0 || cmd.Flag("topic") != nil {
		return
	}
	topics := cmd.Flags().StringArrayP("topic", "t", nil, "a `topic`, in place of the argument TOPIC")
	withTopics := func(next func(*cobra.Command, []string) error) func(*cobra.Command, []string) error {
		return func(cmd *cobra.Command, args []string) error {
			words := strings.Fields(cmd.Use)[1:]
			switch {
			case len(*topics) == 0:
			case len(args) < at:
				return usagef("missing argument: want %s", words[len(args)])
			case len(*topics) > 1 && !strings.Contains(words[at], "..."):
				return usagef("%s takes one --topic, got %d", cmd.CommandPath(), len(*topics))
			default:
				args = slices.Concat(args[:at], *topics, args[at:])
			}
			return next(cmd, args)
		}
	}
	cmd.Args, cmd.PreRunE, cmd.RunE = withTopics(cmd.Args), withTopics(cmd.PreRunE), withTopics(cmd.RunE)
}

// expandUnits converts the values with a unit in the flags that take configs as key=value.
func expandUnits(cmd *cobra.Command) {
	cmd.Flags().Visit(func(f *pflag.Flag) {
		list, ok := f.Value.(pflag.SliceValue)
		if !ok || f.Name != "config" && f.Name != "set" {
			return
		}
		settings := list.GetSlice()
		for i, setting := range settings {
			if key, value, ok := strings.Cut(setting, "="); ok {
				settings[i] = key + "=" + admin.ExpandUnit(strings.TrimSpace(key), value)
			}
		}
		_ = list.Replace(settings) // any string is valid
	})
}
