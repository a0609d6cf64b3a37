package peer

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

// A broker is a fake remote node. It responds to each request with the bytes that respond returns, or not at all for
// nil.
type broker struct {
	t       *testing.T
	respond func(key, version int16, correlation int32, body []byte) []byte
	dialed  int
}

// client returns a Client that connects to b.
func (b *broker) client(o Options) *Client {
	o.ClientID = "broker-1"
	o.Dial = func(context.Context) (net.Conn, error) {
		b.dialed++
		near, far := net.Pipe()
		go b.serve(far)
		return near, nil
	}
	c := New(o)
	b.t.Cleanup(c.Close)
	return c
}

func (b *broker) serve(nc net.Conn) {
	defer nc.Close()
	for {
		var size [4]byte
		if _, err := io.ReadFull(nc, size[:]); err != nil {
			return
		}
		frame := make([]byte, binary.BigEndian.Uint32(size[:]))
		if _, err := io.ReadFull(nc, frame); err != nil {
			return
		}
		key, version := int16(binary.BigEndian.Uint16(frame)), int16(binary.BigEndian.Uint16(frame[2:]))
		correlation := int32(binary.BigEndian.Uint32(frame[4:]))
		if result := b.respond(key, version, correlation, frame[8:]); result != nil {
			nc.Write(result)
		}
	}
}

// framed encodes a response frame with the given tagged fields in its header.
func framed(correlation int32, tags []byte, resp kmsg.Response) []byte {
	body := binary.BigEndian.AppendUint32(nil, uint32(correlation))
	body = resp.AppendTo(append(body, tags...))
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...)
}

// versionsResponse advertises versions 3 to 12 of Metadata and 0 to 3 of Heartbeat.
func versionsResponse(correlation int32) []byte {
	resp := kmsg.NewPtrApiVersionsResponse()
	for _, k := range [][3]int16{{int16(kmsg.Metadata), 3, 12}, {int16(kmsg.Heartbeat), 0, 3}} {
		key := kmsg.NewApiVersionsResponseApiKey()
		key.ApiKey, key.MinVersion, key.MaxVersion = k[0], k[1], k[2]
		resp.ApiKeys = append(resp.ApiKeys, key)
	}
	return framed(correlation, nil, resp)
}

// responding returns a broker that serves ApiVersions itself and passes all other requests to f.
func responding(t *testing.T, f func(version int16, correlation int32) []byte) *broker {
	return &broker{t: t, respond: func(key, version int16, correlation int32, _ []byte) []byte {
		if key == int16(kmsg.ApiVersions) {
			return versionsResponse(correlation)
		}
		return f(version, correlation)
	}}
}

// metadataOf returns a responder whose Metadata responses carry the request's version as the controller ID.
func metadataOf(tags ...byte) func(version int16, correlation int32) []byte {
	return func(version int16, correlation int32) []byte {
		resp := kmsg.NewPtrMetadataResponse()
		resp.Version, resp.ControllerID = version, int32(version)
		if version < 9 {
			tags = nil
		}
		return framed(correlation, tags, resp)
	}
}

func request(t *testing.T, c *Client, max int16) (int32, error) {
	resp, err := c.Request(t.Context(), kmsg.NewPtrMetadataRequest(), max)
	if err != nil {
		return -1, err
	}
	return resp.(*kmsg.MetadataResponse).ControllerID, nil
}

// Each request uses the highest version that both nodes support and the caller allows. All requests share one
// connection.
func TestRequest(t *testing.T) {
	b := responding(t, metadataOf(0))
	c := b.client(Options{})
	for _, max := range []int16{13, 12, 9, 8, 3} {
		if got, err := request(t, c, max); err != nil || got != int32(min(max, 12)) {
			t.Errorf("up to version %d: %d, %v", max, got, err)
		}
	}
	if _, err := request(t, c, 2); !errors.Is(err, ErrVersion) {
		t.Errorf("up to version 2: %v", err)
	}
	if _, err := c.Request(t.Context(), kmsg.NewPtrFetchRequest(), 18); !errors.Is(err, ErrVersion) {
		t.Errorf("an API that is not served: %v", err)
	}
	if b.dialed != 1 {
		t.Errorf("%d connections, want one", b.dialed)
	}
}

