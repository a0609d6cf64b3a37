package peer

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/support/metrics"
)

// Options configure a Client.
type Options struct {
	// Dial connects to the remote node and authenticates, if its listener requires that.
	Dial func(ctx context.Context) (net.Conn, error)

	// Expect, if set, is the node that Dial must reach. Nodes that predate KIP-1242 are not checked.
	Expect Identity

	// Verify, if set, is called on each new connection with the history that the remote node reports. An error closes the
	// connection before any request is sent. It is not called for Kafka and for earlier releases, which report none.
	Verify func(address string, summary []byte) error

	ClientID    string
	Timeout     time.Duration // for connecting, request and response together; 0 leaves only the caller's deadline
	ResponseMax int           // the largest response in bytes; 0 means 64 MiB

	// Reuse makes each request reuse the buffer of the previous one. Byte slices in a response are then valid only
	// until the next request.
	Reuse bool

	// Repeatable means that all requests may be sent twice. Request then repeats one that fails on a connection that was already
	// open, because the remote node closes idle connections.
	Repeatable bool

	// Serves, if set, is called with the remote node's API versions after each new connection. It must not modify the
	// list.
	Serves func([]kmsg.ApiVersionsResponseApiKey)

	// CheckResponse, if set, is called before body is decoded into resp. An error fails the request.
	CheckResponse func(resp kmsg.Response, body []byte) error

	Traffic *metrics.Traffic // if set, counts the requests and responses after authentication
}

// defaultResponseMax limits the memory that the remote node can make this one allocate.
const defaultResponseMax = 64 << 20

// A Client is a connection to another node. Its methods may be called concurrently; requests are sent one at a time.
type Client struct {
	o         Options
	formatter *kmsg.RequestFormatter
	life      context.Context // canceled by Close
	end       context.CancelFunc
	turn      chan struct{} // holds one token; the goroutine that takes it owns the fields below

	nc          net.Conn // nil while disconnected
	counted     net.Conn // nc, with its reads and writes added to Options.Traffic
	versions    map[int16]versionRange
	correlation int32
	in          *bufio.Reader // reads from nc
	buf         []byte        // see Options.Reuse
	watch       watch         // see Repeat
}

// A versionRange is the range of versions of one API that the remote node supports.
type versionRange struct{ min, max int16 }

// ErrVersion means that the remote node supports none of the acceptable versions of a request.
var ErrVersion = errors.New("the remote node does not support a compatible version of the request")

// New returns a Client that is not connected yet.
func New(o Options) *Client {
	if o.ResponseMax == 0 {
		o.ResponseMax = defaultResponseMax
	}
	c := &Client{o: o, formatter: kmsg.NewRequestFormatter(kmsg.FormatterClientID(o.ClientID)), turn: make(chan struct{}, 1)}
	c.life, c.end = context.WithCancel(context.Background())
	c.turn <- struct{}{}
	return c
}

// Request sends req in the highest version up to max that both nodes support, and returns the response.
func (c *Client) Request(ctx context.Context, req kmsg.Request, max int16) (kmsg.Response, error) {
	return c.request(ctx, req, max, c.o.Repeatable)
}

// probe returns nil once the remote node has responded. It replaces a connection that has broken while it was idle.
func (c *Client) probe(ctx context.Context) error {
	_, err := c.request(ctx, kmsg.NewPtrApiVersionsRequest(), 0, true)
	return err
}

