package quorum

import (
	"bufio"
	"context"
	"encoding/binary"
	"io"
	"net"
	"sync"
	"time"
)

// A leader that has resigned because no node can connect to it would hear nothing from its successor, so its broker would
// be fenced. It therefore opens connections to the other voters and offers them for their requests, until each reaches it
// directly again. Other voters make no offers, because a copy of a voter's disk at another address could make them too.
//
// An offer follows the Hello. It is offerMark, which is no request type of raft, and the node id (int32) and directory
// id of the sender. The receiver sends either raft's requests, or offerMark if it needs no offers. A voter that does not
// know offers closes the connection.
const (
	offerMark = 0xfe
	offerSize = 1 + 4 + 16

	offerLifetime = 30 * time.Second // of an unused offer, which a firewall may forget
)

// offers holds the offers from and to other voters. Its methods may be called concurrently.
type offers struct {
	received sync.Map // node id to an unbuffered chan net.Conn
	making   sync.Map // the node ids to which offers are being made
}

func (o *offers) from(id int32) chan net.Conn {
	c, _ := o.received.LoadOrStore(id, make(chan net.Conn))
	return c.(chan net.Conn)
}

// dialOrTakeOffer returns a connection for requests to another voter.
func (q *Quorum) dialOrTakeOffer(ctx context.Context, id int32) (net.Conn, error) {
	select {
	case nc := <-q.network.offers.from(id):
		return q.activity.traffic.Count(nc), nil
	default:
		return q.dialCounted(ctx, id)
	}
}

// startOffers keeps idleMax offers open at each other voter until that voter declines them.
func (q *Quorum) startOffers() {
	making := &q.network.offers.making
	for _, id := range q.RespondingVoters() {
		if _, running := making.LoadOrStore(id, true); running {
			continue
		}
		q.done.Go(func() {
			defer making.Delete(id)
			var offering sync.WaitGroup
			for range idleMax {
				offering.Go(func() { q.offerUntilDeclined(id) })
			}
			offering.Wait()
		})
	}
}

func (q *Quorum) offerUntilDeclined(id int32) {
	for {
		declined, err := q.offer(id)
		if declined || err != nil && !q.sleep(q.opts.peers.RequestTimeout/2) {
			return
		}
	}
}

// offer offers one connection, and returns when the other voter has used or declined it.
func (q *Quorum) offer(id int32) (declined bool, err error) {
	dialing, cancel := context.WithTimeout(q.link.life, q.opts.peers.RequestTimeout)
	defer cancel()
	nc, err := q.dial(dialing, id)
	if err != nil {
		return false, err
	}
	waiting, cancel := context.WithTimeout(q.link.life, 2*offerLifetime)
	defer cancel()
	self, c := q.identity(), newPeekedConn(nc)
	_, err = nc.Write(append(binary.BigEndian.AppendUint32([]byte{offerMark}, uint32(self.NodeID)), self.DirectoryID[:]...))
	if err == nil {
		declined, err = c.startsWithMark(waiting)
	}
	if declined || err != nil {
		nc.Close()
		return declined, err
	}
	q.done.Go(func() {
		defer nc.Close()
		q.link.serve(q.link.life, c)
		q.network.watch.doubt() // the leader's process may have ended
	})
	return false, nil
}

// serveRequestsOrOffer serves an inbound connection until it ends, ctx ends or the link is closed.
func (q *Quorum) serveRequestsOrOffer(ctx context.Context, nc net.Conn) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(q.link.life, cancel)()
	c := newPeekedConn(nc)
	switch offered, err := c.startsWithMark(ctx); {
	case err != nil:
	case !offered:
		q.link.serve(ctx, c)
	default:
		if registered := q.link.add(c); registered != nil {
			context.AfterFunc(ctx, func() { registered.Close() })
			q.holdOffer(ctx, registered)
		}
	}
}

// holdOffer keeps an offer for dialOrTakeOffer, and declines it if its sender turns out to be reachable.
func (q *Quorum) holdOffer(ctx context.Context, c *linkConn) {
	var b [offerSize]byte
	if _, err := io.ReadFull(c, b[:]); err != nil {
		return
	}
	id := int32(binary.BigEndian.Uint32(b[1:]))
	_, directory, err := q.locate(id)
	if err != nil || !directory.IsZero() && directory != [16]byte(b[5:]) {
		_, _ = c.Write([]byte{offerMark}) // the sender is no longer a voter
		return
	}
	reachable := make(chan struct{})
	var greeting sync.WaitGroup
	defer greeting.Wait()
	greeting.Go(func() {
		if q.greet(ctx, id) {
			close(reachable)
		}
	})
	select {
	case q.network.offers.from(id) <- c:
		<-c.closed
	case <-reachable:
		_, _ = c.Write([]byte{offerMark}) // after an error, the next offer is declined
	case <-time.After(jittered(offerLifetime / 2)):
	case <-c.closed:
	}
}

// A peekedConn is a connection whose first byte can be inspected without consuming it.
type peekedConn struct {
	net.Conn
	r *bufio.Reader
}

func newPeekedConn(nc net.Conn) peekedConn { return peekedConn{nc, bufio.NewReaderSize(nc, offerSize)} }

// Read implements net.Conn.
func (c peekedConn) Read(b []byte) (int, error) { return c.r.Read(b) }

// startsWithMark waits for the first byte. It closes the connection if ctx ends first.
func (c peekedConn) startsWithMark(ctx context.Context) (bool, error) {
	defer context.AfterFunc(ctx, func() { c.Close() })()
	first, err := c.r.Peek(1)
	return err == nil && first[0] == offerMark, err
}
