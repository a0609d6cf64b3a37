package sim

import (
	"bytes"
	"encoding/binary"
	"net"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// recordedMax is how many requests of each API are kept.
const recordedMax = 16

// repeatable lists the APIs whose requests the simulator delivers again later, as if from a connection that the sender
// has abandoned.
var repeatable = []kmsg.Key{
	kmsg.AlterPartition, kmsg.BrokerHeartbeat, kmsg.BrokerRegistration, kmsg.AssignReplicasToDirs, kmsg.UpdateRaftVoter, kmsg.Fetch, kmsg.Produce,
	kmsg.CreateTopics, kmsg.AlterPartitionAssignments, kmsg.ElectLeaders, kmsg.DeleteRecords, kmsg.ReadShareGroupState, kmsg.WriteShareGroupState,
}

// A traffic tracks the open connections and the latest requests on them. It is safe for concurrent use.
type traffic struct {
	mu       sync.Mutex
	open     []*tappedConn
	requests [kmsg.MaxKey + 1][]request
}

type request struct {
	address string
	frame   []byte
}

type tappedConn struct {
	net.Conn
	traffic *traffic
	address string
}

func (h *traffic) tap(nc net.Conn, address string) net.Conn {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.open = append(h.open, &tappedConn{nc, h, address})
	return h.open[len(h.open)-1]
}

// Write implements net.Conn. It relies on package peer writing each request in a single call.
func (c *tappedConn) Write(b []byte) (int, error) {
	if key, ok := keyOf(b); ok && slices.Contains(repeatable, key) {
		c.traffic.record(key, request{c.address, bytes.Clone(b)})
	}
	return c.Conn.Write(b)
}

// keyOf returns the API of a request. ok is false unless b is one whole frame.
func keyOf(b []byte) (_ kmsg.Key, ok bool) {
	if !isWholeFrame(b) {
		return 0, false
	}
	return kmsg.Key(binary.BigEndian.Uint16(b[4:])), true
}

func isWholeFrame(b []byte) bool { return len(b) > 8 && int(binary.BigEndian.Uint32(b)) == len(b)-4 }

// Close implements net.Conn.
func (c *tappedConn) Close() error {
	c.traffic.mu.Lock()
	c.traffic.open = slices.DeleteFunc(c.traffic.open, func(o *tappedConn) bool { return o == c })
	c.traffic.mu.Unlock()
	return c.Conn.Close()
}

func (h *traffic) record(key kmsg.Key, r request) {
	h.mu.Lock()
	defer h.mu.Unlock()
	list := append(h.requests[key], r)
	h.requests[key] = list[max(0, len(list)-recordedMax):]
}

func (h *traffic) last(key kmsg.Key) []request {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.requests[key])
}

func (h *traffic) connections() []*tappedConn {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.open)
}
