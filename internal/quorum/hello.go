package quorum

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"

	"github.com/gregor-kafka/gregor/internal/extension"
)

const (
	// HelloKey is the API key of the request that opens a connection between two voters. It is far above Kafka's keys,
	// and ApiVersions does not advertise it.
	HelloKey = extension.HelloKey

	// ClusterKey is the API key with which a new voter requests the cluster id of another voter. The request has no
	// body, and the response is a string.
	ClusterKey = extension.ClusterKey
	// IdentityKey is the API key that requests a controller's node id and whether it has metadata. The request has no
	// body, and the response is a string.
	IdentityKey = extension.IdentityKey
)

// A Hello is the handshake that opens a connection between two voters. It names the cluster, the sender and the expected
// receiver. It is the body of a Kafka request, so that it passes through the listener's TLS, SASL and authorization.
// After the handshake the connection carries raft's protocol.
//
//	cluster id        string, in Kafka's encoding
//	from, to          node id (int32) and metadata directory id (16 bytes, zero if unknown)
//	padding           16 bytes that are ignored; release 0.6 requires them
//
// The response is a string with the reason for a rejection, or the empty string on success.
type Hello struct {
	ClusterID string
	From, To  Identity
	Facts     *Facts // travels outside the body; see RequestFacts
}

var errHello = errors.New("malformed voter handshake")

// helloMax limits the length of a cluster id and of the reason for a rejection.
const helloMax = 1 << 10

func appendString(b []byte, s string) []byte {
	s = s[:min(len(s), helloMax)]
	return append(binary.BigEndian.AppendUint16(b, uint16(len(s))), s...)
}

// appendTo appends the body of the request.
func (h Hello) appendTo(b []byte) []byte {
	b = appendString(b, h.ClusterID)
	for _, replica := range []Identity{h.From, h.To} {
		b = binary.BigEndian.AppendUint32(b, uint32(replica.NodeID))
		b = append(b, replica.DirectoryID[:]...)
	}
	return append(b, make([]byte, helloPadding)...)
}

const (
	helloPadding = 16
	helloTail    = 2*(4+16) + helloPadding // the size of the body after the cluster id
)

// ParseHello reads the body of a request.
func ParseHello(body []byte) (h Hello, err error) {
	if len(body) < 2 {
		return h, errHello
	}
	n := int(binary.BigEndian.Uint16(body))
	body = body[2:]
	if n > helloMax || len(body) != n+helloTail {
		return h, errHello
	}
	h.ClusterID = string(body[:n])
	body = body[n:]
	for _, replica := range []*Identity{&h.From, &h.To} {
		replica.NodeID = int32(binary.BigEndian.Uint32(body))
		copy(replica.DirectoryID[:], body[4:])
		body = body[4+16:]
	}
	return h, nil
}

// AppendHelloResponse appends the response to a Hello. rejection is the result of CheckHello.
func AppendHelloResponse(b []byte, rejection error) []byte {
	if rejection == nil {
		return appendString(b, "")
	}
	return appendString(b, rejection.Error())
}

// AppendClusterResponse appends the response to a ClusterKey request. clusterID is empty if this node has none yet.
func AppendClusterResponse(b []byte, clusterID string) []byte { return appendString(b, clusterID) }

// exchange sends a Hello on a new connection. It returns the other voter's Facts, and a *RejectedError if that voter
// rejects the Hello.
func exchange(nc net.Conn, h Hello) (*Facts, error) {
	rejection, facts, err := roundTrip(nc, HelloKey, h.appendTo(nil), h.Facts)
	if err == nil && rejection != "" {
		err = &RejectedError{By: h.To, Reason: rejection}
	}
	return facts, err
}

// roundTrip sends the first request on a connection and returns the string and the Facts in the response.
func roundTrip(nc net.Conn, key uint16, body []byte, own *Facts) (response string, facts *Facts, err error) {
	const correlation = 1
	client := own.appendTo([]byte(factsPrefix))
	b := make([]byte, 4, 256)
	b = binary.BigEndian.AppendUint16(b, key)
	b = binary.BigEndian.AppendUint16(b, 0) // version
	b = binary.BigEndian.AppendUint32(b, correlation)
	b = append(binary.BigEndian.AppendUint16(b, uint16(len(client))), client...)
	b = append(b, body...)
	binary.BigEndian.PutUint32(b, uint32(len(b)-4))
	if _, err := nc.Write(b); err != nil {
		return "", nil, err
	}
	var head [4 + 4 + 2]byte // size, correlation id, length of the string
	if _, err := io.ReadFull(nc, head[:]); err != nil {
		return "", nil, err
	}
	size := binary.BigEndian.Uint32(head[:])
	n := binary.BigEndian.Uint16(head[8:])
	extra := int64(size) - 6 - int64(n) // the Facts, which are at least a pair of braces
	// Another service may listen at the address, and its bytes must not decide how much is allocated.
	validFacts := extra == 0 || 2 <= extra && extra <= factsMax
	validHead := n <= helloMax && binary.BigEndian.Uint32(head[4:]) == correlation
	if !validFacts || !validHead {
		return "", nil, fmt.Errorf("%s sent an invalid response; it may not be the controller listener of a gregor node",
			nc.RemoteAddr())
	}
	rest := make([]byte, size-6)
	if _, err := io.ReadFull(nc, rest); err != nil {
		return "", nil, err
	}
	facts, err = parseFacts(rest[n:])
	return string(rest[:n]), facts, err
}

// A RejectedError reports that another voter has rejected this node's Hello.
type RejectedError struct {
	By     Identity
	Reason string
}

// Error implements error.
func (e *RejectedError) Error() string {
	return fmt.Sprintf("%v rejected the connection: %s", e.By, e.Reason)
}

// check compares a Hello with this node's cluster and identity.
func (h Hello) check(cluster string, self Identity) error {
	// The sender may not know the directory ID yet. If it does, a mismatch shows that this node's disk was replaced,
	// and with it the votes and entries that the sender counts on.
	otherDirectory := !h.To.DirectoryID.IsZero() && h.To.DirectoryID != self.DirectoryID
	switch {
	case h.ClusterID != cluster:
		return fmt.Errorf("inconsistent cluster ids: node %d belongs to cluster %q, but %v belongs to cluster %q",
			h.From.NodeID, h.ClusterID, self, cluster)
	case h.To.NodeID != self.NodeID || otherDirectory:
		return fmt.Errorf("this is %v, but node %d expected %v at this address", self, h.From.NodeID, h.To)
	case h.From.NodeID == self.NodeID:
		return fmt.Errorf("two nodes have node.id=%d", self.NodeID)
	}
	return nil
}
