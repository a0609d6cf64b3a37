package argparse

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
)

// width is the line width that argparse4j uses when its output is not a terminal.
const width = 75

// Report prints the help to stdout, or the usage line and the error to stderr. It returns the exit code, which is
// 0 for the help and 1 otherwise.
func (e *Error) Report(stdout, stderr io.Writer) int {
	p := e.parser
	if e.Help {
		fmt.Fprint(stdout, p.usage(), p.description())
		return 0
	}
	fmt.Fprint(stderr, p.usage(), justify(p.program+": error: "+e.message+"\n"))
	if len(e.similar) > 0 {
		fmt.Fprintf(stderr, "\nDid you mean:\n\t%s\n", strings.Join(e.similar, "\n\t"))
	}
	return 1
}

func (p *Parser) usage() string {
	var words []string
	if p.parent != nil {
		words = append(p.parent.syntax(true), p.name)
	}
	words = append(words, p.syntax(false)...)
	if len(p.commands) > 0 {
		words = append(words, cmp.Or(p.CommandMetavar, "{"+strings.Join(p.commandNames(), ",")+"}"), "...")
	}
	text := "usage: " + p.program
	indent, column := strings.Repeat(" ", len(text)), len(text)
	for i, word := range words {
		if i > 0 && column+1+len(word) > width {
			text, column = text+"\n"+indent, len(indent)
		}
		text, column = text+" "+word, column+1+len(word)
	}
	return text + "\n"
}

// syntax returns the words that describe the options in a usage line. Groups come last.
func (p *Parser) syntax(onlyRequired bool) (words []string) {
	for _, o := range p.options {
		if o.required {
			words = append(words, o.syntax(o.flags[0]))
		} else if o.group == nil && !onlyRequired {
			words = append(words, "["+o.syntax(o.flags[0])+"]")
		}
	}
	for _, g := range p.groups {
		before, last := "(", ")"
		if !g.required {
			before, last = "[", "]"
			if onlyRequired {
				continue
			}
		}
		for _, o := range g.options {
			words, before = append(words, before+o.syntax(o.flags[0]), "|"), ""
		}
		words = words[:len(words)-1]
		words[len(words)-1] += last
	}
	return words
}

func (o *Option) syntax(flag string) string {
	if o.several {
		return flag + " " + o.metavar + " [" + o.metavar + " ...]"
	}
	return strings.TrimSpace(flag + " " + o.metavar)
}

// description returns the part of the help that follows the usage line.
func (p *Parser) description() string {
	var b strings.Builder
	fmt.Fprintf(&b, "\n%s\n", p.help)
	if len(p.commands) > 0 {
		b.WriteString("\ncommands:\n")
	}
	for _, c := range p.commands {
		fmt.Fprintf(&b, "  %s\n      %s\n", c.name, c.help)
	}
	b.WriteString("\noptional arguments:\n")
	for _, o := range p.options {
		fmt.Fprintf(&b, "  %s\n      %s\n", o.syntax(strings.Join(o.flags, ", ")), o.help)
	}
	return b.String()
}

// justify breaks text into lines after spaces and hyphens, and pads all lines but the last to the full width.
func justify(text string) string {
	var done, line string
	for start, i := 0, 1; i <= len(text); i++ {
		if i < len(text) && !breaksAt(text[i-1], text[i]) {
			continue
		}
		if len(line)+i-start > width {
			done, line = done+pad(line)+"\n", ""
		}
		line, start = line+text[start:i], i
	}
	return done + line
}

func breaksAt(before, after byte) bool {
	return after != ' ' && (before == ' ' || before == '-' && after != '-' && (after < '0' || after > '9'))
}

// pad widens the gaps between the words of a line. The gaps in the middle get the remainder.
func pad(line string) string {
	words := strings.Fields(line)
	gaps := len(words) - 1
	if gaps < 1 {
		return strings.TrimRight(line, " ")
	}
	missing := max(width-len(strings.Join(words, " ")), 0)
	first := (gaps - missing%gaps + 1) / 2
	for i := range gaps {
		words[i] += strings.Repeat(" ", missing/gaps)
		if first <= i && i < first+missing%gaps {
			words[i] += " "
		}
	}
	return strings.Join(words, " ")
}

// similarOptions returns the long options that resemble an unknown one.
func (p *Parser) similarOptions(arg string) []string {
	if arg = strings.TrimLeft(arg, "-"); len(arg) < 2 {
		return nil
	}
	return similar(arg, slices.DeleteFunc(p.flags(), func(flag string) bool { return len(flag) == 2 }))
}

// similar returns the names with the smallest distance from typed, sorted, unless even those differ too much.
func similar(typed string, names []string) (best []string) {
	limit := 6
	for _, name := range names {
		d := distance(typed, strings.TrimLeft(name, "-"))
		if d < limit {
			best, limit = nil, d
		}
		if d == limit {
			best = append(best, name)
		}
	}
	slices.Sort(best)
	return best
}

// distance is a weighted edit distance. A prefix and swapped neighbors cost nothing, a missing character 1, a wrong one
// 2, and an extra one 4.
func distance(typed, name string) int {
	if strings.HasPrefix(name, typed) {
		return 0
	}
	var older, previous []int
	for i := range len(typed) + 1 {
		row := make([]int, len(name)+1)
		for j := range row {
			if i == 0 || j == 0 {
				row[j] = i + j
				continue
			}
			row[j] = previous[j-1]
			if typed[i-1] != name[j-1] {
				row[j] += 2
				if i > 1 && j > 1 && typed[i-2] == name[j-1] && typed[i-1] == name[j-2] {
					row[j] = min(row[j], older[j-2])
				}
			}
			row[j] = min(row[j], previous[j]+4, row[j-1]+1)
		}
		older, previous = previous, row
	}
	return previous[len(name)]
}
