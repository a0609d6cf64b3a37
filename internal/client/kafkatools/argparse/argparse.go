// Package argparse parses command lines as the Java library argparse4j does, for those of Kafka's tools that have
// subcommands. It accepts unique prefixes of options and commands, --option=value, and joined short options. Its usage
// lines and error messages are those of argparse4j, because scripts match them.
package argparse

import (
	"strconv"
	"strings"
)

// A Parser describes a program or one of its commands.
type Parser struct {
	// ReadArgs, if set on the program, returns the arguments that replace an argument of the form @file.
	ReadArgs func(file string) ([]string, error)
	// CommandMetavar, if set, replaces the list of commands in the usage line.
	CommandMetavar string

	program  string
	name     string // of the command; "" for the program
	help     string
	parent   *Parser
	options  []*Option
	groups   []*group
	commands []*Parser
}

// A group is a set of options of which at most one may be given.
type group struct {
	options  []*Option
	required bool
}

// An Option is an option of a Parser. After Parse it holds the values from the command line.
type Option struct {
	flags    []string
	help     string
	metavar  string // "" if the option takes no value
	bits     int    // size of an integer value; 0 for text
	double   bool   // the value is a floating-point number
	choices  []string
	several  bool // each occurrence has one or more values
	required bool
	final    bool // the rest of the command line is not parsed
	group    *group
	values   []string
}

// New returns the parser of a program. It has the option --help.
func New(program, help string) *Parser {
	p := &Parser{program: program, help: help}
	p.Flag("print this help and exit", "-h", "--help").Final()
	return p
}

// Command adds a command and returns its parser.
func (p *Parser) Command(name, help string) *Parser {
	c := New(p.program, help)
	c.name, c.parent = name, p
	p.commands = append(p.commands, c)
	return c
}

// Name returns the name of a command.
func (p *Parser) Name() string { return p.name }

// Flag adds an option without a value.
func (p *Parser) Flag(help string, flags ...string) *Option {
	o := &Option{flags: flags, help: help}
	p.options = append(p.options, o)
	return o
}

// String adds an option with a value. Its first flag must be the long one.
func (p *Parser) String(help string, flags ...string) *Option {
	return p.Flag(help, flags...).Metavar(strings.ToUpper(strings.ReplaceAll(strings.TrimLeft(flags[0], "-"), "-", "_")))
}

// Int adds an option whose value is an integer of 16, 32 or 64 bits.
func (p *Parser) Int(bits int, help string, flags ...string) *Option {
	o := p.String(help, flags...)
	o.bits = bits
	return o
}

// Double adds an option whose value is a floating-point number.
func (p *Parser) Double(help string, flags ...string) *Option {
	o := p.String(help, flags...)
	o.double = true
	return o
}

// Exclusive allows at most one of the options. If required is set, one must be given.
func (p *Parser) Exclusive(required bool, options ...*Option) {
	g := &group{options, required}
	p.groups = append(p.groups, g)
	for _, o := range options {
		o.group = g
	}
}

// Required makes the option mandatory.
func (o *Option) Required() *Option {
	o.required = true
	return o
}

// Final makes Parse return as soon as it finds the option, without checking the other arguments. It is for options
// such as --version.
func (o *Option) Final() *Option {
	o.final = true
	return o
}

// Choices restricts the value to a list.
func (o *Option) Choices(values ...string) *Option {
	o.choices = values
	return o
}

// Several makes the option take all arguments up to the next option. (argparse4j: nargs("+").)
func (o *Option) Several() *Option {
	o.several = true
	return o
}

// Metavar sets the name of the value in the usage line.
func (o *Option) Metavar(name string) *Option {
	o.metavar = name
	return o
}

// Given reports whether the command line has the option.
func (o *Option) Given() bool { return len(o.values) > 0 }

// Values returns the values of all occurrences of the option.
func (o *Option) Values() []string { return o.values }

// Value returns the value of the last occurrence, or "" if there is none.
func (o *Option) Value() string {
	if !o.Given() {
		return ""
	}
	return o.values[len(o.values)-1]
}

// Optional returns the value of the last occurrence, or nil if there is none.
func (o *Option) Optional() *string {
	if !o.Given() {
		return nil
	}
	return new(o.Value())
}

// Int returns the value of an integer option, or fallback if the option was not given.
func (o *Option) Int(fallback int64) int64 {
	n, err := strconv.ParseInt(o.Value(), 10, 64)
	if err != nil {
		return fallback
	}
	return n
}

// Double returns the value of a floating-point option, or 0 if the option was not given.
func (o *Option) Double() float64 {
	v, _ := strconv.ParseFloat(o.Value(), 64) // Parse has validated it
	return v
}

// name returns all flags of the option, as error messages show them.
func (o *Option) name() string { return strings.Join(o.flags, "/") }
