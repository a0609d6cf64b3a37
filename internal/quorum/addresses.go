package quorum

import (
	"context"
	"fmt"
	"slices"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum/lineage"
	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// A voter is a node ID and a directory ID, which each handshake verifies. Its address only says where to try. The
// operator's files take precedence over the log, which may be from before a move or from another machine.

// locate returns the address and directory id of a voter.
func (q *Quorum) locate(id int32) (address string, directory uuid.UUID, err error) {
	p := q.opts.peers
	voter, votes := q.VoterInfo(id)
	address = q.loggedAddress(voter)
	if moved, found := q.moves.Load(move{id, q.addressOf(voter)}); found {
		address = moved.(string)
	}
	// The hint and this node's own listener only fill a gap, as on a learner whose log does not have the voters yet.
	if heard := q.leaderHint.Load(); address == "" && heard != nil && heard.ID == id {
		address = heard.Address
	}
	if address == "" && id == q.opts.NodeID {
		address = q.OwnVoterInfo().Address()
	}
	// A configured address overrides the log. One that was only discovered at the bootstrap must not, because a voter
	// that has moved since would never be found again.
	i := slices.IndexFunc(p.Voters, func(v Voter) bool { return v.ID == id })
	preferListed := !p.Discovered || address == ""
	if i >= 0 && preferListed {
		address = p.Voters[i].Address
	}
	// Once the log stores the voters, a node that it does not list is no voter, even if the configuration names it.
	noVoter := func() bool { return !votes && q.log.Voters() != nil }
	if address == "" || noVoter() {
		return "", uuid.Zero, fmt.Errorf("the address of voter %d is unknown", id)
	}
	return address, voter.DirectoryID, nil
}

// addressOf returns the one of a controller's addresses that this node connects to.
func (q *Quorum) addressOf(voter VoterInfo) string { return voter.AddressFor(q.opts.peers.Listener) }

// AddressOn returns the host:port of a voter for another node or a client that has connected to the named controller
// listener, or "" if that is unknown. An address of another listener would not do, because it may have another security
// protocol.
func (q *Quorum) AddressOn(listener string, v Voter) string {
	if listener == q.opts.peers.Listener {
		return v.Address
	}
	logged, _ := q.VoterInfo(v.ID)
	if registered := q.Image().Controllers()[v.ID]; registered != nil && q.log.KRaftVersion() == 0 {
		logged.Endpoints = nil // static voters are not in the log
		for _, e := range registered.EndPoints {
			logged.Endpoints = append(logged.Endpoints, metadata.Endpoint{Name: e.Name, Host: e.Host, Port: e.Port})
		}
	}
	// Otherwise the voter has moved since, or the log is from the original of this copy.
	if !logged.HasAddress(v.Address) {
		return ""
	}
	return logged.AddressOn(listener)
}

// loggedAddress returns a voter's address in the log, or "" if this cluster is a copy and the address may be that of
// its original.
func (q *Quorum) loggedAddress(voter VoterInfo) string {
	p := q.opts.peers
	address := q.addressOf(voter)
	configured := slices.Contains(p.Bootstrap, address) || slices.Contains(p.Voters, Voter{voter.NodeID, address})
	if p.CopyName != "" && !configured {
		return ""
	}
	return address
}

// checkNotCopiedAway rejects a node at a new address whose configuration names a different quorum than the running one
// in its log. It is probably a copy, and would take the place of its original while that restarts.
//
// Such a node must not choose a CopyName by itself, because a cluster that has moved looks the same if its old hosts
// start again.
func (q *Quorum) checkNotCopiedAway(ctx context.Context, brokerAddress string) error {
	p := q.opts.peers
	configured := slices.Clone(p.Bootstrap)
	for _, v := range p.Voters {
		if !p.Discovered {
			configured = append(configured, v.Address)
		}
	}
	for _, v := range q.Voters() {
		if logged, _ := q.VoterInfo(v.ID); slices.ContainsFunc(configured, logged.HasAddress) {
			return nil // the configuration and the log name the same quorum
		}
	}
	// A controller may list only another one to join, so its list names a quorum only if it includes this node.
	listsSelfAndOthers := len(configured) > 1 && slices.Contains(configured, q.OwnVoterInfo().Address())
	namesQuorum := !q.mode.Controller() || listsSelfAndOthers
	if !namesQuorum || !q.hasMoved(brokerAddress) {
		return nil
	}
	running := q.findLoggedVoter(ctx, q.neighborAddresses())
	if running == "" {
		return nil // no original responds, so the whole cluster may have moved
	}
	// A configured address may be another name for a voter. It gets a second request, because the first does not wait
	// for a slow lookup.
	if slices.Contains(configured, running) || q.findLoggedVoter(ctx, configured) != "" {
		return nil
	}
	return fmt.Errorf("%s is from the cluster that is running at %s, but the configuration names none of its controllers; to move this node "+
		"within that cluster, add one to controller.quorum.bootstrap.servers; "+copyRemedy, q.opts.Dir, running)
}

// findLoggedVoter returns one of the addresses that leads to a running voter as the log describes it, or "".
func (q *Quorum) findLoggedVoter(ctx context.Context, addresses []string) string {
	for _, n := range q.neighbors(ctx, addresses) {
		voter, _ := q.VoterInfo(n.node)
		// A copy of a voter has the same identity, but advertises another address or has a history of its own.
		isLoggedVoter := n.runsAs(voter.Identity) && voter.HasAddress(n.facts.Address)
		if isLoggedVoter && lineage.Compare(q.Summary(), n.facts.Summary) == nil {
			return n.address
		}
	}
	return ""
}

// hasMoved reports whether the log has another address for this node, as a voter or else as a broker. It must precede
// Start.
func (q *Quorum) hasMoved(brokerAddress string) bool {
	if self, votes := q.VoterInfo(q.opts.NodeID); votes && q.mode.Controller() {
		return !self.HasAddress(q.OwnVoterInfo().Address())
	}
	var registered []metadata.BrokerEndpoint
	if b := q.Image().Broker(q.opts.NodeID); b != nil {
		registered = b.Endpoints
	}
	// Before Start, the Image may have only the snapshot, so a later registration is only in the log.
	_ = q.log.Replay(func(_ uint64, batch record.Batch) error { // an invalid batch is reported if it is ever applied
		records, err := metalog.DecodeBatch(batch)
		for _, r := range records {
			if b, ok := r.(*metadata.RegisterBrokerRecord); ok && b.BrokerID == q.opts.NodeID {
				registered = b.EndPoints
			}
		}
		return err
	})
	host, port, isBroker := SplitAddress(brokerAddress)
	stays := slices.ContainsFunc(registered, func(e metadata.BrokerEndpoint) bool {
		return e.Host == host && e.Port == port
	})
	return isBroker && len(registered) > 0 && !stays
}

// A move is a voter that is no longer at the address in the log.
type move struct {
	voter int32
	from  string
}

// findMoves records the voters that run at a configured address instead of the one in the log. If most have moved,
// there is no leader to which they could report that.
func (q *Quorum) findMoves(others []neighbor) {
	for _, n := range others {
		voter, _ := q.VoterInfo(n.node)
		logged := q.addressOf(voter)
		stays := slices.ContainsFunc(others, func(o neighbor) bool { return o.node == n.node && o.address == logged })
		// An address that merely leads to the voter, as a stale DNS entry does, is not its new address.
		runsThere := n.runsAs(voter.Identity) && n.facts.advertises(n.address)
		switch key := (move{n.node, logged}); {
		case stays:
			q.moves.Delete(key)
		case runsThere && lineage.Compare(q.Summary(), n.facts.Summary) == nil:
			q.moves.Store(key, n.address)
		}
	}
}

// forgetMoves drops the moves that the log has, so that a voter can return to its earlier address.
func (q *Quorum) forgetMoves() {
	for key := range q.moves.Range {
		if voter, _ := q.VoterInfo(key.(move).voter); q.addressOf(voter) != key.(move).from {
			q.moves.Delete(key)
		}
	}
}

// SetLeaderHint supplies the leader's address for the case that neither the log nor the configuration has it.
func (q *Quorum) SetLeaderHint(l LeaderAndEpoch) { q.leaderHint.Store(&l) }

// Addresses returns the host:port of every controller that may know the leader.
func (q *Quorum) Addresses() []string {
	all := slices.Clone(q.opts.peers.Bootstrap)
	for _, v := range slices.Concat(q.Voters(), q.opts.peers.Voters) {
		if !slices.Contains(all, v.Address) {
			all = append(all, v.Address)
		}
	}
	return all
}
