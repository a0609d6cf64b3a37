//go:build linux

package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
)

func TestFindings(t *testing.T) {
	java := libraries[0]
	topic := java.topic(plain)
	// f compares reports with a log of partition 0, which has one value at each offset.
	f := func(role, stored, reports string, want ...kind) {
		t.Helper()
		h := newHistory()
		h.register(client{library: java.name, role: role, name: "p", topics: []string{topic}})
		h.register(client{library: java.name, role: "consume", name: "c", topics: []string{topic}})
		for line := range strings.SplitSeq(reports, "; ") {
			h.add(strings.Replace(line, "read c ", "read c "+topic+" 0 ", 1))
		}
		var records [partitions][]record
		for offset, value := range strings.Fields(stored) {
			records[0] = append(records[0], record{topic, 0, int64(offset), value})
		}
		found := findings{}
		h.compare(logs{topic: records}, nil, found)
		var got []kind
		for s := range maps.Keys(found) {
			got = append(got, s.kind)
		}
		slices.Sort(got)
		if !slices.Equal(got, want) {
			t.Errorf("log %q, reports %q: got %v, want %v", stored, reports, got, want)
		}
	}
	f("produce", "p:1 p:2", "acked p p:1; acked p p:2; read c 0 p:1; read c 1 p:2")
	f("produce", "p:1", "acked p p:1; acked p p:2", lost)
	f("produce", "p:1", "read c 0 p:2", lost)
	f("produce", "p:1 p:2", "read c 1 p:2", skip)
	f("produce", "p:1", "read c 0 p:1; read c 0 p:1", repeat)
	f("produce", "p:1", strings.Repeat("read c 0 p:1; ", deliveriesMax+1), loop)
	f("produce", "p:1 p:1", "acked p p:1", resent)
	f("idempotent", "p:1 p:1", "acked p p:1", duplicate)
	f("idempotent", "p:2 p:1", "acked p p:1; acked p p:2", reorder)
	f("produce", "p:1 p:2 p:1", "acked p p:1; acked p p:2", resent)
	f("produce", "p:2 p:1", "failed p timeout; acked p p:2", failure)
	f("produce", "", "read c 0 marker", foreign)
	f("transact", "", "read c 0 p:1", foreign)
	f("produce", "", "crashed c fatal; failed p timeout", crash, failure)
}

func TestVerdict(t *testing.T) {
	c, err := parseControl("kill sarama crash\nkill sarama error\nkill sarama resent\npower-loss java lost\npower-loss sarama lost\n")
	if err != nil {
		t.Fatal(err)
	}
	f := func(name, library string, k kind, passes bool) {
		t.Helper()
		r := result{cell: cell{gregor, events[slices.IndexFunc(events, func(e event) bool { return e.name == name })]}, findings: findings{{library, k}: {"description"}}}
		if got := c.violations(r); (len(got) == 0) != passes {
			t.Errorf("%s: got the violations %q", fmt.Sprint(name, " ", library, " ", k), got)
		}
	}
	f("kill", "sarama", crash, true)
	f("kill", "java", crash, false)
	f("restart", "sarama", crash, false)
	f("kill", "java", failure, true)
	f("kill", "sarama", lost, false)
	f("power-loss", "java", lost, false)
	f("power-loss", "sarama", lost, true)
	f("power-loss", "java", resent, true)
	f("power-loss", "java", duplicate, false)
	f("unsynced-power-loss", "java", lost, true)
}

func TestOnlyNewClientsMayNoticeFullMemory(t *testing.T) {
	c := control{{"control", symptom{"sarama", crash}}: true}
	for name, passes := range map[string]bool{"sarama.consumer-new": true, "sarama.consumer": false, "sarama.consumer-late": false} {
		r := result{cell: cell{gregor, event{control: "control", fillsMemory: true}}, findings: findings{}}
		r.findings.add(client{library: "sarama", name: "sarama.rack-new"}, crash, "description")
		r.findings.add(client{library: "sarama", name: name}, crash, "description")
		if got := c.violations(r); (len(got) == 0) != passes {
			t.Errorf("%s: got the violations %q", name, got)
		}
	}
}

func TestRecordedControlNamesEventsAndLibraries(t *testing.T) {
	c, err := parseControl(recordedControl)
	if err != nil {
		t.Fatal(err)
	}
	for o := range c {
		isEvent := slices.ContainsFunc(events, func(e event) bool { return e.name == o.event && !e.onlyGregor })
		if !isEvent || !slices.ContainsFunc(libraries, func(l library) bool { return l.name == o.library }) {
			t.Errorf("kafka.txt has %v", o)
		}
	}
}
