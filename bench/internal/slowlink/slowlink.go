// Package slowlink is a TCP proxy that adds a round-trip time. Unlike a real link, it has no limit on bandwidth, loses
// nothing, and hides its delay from TCP's windows.
package slowlink

import (
	"net"
	"sync"
	"sync/atomic"
	"time"
)

const (
	chunkSize = 64 << 10
	// chunksMax limits what is in flight in one direction of a connection, to 64 MiB.
	chunksMax = 1024
)

// A Link delays the connections of its proxies. The zero value has no delay.
type Link struct {
	oneWay atomic.Int64
	chunks sync.Pool
}

// A chunk is the result of one read.
type chunk struct {
	buf [chunkSize]byte
	n   int
	due time.Time
}

// SetRoundTrip changes the delay of all data that is sent from now on.
func (l *Link) SetRoundTrip(d time.Duration) { l.oneWay.Store(int64(d / 2)) }

// Serve forwards the connections of a listener to an address, until the listener is closed.
func (l *Link) Serve(listener net.Listener, to string) {
	for {
		client, err := listener.Accept()
		if err != nil {
			return
		}
		server, err := net.Dial("tcp", to)
		if err != nil {
			client.Close()
			continue
		}
		go l.forward(client, server)
		go l.forward(server, client)
	}
}

// forward copies one direction, and closes to when from has ended.
func (l *Link) forward(from, to net.Conn) {
	inFlight := make(chan *chunk, chunksMax)
	defer close(inFlight)
	go func() {
		defer to.Close()
		for c := range inFlight {
			time.Sleep(time.Until(c.due))
			if _, err := to.Write(c.buf[:c.n]); err != nil {
				from.Close()
			}
			l.chunks.Put(c)
		}
	}()
	for {
		c, ok := l.chunks.Get().(*chunk)
		if !ok {
			c = new(chunk)
		}
		var err error
		if c.n, err = from.Read(c.buf[:]); err != nil {
			return
		}
		c.due = time.Now().Add(time.Duration(l.oneWay.Load()))
		inFlight <- c
	}
}