// Tagged fields in a response header are skipped.
func TestRequestWithTags(t *testing.T) {
	b := responding(t, metadataOf(2, 0, 1, 'x', 7, 2, 'y', 'z'))
	if got, err := request(t, b.client(Options{}), 12); err != nil || got != 12 {
		t.Errorf("%d, %v", got, err)
	}
}

// A malformed response closes the connection, and its declared size is not trusted. The next request reconnects.
func TestMalformedResponses(t *testing.T) {
	good := metadataOf(0)
	f := func(name, want string, bad func(version int16, correlation int32) []byte) {
		t.Helper()
		calls := 0
		b := responding(t, func(version int16, correlation int32) []byte {
			calls++
			if calls == 1 {
				return bad(version, correlation)
			}
			return good(version, correlation)
		})
		c := b.client(Options{ResponseMax: 1000, Timeout: 100 * time.Millisecond})
		if _, err := request(t, c, 12); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", name, err, want)
		}
		if got, err := request(t, c, 12); err != nil || got != 12 || b.dialed != 2 {
			t.Errorf("%s: the next request got %d, %v on connection %d", name, got, err, b.dialed)
		}
	}
	f("too long", "response size of 1001 bytes", func(int16, int32) []byte { return []byte{0, 0, 1001 >> 8, 1001 & 0xff, 0, 0, 0, 2} })
	f("negative", "response size of -1 bytes", func(int16, int32) []byte { return []byte{0xff, 0xff, 0xff, 0xff, 0, 0, 0, 2} })
	f("too short", "response size of 3 bytes", func(int16, int32) []byte { return []byte{0, 0, 0, 3, 0, 0, 0, 2} })
	f("wrong correlation ID", "correlation ID 1; expected 2", func(version int16, correlation int32) []byte { return good(version, correlation-1) })
	f("truncated", "deadline", func(version int16, correlation int32) []byte { return good(version, correlation)[:20] })
	f("tags without end", "malformed response header", func(version int16, correlation int32) []byte {
		return metadataOf(1, 0, 0xff, 0x7f)(version, correlation)
	})
	f("more tags than bytes", "malformed response header", func(version int16, correlation int32) []byte { return metadataOf(0xff, 0x7f)(version, correlation) })
	f("no body", "response to Metadata version 12", func(_ int16, correlation int32) []byte {
		return append([]byte{0, 0, 0, 5}, append(binary.BigEndian.AppendUint32(nil, uint32(correlation)), 0)...)
	})
}

// Each request ends at its own deadline, whether it is waiting for the response or for its turn. Later requests
// succeed.
func TestRequestTimesOut(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		silent := true
		good := metadataOf(0)
		b := responding(t, func(version int16, correlation int32) []byte {
			if silent {
				return nil
			}
			return good(version, correlation)
		})
		c := b.client(Options{Timeout: 2 * time.Second})
		first := make(chan error, 1)
		began := time.Now()
		go func() {
			_, err := request(t, c, 12)
			first <- err
		}()
		synctest.Wait()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := c.Request(ctx, kmsg.NewPtrMetadataRequest(), 12); !errors.Is(err, context.DeadlineExceeded) || time.Since(began) != time.Second {
			t.Errorf("queued request: %v after %v", err, time.Since(began))
		}
		if err := <-first; !errors.Is(err, context.DeadlineExceeded) || time.Since(began) != 2*time.Second {
			t.Errorf("request without a response: %v after %v", err, time.Since(began))
		}
		silent = false
		if got, err := request(t, c, 12); err != nil || got != 12 {
			t.Errorf("next request: %d, %v", got, err)
		}
	})
}

