// Package clocks finds out whether this node's clock is far ahead of those of the other nodes (docs/decisions/0065).
//
// A broker's heartbeat has its time. The active controller's response has its own time, and those of the brokers from
// which it has just heard. Each node advances these times by its monotonic clock. It thus notices a step of its own
// clock at once, and keeps its result while the others are down.
//
// Watch.mu is a leaf lock, and is not held during a request or a wait.
package clocks

import (
	"encoding/binary"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/problem"
)

const (
	// LeadMax is how far a clock may be ahead of another one.
	LeadMax = 5 * time.Minute

	// firstWait is how long after its first heartbeat a node waits for the times of half of the brokers. They may be
	// down, or run Kafka.
	firstWait = 30 * time.Second

	// relayMax is the age up to which the controller passes a time on. A node may correct its clock while it is silent.
	relayMax = 10 * time.Second

	// settleTime is how long deletions stay stopped after a correction, because a running task may have the wrong time.
	settleTime = 10 * time.Second
)

// A Reading is the time on a node's clock.
type Reading struct {
	Node   int32
	UnixMs int64
}

const readingSize = 12

// Encode returns the value of extension.ClocksTag.
func Encode(list []Reading) (b []byte) {
	for _, r := range list {
		b = binary.BigEndian.AppendUint32(b, uint32(r.Node))
		b = binary.BigEndian.AppendUint64(b, uint64(r.UnixMs))
	}
	return b
}

// Decode is the inverse of Encode. It ignores an incomplete reading at the end.
func Decode(b []byte) (list []Reading) {
	for ; len(b) >= readingSize; b = b[readingSize:] {
		list = append(list, Reading{int32(binary.BigEndian.Uint32(b)), int64(binary.BigEndian.Uint64(b[4:]))})
	}
	return list
}

// A sample is the last known time of another node.
type sample struct {
	unixMs int64
	taken  time.Time // for the monotonic clock
}

func (s sample) nowMs() int64 { return s.unixMs + time.Since(s.taken).Milliseconds() }

// A Watch compares the clock of one node with the others. Its methods may be called concurrently, and never wait. The
// nil Watch is that of a standalone node, which has nothing to compare.
type Watch struct {
	node  int32
	now   func() time.Time
	image func() *metadata.Image

	mu struct {
		sync.Mutex
		others    map[int32]sample // Invariant: it lacks node
		began     time.Time        // when the node first sent or received a heartbeat, or zero
		compared  bool             // never reset
		lastAhead time.Time        // when the clock was last found to be ahead, or zero
	}
}

// NewWatch returns the Watch of a node whose clock is now. image must not block.
func NewWatch(node int32, now func() time.Time, image func() *metadata.Image) *Watch {
	w := &Watch{node: node, now: now, image: image}
	w.mu.others = map[int32]sample{}
	return w
}

// Own returns what a broker puts into its heartbeat.
func (w *Watch) Own() []Reading {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.beginLocked()
	return []Reading{{w.node, w.now().UnixMilli()}}
}

func (w *Watch) beginLocked() {
	if w.mu.began.IsZero() {
		w.mu.began = time.Now()
	}
}

// Exchange records the time in a broker's heartbeat on the active controller, and returns the times for the response.
// A broker that has sent none, such as Kafka's, gets none.
func (w *Watch) Exchange(broker int32, sent []Reading) []Reading {
	if w == nil {
		return nil
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.beginLocked()
	if len(sent) == 0 {
		delete(w.mu.others, broker)
		return nil
	}
	w.recordLocked(Reading{broker, sent[0].UnixMs})
	list := []Reading{{w.node, w.now().UnixMilli()}}
	for id, s := range w.mu.others {
		if time.Since(s.taken) <= relayMax {
			list = append(list, Reading{id, s.nowMs()})
		}
	}
	return list
}

// Learn records the times in the response to a successful heartbeat.
func (w *Watch) Learn(list []Reading) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(list) == 0 { // the controller runs Kafka or an earlier release, so no time will come
		clear(w.mu.others)
		w.mu.compared = true
	}
	for _, r := range list {
		w.recordLocked(r)
	}
}

func (w *Watch) recordLocked(r Reading) {
	if r.Node != w.node {
		w.mu.others[r.Node] = sample{r.UnixMs, time.Now()}
	}
}

// Suspect reports whether the node must delete nothing by time: its clock is ahead, or is not compared yet.
func (w *Watch) Suspect() bool {
	if w == nil {
		return false
	}
	img := w.image()
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.compareLocked(img).isAhead() {
		w.mu.lastAhead = time.Now()
		return true
	}
	w.mu.compared = w.mu.compared || w.knowsEnoughLocked(img)
	justCorrected := !w.mu.lastAhead.IsZero() && time.Since(w.mu.lastAhead) < settleTime
	return justCorrected || !w.mu.compared
}

// knowsEnoughLocked reports whether the node need not wait for more times.
func (w *Watch) knowsEnoughLocked(img *metadata.Image) bool {
	if w.mu.began.IsZero() {
		return false
	}
	brokers := img.Brokers()
	others := len(slices.DeleteFunc(slices.Clone(brokers), func(b *metadata.Broker) bool { return b.ID == w.node }))
	// A broker that is not a controller has another node even if it is the only broker.
	if img.Controllers()[w.node] == nil {
		others = max(others, 1)
	}
	return 2*len(w.mu.others) >= others || time.Since(w.mu.began) >= firstWait
}

// A comparison divides the nodes whose times are known.
type comparison struct {
	behind []int32       // the nodes whose clocks are more than LeadMax behind this one
	lead   time.Duration // the least of those differences
	rest   int           // the number of the remaining nodes, including this one
}

// isAhead is true in a tie, because records that stay too long do less harm than those that go too early.
func (c comparison) isAhead() bool { return len(c.behind) >= c.rest }

func (w *Watch) compareLocked(img *metadata.Image) comparison {
	const leadMsMax = 200 * 365 * 24 * 3600_000 // a Duration can hold it
	c := comparison{rest: 1}
	nowMs := w.now().UnixMilli()
	for id, s := range w.mu.others {
		isMember := img.Broker(id) != nil || img.Controllers()[id] != nil
		lead := time.Duration(min(max(nowMs-s.nowMs(), 0), leadMsMax)) * time.Millisecond
		switch {
		case !isMember && time.Since(s.taken) > relayMax: // it was unregistered
			delete(w.mu.others, id)
		case lead <= LeadMax:
			c.rest++
		default:
			if c.behind == nil || lead < c.lead {
				c.lead = lead
			}
			c.behind = append(c.behind, id)
		}
	}
	return c
}

// Problems reports a clock that is ahead.
func (w *Watch) Problems() []problem.Problem {
	if w == nil {
		return nil
	}
	img := w.image()
	w.mu.Lock()
	c := w.compareLocked(img)
	w.mu.Unlock()
	if !c.isAhead() {
		return nil
	}
	slices.Sort(c.behind)
	cause := fmt.Sprintf("the clock of node %d is %s ahead of the nodes %v, so this node deletes nothing by time",
		w.node, human.Duration(c.lead.Round(time.Minute)), c.behind)
	return []problem.Problem{problem.ClockAhead.New(cause, "correct the wrong clock; until then, only retention.bytes frees disk space")}
}
