package quorum

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/config/mode"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum/lineage"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/problem"
)

// admission keeps a starting controller from leading if its disk is foreign or empty, or went back. Rejecting
// connections is not enough, because such controllers can be a majority among themselves. A controller that has once
// followed a leader is not held back again until it restarts, so no other node can stop a running cluster.
type admission struct {
	started atomic.Bool                     // raft is running
	seen    atomic.Pointer[sighting]        // nil unless the controller is held back
	split   atomic.Pointer[problem.Problem] // see SplitProblems

	lostLog bool // see AwaitLostLog; constant from Admit on

	// These fields belong to Admit, and then to watchNeighbors.
	watch  bool
	stored *sighting // the content of sightingFile
	logged time.Time
}

// How often a controller requests the Facts of the others, before and after it has first followed a leader.
const (
	admissionInterval = 250 * time.Millisecond
	neighborInterval  = 30 * time.Second
)

// Admit waits until this node may call Start. A controller waits while a cluster with another history runs at the
// controllers' addresses, or while this node would lead alone although it lacks committed metadata. It fails if this
// node is a copy of a node of a running cluster, or if the cluster runs a release that is too old. It does not change
// the metadata log. brokerAddress is the advertised host:port of the inter-broker listener, if there is one.
func (q *Quorum) Admit(ctx context.Context, brokerAddress string) error {
	if q.mode == mode.Observer {
		if err := q.checkNotCopiedAway(ctx, brokerAddress); err != nil {
			return err
		}
		return q.checkControllerReleases(ctx)
	}
	if !q.mode.Controller() {
		return nil
	}
	a := &q.admission
	a.watch = true
	a.stored = q.loadSighting()
	// AcceptLoss gives up only another cluster. A sighting of newer metadata of this node's own cluster remains.
	ofAnotherCluster := a.stored != nil && (a.stored.Foreign || !q.Summary().Formed)
	if q.opts.peers.AcceptLoss && ofAnotherCluster {
		q.opts.Logger.Warn("giving up the cluster that this controller has seen, unless it responds (--accept-metadata-loss)",
			"address", a.stored.Address,
		)
	} else if !q.opts.peers.TakeOver {
		a.seen.Store(a.stored)
	}
	for {
		others := q.neighbors(ctx, q.neighborAddresses())
		original := slices.IndexFunc(others, func(n neighbor) bool { return n.runsAs(q.identity()) })
		if original >= 0 {
			return fmt.Errorf("%s is a copy of the directory of a running controller: %v is at %s; stop that controller first, "+
				"or give this node an empty directory and its own node.id; "+copyRemedy,
				q.opts.Dir, q.identity(), others[original].address)
		}
		if err := q.checkNotCopiedAway(ctx, brokerAddress); err != nil {
			return err
		}
		if err := q.checkNeighborReleases(others); err != nil {
			return err
		}
		q.review(others)
		seen := a.seen.Load()
		if seen == nil {
			return nil
		}
		// An outdated or empty voter must start raft to receive the log, and mayStand holds it back meanwhile. The only
		// voter would elect itself in Start, so it waits here, as does a voter of another history.
		if q.mode.Shared() && lineage.Compare(q.Summary(), seen.Summary) == nil {
			return nil
		}
		if err := backoff.Sleep(ctx, admissionInterval); err != nil {
			return errors.Join(q.heldBack(), err)
		}
	}
}

// AwaitLostLog tells a controller with an empty log that it once had one. It then takes no part in elections until it
// has followed a leader. Call it before Admit.
func (q *Quorum) AwaitLostLog() { q.admission.lostLog = q.mode.Controller() }

// withholdsVote reports whether this controller still lacks the log that it has lost. Its directory ID may be
// unchanged, so the others would count its vote, and it could elect a candidate that lacks committed entries of the
// lost log.
func (q *Quorum) withholdsVote() bool { return q.admission.lostLog && !q.hasFollowed() }

// neighborAddresses returns the addresses of all controllers, or none if this node knows only its own.
func (q *Quorum) neighborAddresses() []string {
	all := slices.DeleteFunc(q.Addresses(), func(address string) bool { return address == "" })
	onlyOwn := len(all) == 1 && all[0] == q.OwnVoterInfo().Address()
	if onlyOwn && q.mode == mode.OnlyVoter {
		return nil
	}
	return all
}

// review updates and stores what holds this controller back.
func (q *Quorum) review(others []neighbor) {
	a := &q.admission
	own := q.Summary()
	end := q.endPosition()
	q.findMoves(others)
	// After Start, this node responds to its own request.
	others = slices.DeleteFunc(others, func(n neighbor) bool { return n.runsAs(q.identity()) })
	seen := nextSighting(own, end, a.seen.Load(), others)
	wentBack := seen != nil && own.Formed && !seen.Foreign
	// A takeover overrides a controller that is ahead, but not a foreign one.
	if wentBack && q.opts.peers.TakeOver {
		seen = nil
	}
	a.seen.Store(seen)
	// A voter lags after every ordinary restart. That is neither stored nor logged, because a leader will end it.
	hasUsableLeader := func(n neighbor) bool { return n.leads(own, end) }
	catchesUp := seen != nil && q.mode.Shared() && slices.ContainsFunc(others, hasUsableLeader)
	if wentBack && catchesUp && a.stored == nil {
		return
	}
	err := q.keepSighting(seen)
	awaitsLostLog := seen == nil && a.lostLog
	awaitsLeader := seen != nil && !catchesUp
	waitsAlone := awaitsLostLog || awaitsLeader
	if waitsAlone && time.Since(a.logged) >= conflictLifetime {
		a.logged = time.Now()
		q.opts.Logger.Warn("this controller does not stand for election", "err", errors.Join(q.heldBack(), err))
	}
}