// Close cancels a pending request, and no request is sent afterwards.
func TestClose(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		b := responding(t, func(int16, int32) []byte { return nil })
		c := b.client(Options{})
		pending := make(chan error, 1)
		go func() {
			_, err := request(t, c, 12)
			pending <- err
		}()
		synctest.Wait()
		c.Close()
		if err := <-pending; !errors.Is(err, context.Canceled) {
			t.Errorf("pending request: %v", err)
		}
		if _, err := request(t, c, 12); !errors.Is(err, net.ErrClosed) && !errors.Is(err, context.Canceled) {
			t.Errorf("request after Close: %v", err)
		}
		if b.dialed != 1 {
			t.Errorf("%d connections", b.dialed)
		}
		c.Close()
	})
}

func TestDialFails(t *testing.T) {
	refused := errors.New("refused")
	c := New(Options{Dial: func(context.Context) (net.Conn, error) { return nil, refused }})
	if _, err := request(t, c, 12); !errors.Is(err, refused) {
		t.Error(err)
	}
	c.Close()
}

func FuzzSkipTags(f *testing.F) {
	f.Add([]byte{1, 0, 1, 'x', 'r'})
	f.Fuzz(func(t *testing.T, b []byte) {
		if rest, err := skipTags(b); err == nil && len(rest) >= len(b) {
			t.Errorf("%x: nothing was read", b)
		}
	})
}

// A request that is canceled while its response fails to parse must not use the connection after it has been closed.
func TestCancelDuringFailure(t *testing.T) {
	for range 300 {
		ctx, cancel := context.WithCancel(t.Context())
		b := &broker{t: t, respond: func(_, _ int16, _ int32, _ []byte) []byte {
			go cancel()
			return make([]byte, 8) // a frame of 0 bytes
		}}
		c := b.client(Options{})
		if _, err := c.Request(ctx, kmsg.NewPtrMetadataRequest(), 12); err == nil {
			t.Fatal("a malformed response was accepted")
		}
		cancel()
	}
}

// Repeat ends a request at its timeout, when its context ends and when the Client is closed. A context that ends between
// two requests does not cost the connection.
func TestRepeat(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var silent atomic.Bool
		good := metadataOf(0)
		b := responding(t, func(version int16, correlation int32) []byte {
			if silent.Load() {
				return nil
			}
			return good(version, correlation)
		})
		c := b.client(Options{Timeout: 100 * time.Second, Reuse: true})
		expect := func(ctx context.Context, want error, after time.Duration, dialed int) {
			t.Helper()
			began := time.Now()
			silent.Store(want != nil)
			_, err := c.Repeat(ctx, kmsg.NewPtrMetadataRequest(), 12)
			if !errors.Is(err, want) || time.Since(began) != after || b.dialed != dialed {
				t.Fatalf("%v after %v and %d connections; want %v after %v and %d", err, time.Since(began), b.dialed, want, after, dialed)
			}
		}
		first, cancel := context.WithCancel(t.Context())
		for range 3 {
			expect(first, nil, 0, 1)
			time.Sleep(time.Hour) // longer than the timeout
		}
		if _, err := request(t, c, 12); err != nil {
			t.Fatal(err)
		}
		expect(first, nil, 0, 1)
		cancel()
		expect(first, context.Canceled, 0, 1)

		second, cancel := context.WithCancel(t.Context())
		expect(second, nil, 0, 1)
		expect(second, context.DeadlineExceeded, 101*time.Second, 1)
		expect(second, nil, 0, 2)
		time.AfterFunc(time.Second, cancel)
		expect(second, context.Canceled, time.Second, 2)

		expect(t.Context(), nil, 0, 3)
		time.AfterFunc(time.Second, c.Close)
		expect(t.Context(), context.Canceled, time.Second, 3)
	})
}
