package archtest

import (
	"encoding/json"
	"flag"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var releaseSource = flag.String("release", "", "add the names of the release whose source is in this `directory` to testdata/released-names.txt")

// Dashboards, configuration files and values files depend on the names that a release has published. Commands and flags are in
// cmd/gregor/commands.txt.
func TestReleasedNames(t *testing.T) {
	const path = "testdata/released-names.txt"
	released := strings.FieldsFunc(readMatching(t, path), func(r rune) bool { return r == '\n' || r == '\r' })
	if *releaseSource != "" {
		released = slices.Compact(slices.Sorted(slices.Values(append(released, publishedNames(t, *releaseSource)...))))
		if err := os.WriteFile(path, []byte(strings.Join(released, "\n")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if len(released) == 0 {
		t.Fatalf("%s is missing or empty", path)
	}
	current := publishedNames(t, "../../..")
	for _, name := range released {
		if !slices.Contains(current, name) {
			t.Errorf("a release had %q, which is gone or has changed", name)
		}
	}
}

// publishedNames returns the metrics with their types and labels, the alerts, the keys with their types, and the chart's values.
func publishedNames(t *testing.T, root string) (names []string) {
	for _, source := range []struct{ kind, files, pattern string }{
		{"metric", "doc*/metrics.md", "(?m)^\\| `(\\w+)` \\| (counter|gauge|histogram|summary) \\| (.*?) \\|"},
		{"alert", "deploy/monitoring/alerts.yaml", `- alert: (\w+)`},
		{"key", "internal/config/keys.tsv", `(?m)^(\S+)\t(\S+)\t(boolean|short|int|long|double|string|list|class|password)\t`},
	} {
		for _, m := range regexp.MustCompile(source.pattern).FindAllStringSubmatch(readMatching(t, filepath.Join(root, source.files)), -1) {
			names = append(names, strings.TrimSpace(source.kind+" "+strings.Join(m[1:], " ")))
		}
	}
	var chart chartValue
	if text := readMatching(t, filepath.Join(root, "deploy/helm/gregor/values.schema.json")); text != "" {
		if err := json.Unmarshal([]byte(text), &chart); err != nil {
			t.Fatal(err)
		}
	}
	return append(names, chart.names("value ")...)
}

// A chartValue is a node of the chart's JSON schema.
type chartValue struct{ Properties map[string]chartValue }

func (v chartValue) names(prefix string) (names []string) {
	for name, child := range v.Properties {
		names = append(append(names, prefix+name), child.names(prefix+name+".")...)
	}
	return names
}

// readMatching returns the text of the files that match a pattern. Early releases lack some files.
func readMatching(t *testing.T, pattern string) (text string) {
	paths, err := filepath.Glob(pattern)
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range paths {
		data, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		text += string(data)
	}
	return text
}
