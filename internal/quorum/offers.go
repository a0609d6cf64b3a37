package quorum

import (
	"bufio"
	"context"
	"encoding/binary"
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
)

// A voter that accepts no connections would hear nothing from the leader, so its broker would be fenced. It therefore
// opens connections to the other voters and offers them for their requests, until each reaches it directly again.
//
// A copy of a voter's disk must not vote in this way. A process therefore makes offers only if the voter's address has
// led to it (see offerWhileLeaderless), and the receiver uses them only if no process responds there (see holdOffer).
//
// An offer follows the Hello. It is offerMark, which is no request type of raft, and the node id (int32) and directory
// id of the sender. The receiver sends either raft's requests, or offerMark if it needs no offers. A voter that does
// not know offers closes the connection.
const (
	offerMark = 0xfe
	offerSize = 1 + 4 + 16

	offerLifetime = 30 * time.Second  // of an unused offer, which a firewall may forget
	neededMemory  = 2 * offerLifetime // how long a voter counts as unreachable after a failed connection
)

// offers holds the offers from and to other voters. Its methods may be called concurrently.
type offers struct {
	received sync.Map     // node id to an unbuffered chan net.Conn
	making   sync.Map     // the node ids to which offers are being made
	needed   sync.Map     // node id to the time.Time at which that voter was last found to be unreachable
	inUse    atomic.Int32 // this node's offers on which it receives requests
	process  string       // see Facts.Process
}

// areNeeded reports whether a voter was recently unreachable. Each of its offers renews or ends that.
func (o *offers) areNeeded(id int32) bool {
	at, found := o.needed.Load(id)
	return found && time.Since(at.(time.Time)) < neededMemory
}

func (o *offers) from(id int32) chan net.Conn {
	c, _ := o.received.LoadOrStore(id, make(chan net.Conn))
	return c.(chan net.Conn)
}

// dialOrTakeOffer returns a connection for requests to another voter. An offer also ends a dial that hangs.
func (q *Quorum) dialOrTakeOffer(ctx context.Context, id int32) (net.Conn, error) {
	received := q.network.offers.from(id)
	select {
	case nc := <-received:
		return q.activity.traffic.Count(nc), nil
	default:
	}
	ctx, cancel := context.WithCancel(ctx)
	var offered net.Conn
	var waiting sync.WaitGroup
	waiting.Go(func() {
		select {
		case offered = <-received:
			cancel()
		case <-ctx.Done():
		}
	})
	dialed, err := q.dialCounted(ctx, id)
	cancel()
	waiting.Wait()
	if offered == nil {
		return dialed, err
	}
	if err == nil {
		dialed.Close()
	}
	return q.activity.traffic.Count(offered), nil
}

// offerWhileLeaderless makes offers whenever this voter hears from no leader, until the connections are closed. It
// makes them only if another voter has reached this process since the previous ones. A voter that declines an offer has
// just reached the voter's address, so a copy at another address stops after that. For its first offers, it is enough
// that the process reaches itself, because it may have started while the port was blocked.
func (q *Quorum) offerWhileLeaderless() {
	var offered time.Time
	greeted := q.greetings.next()
	for delay := q.opts.peers.FetchTimeout; q.sleep(delay); {
		delay = q.untilLeaderOverdue()
		if delay > 0 {
			continue
		}
		delay = q.opts.peers.FetchTimeout
		voters := q.log.VoterIDs()
		// Only a voter with its own disk has a use for offers, because the other voters decline the rest.
		if !slices.Contains(voters, q.opts.NodeID) || q.checkOwnDirectory() != nil {
			continue
		}
		reached := q.LeaderHeard().After(offered)
		select {
		case <-greeted:
			reached = true
		default:
		}
		// A copy of this voter's disk at another address is never reached, so it must make no offers.
		first := offered.IsZero()
		if reached || first && q.reachesItself() {
			offered = time.Now()
			greeted = q.greetings.next()
			q.startOffers(slices.DeleteFunc(voters, func(id int32) bool { return id == q.opts.NodeID }))
		}
	}
}

// untilLeaderOverdue returns the time until the leader's silence calls for offers. That is before this node gives up on
// the leader, because its broker sends no heartbeats from then on.
func (q *Quorum) untilLeaderOverdue() time.Duration {
	return time.Until(q.LeaderHeard().Add(q.opts.peers.FetchTimeout / 2))
}

// reachesItself reports whether this process responds at its voter's address.
func (q *Quorum) reachesItself() bool {
	address, _, err := q.locate(q.opts.NodeID)
	if err != nil {
		return false
	}
	found := q.neighbors(q.link.life, []string{address})
	return len(found) > 0 && found[0].facts.Process == q.network.offers.process
}

