package jopt

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
)

// A UsageError is a wrong combination of options. Kafka prints its text and then the help; see Parser.Usage.
type UsageError string

func (e UsageError) Error() string { return string(e) }

// Require returns a UsageError for the first of the options that is missing. (Kafka: checkRequiredArgs.)
func Require(options ...*Option) error {
	for _, o := range options {
		if !o.Has() {
			return UsageError(fmt.Sprintf(`Missing required argument "%s"`, o))
		}
	}
	return nil
}

// Exclude returns a UsageError if used appears together with one of the others. (Kafka: checkInvalidArgs.)
func Exclude(used *Option, others ...*Option) error {
	for _, o := range others {
		if used.Has() && o.Has() {
			return UsageError(fmt.Sprintf(`Option "%s" can't be used with option "%s"`, used, o))
		}
	}
	return nil
}

// ExactlyOne returns a UsageError unless exactly one of the options appears. (Kafka: checkOneOfArgs.)
func ExactlyOne(options ...*Option) error {
	if Present(options...) == 1 {
		return nil
	}
	return UsageError("Exactly one of the following arguments is required: " + tool.Join(options, ", "))
}

// Present returns how many of the options appear.
func Present(options ...*Option) (n int) {
	for _, o := range options {
		if o.Has() {
			n++
		}
	}
	return n
}

// HelpOrVersion prints the help for --help or an empty command line, and the version for --version. It reports whether
// the tool is done. As in Kafka, the help goes to standard error and the exit code is 1.
func (p *Parser) HelpOrVersion(env *tool.Env) (code int, done bool) {
	switch {
	case p.empty || p.Help.Has():
		return p.Usage(env, p.summary), true
	case p.Version.Has():
		env.Println(tool.KafkaVersion)
		return 0, true
	}
	return 0, false
}

// Usage writes a message and the options to standard error, and returns exit code 1. (Kafka: printUsageAndExit.)
func (p *Parser) Usage(env *tool.Env, message string) int {
	fmt.Fprint(env.Stderr, message, "\n", p.HelpText())
	return 1
}

// WarnUnused names the words that belong to no option. Kafka ignores them silently, and scripts may rely on that, so
// they are not an error.
func (p *Parser) WarnUnused(env *tool.Env) {
	if len(p.Arguments) > 0 {
		env.Log("WARN", "ignoring arguments that belong to no option: %q", p.Arguments)
	}
}

// HelpText returns the table of options.
func (p *Parser) HelpText() string {
	const left, right = 42, 58
	var b strings.Builder
	fmt.Fprintf(&b, "%-*sDescription\n%-*s-----------\n", left, "Option", left, "------")
	byName := func(a, b *Option) int { return cmp.Compare(a.names[0], b.names[0]) }
	for _, o := range slices.SortedFunc(slices.Values(p.options), byName) {
		if o.hidden {
			continue
		}
		head, description := o.synopsis(), o.description
		if len(o.defaults) > 0 {
			description += " (default: " + strings.Join(o.defaults, ", ") + ")"
		}
		if len(head) >= left {
			b.WriteString(head + "\n")
			head = ""
		}
		for _, line := range wrap(description, right) {
			fmt.Fprintf(&b, "%-*s%s\n", left, head, line)
			head = ""
		}
	}
	return b.String()
}

func (o *Option) synopsis() string {
	head := "--" + strings.Join(o.names, ", --")
	switch {
	case o.kind == "":
		return head
	case o.optionalArgument:
		return head + " [" + o.placeholder + "]"
	}
	return head + " <" + o.placeholder + ">"
}

func wrap(text string, width int) []string {
	lines := []string{""}
	for word := range strings.FieldsSeq(text) {
		switch last := &lines[len(lines)-1]; {
		case *last == "":
			*last = word
		case len(*last)+1+len(word) <= width:
			*last += " " + word
		default:
			lines = append(lines, word)
		}
	}
	return lines
}