// request is Request with its own value of Options.Repeatable.
func (c *Client) request(ctx context.Context, req kmsg.Request, max int16, repeatable bool) (kmsg.Response, error) {
	timeout := c.o.Timeout
	if timeout == 0 {
		timeout = math.MaxInt64
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	defer context.AfterFunc(c.life, cancel)()
	select {
	case <-c.turn:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	defer func() { c.turn <- struct{}{} }()
	if c.life.Err() != nil {
		return nil, net.ErrClosed
	}
	c.unwatch()
	reused := c.isConnected(time.Now())
	resp, err := c.send(ctx, req, max)
	if err != nil && reused && c.nc == nil && repeatable && ctx.Err() == nil {
		return c.send(ctx, req, max)
	}
	return resp, err
}

// send connects if necessary, and makes one attempt.
func (c *Client) send(ctx context.Context, req kmsg.Request, max int16) (kmsg.Response, error) {
	if err := c.connect(ctx); err != nil {
		return nil, err
	}
	if err := c.setVersion(req, max); err != nil {
		return nil, err
	}
	return c.roundTrip(ctx, req)
}

// setVersion gives req the highest version up to max that both nodes support.
func (c *Client) setVersion(req kmsg.Request, max int16) error {
	v, served := c.versions[req.Key()]
	version := min(v.max, max, req.MaxVersion())
	if !served || version < v.min {
		return fmt.Errorf("%w: %s up to version %d", ErrVersion, kmsg.NameForKey(req.Key()), max)
	}
	req.SetVersion(version)
	return nil
}

// Close closes the connection and cancels the requests that are in flight or waiting.
func (c *Client) Close() {
	c.end()
	<-c.turn
	c.disconnect()
	c.turn <- struct{}{}
}

func (c *Client) disconnect() {
	if c.nc != nil {
		c.unwatch()
		c.nc.Close()
		c.nc = nil
	}
}

// isConnected reports whether there is a connection whose SASL session need not be renewed yet.
func (c *Client) isConnected(now time.Time) bool {
	s, expires := c.nc.(*session)
	return c.nc != nil && !(expires && now.After(s.renewAt))
}

// connect opens a connection and fetches the remote node's API versions, unless a usable connection exists.
func (c *Client) connect(ctx context.Context) error {
	if c.isConnected(time.Now()) {
		return nil
	}
	c.disconnect()
	nc, err := c.o.Dial(ctx)
	if err != nil {
		return err
	}
	c.use(nc)
	req := kmsg.NewPtrApiVersionsRequest()
	req.Version = 0 // every release responds to version 0 in the same format
	resp, err := c.roundTrip(ctx, req)
	if err != nil {
		return fmt.Errorf("ApiVersions: %w", err)
	}
	c.versions = map[int16]versionRange{}
	served := resp.(*kmsg.ApiVersionsResponse).ApiKeys
	for _, k := range served {
		c.versions[k.ApiKey] = versionRange{k.MinVersion, k.MaxVersion}
	}
	if err := c.checkIdentity(ctx); err != nil {
		return err
	}
	if c.o.Serves != nil {
		c.o.Serves(served)
	}
	return nil
}

// use makes nc the connection. No response may be outstanding.
func (c *Client) use(nc net.Conn) {
	c.nc, c.counted = nc, c.o.Traffic.Count(nc)
	c.in = bufio.NewReaderSize(c.counted, 1<<10)
}

// roundTrip sends req in the version that is set in it, and returns the response. It closes the connection after an
// error.
func (c *Client) roundTrip(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	nc := c.nc // the callback may run after disconnect has cleared c.nc
	stop := context.AfterFunc(ctx, func() { nc.SetDeadline(time.Unix(1, 0)) })
	resp, err := c.exchange(req)
	if !stop() { // the deadline has been set, so the connection is unusable
		err = ctx.Err()
	}
	if err != nil {
		c.disconnect()
		return nil, err
	}
	return resp, nil
}

func (c *Client) exchange(req kmsg.Request) (kmsg.Response, error) {
	c.correlation++
	frame := c.formatter.AppendRequest(c.buf[:0], req, c.correlation)
	if frame == nil {
		return nil, errors.New("the request has a string of more than 32767 bytes")
	}
	if _, err := c.counted.Write(frame); err != nil {
		return nil, err
	}
	frame, err := c.readResponse(frame[:0])
	if c.o.Reuse {
		c.buf = frame
	}
	if err != nil {
		return nil, err
	}
	body, resp := frame[headSize:], req.ResponseKind()
	if resp.IsFlexible() && resp.Key() != int16(kmsg.ApiVersions) {
		if body, err = skipTags(body); err != nil {
			return nil, err
		}
	}
	if c.o.CheckResponse != nil {
		err = c.o.CheckResponse(resp, body)
	}
	if err == nil {
		err = resp.ReadFrom(body)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot parse the response to %s version %d: %w", kmsg.NameForKey(req.Key()), req.GetVersion(), err)
	}
	return resp, nil
}

// headSize is the length of a response's size and correlation ID.
const headSize = 8

// readResponse reads a response frame into buf and checks its correlation ID. If buf is large enough and the whole
// response has arrived, that takes one read.
func (c *Client) readResponse(buf []byte) ([]byte, error) {
	n, err := io.ReadAtLeast(c.in, buf[:cap(buf)], headSize)
	if err != nil {
		return nil, err
	}
	buf = buf[:n]
	size := int(int32(binary.BigEndian.Uint32(buf)))
	if size < 4 || size > c.o.ResponseMax {
		return nil, fmt.Errorf("invalid response size of %d bytes; expected 4 to %d", size, c.o.ResponseMax)
	}
	if got := int32(binary.BigEndian.Uint32(buf[4:])); got != c.correlation {
		return nil, fmt.Errorf("the response has correlation ID %d; expected %d", got, c.correlation)
	}
	if n-4 > size {
		return nil, fmt.Errorf("the response is followed by %d bytes that were not requested", n-4-size)
	}
	return readBody(c.in, buf, 4+size)
}

// bodyStep is allocated for a response before the bytes have arrived. After that, the buffer at most doubles.
const bodyStep = 1 << 20

func readBody(r io.Reader, body []byte, size int) ([]byte, error) {
	for len(body) < size {
		n := min(size-len(body), max(len(body), bodyStep))
		body = slices.Grow(body, n)[:len(body)+n]
		if _, err := io.ReadFull(r, body[len(body)-n:]); err != nil {
			return nil, err
		}
	}
	return body, nil
}

var errHeader = errors.New("malformed response header")

// skipTags skips the tagged fields of a response header.
func skipTags(b []byte) ([]byte, error) {
	count, n := binary.Uvarint(b)
	if n <= 0 || count > uint64(len(b)) {
		return nil, errHeader
	}
	b = b[n:]
	for range count {
		_, n := binary.Uvarint(b)
		if n <= 0 {
			return nil, errHeader
		}
		size, m := binary.Uvarint(b[n:])
		if m <= 0 || size > uint64(len(b)-n-m) {
			return nil, errHeader
		}
		b = b[n+m+int(size):]
	}
	return b, nil
}
