package problem

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "write docs/problems.md")

const root = "../../../"

var (
	commentedCode = regexp.MustCompile(`((?:\t//.*\n)+)\t\w+ = define\("([\w-]+)"`)
	commentMarker = regexp.MustCompile(`(?m)^\t// ?`)
	entryParts    = regexp.MustCompile(`(?s)^(.+)\n\nBy itself:(\s.+)\n\nWhat to do:(\s.+)$`)
	alertRule     = regexp.MustCompile(`(?s)- alert: (\w+).*?runbook: docs/problems\.md#([\w-]+)`)
)

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func checkPage(t *testing.T, path, want string) {
	t.Helper()
	if *update {
		if err := os.WriteFile(root+path, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if read(t, root+path) != want {
		t.Errorf("%s is outdated; run make generate", path)
	}
}

// An alert is a Prometheus rule, and the anchor of its entry in docs/problems.md.
type alert struct{ name, entry string }

func readAlerts(t *testing.T) (list []alert) {
	for _, m := range alertRule.FindAllStringSubmatch(read(t, root+"deploy/monitoring/alerts.yaml"), -1) {
		list = append(list, alert{m[1], m[2]})
	}
	return list
}

func readComments(t *testing.T) map[Code]string {
	comments := map[Code]string{}
	files, _ := filepath.Glob("codes*.go")
	for _, file := range files {
		for _, m := range commentedCode.FindAllStringSubmatch(read(t, file), -1) {
			comments[Code(m[2])] = commentMarker.ReplaceAllString(m[1], "")
		}
	}
	return comments
}

func entry(t *testing.T, d definition, comment string, alerts []alert) string {
	parts := entryParts.FindStringSubmatch(comment)
	if parts == nil {
		t.Fatalf(`%s needs a comment with its meaning and the paragraphs "By itself:" and "What to do:"`, d.code)
	}
	facts := fmt.Sprintf("Severity: %s.", d.severity)
	for _, a := range alerts {
		if a.entry == string(d.code) {
			facts += fmt.Sprintf(" Alert: `%s`.", a.name)
		}
	}
	return fmt.Sprintf("\n### %s\n\n%s\n*%s*\n\n**By itself:**%s\n\n**What to do:**%s", d.code, parts[1], facts, parts[2], parts[3])
}

func TestEachCodeIsDocumented(t *testing.T) {
	const path, begin, end = "docs/problems.md", "Do not edit. -->\n", "<!-- End of the generated part. -->\n"
	head, rest, _ := strings.Cut(read(t, root+path), begin)
	_, tail, found := strings.Cut(rest, end)
	if !found {
		t.Fatalf("%s lacks the markers of its generated part", path)
	}
	comments, alerts, entries := readComments(t), readAlerts(t), ""
	for _, kind := range Kinds() {
		entries += fmt.Sprintf("\n## %s\n", kind)
		for _, d := range definitions {
			if d.kind == kind {
				entries += entry(t, d, comments[d.code], alerts)
			}
		}
	}
	for _, d := range definitions {
		if n := strings.Count(entries, fmt.Sprintf("# %s\n", d.code)); n != 1 {
			t.Errorf("%s has %d headings, want 1", d.code, n)
		}
	}
	checkPage(t, path, head+begin+entries+"\n"+end+tail)
}
