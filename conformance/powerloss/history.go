//go:build linux

package main

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
)

const (
	plain        = "plain"
	compacted    = "compacted"
	transactions = "transactions"
	partitions   = 3

	// lastWriter is the writer of the records that the program itself appends after all producers have stopped.
	lastWriter = "last"
)

var topics = []string{plain, compacted, transactions}

type partition struct {
	topic string
	index int32
}

func (p partition) String() string { return fmt.Sprint(p.topic, "-", p.index) }

func partitionsOf(topics ...string) (all []partition) {
	for _, topic := range topics {
		for index := range int32(partitions) {
			all = append(all, partition{topic, index})
		}
	}
	return all
}

// A record is identified by its partition and value, because its offset may be assigned again.
type record struct {
	partition partition
	value     string
}

func (r record) String() string { return fmt.Sprint(r.value, " in ", r.partition) }

func (r record) origin() (writer string, sequence int) {
	writer, number, _ := strings.Cut(r.value, ":")
	sequence, _ = strconv.Atoi(number)
	return writer, sequence
}

// A sighting is a record at the offset that a client was told.
type sighting struct {
	record record
	offset int64
}

type acknowledgement struct {
	sighting
	cuts   int  // how many had happened before
	onDisk bool // all files were written back after it, and before the next cut
}

// An offsetReading is the offset of a group after one of the transactions that commit it.
type offsetReading struct {
	writer      string
	transaction int
	offset      int
}

// A group is what the successive members of a group or share group have received.
type group struct {
	received  map[record]bool
	confirmed map[record]bool
	withheld  map[record]bool
	repeated  []record // received again after they were confirmed
}

// A clientState is the progress of one client.
type clientState struct {
	plan
	group       *group
	unconfirmed []record
	active      map[partition]bool // written or read in the current phase
	atEnd       map[partition]bool // a record of lastWriter was read
	hasCommit   bool               // in the current phase
	stopped     bool
}

// A history collects the events of the clients. It is safe for concurrent use.
type history struct {
	mu         sync.Mutex
	cuts       int
	clients    map[string]*clientState
	groups     map[string]*group
	acked      []acknowledgement
	consumed   map[sighting]bool
	offsets    []offsetReading
	committing map[string]bool // by the value of the transaction's records
	committed  map[string]bool
	fatal      []string
	awaited    map[string]chan struct{} // by event
}

func newHistory() *history {
	return &history{
		clients: map[string]*clientState{}, groups: map[string]*group{}, consumed: map[sighting]bool{},
		committing: map[string]bool{}, committed: map[string]bool{}, awaited: map[string]chan struct{}{},
	}
}

func (h *history) register(p plan) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if p.consumes() && h.groups[p.id] == nil {
		h.groups[p.id] = &group{received: map[record]bool{}, confirmed: map[record]bool{}, withheld: map[record]bool{}}
	}
	h.clients[p.name] = &clientState{plan: p, group: h.groups[p.id], active: map[partition]bool{}, atEnd: map[partition]bool{}}
}

// countCut is called while the nodes are down.
func (h *history) countCut() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.cuts++
	h.beginPhase()
}

// countWriteback is called just before all files are written back.
func (h *history) countWriteback() {
	h.mu.Lock()
	defer h.mu.Unlock()
	for i, ack := range h.acked {
		h.acked[i].onDisk = ack.onDisk || ack.cuts == h.cuts
	}
	h.beginPhase()
}

// next returns a channel that is closed at the next such event of any client.
func (h *history) next(event string) <-chan struct{} {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.awaited[event] = make(chan struct{})
	return h.awaited[event]
}

// beginPhase forgets which clients have worked. The caller holds the lock.
func (h *history) beginPhase() {
	for _, c := range h.clients {
		clear(c.active)
		c.hasCommit = false
	}
}

// add records an event in the format that library describes.
func (h *history) add(line string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	var event, name string
	var r record
	var offset int64
	_, err := fmt.Sscan(line, &event, &name, &r.partition.topic, &r.partition.index, &offset, &r.value)
	c := h.clients[name]
	namesRecord := slices.Contains([]string{"acked", "read", "withheld"}, event)
	if c == nil || namesRecord && err != nil {
		panic("BUG: a client has printed an unknown event: " + line)
	}
	if happened := h.awaited[event]; happened != nil {
		close(happened)
		delete(h.awaited, event)
	}
	switch event {
	case "acked":
		h.acked = append(h.acked, acknowledgement{sighting: sighting{r, offset}, cuts: h.cuts})
		c.active[r.partition] = true
	case "read":
		h.consumed[sighting{r, offset}] = true
		c.read(r)
	case "withheld":
		h.consumed[sighting{r, offset}] = true
		c.group.withhold(r)
	case "offset":
		reading := offsetReading{writer: name}
		fmt.Sscan(line, &event, &name, &reading.transaction, &reading.offset)
		h.offsets = append(h.offsets, reading)
	case "confirmed":
		for _, r := range c.unconfirmed {
			c.group.confirmed[r] = true
		}
		c.unconfirmed, c.hasCommit = nil, true
	case "unconfirmed":
		c.unconfirmed = nil
	case "committing":
		h.committing[strings.Fields(line)[2]] = true
	case "committed":
		h.committed[strings.Fields(line)[2]] = true
		c.hasCommit = true
	case "fatal":
		if h.cuts > 0 && c.span != beforeCut { // the others see no cut, and their short timeouts expire on a busy machine
			h.fatal = append(h.fatal, strings.TrimPrefix(line, "fatal "))
		}
	case "stopped":
		c.stopped = true
	}
}

// withhold records a delivery after which the group must receive the record again.
func (g *group) withhold(r record) {
	if g.confirmed[r] {
		g.repeated = append(g.repeated, r)
	}
	g.withheld[r] = true
	delete(g.received, r)
}

// outstanding returns the withheld records that have not come back.
func (g *group) outstanding() (records []record) {
	for r := range g.withheld {
		if !g.received[r] {
			records = append(records, r)
		}
	}
	return records
}

func (c *clientState) read(r record) {
	if c.group.confirmed[r] {
		c.group.repeated = append(c.group.repeated, r)
	}
	c.group.received[r], c.active[r.partition] = true, true
	c.unconfirmed = append(c.unconfirmed, r)
	if writer, _ := r.origin(); writer == lastWriter {
		c.atEnd[r.partition] = true
	}
}

// A condition returns what a client has yet to do, or "".
type condition func(*clientState) string

func (c *clientState) missing(done map[partition]bool) (missing []partition) {
	for _, p := range partitionsOf(c.topics()...) {
		if !done[p] {
			missing = append(missing, p)
		}
	}
	return missing
}

// works is the condition that a client has used all its partitions in the current phase, and has committed.
func works(c *clientState) string {
	if missing := c.missing(c.active); len(missing) > 0 {
		return fmt.Sprint("makes no progress in ", missing)
	}
	if c.role != "produce" && !c.hasCommit {
		return "cannot commit"
	}
	return ""
}

func hasReadAll(c *clientState) string {
	if missing := c.missing(c.atEnd); len(missing) > 0 {
		return fmt.Sprint("does not reach the end of ", missing)
	}
	if withheld := c.group.outstanding(); len(withheld) > 0 { // their locks may have to expire first
		return fmt.Sprint("does not receive ", withheld[0], " again")
	}
	return works(c)
}

func hasStopped(c *clientState) string {
	if !c.stopped {
		return "does not stop"
	}
	return ""
}

// unmet returns what the client has yet to do, or "".
func (h *history) unmet(name string, cond condition) string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return cond(h.clients[name])
}
