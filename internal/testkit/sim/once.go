package sim

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/net/peer"
	"github.com/gregor-kafka/gregor/internal/net/wire"
)

// This file checks that a change is executed at most once. In every run, a forwardLedger checks what brokers send to
// controllers. It cannot see a controller that wrongly reports a change as not processed, so one phase also sends changes
// whose second execution would show in the response.

// clientPrefix begins the client IDs of the simulator's own clients. No two clients have the same ID.
const clientPrefix = "sim-"

// A requestID identifies one request of one client.
type requestID struct {
	client      string
	correlation int32
}

// A forwardLedger has the forwarded changes that a controller may have executed. It is safe for concurrent use.
type forwardLedger struct {
	violate func(format string, args ...any)

	mu       sync.Mutex
	executed map[requestID]bool
}

// An envelopeTap passes the Envelope requests on a node's connection, and their responses, to a forwardLedger.
type envelopeTap struct {
	net.Conn
	ledger   *forwardLedger
	pending  *requestID // the change whose response is being read
	response []byte
}

// Write implements net.Conn. It relies on package peer writing each request in a single call, and sending the next one only
// after the response.
func (c *envelopeTap) Write(b []byte) (int, error) {
	if change := forwardedChange(b); change != nil {
		c.pending, c.response = &requestID{change.ClientID, change.CorrelationID}, nil
		if c.ledger.set(*c.pending, true) {
			c.ledger.violate("%s request %v was forwarded again, although a controller may have executed it", kmsg.NameForKey(change.Key), *c.pending)
		}
	}
	return c.Conn.Write(b)
}

// Read implements net.Conn.
func (c *envelopeTap) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if c.pending == nil {
		return n, err
	}
	const headerSize = 9 // the size, the correlation ID and an empty list of tags
	c.response = append(c.response, b[:n]...)
	if isWholeFrame(c.response) {
		var resp kmsg.EnvelopeResponse
		if resp.ReadFrom(c.response[headerSize:]) == nil && resp.ErrorCode == kerr.NotController.Code {
			c.ledger.set(*c.pending, false)
		}
		c.pending = nil
	}
	return n, err
}

// set records whether a change may have been executed, and returns the previous value.
func (l *forwardLedger) set(id requestID, executed bool) (was bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	was, l.executed[id] = l.executed[id], executed
	return was
}

// forwardedChange returns the request inside an Envelope request, if it is a change that one of the simulator's clients
// has sent. Otherwise it returns nil.
func forwardedChange(frame []byte) *wire.Request {
	if key, ok := keyOf(frame); !ok || key != kmsg.Envelope {
		return nil
	}
	var envelope kmsg.EnvelopeRequest
	outer, err := wire.ParseRequest(frame[4:])
	if err != nil || envelope.ReadFrom(outer.Body) != nil {
		return nil
	}
	inner, err := wire.ParseRequest(envelope.RequestData)
	isQuery := inner.Key == int16(kmsg.DescribeQuorum) || inner.Key == int16(kmsg.ListPartitionReassignments)
	if err != nil || isQuery || !strings.HasPrefix(inner.ClientID, clientPrefix) {
		return nil
	}
	return inner
}

// controllerFaults interrupt the changes in flight to the injection's node, which is the active controller.
var controllerFaults = []fault{
	{name: "kill", apply: (*injection).kill},
	{name: "shutdown", apply: (*injection).stop},
	{name: "isolation", apply: (*injection).isolate},
	{name: "loss of responses", apply: func(b *injection) bool { // its followers receive its records, and commit them later
		for _, o := range b.others(b.node) {
			b.cut(o.Name, b.node.Name)
		}
		return true
	}},
	{name: "reset of connections", apply: func(b *injection) bool {
		for _, o := range b.others(b.node) {
			b.node.Host.ResetConnections(o.Host)
		}
		return true
	}},
}

// interruptChanges applies each of the controllerFaults while changes are in flight through every node.
func (b *injection) interruptChanges() bool {
	const clientsPerNode = 3
	b.duration = 5 * time.Second // long enough for an election, after which the former controller can forward its changes
	for round, f := range controllerFaults {
		active := slices.IndexFunc(b.nodes, (*node).isActiveController)
		if active < 0 {
			continue
		}
		changing, stop := context.WithCancel(b.ctx)
		var busy atomic.Int32
		for i, n := range slices.Repeat(b.nodes, clientsPerNode) {
			busy.Add(1)
			b.running.Go(func() {
				defer busy.Add(-1)
				time.Sleep(time.Duration(i) * usualDelay) // the fault then finds the changes at different stages
				b.makeChanges(changing, n, fmt.Sprintf("once-%d-%d", round, i))
			})
		}
		b.step()
		b.node, b.other = b.nodes[active], b.nodes[active]
		b.inject(f.name+" during changes", f, b)
		stop()
		ended := b.await("the responses to interrupted changes", recoveryTimeout, func() error {
			if busy.Load() > 0 {
				return errors.New("a client is still waiting")
			}
			return nil
		})
		if !ended || !b.endRace() {
			return false
		}
	}
	return true
}

// makeChanges sends changes to a node until ctx ends or one fails. It sends each one once, and none can fail with the
// error that its second execution would return.
func (s *simulation) makeChanges(ctx context.Context, at *node, prefix string) {
	c := peer.New(peer.Options{ClientID: s.newClientID(), Timeout: 15 * time.Second, Dial: func(ctx context.Context) (net.Conn, error) {
		return s.clients.Dial(ctx, "tcp", at.address())
	}})
	defer c.Close()
	for i := 0; ; i++ {
		for _, change := range uniqueChanges(fmt.Sprintf("%s-%d", prefix, i)) {
			if ctx.Err() != nil {
				return
			}
			resp, err := c.Request(s.ctx, change.request, change.request.MaxVersion())
			if err == nil {
				err = kerr.ErrorForCode(firstCode(resp))
			}
			if err == change.ifRepeated {
				s.checker.violate("%s of %s-%d through node %d was executed twice: %v", kmsg.NameForKey(change.request.Key()), prefix, i, at.id, err)
			}
			if err != nil {
				return
			}
		}
	}
}

// A uniqueChange is a request, and the error that only its second execution would return.
type uniqueChange struct {
	request    kmsg.Request
	ifRepeated error
}

// uniqueChanges creates, extends and deletes a topic with a name that nothing else uses.
func uniqueChanges(name string) []uniqueChange {
	return []uniqueChange{
		{&kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{{Topic: name, NumPartitions: 1, ReplicationFactor: replicationFactor}}}, kerr.TopicAlreadyExists},
		{&kmsg.CreatePartitionsRequest{Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: name, Count: 2}}}, kerr.InvalidPartitions},
		{&kmsg.DeleteTopicsRequest{Topics: []kmsg.DeleteTopicsRequestTopic{{Topic: &name}}}, kerr.UnknownTopicOrPartition},
	}
}

func firstCode(resp kmsg.Response) int16 {
	switch r := resp.(type) {
	case *kmsg.CreateTopicsResponse:
		return r.Topics[0].ErrorCode
	case *kmsg.CreatePartitionsResponse:
		return r.Topics[0].ErrorCode
	}
	return resp.(*kmsg.DeleteTopicsResponse).Topics[0].ErrorCode
}
