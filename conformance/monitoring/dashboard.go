//go:build linux

package main

import (
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
)

type panel struct {
	Type, Title string
	Targets     []struct{ Expr, LegendFormat string }
}

// readPanels returns the panels of a Grafana dashboard, without its rows. Each variable that is filled by a query is
// returned as one more panel.
func readPanels(path string) ([]panel, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	var d struct {
		Panels     []panel
		Templating struct {
			List []struct{ Name, Type, Query string }
		}
	}
	if err := json.Unmarshal(text, &d); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	panels := slices.DeleteFunc(d.Panels, func(p panel) bool { return p.Type == "row" })
	for _, v := range d.Templating.List {
		if v.Type != "query" {
			continue
		}
		m := regexp.MustCompile(`^label_values\((.+), (\w+)\)$`).FindStringSubmatch(v.Query)
		if m == nil {
			return nil, fmt.Errorf("%s: variable %s: want a query of the form label_values(SERIES, LABEL)", path, v.Name)
		}
		panels = append(panels, panel{Title: "$" + v.Name, Targets: []struct{ Expr, LegendFormat string }{{m[1], "{{" + m[2] + "}}"}}})
	}
	return panels, nil
}

// withVariables replaces the dashboard's variables in a query, as Grafana does when all topics and groups are selected.
func withVariables(expr string, c *cluster) string {
	return strings.NewReplacer("$cluster", c.id, "$topic", ".*", "$group", ".*", "$__rate_interval", "1m").Replace(expr)
}

// showsNoZero checks that each result of the panel's queries is either missing or above 0.
func (p panel) showsNoZero(server prometheus, c *cluster) error {
	for _, t := range p.Targets {
		samples, err := server.query(withVariables(t.Expr, c))
		if err != nil {
			return fmt.Errorf("%s: %w", t.Expr, err)
		}
		if slices.ContainsFunc(samples, func(s sample) bool { return s.Value[1] == "0" }) {
			return fmt.Errorf("the panel %s shows 0", p.Title)
		}
	}
	return nil
}

// positivePanels must show a value above 0. Their series exist as soon as the topic does, even if nothing is uploaded
// or read.
var positivePanels = []string{"Tier throughput"}

// hasData checks that each query returns a number, and that its series have the labels that the legend shows.
func (p panel) hasData(server prometheus, c *cluster) error {
	if len(p.Targets) == 0 {
		return fmt.Errorf("the panel has no query")
	}
	for _, t := range p.Targets {
		samples, err := server.query(withVariables(t.Expr, c))
		if err != nil {
			return fmt.Errorf("%s: %w", t.Expr, err)
		}
		if !slices.ContainsFunc(samples, func(s sample) bool { return s.Value[1] != "NaN" }) {
			return fmt.Errorf("no result for %s", t.Expr)
		}
		if slices.Contains(positivePanels, p.Title) && !slices.ContainsFunc(samples, func(s sample) bool { return s.Value[1] != "0" }) {
			return fmt.Errorf("every result of %s is 0", t.Expr)
		}
		for _, label := range regexp.MustCompile(`\{\{(\w+)\}\}`).FindAllStringSubmatch(t.LegendFormat, -1) {
			if slices.ContainsFunc(samples, func(s sample) bool { return s.Metric[label[1]] == "" }) {
				return fmt.Errorf("a result of %s lacks the label %s", t.Expr, label[1])
			}
		}
	}
	return nil
}
