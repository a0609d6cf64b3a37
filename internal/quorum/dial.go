package quorum

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/gregor-kafka/gregor/internal/quorum/lineage"
	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// dial connects to another voter and performs the Hello handshake.
func (q *Quorum) dial(ctx context.Context, id int32) (net.Conn, error) {
	address, directory, err := q.locate(id)
	if err != nil {
		return nil, err
	}
	return q.handshake(ctx, address, Identity{NodeID: id, DirectoryID: directory})
}

// handshake connects to address and returns the connection once the controller there has confirmed that it is the
// expected one.
func (q *Quorum) handshake(ctx context.Context, address string, to Identity) (net.Conn, error) {
	nc, _, err := q.handshakeWithFacts(ctx, address, to)
	return nc, err
}

// dialToServe is like dial, for a connection on which this node will receive requests. The other voter must therefore
// pass the checks of an inbound connection too.
func (q *Quorum) dialToServe(ctx context.Context, id int32) (net.Conn, error) {
	address, directory, err := q.locate(id)
	if err != nil {
		return nil, err
	}
	other := Identity{NodeID: id, DirectoryID: directory}
	nc, facts, err := q.handshakeWithFacts(ctx, address, other)
	if err != nil {
		return nil, err
	}
	if err := q.checkCaller(Hello{From: other, Facts: facts}); err != nil {
		nc.Close()
		return nil, err
	}
	return nc, nil
}

func (q *Quorum) handshakeWithFacts(ctx context.Context, address string, to Identity) (net.Conn, *Facts, error) {
	nc, err := q.opts.peers.Dial(ctx, address)
	if err != nil {
		return nil, nil, err
	}
	// A deadline in the past interrupts the exchange when ctx ends.
	stop := context.AfterFunc(ctx, func() { nc.SetDeadline(time.Unix(1, 0)) })
	own := q.Facts()
	hello := Hello{ClusterID: q.opts.ClusterID, From: q.identity(), To: to, Facts: own}
	facts, err := exchange(nc, hello)
	if !stop() && err == nil {
		err = ctx.Err() // the connection has that deadline now, so it is unusable
	}
	if err == nil {
		err = q.checkRelease(to, facts)
	}
	// Two rejections are not logged here: checkHistory logs a conflict, and this node's empty log is no error.
	if facts == nil || lineage.Follow(facts.Summary, own.Summary) == nil {
		q.logRejection(err)
	}
	err = cmp.Or(q.checkHistory(to, facts), err)
	if err != nil {
		nc.Close()
		return nil, nil, err
	}
	return q.Recheck(nc, to, facts), facts, nil
}

// logRejection logs that another voter has rejected this node's Hello. It logs each reason once, because raft keeps
// retrying.
func (q *Quorum) logRejection(err error) {
	rejected, ok := errors.AsType[*RejectedError](err)
	if !ok {
		return
	}
	if before, _ := q.rejections.Swap(rejected.By.NodeID, rejected.Reason); before != rejected.Reason {
		q.opts.Logger.Error("another voter rejected this controller's connection", "err", rejected)
	}
}

func (q *Quorum) identity() Identity {
	return Identity{NodeID: q.opts.NodeID, DirectoryID: q.opts.peers.DirectoryID}
}

// IdentifyDirectory sets the id of the metadata directory, which a new node knows only after Read. Call it before
// Start.
func (q *Quorum) IdentifyDirectory(id uuid.UUID) { q.opts.peers.DirectoryID = id }

// CheckHello validates the Hello of another voter. If it returns nil, the caller sends the response (see
// AppendHelloResponse) and passes the connection to ServeVoter.
func (q *Quorum) CheckHello(h Hello) error {
	if q.link == nil {
		return fmt.Errorf("node %d is not a controller of a multi-node quorum", q.opts.NodeID)
	}
	return cmp.Or(q.checkCaller(h), h.check(q.opts.ClusterID, q.identity()))
}

// ServeVoter passes a connection to raft after CheckHello has accepted it. It returns when the connection ends, ctx
// ends, or the Quorum is closed. The caller closes the connection.
func (q *Quorum) ServeVoter(ctx context.Context, nc net.Conn) {
	q.greetings.wake()
	q.serveRequestsOrOffer(ctx, nc)
	q.network.watch.doubt() // the leader's process may have ended
}

// greetVoters connects to each other voter once, so that the leader sends this node its commit index at once.
func (q *Quorum) greetVoters() {
	for _, id := range q.log.VoterIDs() {
		if id == q.opts.NodeID {
			continue
		}
		q.done.Go(func() {
			if nc, err := q.link.Dial(metalog.AddressOf(id), q.opts.peers.RequestTimeout); err == nil {
				nc.Close()
			}
		})
	}
}
