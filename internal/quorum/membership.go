package quorum

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"

	"github.com/hashicorp/raft"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
)

// Errors of voter changes, in addition to ErrNotLeader.
var (
	ErrStaticVoters   = errors.New("the voters are fixed by controller.quorum.voters; changing them requires kraft.version 1 (gregor cluster dynamic-voters)")
	ErrDuplicateVoter = errors.New("a voter with that node id already exists")
	ErrVoterNotFound  = errors.New("no such voter")
	ErrInvalidVoter   = errors.New("a voter requires a node id, a directory id and a listener")
	ErrVotersNotReady = errors.New("the voters cannot be changed now")
)

// VoterInfo returns the voter with the given id according to this node's log.
func (q *Quorum) VoterInfo(id int32) (_ VoterInfo, ok bool) { return q.log.Voter(id) }

// KRaftVersion returns kraft.version: 1 if the voters are stored in the log, 0 if they come from
// controller.quorum.voters.
func (q *Quorum) KRaftVersion() int16 { return q.log.KRaftVersion() }

// staticVoterInfos returns the voters of controller.quorum.voters. The other voters report their directory ids later,
// through UpdateVoter.
func (q *Quorum) staticVoterInfos() (list []VoterInfo) {
	p := q.opts.peers
	for _, id := range q.log.StaticVoterIDs() {
		s := VoterInfo{NodeID: id}
		address, _, _ := q.locate(id)
		if host, port, ok := SplitAddress(address); ok {
			s.Endpoints = []metadata.Endpoint{{Name: p.Endpoints[0].Name, Host: host, Port: port}}
		}
		if id == q.opts.NodeID {
			s = q.OwnVoterInfo()
		}
		list = append(list, s)
	}
	return list
}

// OwnVoterInfo returns this controller as it should appear in the voter set.
func (q *Quorum) OwnVoterInfo() VoterInfo {
	return VoterInfo{Identity: q.identity(), Endpoints: q.opts.peers.Endpoints}
}

// SplitAddress parses host:port.
func SplitAddress(address string) (host string, port uint16, ok bool) {
	host, text, err := net.SplitHostPort(address)
	n, portErr := strconv.ParseUint(text, 10, 16)
	return host, uint16(n), err == nil && portErr == nil
}

// setInitialVoters chooses the voters for the first batch of a new or restored log. The log stores none if this
// controller has no endpoints, or if the metadata.version is so old that its brokers could not read a VotersRecord.
func (q *Quorum) setInitialVoters() error {
	if q.log.Voters() != nil || len(q.opts.peers.Endpoints) == 0 {
		q.log.SetInitialVoters(nil)
		return nil
	}
	records, err := q.store.FormattedRecords()
	restored := q.Image().Feature(metadata.MetadataVersion)
	restoredTooOld := restored != 0 && restored < metadata.Level3_9IV0
	tooOld := versionBelow(records, metadata.Level3_9IV0) || restoredTooOld
	if err == nil && !tooOld {
		q.log.SetInitialVoters(q.staticVoterInfos())
	}
	return err
}

// UpgradeVoters raises kraft.version to 1. It writes the voters of controller.quorum.voters to the log, after which
// voters can be added and removed.
func (q *Quorum) UpgradeVoters(ctx context.Context) error {
	return q.changeVoters(ctx, func() error {
		if q.log.KRaftVersion() > 0 {
			return nil
		}
		return q.commitVoters(q.staticVoterInfos()...)
	})
}

// AddVoter makes a learner that has caught up a voter, and returns when the change is committed. If s has no endpoints,
// those that the learner has reported are used.
func (q *Quorum) AddVoter(ctx context.Context, s VoterInfo) error {
	return q.changeVoters(ctx, func() error {
		reported, learns := q.learners.get(s.Identity)
		if len(s.Endpoints) == 0 {
			s.Endpoints = reported.Endpoints
		}
		switch voter, taken := q.VoterInfo(s.NodeID); {
		case q.log.KRaftVersion() == 0:
			return ErrStaticVoters
		case taken:
			return fmt.Errorf("%w: %v", ErrDuplicateVoter, voter.Identity)
		case s.NodeID < 0 || s.DirectoryID.IsZero():
			return ErrInvalidVoter
		case !learns || !q.keepsUp(q.progress.observer(s.Identity)):
			// The new voter counts toward the majority at once, so commits could have to wait until it has caught up.
			return fmt.Errorf("%w: %v is not a running controller that has caught up with the metadata log",
				ErrVotersNotReady, s.Identity)
		}
		if err := q.checkNewAddress(ctx, s, reported); err != nil {
			return err
		}
		return q.commitVoters(s)
	})
}

