//go:build linux

package main

import (
	"fmt"
	"strconv"
	"strings"
	"sync"
)

// A record is a value at its place in a log.
type record struct {
	topic     string
	partition int32
	offset    int64
	value     string
}

func (r record) String() string {
	return fmt.Sprintf("%q at %s-%d@%d", r.value, r.topic, r.partition, r.offset)
}

// writer returns the name of the producer that the value names.
func (r record) writer() string {
	name, _, _ := strings.Cut(r.value, ":")
	return name
}

// A report is what one client has reported.
type report struct {
	client
	ended   bool // its process was killed
	paused  bool
	acked   []string
	read    map[record]int // how often each record was delivered
	failed  []string
	crashed []string

	// Progress since the last mark: the number of acknowledgements, and the partitions that have delivered a new record.
	newAcks       int
	newPartitions map[string]bool
}

// A history collects the reports of all clients of a cell.
type history struct {
	mu         sync.Mutex
	reports    map[string]*report
	committing map[string]bool
}

func newHistory() *history {
	return &history{reports: map[string]*report{}, committing: map[string]bool{}}
}

// register adds a client. One with the name of an earlier client continues its report.
func (h *history) register(c client) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if earlier := h.reports[c.name]; earlier != nil {
		earlier.client, earlier.ended = c, false
		return
	}
	h.reports[c.name] = &report{client: c, read: map[record]int{}, newPartitions: map[string]bool{}}
}

// registerEnded adds a producer that reports nothing, so that its records are not foreign.
func (h *history) registerEnded(c client) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.reports[c.name] = &report{client: c, ended: true}
}

// add takes a line of a program. Lines that name no client are the library's own output.
func (h *history) add(line string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	words := append(strings.SplitN(line, " ", 3), "", "")
	r := h.reports[words[1]]
	if r == nil {
		return
	}
	switch details := words[2]; words[0] {
	case "acked":
		r.acked = append(r.acked, details)
		r.newAcks++
	case "committing":
		h.committing[details] = true
	case "paused":
		r.paused = true
	case "read":
		r.deliver(parseRecord(details))
	case "failed":
		r.failed = append(r.failed, details)
	case "crashed":
		r.crashed = append(r.crashed, details)
	}
}

// parseRecord keeps whatever it cannot parse in the value, so that such a delivery counts as a foreign record.
func parseRecord(text string) record {
	words := append(strings.SplitN(text, " ", 4), "", "", "")
	partition, partitionErr := strconv.ParseInt(words[1], 10, 32)
	offset, offsetErr := strconv.ParseInt(words[2], 10, 64)
	if partitionErr != nil || offsetErr != nil {
		return record{value: text}
	}
	return record{words[0], int32(partition), offset, words[3]}
}

func (r *report) deliver(delivered record) {
	if r.read[delivered] == 0 {
		r.newPartitions[fmt.Sprint(delivered.topic, "-", delivered.partition)] = true
	}
	r.read[delivered]++
}

// mark begins a new measurement of progress.
func (h *history) mark() {
	h.eachRunning(func(r *report) {
		r.paused = false
		r.newAcks = 0
		clear(r.newPartitions)
	})
}

func (h *history) endClients() { h.eachRunning(func(r *report) { r.ended = true }) }

func (h *history) eachRunning(f func(*report)) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, r := range h.reports {
		if !r.ended {
			f(r)
		}
	}
}

// A condition returns what a client has not done yet, or "".
type condition func(*report) string

// works is met by a client that has made progress on all its partitions since the last mark.
func works(r *report) string {
	if want := partitions * len(r.topics); r.consumes() && len(r.newPartitions) < want {
		return fmt.Sprintf("gets new records from %d of %d partitions", len(r.newPartitions), want)
	}
	if !r.consumes() && r.newAcks < partitions {
		return fmt.Sprintf("has %d new acknowledgements", r.newAcks)
	}
	return ""
}

func isPaused(r *report) string {
	if r.consumes() || r.paused {
		return ""
	}
	return "does not return from a send"
}

// hasReadToEnd is met by a consumer that has received the last record of each of its partitions.
func hasReadToEnd(logs logs) condition {
	return func(r *report) string {
		if !r.consumes() {
			return ""
		}
		for _, topic := range r.topics {
			for _, records := range logs[topic] {
				if len(records) > 0 && r.read[records[len(records)-1]] == 0 {
					return fmt.Sprint("does not get ", records[len(records)-1])
				}
			}
		}
		return ""
	}
}
