//go:build linux

package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// A kind is a way in which an event can affect an application.
type kind string

const (
	crash     kind = "crash"     // a client had to be replaced
	stall     kind = "stall"     // a client made no progress, although the cluster could serve it
	lost      kind = "lost"      // an acknowledged or delivered record is not in the log
	skip      kind = "skip"      // a consumer passed over a record
	foreign   kind = "foreign"   // a consumer got a record that was aborted, or that no producer had sent
	loop      kind = "loop"      // a consumer got a record more than deliveriesMax times
	duplicate kind = "duplicate" // a record of an idempotent producer is in the log twice
	reorder   kind = "reorder"   // a record is in the log after one that its producer sent later

	failure kind = "error"  // the application got an error, and could continue
	resent  kind = "resent" // a record of another producer is in the log twice
	repeat  kind = "repeat" // a consumer got a record again
)

var kinds = []kind{crash, stall, lost, skip, foreign, loop, duplicate, reorder, failure, resent, repeat}

// dependsOnTiming reports whether the kind hits whichever client has a request in flight, or a commit due, at the moment of a failure.
func (k kind) dependsOnTiming() bool { return k == failure || k == resent || k == repeat }

// deliveriesMax is more than the restarts and rebalances of any event can explain.
const deliveriesMax = 10

// A symptom is a kind in one library.
type symptom struct {
	library string
	kind    kind
}

// findings has a description of each occurrence of each symptom.
type findings map[symptom][]string

func (f findings) add(c client, k kind, description any) {
	s := symptom{c.library, k}
	f[s] = append(f[s], fmt.Sprint(c.name, ": ", description))
}

// A result is the outcome of a cell.
type result struct {
	cell
	err      error // why the cell could not be run
	findings findings
	// recovery is how long each library's slowest client needed to work again after the event.
	recovery map[string]time.Duration
}

func (r result) describe() string {
	var text strings.Builder
	if r.err != nil {
		fmt.Fprintln(&text, r.err)
	}
	for _, l := range libraries {
		for _, k := range kinds {
			for _, description := range r.findings[symptom{l.name, k}] {
				fmt.Fprintf(&text, "%s: %s\n", k, description)
			}
		}
	}
	return text.String()
}

// logs has the committed records of each partition of each topic.
type logs map[string][partitions][]record

func (l logs) records(topics ...string) (all []record) {
	for _, topic := range topics {
		for _, records := range l[topic] {
			all = append(all, records...)
		}
	}
	return all
}

// compare adds the differences between what the clients were told and the final logs. The records of the earlier logs were
// given up on purpose, so they are not lost.
func (h *history) compare(final, earlier logs, f findings) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(h.reports)) {
		r := h.reports[name]
		for _, text := range r.crashed {
			f.add(r.client, crash, text)
		}
		for _, text := range r.failed {
			f.add(r.client, failure, text)
		}
		if r.consumes() {
			h.compareDeliveries(r, final, earlier, f)
		} else {
			compareWrites(r, final, earlier, f)
			compareOrder(r, final, f)
		}
	}
}

// copies counts in how many partitions each value is, and how often in all.
func copies(records []record) (inPartitions, total map[string]int) {
	inPartitions, total = map[string]int{}, map[string]int{}
	seen := map[record]bool{}
	for _, r := range records {
		r.offset = 0
		if !seen[r] {
			inPartitions[r.value]++
		}
		seen[r] = true
		total[r.value]++
	}
	return inPartitions, total
}

func compareWrites(r *report, final, earlier logs, f findings) {
	want := 1
	if r.role == "transact" {
		want = partitions
	}
	stored, total := copies(final.records(r.topics...))
	storedEarlier, _ := copies(earlier.records(r.topics...))
	for _, value := range r.acked {
		if stored[value] < want && storedEarlier[value] < want {
			f.add(r.client, lost, fmt.Sprintf("%s is acknowledged, and in %d of %d partitions", value, stored[value], want))
		}
	}
	twice := duplicate
	if r.role == "produce" {
		twice = resent
	}
	for _, value := range slices.Sorted(maps.Keys(total)) {
		if strings.HasPrefix(value, r.name+":") && total[value] > stored[value] {
			f.add(r.client, twice, value)
		}
	}
}

// compareOrder checks the first copy of each acknowledged record, because a producer sends the next one only after that.
func compareOrder(r *report, final logs, f findings) {
	for _, topic := range r.topics {
		for _, records := range final[topic] {
			newest, seen := -1, map[string]bool{}
			for _, record := range records {
				index := slices.Index(r.acked, record.value)
				if index >= 0 && index < newest && !seen[record.value] {
					f.add(r.client, reorder, record)
				}
				newest, seen[record.value] = max(newest, index), true
			}
		}
	}
}

func (h *history) compareDeliveries(r *report, final, earlier logs, f findings) {
	stored := map[record]bool{}
	for _, record := range append(final.records(r.topics...), earlier.records(r.topics...)...) {
		stored[record] = true
	}
	for record, times := range r.read {
		switch {
		case !h.wasSent(record):
			f.add(r.client, foreign, record)
		case !stored[record]:
			f.add(r.client, lost, fmt.Sprint(record, " was delivered"))
		case times > deliveriesMax:
			f.add(r.client, loop, fmt.Sprint(record, " came ", times, " times"))
		case times > 1:
			f.add(r.client, repeat, record)
		}
	}
	for _, topic := range r.topics {
		for _, records := range final[topic] {
			passed := false
			for _, record := range slices.Backward(records) {
				if r.read[record] > 0 {
					passed = true
				} else if passed {
					f.add(r.client, skip, record)
				}
			}
		}
	}
}

// wasSent reports whether a producer of the record's topic has sent it for consumers to see.
func (h *history) wasSent(r record) bool {
	writer := h.reports[r.writer()]
	if writer == nil || !slices.Contains(writer.topics, r.topic) {
		return false
	}
	return writer.role != "transact" || h.committing[r.value]
}
