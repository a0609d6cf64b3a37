package rpc

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/metadata/undeletestate"
	"github.com/gregor-kafka/gregor/internal/quorum"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

// A remoteQuorum is a LeaderTracker, and the controllers that it names. They respond to an Envelope when the test says so.
type remoteQuorum struct {
	respond chan struct{}

	mu        sync.Mutex
	leader    quorum.LeaderAndEpoch
	changed   chan struct{}
	conns     []net.Conn
	frozen    bool
	envelopes int
}

func (q *remoteQuorum) locked(do func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	do()
}

func (q *remoteQuorum) Leads() bool { return false }

func (q *remoteQuorum) Leader() (l quorum.LeaderAndEpoch) {
	q.locked(func() { l = q.leader })
	return l
}

func (q *remoteQuorum) LeaderChanged() (c <-chan struct{}) {
	q.locked(func() { c = q.changed })
	return c
}

func (q *remoteQuorum) elect(id int32) {
	q.locked(func() {
		q.leader.ID, q.leader.Epoch = id, q.leader.Epoch+1
		close(q.changed)
		q.changed = make(chan struct{})
	})
}

func (q *remoteQuorum) disconnect() {
	q.locked(func() {
		for _, nc := range q.conns {
			nc.Close()
		}
	})
}

// A bufferedConn accepts a write after the other end has closed, as TCP does.
type bufferedConn struct{ net.Conn }

func (c bufferedConn) Write(b []byte) (int, error) {
	_, _ = c.Conn.Write(b) // the next read fails instead
	return len(b), nil
}

func (q *remoteQuorum) dial(context.Context, string) (net.Conn, error) {
	near, far := net.Pipe()
	q.locked(func() { q.conns = append(q.conns, far) })
	go q.serve(far)
	return bufferedConn{near}, nil
}

func (q *remoteQuorum) serve(nc net.Conn) {
	for frame := make([]byte, 1<<10); ; {
		if _, err := io.ReadAtLeast(nc, frame, 12); err != nil {
			return
		}
		versions := kmsg.ApiVersionsResponse{ApiKeys: []kmsg.ApiVersionsResponseApiKey{{ApiKey: int16(kmsg.ApiVersions)}, {ApiKey: int16(kmsg.Envelope)}}}
		body, frozen := versions.AppendTo(nil), false
		if kmsg.Key(binary.BigEndian.Uint16(frame[4:])) == kmsg.Envelope {
			q.locked(func() { q.envelopes++ })
			<-q.respond
			body = new(kmsg.EnvelopeResponse).AppendTo([]byte{0})
		}
		q.locked(func() { frozen = q.frozen })
		if !frozen {
			nc.Write(append(append(binary.BigEndian.AppendUint32(nil, uint32(4+len(body))), frame[8:12]...), body...))
		}
	}
}

func TestChangeTellsWhetherItWasSent(t *testing.T) {
	type event func(*remoteQuorum, *ControllerClient)
	f := func(name string, before, during event, want error, wantEnvelopes int) {
		t.Helper()
		bubble.Test(t, func(t *testing.T) {
			q := &remoteQuorum{respond: make(chan struct{}, 1), changed: make(chan struct{})}
			q.leader.ID, q.leader.Address = 1, "controller"
			c := &ControllerClient{NodeID: 9, Quorum: q, Channel: &ControllerChannel{Dial: q.dial, Timeout: time.Minute}}
			defer c.Channel.Close(t.Context())
			q.respond <- struct{}{}
			if _, err := c.Change(t.Context(), new(kmsg.EnvelopeRequest), 0); err != nil { // it leaves an idle connection
				t.Fatal(err)
			}
			q.locked(func() { q.envelopes = 0 })
			before(q, c)
			result := make(chan error, 1)
			go func() {
				_, err := c.Change(t.Context(), new(kmsg.EnvelopeRequest), 0)
				result <- err
			}()
			synctest.Wait()
			during(q, c)
			synctest.Wait()
			close(q.respond)
			if err := <-result; !errors.Is(err, want) || q.envelopes != wantEnvelopes {
				t.Errorf("%s: got %v after %d requests, want %v after %d", name, err, q.envelopes, want, wantEnvelopes)
			}
		})
	}
	nothing := func(*remoteQuorum, *ControllerClient) {}
	disconnect := func(q *remoteQuorum, _ *ControllerClient) { q.disconnect() }
	freeze := func(q *remoteQuorum, _ *ControllerClient) { q.locked(func() { q.frozen = true }) }
	elect := func(id int32, then time.Duration) event {
		return func(q *remoteQuorum, c *ControllerClient) {
			q.elect(id)
			_, _, _ = c.connections(int16(kmsg.BrokerHeartbeat)) // the next heartbeat closes the earlier epoch's connections
			time.Sleep(then)
		}
	}
	f("the idle connection has broken", disconnect, nothing, nil, 1)
	f("the connection breaks", nothing, disconnect, ErrOutcomeUnknown, 1)
	f("the same node is elected again", nothing, elect(1, 10*deposedWait), nil, 1)
	f("the node hands its role over, and responds", nothing, elect(2, deposedWait/2), nil, 1)
	f("the node is deposed, and stays silent", nothing, elect(2, 2*deposedWait), ErrOutcomeUnknown, 1)
	f("the node was already silent", freeze, elect(2, 0), ErrNoController, 0)
	f("the node was silent, and has restarted at another address", freeze, elect(1, 0), ErrNoController, 0)
}

// A failingController fails its first call, and then reports that it is not authorized, which ends all retries.
type failingController struct {
	ActiveController
	first error
	calls int
}

func (*failingController) Leads() bool                              { return false }
func (*failingController) Served() []kmsg.ApiVersionsResponseApiKey { return nil }

func (c *failingController) Request(ctx context.Context, req kmsg.Request, max int16) (kmsg.Response, error) {
	return c.Change(ctx, req, max)
}

func (c *failingController) Change(context.Context, kmsg.Request, int16) (kmsg.Response, error) {
	c.calls++
	if c.calls > 1 {
		return nil, kerr.ClusterAuthorizationFailed
	}
	if code, ok := c.first.(*kerr.Error); ok {
		return &kmsg.AssignReplicasToDirsResponse{ErrorCode: code.Code}, nil
	}
	return nil, c.first
}

func TestOwnChangeIsRepeatedOnlyIfSafe(t *testing.T) {
	f := func(kind undeletestate.Kind, first error, wantCalls int) {
		t.Helper()
		active := &failingController{first: first}
		c := &ClusterController{Active: active, BrokerEpoch: func() int64 { return 0 }}
		if _, err := c.ChangeDeleted(t.Context(), undeletestate.Change{Kind: kind}); err == nil || active.calls != wantCalls {
			t.Errorf("%s after %v: got %v after %d calls, want %d calls", kind, first, err, active.calls, wantCalls)
		}
	}
	f(undeletestate.Undelete, ErrNoController, 2)
	f(undeletestate.Undelete, kerr.NotController, 2)
	f(undeletestate.Undelete, ErrOutcomeUnknown, 1)
	f(undeletestate.PurgeRecords, kerr.RequestTimedOut, 1)
	f(undeletestate.Expire, ErrOutcomeUnknown, 2)
}
