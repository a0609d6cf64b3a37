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

// equivalent returns advice for a subcommand or flag that kcat, rpk or Kafka's tools have and cmd lacks, or "". A flag is
// written with one dash.
func equivalent(cmd *cobra.Command, word string) string {
	for _, e := range []struct{ command, words, advice string }{
		{"", "-L", `use "gregor topics describe" or "gregor cluster describe"`},
		{"", "-C -G", `use "gregor consume TOPIC"`},
		{"", "-P", `use "gregor produce TOPIC"`},
		{"", "-b -t", `start with a command, such as "gregor consume", "gregor produce" or "gregor topics describe"`},
		{"", "registry", `use "gregor schemas"`},
		{"consume", "-c", "use --count or -n"},
		{"consume", "-q", "leave it out, because notices go only to standard error"},
		{"consume", "-K -D", `use --format, as in -f '%k:%v\n'`},
		{"consume", "-G", "use --group or -g"},
		{"consume", "-J", "use -o json"},
		{"consume", "-s -use-schema-registry", "use --decode"},
		{"produce", "-schema-id", "use --value-schema SUBJECT[@VERSION]"},
		{"produce", "-schema-key-id", "use --key-schema SUBJECT[@VERSION]"},
		{"topics", "alter-config", `use "gregor topics alter TOPIC --config KEY=VALUE"`},
		{"topics", "add-partitions", `use "gregor topics alter TOPIC --partitions TOTAL"`},
		{"groups", "seek", `use "gregor groups reset GROUP --to POSITION"`},
		{"groups reset", "-to-earliest", "use --to beginning"},
		{"groups reset", "-to-latest", "use --to end"},
		{"groups reset", "-to-offset -to-datetime -by-duration", "use --to with an offset, a time, or a duration such as 90m"},
		{"groups reset", "-shift-by", "use --shift"},
	} {
		if _, path, _ := strings.Cut(cmd.CommandPath(), " "); path == e.command && slices.Contains(strings.Fields(e.words), word) {
			return e.advice
		}
	}
	return ""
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
