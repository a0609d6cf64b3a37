package archtest

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	delimiterRow = regexp.MustCompile(`^(\| *:?-+:? *)+\|$`)
	hexWord      = regexp.MustCompile(`\b[0-9a-f]{7,40}\b`)
	indentedLine = regexp.MustCompile(`(?m)^\t.*`) // a code block of a Go comment
)

// proseLines returns the lines of a page without their indentation. The lines of fenced code blocks are empty.
func proseLines(page string) []string {
	page = fencedBlock.ReplaceAllStringFunc(page, func(block string) string {
		return strings.Repeat("\n", strings.Count(block, "\n"))
	})
	var lines []string
	for line := range strings.Lines(page) {
		lines = append(lines, strings.TrimSpace(line))
	}
	return lines
}

// tableFault says why consecutive rows do not render as a complete table, or returns "" if they do.
func tableFault(rows []string) string {
	switch {
	case len(rows) < 2 || !delimiterRow.MatchString(rows[1]) || strings.Trim(rows[0], "| ") == "":
		return "no header"
	case len(rows) == 2:
		return "no rows"
	}
	// An unescaped pipe ends a cell even in a code span, and the cells beyond those of the header are not shown.
	cells := func(row string) int { return strings.Count(row, "|") - strings.Count(row, `\|`) - 1 }
	for i, row := range rows {
		if cells(row) != cells(rows[0]) {
			return fmt.Sprintf("%d cells in its line %d, but %d in the header", cells(row), i+1, cells(rows[0]))
		}
	}
	return ""
}

// tableFaults returns the line number and the fault of each broken table of a page.
func tableFaults(page string) []string {
	var faults, rows []string
	for i, line := range append(proseLines(page), "") {
		if strings.HasPrefix(line, "|") {
			rows = append(rows, line)
			continue
		}
		if len(rows) == 0 {
			continue
		}
		if fault := tableFault(rows); fault != "" {
			faults = append(faults, fmt.Sprintf("%d: table has %s", i-len(rows)+1, fault))
		}
		rows = nil
	}
	return faults
}

func TestTableFaults(t *testing.T) {
	const header = "| | b |\n|---|--:|\n"
	for page, want := range map[string]string{
		header + "| 1 | `x\\|y` |\n":              "",
		"```sh\n| jq .\n```\n" + header:           "4: table has no rows",
		header + "| 1 | 2 |\n\ntext\n| 3 | 4 |\n": "6: table has no header",
		"- item\n\n  | 1 | 2 |\n  | 3 | 4 |":      "3: table has no header",
		"| | |\n|---|---|\n| 1 | 2 |\n":           "1: table has no header",
		header + "| 1 | `x|y` |\n":                "1: table has 3 cells in its line 3, but 2 in the header",
	} {
		if got := strings.Join(tableFaults(page), "; "); got != want {
			t.Errorf("%q: got %q, want %q", page, got, want)
		}
	}
}

// Every table has a header and at least one row, and all its rows have the same number of cells.
func TestTablesAreComplete(t *testing.T) {
	for name, page := range repositoryFiles(t, ".md") {
		for _, fault := range tableFaults(page) {
			t.Errorf("%s:%s", name, fault)
		}
	}
}

// commitHashes returns the words of a line that look like commit hashes. A word of only digits or only letters is
// usually a number or English, so it counts only after the word "commit".
func commitHashes(line string) []string {
	var hashes []string
	for _, at := range hexWord.FindAllStringIndex(line, -1) {
		word, before := line[at[0]:at[1]], strings.ToLower(strings.TrimRight(line[:at[0]], " `"))
		mixed := strings.ContainsAny(word, "0123456789") && strings.ContainsAny(word, "abcdef")
		if mixed || strings.HasSuffix(before, "commit") {
			hashes = append(hashes, word)
		}
	}
	return hashes
}

func TestCommitHashes(t *testing.T) {
	got := commitHashes("Commit `1234567` and 12ab34cd defaced 2147483647 bytes, ed25519x and 0x12ab34cd.")
	if want := []string{"1234567", "12ab34cd"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// The documentation describes the present, so only the table of releases cites commits. Code blocks are not
// checked, because their examples contain other hexadecimal IDs.
func TestPagesCiteNoCommits(t *testing.T) {
	pages := repositoryFiles(t, ".md")
	for name, comment := range packageComments(t) {
		pages[name] = indentedLine.ReplaceAllString(comment, "")
	}
	for name, page := range pages {
		if name == "docs/upgrading.md" {
			continue
		}
		for i, line := range proseLines(page) {
			for _, hash := range commitHashes(line) {
				t.Errorf("%s:%d cites the commit %s; describe the present instead", name, i+1, hash)
			}
		}
	}
}
