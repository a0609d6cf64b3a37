package main

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

var (
	optionTable = regexp.MustCompile(`(?ms)^Option( \(\* = required\))? +Description *\n-+ +-+ *\n.*`)
	usageLines  = regexp.MustCompile(`(?m)^usage: .*\n( +\S.*\n)*`)
	stackFrame  = regexp.MustCompile(`(?m)^\t+(at |\.\.\. \d+ ).*\n`)
	logPrefix   = regexp.MustCompile(`(?m)^\[\d{4}-\d\d-\d\d[ T][0-9:,.]+\] `)
	loggerName  = regexp.MustCompile(` *\((org\.apache\.)?kafka\.[\w.$]+\)$`)
	exception   = regexp.MustCompile(`^([a-z]\w*\.)+[\w$]*(Exception|Error)\b`)
	optionName  = regexp.MustCompile(`(?m)(?:^ {0,2}(?:\* )?|, )(--[a-z][a-z0-9-]*[a-z0-9])(?:[ ,]|$)`)
	spaces      = regexp.MustCompile(` +`)
)

// normalize removes from a result what depends on the side, and applies the step's modifiers.
func normalize(s *step, r result, vars map[string]string) result {
	for _, text := range []*string{&r.stdout, &r.stderr} {
		t := nameValues(*text, vars)
		if !s.help {
			t = usageLines.ReplaceAllString(optionTable.ReplaceAllString(t, "[options]\n"), "[usage]\n")
		}
		t = logPrefix.ReplaceAllString(stackFrame.ReplaceAllString(t, ""), "[TIME] ")
		for _, re := range s.masks {
			t = mask(t, re)
		}
		if s.squeeze {
			t = spaces.ReplaceAllString(t, " ")
		}
		if s.sort {
			t = strings.Join(slices.Sorted(strings.Lines(t)), "")
		}
		*text = t
	}
	return r
}

// nameValues replaces the values of variables with their names, the longest value first. A number must be a whole word.
func nameValues(text string, vars map[string]string) string {
	names := slices.SortedFunc(maps.Keys(vars), func(a, b string) int {
		return cmp.Or(len(vars[b])-len(vars[a]), len(a)-len(b), strings.Compare(a, b))
	})
	for _, name := range names {
		switch value := vars[name]; {
		case value == "" || !strings.Contains(text, value):
		case strings.Trim(value, "0123456789") == "":
			text = regexp.MustCompile(`\b`+value+`\b`).ReplaceAllLiteralString(text, "$"+name)
		default:
			text = strings.ReplaceAll(text, value, "$"+name)
		}
	}
	return text
}

// mask replaces each match, or its groups if it has any, with an asterisk.
func mask(text string, re *regexp.Regexp) string {
	var b strings.Builder
	done := 0
	for _, spans := range re.FindAllStringSubmatchIndex(text, -1) {
		if len(spans) > 2 {
			spans = spans[2:]
		}
		for span := range slices.Chunk(spans, 2) {
			if span[0] >= done {
				b.WriteString(text[done:span[0]] + "*")
				done = span[1]
			}
		}
	}
	return b.String() + text[done:]
}

// check returns why the normalized results of a step do not pass.
func check(s *step, results []result) error {
	for i, r := range results {
		if err := checkSide(s, i, r); err != nil {
			return err
		}
	}
	if len(results) < 2 || s.verb == "gregor" {
		return nil
	}
	return checkPair(s, results[0], results[1])
}

// checkSide returns why the result of side i does not pass on its own.
func checkSide(s *step, i int, r result) error {
	for _, re := range slices.Concat(s.want, s.wantOf[i]) {
		if !re.MatchString(r.String()) {
			return fmt.Errorf("%s: no match for %s", sideName(i), re)
		}
	}
	if s.verb == "gregor" && r.code != 0 {
		return errors.New("the command failed")
	}
	return nil
}

// checkPair returns an error unless the results are equal, or differ as intended.
func checkPair(s *step, kafka, gregor result) error {
	err := difference(s, kafka, gregor)
	switch {
	case s.differs == "":
		return err
	case len(s.wantOf[0]) == 0 || len(s.wantOf[1]) == 0:
		return errors.New("differs needs the modifiers kafka and gregor")
	case err == nil:
		return errors.New("the results are marked as different, but are the same")
	}
	return nil
}

func difference(s *step, kafka, gregor result) error {
	switch {
	case kafka.code != gregor.code:
		return errors.New("the exit codes differ")
	case s.help:
		return helpDifference(kafka, gregor)
	case kafka.stdout != gregor.stdout:
		want, got := strings.SplitAfter(kafka.stdout, "\n"), strings.SplitAfter(gregor.stdout, "\n")
		i := 0
		for i < min(len(want), len(got))-1 && want[i] == got[i] {
			i++
		}
		return fmt.Errorf("line %d of the standard output differs:\nkafka:  %q\ngregor: %q", i+1, want[i], got[i])
	}
	want, got := messages(kafka.stderr), messages(gregor.stderr)
	if s.verb == "java" { // both sides ran Kafka's tool, whose log messages depend on timing
		got = slices.DeleteFunc(got, func(m message) bool { return m.optional })
	}
	if len(want) > 0 && len(got) == 0 && kafka.code != 0 && kafka.stdout == "" && s.verb != "java" {
		return errors.New("gregor does not say why it failed")
	}
	for _, m := range want {
		if len(got) > 0 && got[0].text == m.text {
			got = got[1:]
		} else if !m.optional {
			return fmt.Errorf("gregor's standard error lacks, at this place, %q", m.text)
		}
	}
	if len(got) > 0 {
		return fmt.Errorf("gregor's standard error adds %q", got[0].text)
	}
	return nil
}

func helpDifference(kafka, gregor result) error {
	if (kafka.stdout == "") != (gregor.stdout == "") || (kafka.stderr == "") != (gregor.stderr == "") {
		return errors.New("the help goes to different streams")
	}
	words := strings.FieldsFunc(gregor.String(), func(r rune) bool { return strings.ContainsRune(" \n,[]|=", r) })
	for _, match := range optionName.FindAllStringSubmatch(kafka.String(), -1) {
		if !slices.Contains(words, match[1]) {
			return fmt.Errorf("gregor's help lacks %s", match[1])
		}
	}
	return nil
}

// A message is a line of the standard error.
type message struct {
	text     string
	optional bool
}

// messages returns the lines of a normalized standard error that are not blank.
func messages(stderr string) (list []message) {
	library := false // the previous line is a log message of the client library, such as "[AdminClient clientId=a] ..."
	for line := range strings.Lines(stderr) {
		text, logged := strings.CutPrefix(strings.TrimSuffix(line, "\n"), "[TIME] ERROR ")
		text = strings.TrimRight(loggerName.ReplaceAllString(text, ""), " ")
		if text != "" && !strings.HasPrefix(text, "[TIME] WARN ") {
			optional := logged && !exception.MatchString(text) || strings.HasPrefix(text, "Caused by: ")
			list = append(list, message{text, optional || library && !logged && exception.MatchString(text)})
		}
		library = logged && strings.HasPrefix(text, "[")
	}
	return list
}
