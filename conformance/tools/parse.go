package main

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// A step is one unindented line of a case file, with its modifiers.
type step struct {
	file       string
	line       int
	verb, rest string

	input                               []string // the "<" and "<<" lines
	want, masks, varies                 []*regexp.Regexp
	wantOf                              [2][]*regexp.Regexp // by side
	sets                                map[string]*regexp.Regexp
	sort, squeeze, retry, help, process bool
	differs, background, unrecorded     string

	recorded result // the normalized result of Kafka's side, from this run or from the recording
	passed   bool
}

func (s *step) String() string {
	rest := strings.Replace(s.rest, " --bootstrap-server $BROKER ", " ", 1)
	return fmt.Sprintf("%s.txt:%d %s %s", s.file, s.line, s.verb, rest)
}

// parseCases returns the sections of a case file. Each starts with its cluster step.
func parseCases(file, text string) (sections [][]*step, err error) {
	var last *step
	for i, line := range strings.Split(text, "\n") {
		trimmed := strings.TrimLeft(line, " \t")
		verb, rest, _ := strings.Cut(trimmed, " ")
		switch {
		case trimmed == "" || trimmed[0] == '#':
		case last == nil && (verb != "cluster" || trimmed != line):
			err = errors.New("the first step must be a cluster step")
		case trimmed != line:
			err = last.modify(verb, rest)
		default:
			last = &step{file: file, line: i + 1, verb: verb, rest: rest, sets: map[string]*regexp.Regexp{}}
			if verb == "cluster" {
				sections = append(sections, nil)
			}
			sections[len(sections)-1] = append(sections[len(sections)-1], last)
			err = last.validate()
		}
		if err != nil {
			return nil, fmt.Errorf("%s.txt:%d: %w", file, i+1, err)
		}
	}
	if last == nil {
		return nil, fmt.Errorf("%s.txt has no steps", file)
	}
	return sections, nil
}

func (s *step) validate() error {
	least, ok := map[string]int{"cluster": 1, "$": 1, "java": 1, "sh": 0, "gregor": 1, "file": 1, "topic": 2, "produce": 1, "commit": 2, "streams": 2, "node": 2, "interrupt": 1}[s.verb]
	if !ok {
		return fmt.Errorf("unknown step %q", s.verb)
	}
	if s.verb == "sh" {
		return nil
	}
	words, err := splitWords(s.rest, nil)
	if err == nil && len(words) < least {
		err = fmt.Errorf("%s needs at least %d arguments", s.verb, least)
	}
	if err == nil && (s.verb == "$" || s.verb == "java") && mainClass(words[0]) == "" {
		err = fmt.Errorf("unknown tool %q", words[0])
	}
	return err
}

func (s *step) modify(name, rest string) (err error) {
	pattern := func(flags, text string) (re *regexp.Regexp) {
		re, err = regexp.Compile(flags + strings.ReplaceAll(text, "UUID", `[A-Za-z0-9_-]{22}`))
		return re
	}
	flags := map[string]*bool{"sort": &s.sort, "squeeze": &s.squeeze, "retry": &s.retry, "help": &s.help, "process": &s.process}
	switch {
	case flags[name] != nil && rest == "":
		*flags[name] = true
	case name == "<":
		s.input = append(s.input, name+" "+rest)
	case rest == "":
		return fmt.Errorf("modifier %q is unknown or needs an argument", name)
	case name == "<<":
		s.input = append(s.input, name+" "+rest)
		_, err = splitWords(rest, nil)
	case name == "want":
		s.want = append(s.want, pattern("(?ms)", rest))
	case name == "kafka":
		s.wantOf[0] = append(s.wantOf[0], pattern("(?ms)", rest))
	case name == "gregor":
		s.wantOf[1] = append(s.wantOf[1], pattern("(?ms)", rest))
	case name == "mask":
		s.masks = append(s.masks, pattern("(?m)", rest))
	case name == "varies":
		s.varies = append(s.varies, pattern("(?m)", rest))
	case name == "unrecorded":
		s.unrecorded = rest
	case name == "set":
		variable, text, _ := strings.Cut(rest, " ")
		s.sets[variable] = pattern("(?m)", text)
	case name == "differs":
		s.differs = rest
	case name == "background":
		s.background = rest
	default:
		return fmt.Errorf("modifier %q is unknown or takes no argument", name)
	}
	return err
}

// stdin returns the step's input.
func (s *step) stdin(vars map[string]string) string {
	var b strings.Builder
	for _, line := range s.input {
		if kind, text, _ := strings.Cut(line, " "); kind == "<" {
			b.WriteString(expand(text, vars) + "\n")
		} else {
			words, _ := splitWords(text, vars) // checked by modify
			b.WriteString(strings.Join(words, ""))
		}
	}
	return b.String()
}

// expand replaces the variables that are defined, and keeps every other dollar sign.
func expand(text string, vars map[string]string) string {
	return regexp.MustCompile(`\$[A-Z][A-Z0-9_]*`).ReplaceAllStringFunc(text, func(name string) string {
		if value, ok := vars[name[1:]]; ok {
			return value
		}
		return name
	})
}

// splitWords splits a line at spaces, removes quotes and expands variables.
func splitWords(line string, vars map[string]string) (words []string, err error) {
	for line = strings.TrimLeft(line, " "); line != ""; line = strings.TrimLeft(line, " ") {
		word := ""
		for line != "" && line[0] != ' ' {
			switch line[0] {
			case '\'':
				text, rest, ok := strings.Cut(line[1:], "'")
				if !ok {
					return nil, fmt.Errorf("unclosed quote: %s", line)
				}
				word, line = word+text, rest
			case '"':
				quoted, err := strconv.QuotedPrefix(line)
				if err != nil {
					return nil, fmt.Errorf("malformed quoted text: %s", line)
				}
				text, _ := strconv.Unquote(quoted)
				word, line = word+expand(text, vars), line[len(quoted):]
			default:
				end := strings.IndexAny(line+" ", ` '"`)
				word, line = word+expand(line[:end], vars), line[end:]
			}
		}
		words = append(words, word)
	}
	return words, nil
}
