package groups

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/jopt"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
)

// options has the options of the tools for consumer, share and streams groups. An option that a tool lacks is never
// present.
type options struct {
	*jopt.Parser
	servers, config, timeout, group, allGroups, topic, allTopics *jopt.Option

	list, describe, delete, reset, deleteOffsets, validate *jopt.Option
	members, offsets, state, topology, groupType, verbose  *jopt.Option

	dryRun, execute, export, internalTopic, allInternalTopics                            *jopt.Option
	toOffset, shiftBy, toDatetime, byDuration, toEarliest, toLatest, toCurrent, fromFile *jopt.Option
}

// newOptions returns the options that the three tools share. topic is the name of the option that selects topics.
func newOptions(k kind, topic string) *options {
	p := jopt.New("Lists, describes and deletes " + k.name + " groups, and changes their offsets.")
	absent := new(jopt.Option)
	return &options{
		Parser:        p,
		servers:       p.String("bootstrap-server", "host:port", "The brokers to connect to."),
		config:        p.String("command-config", "file", "A file with client properties."),
		timeout:       p.Long("timeout", "ms", "The time limit of each call to the cluster.").Default("30000"),
		group:         p.String("group", "group", "A group to work on. It can be repeated.").Repeatable(),
		allGroups:     p.Flag("all-groups", "Work on every "+k.name+" group."),
		topic:         p.String(topic, "topic[:0,1]", "A topic, or some of its partitions, for --reset-offsets and --delete-offsets. It can be repeated.").Repeatable(),
		allTopics:     p.Flag("all-"+topic+"s", "Select every "+strings.ReplaceAll(topic, "-", " ")+" in which the group has an offset."),
		list:          p.Flag("list", "Print the names of the "+k.name+" groups."),
		describe:      p.Flag("describe", "Print the offsets, members or state of groups."),
		delete:        p.Flag("delete", "Delete groups that have no members, with their offsets."),
		reset:         p.Flag("reset-offsets", "Set the offsets of groups that have no members. It needs --"+topic+", --all-"+topic+"s or --from-file, and one option that selects the new offsets."),
		deleteOffsets: p.Flag("delete-offsets", "Delete the offsets of one group for the given topics."),
		members:       p.Flag("members", "With --describe: print the members."),
		offsets:       p.Flag("offsets", "With --describe: print the offset and lag of each partition. This is the default."),
		state:         p.String("state", "states", "Print each group's state. With --list, a list such as stable,empty selects groups.").OptionalArgument(),
		verbose:       p.Flag("verbose", "With --describe: add epochs and assignments."),
		dryRun:        p.Flag("dry-run", "Print the new offsets without committing them."),
		execute:       p.Flag("execute", "Commit the new offsets."),
		export:        p.Flag("export", "Print the new offsets as CSV, for --from-file."),
		toOffset:      p.Long("to-offset", "offset", "Reset to this offset, or to the nearest one in the log."),
		toDatetime:    p.String("to-datetime", "time", "Reset to a time such as 2030-01-31T12:00:00.000, in UTC unless it has a zone."),
		toEarliest:    p.Flag("to-earliest", "Reset to the start of each log."),
		toLatest:      p.Flag("to-latest", "Reset to the end of each log."),
		toCurrent:     p.Flag("to-current", "Keep the group's offsets, and use the end of the log for other partitions."),
		fromFile:      p.String("from-file", "file", "Reset to the offsets in a CSV file with lines of [group,]topic,partition,offset."),

		validate: absent, groupType: absent, topology: absent, shiftBy: absent, byDuration: absent, internalTopic: absent, allInternalTopics: absent,
	}
}

// addRelativeResets adds the two scenarios that the tool for share groups lacks.
func (o *options) addRelativeResets() {
	o.shiftBy = o.Long("shift-by", "count", "Add this number, which may be negative, to the committed offsets.")
	o.byDuration = o.String("by-duration", "duration", "Reset to a time before now, such as PT15M or P1D.")
}

func (o *options) scenarios() []*jopt.Option {
	return []*jopt.Option{o.toOffset, o.toDatetime, o.byDuration, o.toEarliest, o.toLatest, o.toCurrent, o.shiftBy, o.fromFile}
}

// parse reads the command line. It also rejects options that belong to another action. Java notices a malformed or
// repeated value only when the tool uses it, so that error is returned separately.
func (o *options) parse(args []string) (valueErr, err error) {
	if valueErr = o.Parse(args); valueErr != nil && !jopt.IsValueError(valueErr) {
		return nil, valueErr
	}
	var unavailable []string
	for _, rule := range [][]*jopt.Option{
		{o.members, o.describe}, {o.verbose, o.describe}, {o.offsets, o.describe}, {o.state, o.describe, o.list}, {o.groupType, o.list}, {o.topology, o.describe},
	} {
		if rule[0].Has() && jopt.Present(rule[1:]...) == 0 {
			unavailable = append(unavailable, optionName(rule[0]))
		}
	}
	if len(unavailable) == 0 || o.Help.Has() {
		return valueErr, nil
	}
	return nil, tool.Throw("joptsimple.UnavailableOptionException", "Option(s) %s are unavailable given other options on the command line", tool.List(unavailable))
}

func optionName(o *jopt.Option) string { return strings.Trim(o.String(), "[]") }

// rule returns a usage error about an action if the action is present and the rule is broken.
func rule(action *jopt.Option, broken bool, format string, args ...any) error {
	if action.Has() && broken {
		return jopt.UsageError("Option " + action.String() + " " + fmt.Sprintf(format, args...))
	}
	return nil
}

// needsOneOf returns a usage error if an action is present without any of the choices.
func needsOneOf(action *jopt.Option, choices ...*jopt.Option) error {
	return rule(action, jopt.Present(choices...) == 0, "takes one of these options: %s", tool.Join(choices, ", "))
}

// atMostOne returns a usage error if two of the options are present.
func atMostOne(choices ...*jopt.Option) (err error) {
	for i, o := range choices {
		err = cmp.Or(err, jopt.Exclude(o, choices[i+1:]...))
	}
	return err
}

// checkViews checks the options that select what --describe prints.
func (o *options) checkViews(views ...*jopt.Option) error {
	return cmp.Or(
		rule(o.describe, jopt.Present(views...) > 1, "takes at most one of these options: %s", tool.Join(views, ", ")),
		rule(o.describe, len(o.state.Values()) > 0, "does not take a value for %s", o.state))
}

// checkMode rejects --dry-run with --execute. If required is set, a reset needs one of them.
func (o *options) checkMode(required bool) error {
	modes := jopt.Present(o.dryRun, o.execute)
	return cmp.Or(
		rule(o.reset, modes > 1, "only accepts one of %s and %s", o.execute, o.dryRun),
		rule(o.reset, required && modes == 0, "takes the option: %s or %s", o.execute, o.dryRun))
}

// checkAction requires exactly one action. names lists the tool's actions.
func (o *options) checkAction(names string) error {
	if jopt.Present(o.list, o.describe, o.delete, o.reset, o.deleteOffsets, o.validate) != 1 {
		return jopt.UsageError("Command must include exactly one action: " + names)
	}
	return jopt.Exclude(o.dryRun, o.delete, o.deleteOffsets) // Kafka ignores the option, and deletes
}
