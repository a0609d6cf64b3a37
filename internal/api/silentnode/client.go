package silentnode

import (
	"math"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// A library is a Kafka client library whose consumers gain from a prompt.
type library int8

const (
	java       library = iota // its producers would lose: the blocked partition then starves the healthy ones
	librdkafka                // including its bindings for other languages
	franzGo
)

// heldMax limits the batches that are rejected after a prompt. An idempotent producer has at most five in flight.
const heldMax = 16

// A Client is the state of one connection. Its methods may be called concurrently. A nil *Client is never prompted.
type Client struct {
	watch   *Watch
	library library
	seen    atomic.Pointer[fencing] // the latest fencing that needs no further prompt

	// mu orders the connection's reader, which appends batches, and its responder, which finishes waiting requests.
	mu struct {
		sync.Mutex
		requests uint64 // counts the Produce requests that have begun
		prompted Batch  // the batch that got the latest prompt
		held     int    // how many later batches may still be rejected; 0 once that batch has been repeated
	}
}

// A Batch identifies a batch of an idempotent producer.
type Batch struct {
	Partition topic.Partition
	record.Producer
}

// NewClient returns the state for a connection whose client has just named its software, or nil if a prompt is not known to
// help that software.
func (w *Watch) NewClient(name, version string) *Client {
	if w == nil {
		return nil
	}
	c := &Client{watch: w}
	switch {
	case name == "apache-kafka-java":
		c.library = java
	case name == "kgo":
		c.library = franzGo
	case strings.HasPrefix(name, "confluent-kafka-"), strings.Contains(name+" "+version, "rdkafka"):
		c.library = librdkafka
	default:
		return nil
	}
	c.seen.Store(w.latest.Load())
	return c
}

// Due reports whether the client has yet to be prompted. It is cheap if there has been no recent fencing.
func (c *Client) Due() bool {
	if c == nil {
		return false
	}
	latest := c.watch.latest.Load()
	return latest != c.seen.Load() && len(latest.stillFenced(c.watch.o.Image())) > 0
}

// Prompt reports whether the caller must prompt the client now.
func (c *Client) Prompt() bool {
	if !c.Due() {
		return false
	}
	latest := c.watch.latest.Load()
	return c.seen.Swap(latest) != latest
}

// hintVersion is the first version of Produce whose response can name a leader (KIP-951).
const hintVersion = 10

// NeedsHint reports whether the prompt of a producer must name a leader and the brokers' addresses. Without that, franz-go
// may ask the silent broker for metadata, and stop writing to the prompted partition until that request times out.
func (c *Client) NeedsHint() bool { return c != nil && c.library == franzGo }

// IgnoresHint reports whether the client may take the hint of a real leader change for an old one. It must then get none,
// so that it requests metadata instead.
func (c *Client) IgnoresHint(p topic.Partition, epoch int32) bool {
	return c.NeedsHint() && c.watch.shadows(p, epoch)
}

// BeginProduce must be called at the start of each Produce request. It returns the number of the request, or 0 if the client
// cannot be prompted with a response of that version.
func (c *Client) BeginProduce(version int16) (request uint64) {
	if c == nil || c.library == java || c.NeedsHint() && version < hintVersion {
		return 0
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.requests++
	return c.mu.requests
}

// Holds reports whether a batch must be rejected, because it was sent after a prompted batch that has not been repeated yet.
func (c *Client) Holds(b Batch) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	prompted := &c.mu.prompted
	switch {
	case c.mu.held == 0 || b.Partition != prompted.Partition:
		return false
	case b.ID != prompted.ID || b.Epoch != prompted.Epoch || !isLater(b.BaseSequence, prompted.BaseSequence):
		c.mu.held = 0
		return false
	}
	c.mu.held--
	return true
}

// isLater compares sequence numbers, which wrap from the largest int32 to 0.
func isLater(a, b int32) bool {
	distance := (a - b) & math.MaxInt32
	return distance > 0 && distance < math.MaxInt32/2
}

// PromptProducer reports whether the caller must fail a batch of a request, which it may have appended. That is possible only
// in the connection's latest request, because a later batch must not succeed after an earlier one has failed.
func (c *Client) PromptProducer(request uint64, b Batch) bool {
	if !c.Due() {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if request != c.mu.requests || c.mu.held > 0 || !c.Prompt() {
		return false
	}
	c.mu.prompted, c.mu.held = b, heldMax
	return true
}
