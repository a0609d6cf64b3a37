package argparse

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// An Error is a mistake in the command line, or a request for help.
type Error struct {
	Help bool // the command line has --help

	parser  *Parser
	message string
	similar []string // options or commands that resemble an unknown one
}

func (e *Error) Error() string { return e.message }

// Errorf returns an Error that Report prints with the usage line of p.
func (p *Parser) Errorf(format string, args ...any) *Error {
	return &Error{parser: p, message: fmt.Sprintf(format, args...)}
}

func (p *Parser) optionError(o *Option, format string, args ...any) *Error {
	return p.Errorf("argument %s: %s", o.name(), fmt.Sprintf(format, args...))
}

// filesMax limits the number of @file arguments, because a file can name itself.
const filesMax = 100

// A scanner holds the arguments that have not been parsed yet.
type scanner struct {
	root      *Parser
	args      []string
	files     int
	separated bool   // "--" has ended the options
	final     bool   // a final option was found
	missing   *Error // reported last, so that --help and other errors take precedence
}

// Parse stores the values of the options and returns the chosen command. It returns the parser that has a final option
// if one was given.
func (p *Parser) Parse(args []string) (*Parser, *Error) {
	s := &scanner{root: p, args: args}
	for {
		next, err := s.options(p)
		switch {
		case err != nil:
			return nil, err
		case p.options[0].Given():
			return nil, &Error{Help: true, parser: p}
		case s.final:
			return p, nil
		}
		s.missing = cmp.Or(s.missing, p.checkRequired())
		if next == nil {
			return p, s.missing
		}
		p = next
	}
}

// options parses the options of p, and returns the command that follows them if p has commands.
func (s *scanner) options(p *Parser) (*Parser, *Error) {
	for !s.final {
		if err := s.expand(p); err != nil {
			return nil, err
		}
		switch {
		case len(s.args) == 0 && len(p.commands) > 0:
			return nil, p.Errorf("too few arguments")
		case len(s.args) == 0:
			return nil, nil
		case s.args[0] == "--" && !s.separated:
			s.args, s.separated = s.args[1:], true
		case s.atOption():
			if err := s.option(p); err != nil {
				return nil, err
			}
		case len(p.commands) > 0 && !s.separated:
			return p.command(s.take())
		default:
			return nil, p.Errorf("unrecognized arguments: '%s'", strings.Join(s.args, " "))
		}
	}
	return nil, nil
}

func (s *scanner) take() string {
	arg := s.args[0]
	s.args = s.args[1:]
	return arg
}

// expand replaces the next argument with the lines of a file for as long as it has the form @file.
func (s *scanner) expand(p *Parser) *Error {
	for s.root.ReadArgs != nil && len(s.args) > 0 && len(s.args[0]) > 1 && s.args[0][0] == '@' {
		file := s.take()[1:]
		lines, err := s.root.ReadArgs(file)
		s.files++
		if err != nil || s.files > filesMax {
			return p.Errorf("Could not read arguments from file '%s'", file)
		}
		s.args = slices.Concat(lines, s.args)
	}
	return nil
}

// atOption reports whether the next argument is an option or "--". A negative number is a value.
func (s *scanner) atOption() bool {
	arg := s.args[0]
	if s.separated || !strings.HasPrefix(arg, "-") {
		return false
	}
	return arg == "--" || strings.Trim(arg, "-") != "" && strings.Trim(arg[1:], "0123456789") != ""
}

// option parses one argument that starts with a dash, and the value that belongs to it.
func (s *scanner) option(p *Parser) *Error {
	arg := s.take()
	flag, value, joined := strings.Cut(arg, "=")
	o, err := p.find(flag)
	if err != nil {
		return err
	}
	if o != nil {
		return s.store(p, o, value, joined)
	}
	for i := 1; i < len(arg) && !s.final; i++ { // short options in one argument, such as -gs or -cFILE
		if o = p.exact("-" + arg[i:i+1]); o == nil {
			err := p.Errorf("unrecognized arguments: '%s'", arg)
			err.similar = p.similarOptions(arg)
			return err
		}
		if o.metavar != "" {
			return s.store(p, o, arg[i+1:], i+1 < len(arg))
		}
		if err := s.store(p, o, "", false); err != nil {
			return err
		}
	}
	return nil
}

