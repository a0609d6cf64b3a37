package wire

import (
	"context"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/statebudget"
)

// The first byte of a request's body says what its client is.
const (
	asAdmin = iota
	asApplication
	asNode // which also produces
)

func withLimitedServer(t *testing.T, m Memory, test func(*testing.T, *pipeServer, *statebudget.Account)) {
	account := statebudget.New(32 << 20).Account(statebudget.Connections)
	handler := func(_ context.Context, r *Request, _ *Response) error {
		if r.Body[0] == asAdmin {
			return nil
		}
		return r.MarkApplication()
	}
	cfg := Config{Handler: handlerFunc(handler), Memory: m, State: account, IsNode: func(r *Request) bool { return r.Body[0] == asNode }}
	withPipeServer(t, cfg, func(t *testing.T, s *pipeServer) {
		test(t, s, account)
		s.DisconnectAll()
		time.Sleep(2 * time.Second)
		if used, buffers := account.Used(), s.buffers.Load(); used != 0 || buffers != 0 {
			t.Errorf("without connections, the account has %d bytes, and the buffers %d", used, buffers)
		}
	})
}

// isServed sends a request, and reports whether it gets a response.
func isServed(c net.Conn, as byte) bool {
	if _, err := c.Write(frame(1, []byte{as})); err != nil {
		return false
	}
	_, err := io.ReadFull(c, make([]byte, 8))
	synctest.Wait()
	return err == nil
}

func TestApplicationsLeaveRoomForNodesAndAdministrators(t *testing.T) {
	withLimitedServer(t, Memory{}, func(t *testing.T, s *pipeServer, account *statebudget.Account) {
		node := s.dial()
		isServed(node, asNode)
		var applications []net.Conn
		for range 1000 {
			if c := s.dial(); isServed(c, asApplication) {
				applications = append(applications, c)
			}
		}
		if want := int(account.Limit()*7/8/(connBytes+applicationBytes)) - 1; len(applications) != want || !account.Short() {
			t.Fatalf("%d applications are connected, want %d and a warning", len(applications), want)
		}
		if !isServed(s.dial(), asAdmin) || !isServed(s.dial(), asNode) || !isServed(applications[0], asApplication) {
			t.Error("an administrator, a node or an existing application is not served")
		}

		// Idle applications keep their places, and only one that leaves makes room.
		time.Sleep(time.Minute)
		if isServed(s.dial(), asApplication) {
			t.Error("a new application has replaced an idle one")
		}
		for i, c := range applications {
			if !isServed(c, asApplication) {
				t.Fatalf("application %d has lost its connection", i)
			}
		}
		for _, c := range applications[:10] {
			c.Close()
		}
		synctest.Wait()
		if !isServed(s.dial(), asApplication) || !isServed(node, asNode) || account.Used() > account.Limit() {
			t.Errorf("a new application or the idle node is not served, or %d bytes are too many", account.Used())
		}
	})
}

func TestConnectionsOfAdminClientsHaveACreator(t *testing.T) {
	withLimitedServer(t, Memory{}, func(t *testing.T, s *pipeServer, account *statebudget.Account) {
		isServed(s.dial(), asAdmin)
		if by, share := account.MainCreator(); share != 1 {
			t.Errorf("got %v with a share of %v", by, share)
		}
	})
}

func TestFloodOfSilentConnectionsClosesOnlyItself(t *testing.T) {
	withLimitedServer(t, Memory{}, func(t *testing.T, s *pipeServer, account *statebudget.Account) {
		application, node := s.dial(), s.dial()
		isServed(application, asApplication)
		isServed(node, asNode)
		for range 2000 {
			s.dial()
		}
		synctest.Wait()
		if account.Used() > account.Limit() || int64(s.Connections()) > account.Limit()/connBytes {
			t.Errorf("%d connections take %d bytes", s.Connections(), account.Used())
		}
		if !isServed(application, asApplication) || !isServed(node, asNode) || !isServed(s.dial(), asAdmin) || !isServed(s.dial(), asApplication) {
			t.Error("a client is not served")
		}
		time.Sleep((idleTicks + 1) * time.Second)
		synctest.Wait()
		if account.Excess() > 0 {
			t.Errorf("idle connections leave an excess of %d bytes", account.Excess())
		}
	})
}

func TestHalfSentRequestsStayWithinTheBuffers(t *testing.T) {
	const most = 16 * readBufferSize
	withLimitedServer(t, Memory{ConnectionBufferBytes: most}, func(t *testing.T, s *pipeServer, account *statebudget.Account) {
		request := frame(1, make([]byte, 60_000))
		node := s.dial()
		isServed(node, asNode)
		node.Write(request[:50_000])
		for range 100 {
			s.dial().Write(request[:50_000])
			synctest.Wait()
			if held := s.buffers.Load(); held > most {
				t.Fatalf("the connections hold %d bytes", held)
			}
		}
		time.Sleep(2 * time.Second)
		if used := account.Used(); used < most*7/8 {
			t.Errorf("the account has only %d bytes", used)
		}
		if _, err := node.Write(request[50_000:]); err != nil {
			t.Errorf("the node's connection was closed: %v", err)
		}
	})
}
