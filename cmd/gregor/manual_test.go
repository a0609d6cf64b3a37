package main

import (
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"
)

// taskPages returns the pages that have examples to run, relative to the root of the repository.
func taskPages(t *testing.T) []string {
	paths, _ := filepath.Glob("../../docs/*.md")
	pages, example := []string{"README.md"}, regexp.MustCompile("```console\n *\\$ ")
	for _, path := range paths {
		if page := "docs/" + filepath.Base(path); example.MatchString(readPage(t, page)) {
			pages = append(pages, page)
		}
	}
	if len(pages) < 15 {
		t.Fatalf("only these pages have examples: %v", pages)
	}
	return pages
}

// TestManual runs the examples of each task page from top to bottom, so that a page cannot go stale.
//
//   - In a console block, each line that starts with "$ " is a shell command. It must exit with status 0, or with the
//     status that a following "$ echo $?" shows. If output is shown, the command must print it; "..." matches any text.
//   - "gregor serve" keeps running in the background. The next other command waits until all brokers are ready.
//   - A block whose first line is "# NAME.properties" or "# NAME.yaml" is written to that file.
//   - An HTML comment "<!-- test: ... -->" is a step that the page describes in prose. See manualSession.directive.
//
// Addresses are replaced with free loopback ports, and /var/lib/gregor with a temporary directory for each host.
func TestManual(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("the examples need sh and Unix signals")
	}
	for _, page := range taskPages(t) {
		t.Run(filepath.Base(page), func(t *testing.T) {
			t.Parallel()
			steps := parsePage(readPage(t, page))
			if len(steps) == 0 {
				t.Fatalf("%s has no examples", page)
			}
			s := newManualSession(t, page)
			for _, step := range steps {
				s.run(step)
			}
		})
	}
}

// TestManualCommandLines checks the gregor commands in sh blocks, which TestManual does not run because they need
// Apache Kafka or a failed cluster. Each must name an existing command, with valid flags and arguments.
func TestManualCommandLines(t *testing.T) {
	pages, err := filepath.Glob("../../docs/*.md")
	if err != nil {
		t.Fatal(err)
	}
	shBlock := regexp.MustCompile("(?s)```sh\n(.*?)```")
	checked := 0
	for _, page := range pages {
		for _, block := range shBlock.FindAllStringSubmatch(readPage(t, "docs/"+filepath.Base(page)), -1) {
			for line := range strings.Lines(strings.ReplaceAll(block[1], "\\\n", "")) {
				line, _, _ = strings.Cut(line, "#")
				words := strings.Fields(line)
				if len(words) == 0 || words[0] != "gregor" || strings.ContainsAny(line, "|<>'[") {
					continue
				}
				checked++
				if err := parseCommandLine(words[1:]); err != nil {
					t.Errorf("%s: %s: %v", page, strings.TrimSpace(line), err)
				}
			}
		}
	}
	if checked < 10 {
		t.Errorf("found only %d command lines", checked)
	}
}

func parseCommandLine(args []string) error {
	cmd, rest, err := rootCommand().Find(args)
	if err != nil {
		return err
	}
	if err := cmd.ParseFlags(rest); err != nil {
		return err
	}
	return cmd.ValidateArgs(cmd.Flags().Args())
}

func readPage(t *testing.T, page string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("../..", page))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// A manualStep is one command, file or directive of a page.
type manualStep struct {
	line      int
	command   string
	status    string   // the expected exit status of command
	file      string   // the name of a file to write
	text      []string // the lines of file, or the expected output of command
	directive string
}

var (
	directiveLine = regexp.MustCompile(`^<!-- test: (.*) -->$`)
	fileNameLine  = regexp.MustCompile(`^# (\S+\.(?:properties|yaml))$`)
)

// parsePage extracts the steps of a page. Code blocks may be indented, as they are in a list.
func parsePage(page string) []manualStep {
	var steps []manualStep
	lines := strings.Split(page, "\n")
	for i := 0; i < len(lines); i++ {
		line := strings.TrimSpace(lines[i])
		if m := directiveLine.FindStringSubmatch(line); m != nil {
			if strings.HasPrefix(m[1], "$ ") {
				steps = append(steps, parseConsole(m[1:], i+1)...)
			} else {
				steps = append(steps, manualStep{line: i + 1, directive: m[1]})
			}
		}
		language, isBlock := strings.CutPrefix(line, "```")
		if !isBlock {
			continue
		}
		indent, first := strings.TrimSuffix(lines[i], line), i+2
		var block []string
		for i++; strings.TrimSpace(lines[i]) != "```"; i++ {
			block = append(block, strings.TrimPrefix(lines[i], indent))
		}
		if language == "console" {
			steps = append(steps, parseConsole(block, first)...)
		} else if m := fileNameLine.FindStringSubmatch(block[0]); m != nil {
			steps = append(steps, manualStep{line: first, file: m[1], text: block})
		}
	}
	return steps
}

// parseConsole splits a console block, which starts at line first of its page, into commands.
func parseConsole(block []string, first int) []manualStep {
	var steps []manualStep
	for i := 0; i < len(block); i++ {
		switch command, isCommand := strings.CutPrefix(block[i], "$ "); {
		case command == "echo $?":
			i++
			steps[len(steps)-1].status = block[i]
		case isCommand:
			command = strings.ReplaceAll(command, "go run ./cmd/gregor", "gregor")
			steps = append(steps, manualStep{line: first + i, command: command, status: "0"})
		default:
			steps[len(steps)-1].text = append(steps[len(steps)-1].text, block[i])
		}
	}
	return steps
}

// outputMatches compares output with the lines that a page shows. A line "..." matches any number of lines, and "..."
// within a line matches any part of that line. If the page shows no output, any output matches.
func outputMatches(shown []string, output string) bool {
	pattern := ""
	for _, line := range shown {
		if line == "..." {
			pattern += `(.*\n)*`
		} else {
			pattern += strings.ReplaceAll(regexp.QuoteMeta(line), `\.\.\.`, `.*`) + `\n`
		}
	}
	return len(shown) == 0 || regexp.MustCompile(`^`+pattern+`$`).MatchString(output)
}

func TestOutputMatches(t *testing.T) {
	for _, c := range []struct {
		shown, output string
		want          bool
	}{
		{"a", "a\n", true},
		{"a", "a\nb\n", false},
		{"a", "b\na\n", false},
		{"a.c", "abc\n", false},
		{"a ... c", "a b c\n", true},
		{"a ... c", "a \n c\n", false},
		{"...|b|...", "b\n", true},
		{"...|b|...", "a\nb\nc\nd\n", true},
		{"...|b|...", "a\nc\n", false},
	} {
		if got := outputMatches(strings.Split(c.shown, "|"), c.output); got != c.want {
			t.Errorf("outputMatches(%q, %q) = %v, want %v", c.shown, c.output, got, c.want)
		}
	}
}
