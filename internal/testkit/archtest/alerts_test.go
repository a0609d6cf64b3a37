package archtest

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

func submatches(pattern, text string) (found []string) {
	for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		found = append(found, m[1])
	}
	return slices.Compact(found)
}

func TestEveryAlertHasAnEntryAndAUnitTest(t *testing.T) {
	yaml := repositoryFiles(t, ".yaml")
	rules := yaml["deploy/monitoring/alerts.yaml"]
	alerts := submatches(`- alert: (\w+)`, rules)
	if len(alerts) == 0 {
		t.Fatal("found no alert")
	}
	if tested := submatches(`- alertname: (\w+)`, yaml["deploy/monitoring/alerts.test.yaml"]); !slices.Equal(tested, alerts) {
		t.Errorf("the unit tests fire %q, want %q", tested, alerts)
	}
	entries := submatches(`(?m)^### (.+)$`, strings.ToLower(repositoryFiles(t, ".md")["docs/problems.md"]))
	var ownEntries []string
	for i, rule := range strings.Split(rules, "- alert: ")[1:] {
		links := submatches(`runbook: docs/problems.md#([\w-]+)`, rule)
		if len(links) != 1 || !slices.Contains(entries, links[0]) {
			t.Errorf("%s links to %q, want one entry of docs/problems.md", alerts[i], links)
		} else if strings.EqualFold(links[0], alerts[i]) {
			ownEntries = append(ownEntries, links[0])
		}
	}
	for _, entry := range entries {
		if strings.HasPrefix(entry, "gregor") && !slices.Contains(ownEntries, entry) {
			t.Errorf("docs/problems.md has the entry %s, but no alert of that name links to it", entry)
		}
	}
}

// The unit tests of the rules supply their own series, so they do not notice a metric that gregor does not report.
func TestAlertsUseExistingMetrics(t *testing.T) {
	reference := repositoryFiles(t, ".md")["docs/metrics.md"]
	for _, name := range submatches(`\b((?:gregor|kafka)_\w+)`, repositoryFiles(t, ".yaml")["deploy/monitoring/alerts.yaml"]) {
		if !strings.Contains(reference, "| `"+name+"` |") {
			t.Errorf("an alert uses %s, which docs/metrics.md does not list", name)
		}
	}
}
