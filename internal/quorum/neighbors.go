package quorum

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/gregor-kafka/gregor/internal/quorum/lineage"
)

// A neighbor is the controller that responds at one of this node's controller addresses.
type neighbor struct {
	address     string
	node        int32
	hasMetadata bool
	tooOld      bool
	facts       *Facts // never nil
}

// summary returns the neighbor's summary. known is false if it has metadata and has not described it.
func (n neighbor) summary(clusterID string) (_ lineage.Summary, known bool) {
	if n.facts.Summary.ClusterID != "" { // the Facts are empty until the node has read its log
		return n.facts.Summary, true
	}
	return lineage.Summary{ClusterID: clusterID}, !n.hasMetadata
}

// runsAs reports whether the neighbor takes part in the quorum with the given node id and directory id.
func (n neighbor) runsAs(id Identity) bool {
	return n.facts.Started && n.node == id.NodeID && n.facts.Directory == id.DirectoryID.String()
}

// neighbors requests the Facts of the controllers at the given addresses, and returns those that respond in time. Once
// a controller of this node's history has reported a leader, it waits only briefly, so that a dead host does not delay
// an ordinary restart.
func (q *Quorum) neighbors(ctx context.Context, addresses []string) (list []neighbor) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	p := q.opts.peers
	f := Bootstrap{Dial: p.Dial, RequestTimeout: p.RequestTimeout / 2}
	responses := make(chan *neighbor)
	for _, address := range addresses {
		go func() { responses <- f.requestNeighbor(ctx, address) }()
	}
	deadline := time.AfterFunc(f.RequestTimeout, cancel)
	defer deadline.Stop()
	for range addresses {
		n := <-responses
		if n == nil {
			continue
		}
		list = append(list, *n)
		if n.facts.HasLeader && lineage.Follow(q.Summary(), n.facts.Summary) == nil {
			deadline.Reset(stragglerWait)
		}
	}
	return list
}

// isCopy reports whether a controller presents a voter's identity from a new address, although that voter still runs at
// its old one. Both would vote, and could lead, in the name of one voter.
func (q *Quorum) isCopy(ctx context.Context, caller Identity, address string) bool {
	voter, _ := q.VoterInfo(caller.NodeID)
	switch {
	case voter.Identity != caller: // it does not present a voter's identity
		return false
	case voter.HasAddress(address): // it has not moved
		return false
	case q.loggedAddress(voter) == "": // the log has no address, or only that of this copy's original
		return false
	case voter.Identity == q.identity(): // this node is that voter, so no request is needed
		return !q.OwnVoterInfo().HasAddress(address)
	}
	found := q.neighbors(ctx, []string{q.addressOf(voter)})
	// If the node at the old address advertises the new one, it is the caller itself, and has only moved.
	return len(found) > 0 && found[0].runsAs(voter.Identity) && !found[0].facts.advertises(address)
}

// IsRunning reports whether a voter responds at its address with its own directory.
func (q *Quorum) IsRunning(ctx context.Context, voter VoterInfo) bool {
	found := q.neighbors(ctx, []string{q.addressOf(voter)})
	return len(found) > 0 && found[0].runsAs(voter.Identity)
}

// requestNeighbor returns nil if no gregor controller responds at address.
func (f *Bootstrap) requestNeighbor(ctx context.Context, address string) *neighbor {
	response, facts, err := f.requestWithFacts(ctx, address, IdentityKey)
	n := &neighbor{address: address, tooOld: isTooOld(facts), facts: cmp.Or(facts, new(Facts))}
	fields, _ := fmt.Sscanf(response, identityFormat, &n.node, &n.hasMetadata, new(string))
	if err != nil || fields < 2 {
		return nil
	}
	return n
}