// leads reports whether the neighbor has a leader from which a log with the given summary and end can simply continue.
func (n neighbor) leads(own lineage.Summary, end lineage.Position) bool {
	if !n.facts.HasLeader || lineage.Compare(own, n.facts.Summary) != nil {
		return false
	}
	// After a recovery, the leader's log need not continue this one, unless this one is empty.
	return !own.Formed || n.facts.Summary.Committed.Epoch < metadata.RecoveryEpoch(end.Epoch)
}

// keepSighting makes the file match s. After an error, the next call tries again.
func (q *Quorum) keepSighting(s *sighting) error {
	if s == q.admission.stored {
		return nil
	}
	err := q.storeSighting(s)
	if err == nil {
		q.admission.stored = s
	}
	return err
}

// hasFollowed reports whether a leader has committed metadata on this node since Read.
func (q *Quorum) hasFollowed() bool {
	img := q.Image()
	// Every committed change replaces the image, so the pointer shows whether there was one.
	return img != q.history.initial && img.Feature(metadata.MetadataVersion) != 0
}

// heldBack returns why this controller must not stand for election, or nil.
func (q *Quorum) heldBack() error {
	s := q.admission.seen.Load()
	formed := q.history.scan.Formed || q.Image().Feature(metadata.MetadataVersion) != 0
	switch {
	case q.hasFollowed():
		return nil // otherwise another node could stop a running cluster
	case s == nil && q.admission.lostLog:
		cause := fmt.Sprintf("%s has no metadata log, but this node's log directories have partitions, so it waits for a controller that has the metadata",
			q.opts.Dir)
		remedy := `check that all disks are mounted, and start the other voters, or see "Lost quorum" in docs/recovery.md; to start an empty cluster, restart this node once with --accept-metadata-loss`
		return problem.EmptyController.New(cause, remedy).Err()
	case s == nil:
		return nil
	case !formed:
		cause := fmt.Sprintf("this controller has no metadata, and has seen an existing cluster at %s, so it does not form a new one",
			s.Address)
		remedy := `start that cluster's voters, or see "Lost quorum" in docs/recovery.md; to abandon that cluster, restart this node once with --accept-metadata-loss`
		return problem.EmptyController.New(cause, remedy).Err()
	case s.Foreign:
		cause := fmt.Sprintf("the volume %s belongs to another cluster than the one that was running at %s (%v), although the cluster IDs are equal",
			q.opts.Dir, s.Address, s.Summary.History)
		return problem.ForeignVolume.New(cause, foreignRemedy).Err()
	}
	cause := fmt.Sprintf("the metadata log in %s is outdated: the controller at %s has committed up to offset %d in epoch %d; "+
		"this node (directory ID %v) waits for a leader that has that metadata",
		q.opts.Dir, s.Address, s.Summary.Committed.Offset, s.Summary.Committed.Epoch, q.identity().DirectoryID)
	return problem.OutdatedController.New(cause, `see "Outdated or copied controller" in docs/recovery.md`).Err()
}

// startAdmission records that raft is running, and continues the work of Admit in the background.
func (q *Quorum) startAdmission() {
	q.admission.started.Store(true)
	if q.admission.watch {
		q.done.Go(q.watchNeighbors)
	}
}

// watchNeighbors repeats the review until this node has followed a leader. From then on it only reports foreign
// controllers, until Close.
func (q *Quorum) watchNeighbors() {
	for q.sleep(admissionInterval) && !q.hasFollowed() {
		others := q.neighbors(q.link.life, q.neighborAddresses())
		// A leader may have committed metadata here during the requests, and then no sighting may be stored.
		if !q.hasFollowed() {
			q.review(others)
		}
	}
	for q.hasFollowed() {
		if err := q.keepSighting(nil); err != nil {
			q.opts.Logger.Warn("cannot remove an obsolete file", "file", q.sightingPath(), "err", err)
		}
		if !q.sleep(neighborInterval) {
			return
		}
		q.forgetMoves()
		q.findSplit()
	}
}

// findSplit looks for another cluster that has a leader at the controllers' addresses. Both get one if they start while
// they cannot reach each other, or are recovered separately.
func (q *Quorum) findSplit() {
	var split *problem.Problem
	for _, n := range q.neighbors(q.link.life, q.neighborAddresses()) {
		foreign := q.checkHistory(Identity{NodeID: n.node}, n.facts) != nil
		sameClusterID := n.facts.Summary.ClusterID == q.opts.ClusterID
		if foreign && n.facts.HasLeader {
			cause := fmt.Sprintf("two clusters are running with the same cluster ID: the controller at %s belongs to the other one",
				n.address)
			split = new(problem.SplitCluster.New(cause, foreignRemedy))
		} else if sameClusterID && q.branch().separateFrom(n.facts.Branch) { // a recovery keeps the history ID
			cause := fmt.Sprintf("two clusters are running since a takeover or recovery: the controller at %s belongs to the other one",
				n.address)
			split = new(problem.SplitCluster.New(cause, "run gregor cluster recover, and choose one with --from"))
		}
	}
	q.admission.split.Store(split)
}

// SplitProblems describes another cluster that has a leader at the address of one of this cluster's controllers.
func (q *Quorum) SplitProblems() []problem.Problem {
	split := q.admission.split.Load()
	if split == nil {
		return nil
	}
	return []problem.Problem{*split}
}
