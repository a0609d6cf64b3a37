//go:build linux

package main

import (
	"cmp"
	_ "embed"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// recordedControl has what earlier runs have seen on Apache Kafka 4.4, as lines of "EVENT LIBRARY KIND". A run with Kafka
// writes this list, with its own findings added, to its folder.
//
//go:embed kafka.txt
var recordedControl string

type observation struct {
	event string
	symptom
}

// A control is the set of symptoms that Kafka has shown.
type control map[observation]bool

func parseControl(text string) (control, error) {
	c := control{}
	for line := range strings.Lines(text) {
		words := strings.Fields(line)
		if len(words) != 3 || !slices.Contains(kinds, kind(words[2])) {
			return nil, fmt.Errorf("kafka.txt: %q is not EVENT LIBRARY KIND", line)
		}
		c[observation{words[0], symptom{words[1], kind(words[2])}}] = true
	}
	return c, nil
}

func (c control) add(r result) {
	for s := range r.findings {
		c[observation{r.event.name, s}] = true
	}
}

func (c control) String() string {
	var lines []string
	for o := range c {
		lines = append(lines, fmt.Sprintln(o.event, o.library, o.kind))
	}
	slices.Sort(lines)
	return strings.Join(lines, "")
}

// has reports whether Kafka shows the symptom in the event, or in the one that stands for it. A symptom that depends on
// timing can be in any library.
func (c control) has(e event, s symptom) bool {
	return slices.ContainsFunc(libraries, func(l library) bool {
		comparable := l.name == s.library || s.kind.dependsOnTiming()
		return comparable && c[observation{cmp.Or(e.control, e.name), symptom{l.name, s.kind}}]
	})
}

// leaderAcksByDefault lists the libraries whose plain producer has acks=1, which waits for no sync.
var leaderAcksByDefault = []string{"sarama", "aiokafka"}

// violations describes why a cell fails. A cell of Kafka fails only if it cannot be run.
func (c control) violations(r result) (texts []string) {
	if r.err != nil {
		texts = append(texts, r.err.Error())
	}
	for s := range maps.Keys(r.findings) {
		found := r.findings[s]
		ofEarlier := slices.IndexFunc(found, func(text string) bool {
			name, _, _ := strings.Cut(text, ":")
			return !strings.HasSuffix(name, newSuffix)
		})
		switch {
		case r.broker != gregor:
		case r.event.fillsMemory && ofEarlier >= 0:
			texts = append(texts, fmt.Sprintf("%s in a client that did not start while the memory was full: %s", s.kind, found[ofEarlier]))
		case r.event.losesNothing && s.kind == lost && !slices.Contains(leaderAcksByDefault, s.library):
			texts = append(texts, fmt.Sprintf("%s (%d), although gregor syncs each record: %s", s.kind, len(found), found[0]))
		case r.event.losesNothing && s.kind == resent && c.has(event{name: "kill"}, s):
			// The first copy of a record whose response was lost survives, as it does when Kafka is killed.
		case !c.has(r.event, s):
			texts = append(texts, fmt.Sprintf("%s (%d), which Kafka does not show: %s", s.kind, len(found), found[0]))
		}
	}
	slices.Sort(texts)
	return texts
}

// matrix returns a table in Markdown. An entry has the seconds until the library worked again, and its findings.
func matrix(results []result) string {
	var text strings.Builder
	text.WriteString("| cell |")
	for _, l := range libraries {
		fmt.Fprintf(&text, " %s |", l.name)
	}
	text.WriteString("\n|---|" + strings.Repeat("---|", len(libraries)) + "\n")
	for _, r := range results {
		if r.err != nil {
			continue
		}
		fmt.Fprintf(&text, "| %v |", r.cell)
		for _, l := range libraries {
			fmt.Fprintf(&text, " %.0f s", r.recovery[l.name].Seconds())
			for _, k := range kinds {
				if count := len(r.findings[symptom{l.name, k}]); count > 0 {
					fmt.Fprintf(&text, ", %s %d", k, count)
				}
			}
			text.WriteString(" |")
		}
		text.WriteString("\n")
	}
	return text.String()
}