// hearsLeaderDirectly reports whether nothing suggests that this voter is unreachable.
func (q *Quorum) hearsLeaderDirectly() bool {
	// A leader that is heard through an offer cannot connect to this voter, and a recent resignation had the same
	// cause.
	return q.untilLeaderOverdue() > 0 && q.network.offers.inUse.Load() == 0 && !q.network.resignation.abstains()
}

// startOffers keeps idleMax offers open at each of the voters until that voter declines them. Offers that fail are
// repeated until this node hears its leader directly.
func (q *Quorum) startOffers(voters []int32) {
	making := &q.network.offers.making
	for _, id := range voters {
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
		if declined {
			return
		}
		if err == nil {
			continue // the offer is in use, and the next one replaces it
		}
		if !q.sleep(q.opts.peers.RequestTimeout/2) || q.hearsLeaderDirectly() {
			return
		}
	}
}

// offer offers one connection, and returns when the other voter has used or declined it.
func (q *Quorum) offer(id int32) (declined bool, err error) {
	dialing, cancel := context.WithTimeout(q.link.life, q.opts.peers.RequestTimeout)
	defer cancel()
	nc, err := q.dialToServe(dialing, id)
	if err != nil {
		return false, err
	}
	waiting, cancel := context.WithTimeout(q.link.life, 2*offerLifetime)
	defer cancel()
	self := q.identity()
	c := newPeekedConn(nc)
	message := binary.BigEndian.AppendUint32([]byte{offerMark}, uint32(self.NodeID))
	_, err = nc.Write(append(message, self.DirectoryID[:]...))
	if err == nil {
		declined, err = c.startsWithMark(waiting)
	}
	if declined || err != nil {
		nc.Close()
		return declined, err
	}
	q.done.Go(func() {
		defer nc.Close()
		q.network.offers.inUse.Add(1)
		defer q.network.offers.inUse.Add(-1)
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
		if registered := q.link.add(c, metalog.NoNode); registered != nil {
			context.AfterFunc(ctx, func() { registered.Close() })
			q.holdOffer(ctx, registered)
		}
	}
}

// holdOffer keeps an offer for dialOrTakeOffer, and declines it if its sender turns out to be reachable. The offer
// is not used before that is known, unless the sender was unreachable before or is the leader, which is about to
// resign.
func (q *Quorum) holdOffer(ctx context.Context, c *linkConn) {
	var b [offerSize]byte
	if _, err := io.ReadFull(c, b[:]); err != nil {
		return
	}
	id := int32(binary.BigEndian.Uint32(b[1:]))
	_, directory, err := q.locate(id)
	otherDirectory := !directory.IsZero() && directory != [16]byte(b[5:])
	if err != nil || otherDirectory {
		_, _ = c.Write([]byte{offerMark}) // the sender is no longer a voter
		return
	}
	o := &q.network.offers
	if q.Leader().ID == id {
		o.needed.Store(id, time.Now())
	}
	reachable := make(chan struct{})
	var greeting sync.WaitGroup
	defer greeting.Wait()
	greeting.Go(func() {
		if q.checkReachable(ctx, id) {
			close(reachable)
		}
	})
	// The sender may be a copy of a voter that still responds at its address, so the check must finish first.
	if !o.areNeeded(id) {
		greeting.Wait()
	}
	var use chan<- net.Conn // while it is nil, the select below cannot pass the offer on
	if o.areNeeded(id) {
		use = o.from(id)
	}
	select {
	case use <- c:
		<-c.closed // the caller closes the connection when this returns
	case <-reachable:
		_, _ = c.Write([]byte{offerMark}) // after an error, the next offer is declined
	case <-time.After(jittered(offerLifetime / 2)):
	case <-c.closed:
	}
}

// checkReachable connects to the sender of an offer, and records whether its offers are needed. When they become
// needed, it closes the direct connections, because each would hold up a request until its timeout.
func (q *Quorum) checkReachable(ctx context.Context, id int32) bool {
	o := &q.network.offers
	if q.greet(ctx, id) {
		o.needed.Delete(id)
		return true
	}
	if ctx.Err() != nil {
		return false // the attempt was interrupted, which says nothing about the voter
	}
	before, found := o.needed.Swap(id, time.Now())
	if !found || time.Since(before.(time.Time)) >= neededMemory {
		q.link.disconnectFrom(id)
		q.opts.Logger.Warn("voter accepts no connections, so this node uses those that the voter opens; check the firewall and the address of its controller listener",
			"voter", id,
		)
	}
	return false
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