// checkNewAddress returns ErrVotersNotReady if s has another address than known, and does not respond there. Voters that
// had only wrong addresses of each other could not elect a leader to correct them (KAFKA-20661).
func (q *Quorum) checkNewAddress(ctx context.Context, s, known VoterInfo) error {
	address := q.addressOf(s)
	if address == q.addressOf(known) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, q.opts.peers.RequestTimeout)
	defer cancel()
	nc, err := q.handshake(ctx, address, s.Identity)
	if err != nil {
		return fmt.Errorf("%w: %v at %s: %w", ErrVotersNotReady, s.Identity, address, err)
	}
	nc.Close()
	return nil
}

// updateVoter stores what a voter has reported about itself.
func (q *Quorum) updateVoter(ctx context.Context, s, logged VoterInfo) error {
	p := q.opts.peers
	isLeader := s.NodeID == q.opts.NodeID // its own connection would show nothing about those of the others
	hasConfiguredAddress := !p.Discovered && slices.ContainsFunc(p.Voters, func(v Voter) bool { return v.ID == s.NodeID })
	if !isLeader && !hasConfiguredAddress { // a configured address overrides the log; see locate
		if err := q.checkNewAddress(ctx, s, logged); err != nil {
			return err
		}
	}
	return q.commitVoters(s)
}

// RemoveVoter removes a voter and returns when the change is committed. It fails unless a majority of the remaining
// voters is caught up. A leader that is asked to remove itself transfers its leadership and returns ErrNotLeader
// instead: if only this node stored that entry, it could neither be elected nor vote for another node.
func (q *Quorum) RemoveVoter(ctx context.Context, replica Identity) error {
	return q.changeVoters(ctx, func() error {
		left := slices.DeleteFunc(q.log.VoterIDs(), func(id int32) bool { return id == replica.NodeID })
		caughtUp := q.caughtUpVoters(ctx, left)
		switch voter, ok := q.VoterInfo(replica.NodeID); {
		case q.log.KRaftVersion() == 0:
			return ErrStaticVoters
		case !ok || !voter.HasDirectory(replica.DirectoryID):
			return fmt.Errorf("%w: %v", ErrVoterNotFound, replica)
		case len(left) == 0:
			return fmt.Errorf("%w that can be removed: %v is the last voter", ErrVoterNotFound, replica)
		case len(caughtUp) <= len(left)/2:
			// The remaining voters must commit the removal and every later change.
			return fmt.Errorf("%w: the voters %v would remain, but only %v are caught up, which is not a majority",
				ErrVotersNotReady, left, caughtUp)
		case replica.NodeID == q.opts.NodeID:
			// A leader that alone had stored its own removal would leave the others without an election.
			return q.resign()
		}
		q.log.StageVoters()
		server := raft.ServerID(metalog.AddressOf(replica.NodeID))
		return q.raft.RemoveServer(server, 0, q.opts.peers.RequestTimeout).Error()
	})
}

// caughtUpVoters returns the given voters that are caught up. If they are not a majority, and this leader has not heard
// from one of the others in its epoch, it waits for up to a request timeout: it may have been elected a moment ago.
func (q *Quorum) caughtUpVoters(ctx context.Context, voters []int32) (caughtUp []int32) {
	ctx, cancel := context.WithTimeout(ctx, q.opts.peers.RequestTimeout)
	defer cancel()
	_ = backoff.Retry(ctx, backoff.Fixed(MinTimeout), func() bool { // the caller reports a missing majority
		unknown := false
		caughtUp = nil
		for _, id := range voters {
			if s := q.progress.voter(id); id == q.opts.NodeID || q.keepsUp(s) {
				caughtUp = append(caughtUp, id)
			} else if s.LastCaughtUp.IsZero() {
				unknown = true
			}
		}
		return len(caughtUp) > len(voters)/2 || !unknown
	})
	return caughtUp
}

