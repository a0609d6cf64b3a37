package recoverer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/quorum/recoveryplan"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
)

const (
	reportTimeout   = 10 * time.Second
	transferTimeout = 30 * time.Second // of a request or response with a snapshot
	retryBackoff    = 500 * time.Millisecond

	// pauseMax ends the pause of a quorum whose coordinator has died. It covers a survey and the transfers.
	pauseMax = 4 * transferTimeout
)

// A survey is what the nodes have reported.
type survey struct {
	reports    []*Report // sorted by node ID
	missing    []recoveryplan.Missing
	restarting bool                    // a node is applying an earlier Order
	twice      error                   // two controllers have responded with one node ID
	copies     map[int32]*metalog.Copy // of the heads; nil if no controller has responded
}

// request sends a request to a node. A nil peer is this node.
func (a *Agent) request(
	ctx context.Context,
	to *Peer,
	timeout time.Duration,
	r nodeRequest,
) (resp nodeResponse, err error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if to == nil {
		return a.serveNode(ctx, r)
	}
	nc, err := a.host.Dial(ctx, *to)
	if err != nil {
		return resp, err
	}
	defer nc.Close()
	err = recoveryplan.Call(ctx, nc, extension.RecoverNodeKey, r, &resp)
	resp.Report.via = to
	resp.Report.key = resp.Key
	resp.Report.controllerAddress = resp.Report.Self.AddressFor(a.listeners.Controller)
	return resp, err
}

// survey collects the reports of all nodes. While a majority of the voters runs without a leader, it gives them time
// for an election.
func (a *Agent) survey(ctx context.Context) (*survey, error) {
	for began := time.Now(); ; {
		// The time is read before the survey, so that the last one begins after the whole election time.
		last := time.Since(began) >= a.electionTime
		s, err := a.surveyOnce(ctx)
		if err != nil || last {
			return s, err
		}
		// A node that is restarting, or a leader that is about to be elected, would change the plan.
		if !s.restarting && !s.mayElect() {
			return s, nil
		}
		if err := backoff.Sleep(ctx, retryBackoff); err != nil {
			return nil, err
		}
	}
}

func (a *Agent) surveyOnce(ctx context.Context) (*survey, error) {
	own, err := a.serveNode(ctx, nodeRequest{})
	if err != nil {
		return nil, err
	}
	s := &survey{reports: []*Report{&own.Report}}
	asked := map[string]bool{"": true, own.Report.Self.Address(): true}
	// Each report can name further nodes, so the rounds continue until none is new.
	for peers := s.unasked(asked); len(peers) > 0; peers = s.unasked(asked) {
		responses := make([]nodeResponse, len(peers))
		errs := make([]error, len(peers))
		var requests sync.WaitGroup
		for i := range peers {
			requests.Go(func() { responses[i], errs[i] = a.request(ctx, &peers[i], reportTimeout, nodeRequest{}) })
		}
		requests.Wait()
		for i, p := range peers {
			s.add(p, &responses[i].Report, errs[i])
		}
	}
	// A node is missing only if it has responded at none of its addresses, and is then listed once.
	s.missing = slices.DeleteFunc(s.missing, func(m recoveryplan.Missing) bool { return s.report(m.ID) != nil })
	slices.SortStableFunc(s.missing, func(a, b recoveryplan.Missing) int { return cmp.Compare(a.ID, b.ID) })
	s.missing = slices.CompactFunc(s.missing, func(a, b recoveryplan.Missing) bool { return a.ID == b.ID && a.ID >= 0 })
	slices.SortFunc(s.reports, func(a, b *Report) int { return cmp.Compare(a.ID, b.ID) })
	return s, ctx.Err()
}

// unasked returns the wanted listeners that are not in asked, and adds them to it.
func (s *survey) unasked(asked map[string]bool) (peers []Peer) {
	for _, r := range s.reports {
		for _, p := range slices.Backward(r.Peers) { // the configured addresses come first, and may lack the node ID
			if asked[p.Address] {
				continue
			}
			// A controller that has reported is also surveyed at an address that it does not advertise, because a copy
			// of it may run there (see add). If wants is false, the node has a report.
			if s.wants(p.ID, p) || p.Controller && !s.report(p.ID).Self.HasAddress(p.Address) {
				asked[p.Address] = true
				peers = append(peers, p)
			}
		}
	}
	return peers
}

// wants reports whether a node should be surveyed at a listener. A controller listener is preferred, because it reveals
// the key.
func (s *survey) wants(id int32, p Peer) bool {
	r := s.report(id)
	if r == nil {
		return true
	}
	return p.Controller && r.Controller && r.viaBrokerListener()
}

func (r *Report) viaBrokerListener() bool { return r.via != nil && !r.via.Controller }