// store records an occurrence of an option. joined says that value was part of the same argument.
func (s *scanner) store(p *Parser, o *Option, value string, joined bool) *Error {
	if o.group != nil {
		for _, other := range o.group.options {
			if other != o && other.Given() {
				return p.optionError(o, "not allowed with argument %s", other.name())
			}
		}
	}
	if o.metavar == "" && joined {
		return p.optionError(o, "ignore implicit argument '%s'", value)
	}
	if o.metavar != "" && !joined {
		if err := s.expand(p); err != nil {
			return err
		}
		if missing := len(s.args) == 0 || s.atOption(); missing && o.several {
			return p.optionError(o, "expected 1 argument(s)")
		} else if missing {
			return p.optionError(o, "expected one argument")
		}
		value = s.take()
	}
	if problem := checkInt(value, o.bits); problem != "" {
		return p.optionError(o, "could not convert '%s' to %s", value, problem)
	}
	if _, err := strconv.ParseFloat(value, 64); o.double && err != nil {
		return p.optionError(o, `could not convert '%s' to Double (For input string: "%[1]s")`, value)
	}
	if o.choices != nil && !slices.Contains(o.choices, value) {
		return p.optionError(o, "invalid choice: '%s' (choose from {%s})", value, strings.Join(o.choices, ","))
	}
	o.values, s.final = append(o.values, value), o.final
	for o.several && !joined && len(s.args) > 0 && !s.atOption() {
		o.values = append(o.values, s.take())
	}
	return nil
}

// checkInt returns "" if text is an integer of the given size or bits is 0. Otherwise it returns the Java type and the
// message of Java's NumberFormatException.
func checkInt(text string, bits int) string {
	if _, err := strconv.ParseInt(text, 10, bits); bits == 0 || err == nil {
		return ""
	}
	if _, err := strconv.ParseInt(text, 10, 32); bits == 16 && err == nil {
		return `Short (Value out of range. Value:"` + text + `" Radix:10)`
	}
	return map[int]string{16: "Short", 32: "Integer", 64: "Long"}[bits] + ` (For input string: "` + text + `")`
}

func (p *Parser) exact(flag string) *Option {
	for _, o := range p.options {
		if slices.Contains(o.flags, flag) {
			return o
		}
	}
	return nil
}

func (p *Parser) flags() (list []string) {
	for _, o := range p.options {
		list = append(list, o.flags...)
	}
	return list
}

// find returns the option that a flag or a unique prefix names, or nil.
func (p *Parser) find(flag string) (*Option, *Error) {
	found := matches(p.flags(), flag)
	if len(found) > 1 {
		return nil, p.Errorf("ambiguous option: %s could match %s", flag, strings.Join(found, ", "))
	}
	if len(found) == 0 {
		return nil, nil
	}
	return p.exact(found[0]), nil
}

func (p *Parser) commandNames() (list []string) {
	for _, c := range p.commands {
		list = append(list, c.name)
	}
	return list
}

// command returns the command that a name or a unique prefix names.
func (p *Parser) command(name string) (*Parser, *Error) {
	names := p.commandNames()
	switch found := matches(names, name); {
	case name == "" || len(found) == 0:
		err := p.Errorf("invalid choice: '%s' (choose from '%s')", name, strings.Join(names, "', '"))
		err.similar = similar(name, names)
		return nil, err
	case len(found) > 1:
		return nil, p.Errorf("ambiguous command: %s could match %s", name, strings.Join(found, ", "))
	default:
		return p.commands[slices.Index(names, found[0])], nil
	}
}

// matches returns the name that equals prefix, or else all names that start with it, sorted.
func matches(names []string, prefix string) []string {
	if slices.Contains(names, prefix) {
		return []string{prefix}
	}
	found := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !strings.HasPrefix(name, prefix) })
	slices.Sort(found)
	return found
}

// checkRequired reports the last required option that is missing, or else the last required group.
func (p *Parser) checkRequired() *Error {
	for _, o := range slices.Backward(p.options) {
		if o.required && !o.Given() {
			return p.Errorf("argument %s is required", o.name())
		}
	}
	for _, g := range slices.Backward(p.groups) {
		if g.required && !slices.ContainsFunc(g.options, (*Option).Given) {
			var names []string
			for _, o := range g.options {
				names = append(names, o.name())
			}
			return p.Errorf("one of the arguments %s is required", strings.Join(names, " "))
		}
	}
	return nil
}