func (q *Quorum) resign() error {
	if err := q.transferLeadership(); err != nil {
		return fmt.Errorf("%w: %w", ErrVotersNotReady, err)
	}
	q.leads.Store(false) // raft's notification follows shortly
	return ErrNotLeader
}

// UpdateVoter handles a controller's report of its directory id and endpoints. For a voter, it stores any change in the
// log. For any other controller it returns ErrVoterNotFound and starts replicating the log to it as a learner.
func (q *Quorum) UpdateVoter(ctx context.Context, s VoterInfo) error {
	return q.changeVoters(ctx, func() error {
		switch voter, ok := q.VoterInfo(s.NodeID); {
		case !s.Valid():
			return ErrInvalidVoter
		case voter.Equal(s): // nothing has changed
			return nil
		case q.log.KRaftVersion() == 0 && slices.Contains(q.log.StaticVoterIDs(), s.NodeID):
			return nil // the log does not store static voters
		case ok && q.isCopy(ctx, s.Identity, s.Address()): // a copy must not take the address of its running original
			return fmt.Errorf("%w: %v is running at %s", ErrDuplicateVoter, voter.Identity, voter.Address())
		case ok && voter.HasDirectory(s.DirectoryID):
			// The voter has new endpoints, or reports its directory ID for the first time. With another directory ID it
			// would have lost its disk and its votes, and must catch up as a learner.
			return q.updateVoter(ctx, s, voter)
		case s.Identity == q.identity(): // the leader cannot be its own learner
			return q.commitVoters(s)
		}
		q.replicateTo(s)
		return fmt.Errorf("%w: %v", ErrVoterNotFound, s.Identity)
	})
}

// keepsUp reports whether a controller has recently had the whole log.
func (q *Quorum) keepsUp(s ReplicaState) bool {
	return q.opts.Now().Sub(s.LastCaughtUp) <= q.opts.peers.RequestTimeout
}

// commitVoters adds the given voters to the voter set or updates them, and waits for the commit.
func (q *Quorum) commitVoters(voters ...VoterInfo) error {
	q.log.StageVoters(voters...)
	address := metalog.AddressOf(voters[0].NodeID)
	return q.raft.AddVoter(raft.ServerID(address), address, 0, q.opts.peers.RequestTimeout).Error()
}

// changeVoters runs one voter change at a time. It returns ErrNotLeader unless this node is the leader.
func (q *Quorum) changeVoters(ctx context.Context, change func() error) error {
	if !q.mode.Clustered() {
		return fmt.Errorf("%w and a controller listener", ErrStaticVoters)
	}
	select {
	case q.changing <- struct{}{}:
		defer func() { <-q.changing }()
	case <-q.stop:
		return ErrNotLeader
	case <-ctx.Done():
		return ctx.Err()
	}
	if !q.Leads() {
		return ErrNotLeader
	}
	if err := change(); err != nil {
		return q.explain(err)
	}
	q.machine.changed.wake()
	return nil
}

var errAbstains = errors.New("this node does not stand for election until it has received the metadata log")

// checkOwnDirectory returns errAbstains if the voter with this node's id has another directory id, which means that
// this node has lost its disk. raft cannot tell, because it knows only node ids.
func (q *Quorum) checkOwnDirectory() error {
	if voter, _ := q.VoterInfo(q.opts.NodeID); q.mode.Shared() && !voter.HasDirectory(q.opts.peers.DirectoryID) {
		return errAbstains
	}
	return nil
}

// mayStand rejects the candidacy of a node that cannot write its log, has lost its disk or is held back (see
// admission). Two nodes with empty disks would be a majority of three, and would bootstrap the cluster again.
func (q *Quorum) mayStand() error {
	if err := cmp.Or(q.checkOwnDirectory(), q.unwritable(), q.heldBack()); err != nil {
		return err
	}
	p := q.opts.peers
	// With an empty log and no stored voters, nothing on this disk tells a new node from one that has lost its disk.
	// Only the other controllers can show that the cluster exists.
	if q.log.NextOffset() == 0 && q.log.Voters() == nil {
		f := Bootstrap{Dial: p.Dial, RequestTimeout: min(p.ElectionTimeout, p.RequestTimeout) / 2}
		if f.discoverOnce(q.link.life, q.Addresses()).hasMetadata {
			return errAbstains
		}
	}
	return nil
}