func (s *survey) hasController() bool {
	return s.find(func(r *Report) bool { return r.Controller }) != nil
}

// add records the response of the node at a listener, or its failure.
func (s *survey) add(p Peer, r *Report, err error) {
	// An empty value is unknown, as on a node with an empty disk, and matches any other.
	differ := func(a, b string) bool { return a != "" && b != "" && a != b }
	foreign := func(o *Report) bool { return differ(o.ClusterID, r.ClusterID) || differ(o.History, r.History) }
	// The log of another cluster must neither be chosen nor replaced.
	if slices.ContainsFunc(s.reports, foreign) {
		err = fmt.Errorf("the node belongs to a cluster that formed separately (cluster ID %s)", r.ClusterID)
	}
	switch known := s.report(r.ID); {
	case err != nil:
		s.restarting = s.restarting || errors.Is(err, errRestarting)
		s.missing = append(s.missing, recoveryplan.Missing{ID: p.ID, Address: p.Address, Error: err.Error()})
	case known != nil && differ(known.Self.Address(), r.Self.Address()):
		s.twice = fmt.Errorf("node %d runs at both %s and %s, so the survey has reached a cluster and a copy of it; stop the copy, or set gregor.copy.name on it",
			r.ID, known.Self.Address(), r.Self.Address())
	case s.wants(r.ID, p):
		s.reports = slices.DeleteFunc(s.reports, func(old *Report) bool { return old.ID == r.ID })
		s.reports = append(s.reports, r)
	}
}

// report returns the report of a node, or nil.
func (s *survey) report(id int32) *Report { return s.find(func(r *Report) bool { return r.ID == id }) }

// find returns the first matching report, or nil.
func (s *survey) find(match func(*Report) bool) *Report {
	if i := slices.IndexFunc(s.reports, match); i >= 0 {
		return s.reports[i]
	}
	return nil
}

// leader returns the report of the quorum's leader, or nil.
func (s *survey) leader() *Report { return s.find(func(r *Report) bool { return r.Leader == r.ID }) }

// mayElect reports whether no leader has responded, but the quorum may be about to have one or to lose one.
func (s *survey) mayElect() bool {
	return s.leader() == nil && slices.ContainsFunc(s.reports, func(r *Report) bool {
		running := 0
		for _, id := range r.Voters {
			// A voter with an empty log or a stopped one does not make an election likely.
			if v := s.report(id); v != nil && v.EndOffset > 0 && v.State != recoveryplan.Stopped {
				running++
			}
		}
		majorityRuns := running > max(1, len(r.Voters)/2)
		followsLeader := r.Leader != metalog.NoNode // that leader may have failed a moment ago
		return majorityRuns || followsLeader
	})
}

// heads returns the logs whose committed batches no newer log has, newest first.
func (s *survey) heads() (heads []*Report) {
	sorted := slices.Clone(s.reports)
	slices.SortStableFunc(sorted, func(a, b *Report) int {
		return cmp.Or(cmp.Compare(b.Epoch, a.Epoch), cmp.Compare(b.EndOffset, a.EndOffset))
	})
	for _, r := range sorted {
		if r.EndOffset > 0 && !slices.ContainsFunc(heads, r.within) {
			heads = append(heads, r)
		}
	}
	return heads
}

// within reports whether another node has all of this node's committed metadata.
func (r *Report) within(other *Report) bool { return other.Log.Includes(&r.Log) }

// copySource returns where to request the metadata of a node. If the node has a leader, its broker listener may not
// serve it (see verify), but the leader's controller listener does.
func (s *survey) copySource(r *Report) *Peer {
	leader := s.report(r.Leader)
	if leader == nil || !r.viaBrokerListener() {
		return r.via
	}
	return leader.controllerListener()
}

// controllerListener returns where a controller serves the requests that clients must not send.
func (r *Report) controllerListener() *Peer {
	if !r.viaBrokerListener() {
		return r.via
	}
	return &Peer{ID: r.ID, Address: r.controllerAddress, Controller: true}
}

// fetchHeads downloads the metadata of the heads.
func (a *Agent) fetchHeads(ctx context.Context, s *survey) error {
	s.copies = map[int32]*metalog.Copy{}
	for _, r := range s.heads() {
		resp, err := a.request(ctx, s.copySource(r), transferTimeout, s.signed(nodeRequest{Copy: true}, r.ID))
		if err == nil {
			s.copies[r.ID], err = metalog.DecodeCopy(resp.Copy, r.ClusterID)
		}
		// The plan is based on the report, so the copy must have everything that the report had committed.
		if err == nil && !s.copies[r.ID].Includes(&r.Log) {
			err = errors.New("it has changed since the survey; repeat the command")
		}
		if err != nil {
			return fmt.Errorf("cannot fetch the metadata of node %d: %w", r.ID, err)
		}
	}
	return nil
}
