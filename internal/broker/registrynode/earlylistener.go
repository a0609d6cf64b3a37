package registrynode

import (
	"net"
	"sync"
	"time"
)

// startupWait is how long connections may wait for a starting node. That covers a usual startup.
const startupWait = 2 * time.Second

// An earlyListener closes the connections that arrive while its node takes long to start, or waits for a recovery, so that
// clients try another broker. It stops doing so with the first call of Accept.
type earlyListener struct {
	net.Listener
	open  func()        // ends the rejections
	first chan accepted // has the result that arrived after open, and is then closed
}

type accepted struct {
	conn net.Conn
	err  error
}

func newEarlyListener(l net.Listener) *earlyListener {
	opened := make(chan struct{})
	e := &earlyListener{Listener: l, open: sync.OnceFunc(func() { close(opened) }), first: make(chan accepted, 1)}
	go e.reject(opened)
	return e
}

func (e *earlyListener) reject(opened <-chan struct{}) {
	defer close(e.first)
	select {
	case <-opened:
		return
	case <-time.After(startupWait):
	}
	for {
		conn, err := e.Listener.Accept()
		select {
		case <-opened:
			e.first <- accepted{conn, err}
			return
		default:
		}
		if err != nil {
			return // the server meets a lasting error itself
		}
		conn.Close()
	}
}

// Accept implements net.Listener.
func (e *earlyListener) Accept() (net.Conn, error) {
	e.open()
	if a, ok := <-e.first; ok {
		return a.conn, a.err
	}
	return e.Listener.Accept()
}

// Close implements net.Listener. It waits for the goroutine.
func (e *earlyListener) Close() error {
	e.open()
	err := e.Listener.Close()
	if a := <-e.first; a.conn != nil {
		a.conn.Close()
	}
	return err
}
