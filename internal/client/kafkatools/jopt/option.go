package jopt

import (
	"slices"
	"strconv"
	"strings"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
)

// An Option is one option of a parser. After Parse it also holds what the command line said.
type Option struct {
	names       []string
	description string
	kind        string // the Java type of the argument; empty for an option without one
	placeholder string
	separator   string
	defaults    []string

	optionalArgument, required, repeatable, hidden bool

	count  int
	values []string
}

// Alias adds other names for the option.
func (o *Option) Alias(names ...string) *Option {
	o.names = append(o.names, names...)
	slices.Sort(o.names)
	return o
}

// Default sets the values that apply if the command line has none.
func (o *Option) Default(values ...string) *Option { o.defaults = values; return o }

// OptionalArgument lets the option appear without an argument.
func (o *Option) OptionalArgument() *Option { o.optionalArgument = true; return o }

// Required makes Parse fail without the option, unless --help or --version is given.
func (o *Option) Required() *Option { o.required = true; return o }

// Repeatable lets the option have several values. Otherwise Parse rejects a second one.
func (o *Option) Repeatable() *Option { o.repeatable = true; return o }

// SeparatedBy makes the option repeatable, and splits each argument into values.
func (o *Option) SeparatedBy(separator string) *Option {
	o.separator = separator
	return o.Repeatable()
}

// Hidden omits the option from the help text. It is for spellings of earlier Kafka releases.
func (o *Option) Hidden() *Option { o.hidden = true; return o }

// Has reports whether the command line has the option.
func (o *Option) Has() bool { return o.count > 0 }

// Count returns how often the command line has the option.
func (o *Option) Count() int { return o.count }

// Values returns the arguments in order, or else the defaults.
func (o *Option) Values() []string {
	if len(o.values) == 0 {
		return o.defaults
	}
	return o.values
}

// Value returns the argument, or else the default, or else "".
func (o *Option) Value() string {
	if values := o.Values(); len(values) > 0 {
		return values[0]
	}
	return ""
}

// Int returns the value of an option made by Parser.Int, or 0 if it has none.
func (o *Option) Int() int32 { return int32(o.Long()) }

// Long returns the value of an option made by Parser.Long, or 0 if it has none.
func (o *Option) Long() int64 {
	n, _ := strconv.ParseInt(o.Value(), 10, 64) // Parse has validated it
	return n
}

// String formats the option as Kafka's messages do: [name].
func (o *Option) String() string { return tool.List(o.names) }

func (o *Option) name() string { return strings.Join(o.names, "/") }

func (o *Option) split(argument string) []string {
	if o.separator != "" {
		if parts := strings.FieldsFunc(argument, func(r rune) bool { return strings.ContainsRune(o.separator, r) }); len(parts) > 0 {
			return parts
		}
	}
	return []string{argument}
}

func (o *Option) isNumber() bool { return o.kind == "Integer" || o.kind == "Long" }

func (o *Option) converts(value string) bool {
	var err error
	switch o.kind {
	case "Integer":
		_, err = tool.ParseInt(value)
	case "Long":
		_, err = tool.ParseLong(value)
	}
	return err == nil
}

// takes reports whether word is the optional argument of o, rather than the next option.
func (o *Option) takes(word string) bool {
	if o.isNumber() {
		return !slices.ContainsFunc(o.split(word), func(value string) bool { return !o.converts(value) })
	}
	return !looksLikeOption(word)
}

func (o *Option) checkValues() error {
	for _, value := range o.values {
		if !o.converts(value) {
			return tool.Throw(conversionException, "Cannot parse argument '%s' of option %s", value, o.name())
		}
	}
	if len(o.values) > 1 && !o.repeatable {
		return tool.Throw(multipleException, "Found multiple arguments for option %s, but you asked for only one", o.name())
	}
	return nil
}
