package advertised

import (
	"encoding/binary"
	"errors"
	"net"
	"slices"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension"
)

// A handshake is the ApiVersions exchange with which a connection starts.
type handshake struct {
	request  *kmsg.ApiVersionsRequest
	response *kmsg.ApiVersionsResponse
}

// misrouted reports whether the node is not the one that the request has named (KIP-1242).
func (h handshake) misrouted() bool { return h.response.ErrorCode == kerr.RebootstrapRequired.Code }

// A checkedConn asks for the node's identity in franz-go's handshake, and fails the read of the response if check rejects
// the node. franz-go has no option for either. It writes each request in one call, and uses the connection on one goroutine
// at a time until the handshake is complete.
type checkedConn struct {
	net.Conn
	check    func(handshake) error
	accepted atomic.Bool

	request  *kmsg.ApiVersionsRequest // the latest one
	received []byte                   // of its response
}

// NetConn returns the underlying connection, like the method of tls.Conn.
func (c *checkedConn) NetConn() net.Conn { return c.Conn }

var errNoHandshake = errors.New("the connection has not started with an ApiVersions request")

func (c *checkedConn) Write(frame []byte) (int, error) {
	if c.accepted.Load() {
		return c.Conn.Write(frame)
	}
	header, req := parseVersionsRequest(frame)
	if req == nil {
		return 0, errNoHandshake
	}
	c.request, c.received = req, nil
	req.UnknownTags.Set(extension.HistorySummaryTag, nil) // versions without tagged fields leave it out
	tagged := req.AppendTo(slices.Clone(header))
	binary.BigEndian.PutUint32(tagged, uint32(len(tagged)-sizeLength))
	if _, err := c.Conn.Write(tagged); err != nil {
		return 0, err
	}
	return len(frame), nil
}

func (c *checkedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if c.accepted.Load() || c.request == nil {
		return n, err
	}
	c.received = append(c.received, p[:n]...)
	if resp := parseVersionsResponse(c.received, c.request.Version); resp != nil {
		if err := c.check(handshake{c.request, resp}); err != nil {
			return 0, err
		}
		c.received = nil
		c.accepted.Store(true)
	}
	return n, err
}

// The positions in a frame.
const (
	sizeLength     = 4
	keyAt          = sizeLength
	versionAt      = keyAt + 2
	clientIDAt     = versionAt + 2 + 4 // after the correlation ID
	responseBodyAt = sizeLength + 4    // an ApiVersions response never has a flexible header
)

// parseVersionsRequest splits a frame after its header. It returns a nil request for other APIs.
func parseVersionsRequest(frame []byte) (header []byte, _ *kmsg.ApiVersionsRequest) {
	field := func(at int) int16 { return int16(binary.BigEndian.Uint16(frame[at:])) }
	if len(frame) < clientIDAt+2 || field(keyAt) != kmsg.ApiVersions.Int16() {
		return nil, nil
	}
	req := kmsg.NewPtrApiVersionsRequest()
	req.Version = field(versionAt)
	bodyAt := clientIDAt + 2 + max(int(field(clientIDAt)), 0)
	if req.IsFlexible() {
		bodyAt++ // the header has no tagged fields
	}
	if bodyAt > len(frame) || req.ReadFrom(frame[bodyAt:]) != nil {
		return nil, nil
	}
	return frame[:bodyAt], req
}

// parseVersionsResponse returns nil if the frame is incomplete, or if franz-go will repeat the request in an earlier version.
func parseVersionsResponse(frame []byte, version int16) *kmsg.ApiVersionsResponse {
	if len(frame) < responseBodyAt+2 || int64(len(frame)-sizeLength) < int64(binary.BigEndian.Uint32(frame)) {
		return nil
	}
	resp, body := kmsg.NewPtrApiVersionsResponse(), frame[responseBodyAt:]
	unsupported := int16(binary.BigEndian.Uint16(body)) == kerr.UnsupportedVersion.Code
	if !unsupported { // otherwise the response has version 0
		resp.Version = version
	}
	if resp.ReadFrom(body) != nil || unsupported && len(resp.ApiKeys) <= 1 {
		return nil
	}
	return resp
}
