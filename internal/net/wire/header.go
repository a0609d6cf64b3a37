package wire

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/quota"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/support/metrics"
	"github.com/gregor-kafka/gregor/internal/support/security"
	"github.com/gregor-kafka/gregor/internal/support/statebudget"
)

// A Request is one client request. The Request and its Body are valid only until the Handler returns, so the Handler
// must copy what it keeps.
type Request struct {
	Key, Version  int16
	CorrelationID int32
	ClientID      string            // "" when the client sent null
	Listener      string            // name of the listener that accepted the connection
	Protocol      security.Protocol // of that listener
	Forwarded     bool              // the request arrived in an Envelope
	Caller        security.Caller
	Memo          *acl.Memo // owned by the Handler; persists across the requests of a connection
	Conn          *Conn
	Body          []byte
	Spooled       io.Closer         // nil unless Body is an outline; see Spooler. It is valid as long as Body.
	Received      metrics.Stopwatch // started when the last byte arrived
	Worked        time.Duration     // time from Received until BeginWait; 0 if BeginWait was not called

	Size       int            // of header and body
	Cost       int64          // set by the Handler: its estimate of the request's memory
	Account    *quota.Account // owned by the Handler; persists like Memo
	mutedUntil time.Time
}

// BeginWait records that the Handler starts to wait, for example for records or for other clients. If the wait is long
// while memory is short, a request that holds much memory may be canceled.
func (r *Request) BeginWait() {
	r.Worked = max(r.Received.Elapsed(), 1)
	if c := r.Conn; c != nil {
		c.in.share.beginIdle()
		c.out.share.beginIdle()
	}
}

// Pin records that the client needs this very node, so that closing its connection would not lead it to a better one.
func (r *Request) Pin() {
	if r.Conn != nil {
		r.Conn.pinned.Store(true)
	}
}

// MarkApplication records that the connection is that of a producer or a consumer, and not of a broker or an admin client.
// It fails if their connections have no memory left. The Handler must then return the error, which ends the connection.
func (r *Request) MarkApplication() error {
	c := r.Conn
	if c == nil || c.application.Load() {
		return nil
	}
	by := statebudget.Creator{Principal: r.Caller.Principal, ClientID: r.ClientID}
	if err := c.server.admitApplication(c, by); err != nil {
		c.server.cfg.State.Warn(c.server.cfg.Logger, err, by)
		return errRejected
	}
	return nil
}

// errRejected is logged where it arises, with a limited rate.
const errRejected = UnavailableError("the connections of producers and consumers have reached their memory limit")

// Flexible reports whether the body uses compact lengths and tags.
func (r *Request) Flexible() bool { return flexible(r.Key, r.Version) }

const apiVersionsKey = 18

var errHeader = errors.New("invalid or truncated header")

// flexibleSince holds, by API key, the first flexible version.
var flexibleSince = func() (since [kmsg.MaxKey + 1]int16) {
	for key := range since {
		since[key] = math.MaxInt16
		r := kmsg.RequestForKey(int16(key))
		if r == nil {
			continue
		}
		for v := r.MaxVersion(); v >= 0; v-- {
			r.SetVersion(v)
			if !r.IsFlexible() {
				break
			}
			since[key] = v
		}
	}
	return since
}()

func flexible(key, version int16) bool {
	return key >= 0 && int(key) < len(flexibleSince) && version >= flexibleSince[key]
}

// parseHeader parses the header of a frame into r. The returned client ID aliases the frame.
//
// A client that is newer than the broker sends an unknown version of ApiVersions. Its body is never read and its tags
// may be unparsable, so invalid tags are not an error for that API.
func parseHeader(frame []byte, r *Request) (clientID []byte, err error) {
	d := NewDecoder(frame)
	r.Key, r.Version, r.CorrelationID = d.Int16(), d.Int16(), d.Int32()
	clientID = d.String(false)
	if flexible(r.Key, r.Version) {
		tagged := d
		d.SkipTags()
		if d.bad && r.Key == apiVersionsKey {
			d = tagged
		}
	}
	if d.bad {
		return nil, fmt.Errorf("%w: %d bytes", errHeader, len(frame))
	}
	r.Body, r.Size = d.b, len(frame)
	return clientID, nil
}

// ParseRequest parses a forwarded request: header and body, without the size prefix. The result has no Conn.
func ParseRequest(frame []byte) (*Request, error) {
	r := &Request{}
	clientID, err := parseHeader(frame, r)
	r.ClientID = string(clientID)
	return r, err
}

// AppendRequest appends a request in the format that ParseRequest reads.
func AppendRequest(b []byte, r *Request) []byte {
	b = binary.BigEndian.AppendUint16(b, uint16(r.Key))
	b = binary.BigEndian.AppendUint16(b, uint16(r.Version))
	b = binary.BigEndian.AppendUint32(b, uint32(r.CorrelationID))
	if r.ClientID == "" {
		b = append(b, 0xff, 0xff) // null
	} else {
		b = binary.BigEndian.AppendUint16(b, uint16(len(r.ClientID)))
		b = append(b, r.ClientID...)
	}
	if r.Flexible() {
		b = append(b, 0) // no tags
	}
	return append(b, r.Body...)
}

// AppendResponseHeader appends the header of the response to r.
func AppendResponseHeader(b []byte, r *Request) []byte {
	b = binary.BigEndian.AppendUint32(b, uint32(r.CorrelationID))
	if r.responseHasTags() {
		b = append(b, 0)
	}
	return b
}

// ParseResponse checks the header of the response to r and returns its body.
func ParseResponse(frame []byte, r *Request) (body []byte, err error) {
	d := NewDecoder(frame)
	correlation := d.Int32()
	if r.responseHasTags() {
		d.SkipTags()
	}
	if d.bad || correlation != r.CorrelationID {
		return nil, fmt.Errorf("%w: %d bytes in the response to correlation ID %d", errHeader, len(frame), r.CorrelationID)
	}
	return d.b, nil
}

// responseHasTags reports whether the response header has tagged fields. That of ApiVersions never does, because the
// client does not know yet which header versions the broker supports.
func (r *Request) responseHasTags() bool { return r.Key != apiVersionsKey && r.Flexible() }
