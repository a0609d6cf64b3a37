// Package jopt parses command lines as the Java library JOpt Simple does, which most of Kafka's tools use, and has the
// checks of Kafka's CommandLineUtils.
//
//	p := jopt.New("Lists things.")
//	server := p.String("bootstrap-server", "host:port", "The brokers to connect to.")
//	if err := p.Parse(args); err != nil { ... }    // errors of JOpt Simple, as *tool.Exception
//	if code, done := p.HelpOrVersion(env); done { return code }
//	if err := jopt.Require(server); err != nil { return p.Usage(env, err.Error()) }
//
// An option starts with one or two dashes. Its argument is the next word, or follows an equals sign.
package jopt

import (
	"errors"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
)

const (
	conversionException = "joptsimple.OptionArgumentConversionException"
	multipleException   = "joptsimple.MultipleArgumentsForOptionException"
)

// A Parser has the options of one tool, and parses one command line.
type Parser struct {
	// Abbreviations allows unique prefixes of names. Kafka's CommandDefaultOptions leaves it off, and a plain
	// OptionParser has it on.
	Abbreviations bool

	Help, Version *Option

	// Arguments are the words that belong to no option. Kafka's tools ignore them; see WarnUnused.
	Arguments []string

	// Order has the options in the order of the command line, once for each occurrence.
	Order []*Option

	summary string
	options []*Option
	empty   bool // the command line has no words
}

// New returns a parser with --help and --version. summary is the first line of the help text.
func New(summary string) *Parser {
	p := &Parser{summary: summary}
	p.Help = p.Flag("help", "Print this text.")
	p.Version = p.Flag("version", "Print the Kafka version whose options this tool has.")
	return p
}

// Flag adds an option without an argument.
func (p *Parser) Flag(name, description string) *Option { return p.add(name, "", "", description) }

// String adds an option with an argument, which the help text calls placeholder.
func (p *Parser) String(name, placeholder, description string) *Option {
	return p.add(name, "String", placeholder, description)
}

// Int adds an option whose argument is a 32-bit integer.
func (p *Parser) Int(name, placeholder, description string) *Option {
	return p.add(name, "Integer", placeholder, description)
}

// Long adds an option whose argument is a 64-bit integer.
func (p *Parser) Long(name, placeholder, description string) *Option {
	return p.add(name, "Long", placeholder, description)
}

func (p *Parser) add(name, kind, placeholder, description string) *Option {
	o := &Option{names: []string{name}, kind: kind, placeholder: placeholder, description: description}
	p.options = append(p.options, o)
	return o
}

// Parse reads the command line into the options. Its errors are JOpt Simple's exceptions; see also IsValueError.
func (p *Parser) Parse(args []string) error {
	p.empty = len(args) == 0
	for len(args) > 0 {
		word := args[0]
		args = args[1:]
		switch {
		case word == "--":
			p.Arguments, args = append(p.Arguments, args...), nil
		case !looksLikeOption(word):
			p.Arguments = append(p.Arguments, word)
		default:
			var err error
			if args, err = p.parseOption(word, args); err != nil {
				return err
			}
		}
	}
	if p.Help.Has() || p.Version.Has() {
		return nil
	}
	return p.check()
}

func looksLikeOption(word string) bool {
	return strings.HasPrefix(word, "-") && word != "-" && word != "--"
}

// parseOption handles one option and returns the words after it and its argument.
func (p *Parser) parseOption(word string, rest []string) ([]string, error) {
	text, long := strings.CutPrefix(word[1:], "-")
	name, argument, attached := strings.Cut(text, "=")
	o := p.lookup(name)
	if o == nil && !long && name != "" { // -xvalue, or -xy for -x -y
		first := string([]rune(text)[0])
		name, argument = first, strings.TrimPrefix(text, first)
		attached = argument != ""
		if o = p.lookup(name); o != nil && o.kind == "" && attached {
			o.count++
			return p.parseOption("-"+argument, rest)
		}
	}
	if o == nil {
		return nil, tool.Throw("joptsimple.UnrecognizedOptionException", "%s is not a recognized option", name)
	}
	o.count++
	p.Order = append(p.Order, o)
	switch {
	case o.kind == "":
	case attached:
		o.values = append(o.values, o.split(argument)...)
	case len(rest) > 0 && (!o.optionalArgument || o.takes(rest[0])):
		o.values = append(o.values, o.split(rest[0])...)
		rest = rest[1:]
	case !o.optionalArgument:
		return nil, tool.Throw("joptsimple.OptionMissingRequiredArgumentException", "Option %s requires an argument", o.name())
	}
	return rest, nil
}

func (p *Parser) lookup(name string) *Option {
	var prefixOf []*Option
	for _, o := range p.options {
		if slices.Contains(o.names, name) {
			return o
		}
		if !o.hidden && slices.ContainsFunc(o.names, func(full string) bool { return strings.HasPrefix(full, name) }) {
			prefixOf = append(prefixOf, o)
		}
	}
	if p.Abbreviations && name != "" && len(prefixOf) == 1 {
		return prefixOf[0]
	}
	return nil
}

func (p *Parser) check() error {
	var missing []string
	for _, o := range p.options {
		if o.required && !o.Has() {
			missing = append(missing, o.name())
		}
	}
	if len(missing) > 0 {
		return tool.Throw("joptsimple.MissingRequiredOptionsException", "Missing required option(s) %s",
			tool.List(tool.HashOrder(missing, tool.StringHash)))
	}
	for _, o := range p.options {
		if err := o.checkValues(); err != nil {
			return err
		}
	}
	return nil
}

// IsValueError reports whether Parse failed because an argument is not a number or is repeated. The options have been
// read in that case. Java notices these errors only when a tool uses the value, so many tools report them differently.
func IsValueError(err error) bool {
	e, ok := errors.AsType[*tool.Exception](err)
	return ok && (e.Class == conversionException || e.Class == multipleException)
}
