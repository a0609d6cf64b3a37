package recoverer

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/quorum/recoveryplan"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
)

// decide turns a survey into a plan. from is the operator's choice among branches, or nil.
func decide(s *survey, from *int32) *recoveryplan.Plan {
	p := &recoveryplan.Plan{ // JSON has empty lists instead of null
		Missing:  append([]recoveryplan.Missing{}, s.missing...),
		Branches: s.branches(),
		Source:   metalog.NoNode,
		Voters:   []int32{},
		Restart:  []int32{},
		SetAside: []int32{},
	}
	for _, r := range s.reports {
		p.Nodes = append(p.Nodes, r.Node)
	}
	source, err := s.chooseSource(p.Branches, from)
	if err != nil {
		p.Refusal = err.Error()
		return p
	}
	p.Source = source.ID
	newQuorum := !s.quorumStays(source)
	if newQuorum {
		p.Epoch = metadata.RecoveryEpoch(s.usedEpoch())
		p.Static = s.copies[source.ID].Voters == nil
	}
	for _, r := range s.reports {
		if newQuorum && r.Controller {
			p.Voters = append(p.Voters, r.ID)
		}
		// Uncommitted batches count too, because the lost quorum may have committed them without telling this node.
		losesBatches := !source.Log.IncludesAll(&r.Log)
		// Other brokers fetch the snapshot from the new leader, unless the old one can still send them something else.
		needsOrder := r.Controller || losesBatches || s.leader() != nil
		stopped := r.State == recoveryplan.Stopped
		joinsNewQuorum := newQuorum && needsOrder
		if stopped || joinsNewQuorum {
			p.Restart = append(p.Restart, r.ID)
		}
		otherBranch := newQuorum && !source.Log.Supersedes(&r.Log)
		yieldsToQuorum := !newQuorum && stopped
		if otherBranch || yieldsToQuorum {
			p.SetAside = append(p.SetAside, r.ID)
		}
	}
	if invariant.Enabled() {
		invariant.Assert(s.checkPlan(p))
	}
	return p
}

// checkPlan checks a plan that can be executed. A node can set its log aside only if it gets an Order. A new quorum has
// voters, all of which get the snapshot, and an epoch above those of all nodes, so that no earlier voter can lead.
func (s *survey) checkPlan(p *recoveryplan.Plan) error {
	for _, id := range slices.Concat(p.SetAside, p.Voters) {
		if !slices.Contains(p.Restart, id) {
			return fmt.Errorf("node %d gets no order in the plan %+v", id, *p)
		}
	}
	if p.Epoch == 0 {
		return nil // the working quorum stays
	}
	if len(p.Voters) == 0 {
		return fmt.Errorf("the new quorum has no voter in the plan %+v", *p)
	}
	for _, r := range s.reports {
		if known := max(r.UsedEpoch, r.HeardEpoch); known >= p.Epoch {
			return fmt.Errorf("the recovery has epoch %d, but node %d knows epoch %d", p.Epoch, r.ID, known)
		}
	}
	return nil
}

func (s *survey) usedEpoch() (used int32) {
	for _, r := range s.reports {
		used = max(used, r.UsedEpoch, r.HeardEpoch)
	}
	return used
}

func (s *survey) branches() []recoveryplan.Branch {
	heads := s.heads()
	list := []recoveryplan.Branch{}
	if s.copies == nil && len(heads) > 1 { // their losses are unknown
		return list
	}
	for _, head := range heads {
		var others []*metadata.Image
		for _, other := range heads {
			if other != head {
				others = append(others, s.copies[other.ID].Image)
			}
		}
		b := recoveryplan.Branch{Node: head.ID, Loses: []string{}, Sets: []string{}}
		if len(others) > 0 {
			b.Loses, b.Sets = losses(s.copies[head.ID].Image, others)
		}
		list = append(list, b)
	}
	return list
}

// hasNewerData reports whether a broker's logs or log directories show that the metadata has gone back.
func (r *Report) hasNewerData() bool { return r.StoppedReplicas > 0 || r.SawNewerMetadata }

// adviceForEmpty says how a controller that has missed a recovery stops waiting for one. It is "" if none may be waiting.
func (s *survey) adviceForEmpty() string {
	empty := s.find(func(r *Report) bool { return r.Controller && r.EndOffset == 0 })
	if empty == nil {
		return ""
	}
	return fmt.Sprintf("; node %d has no metadata: if it waits for a recovery, restart it without gregor.await.recovery", empty.ID)
}

// checkNeeded returns why there must be no recovery, or nil.
func (s *survey) checkNeeded(branches int) error {
	leader := s.leader()
	// A node that follows a leader shows a working quorum. If the survey lacks that leader, a recovery would create a
	// second quorum.
	follower := s.find(func(r *Report) bool {
		// A node that only has the ID of the leader is not that leader.
		return r.Leader != metalog.NoNode && (s.report(r.Leader) == nil || leader == nil)
	})
	stopped := s.find(func(r *Report) bool { return r.State == recoveryplan.Stopped || r.hasNewerData() })
	switch {
	case s.twice != nil:
		return s.twice
	case s.restarting: // that node has sent no report, and may have the newest metadata
		return errors.New("a node is still restarting after an earlier recovery; repeat the command")
	case follower != nil:
		return fmt.Errorf("the quorum works: node %d follows the leader, node %d, which could not be surveyed",
			follower.ID, follower.Leader)
	case leader != nil && stopped == nil && branches <= 1:
		// A working quorum is replaced only if some node shows that its metadata has gone back.
		return fmt.Errorf("the quorum works: node %d is the leader, and no responding node or replica has seen newer metadata%s",
			leader.ID, s.adviceForEmpty())
	case branches == 0:
		return errors.New("no responding node has metadata; start the surviving nodes, and give the address of one of them")
	case !s.hasController():
		return errors.New("no controller has responded; start a surviving one, or one with an empty disk and --set gregor.await.recovery=true")
	case s.usedEpoch() > math.MaxInt32-2*metadata.RecoveryEpoch(0): // an epoch is an int32
		return fmt.Errorf("epoch %d has been used, which leaves no room for a recovery", s.usedEpoch())
	}
	return nil
}

// chooseSource returns the head to continue with. Without the operator's choice, it takes only one that loses nothing.
func (s *survey) chooseSource(branches []recoveryplan.Branch, from *int32) (*Report, error) {
	if err := s.checkNeeded(len(s.heads())); err != nil {
		return nil, err
	}
	var heads, lossless []int32
	for _, b := range branches {
		heads = append(heads, b.Node)
		if len(b.Loses) == 0 {
			lossless = append(lossless, b.Node)
		}
	}
	if from != nil {
		chosen := s.report(*from)
		if slices.Contains(heads, *from) {
			return chosen, nil
		}
		// A node that is no head selects the branch that continues its log. A log from before the fork fits several.
		matching := slices.DeleteFunc(slices.Clone(heads), func(id int32) bool {
			return chosen == nil || !chosen.within(s.report(id))
		})
		if len(matching) != 1 {
			return nil, fmt.Errorf("--from %d does not select one branch of the metadata; give one of the nodes %v",
				*from, heads)
		}
		return s.report(matching[0]), nil
	}
	for _, id := range lossless {
		head := s.report(id)
		leader := s.leader()
		// A quorum that has gone back also seems to lose nothing if it has only missed deletions. Its branch is
		// therefore taken only if the choice does not matter.
		noneLoses := len(lossless) == len(heads)
		if noneLoses || leader == nil || !leader.within(head) {
			return head, nil
		}
	}
	return nil, fmt.Errorf("the nodes %v have committed different metadata; choose one of them with gregor cluster recover --from NODE",
		heads)
}

// quorumStays reports whether it is enough that the stopped nodes drop their metadata. That requires a working quorum
// that has the chosen metadata, and that an earlier recovery has put above all epochs of those nodes.
func (s *survey) quorumStays(source *Report) bool {
	leader := s.leader()
	if leader == nil || !leader.within(source) {
		return false
	}
	needsNewEpochs := func(r *Report) bool {
		if r.State == recoveryplan.Stopped {
			// The quorum may have reused this node's leader epochs, so its replicas would join the ISR with other
			// records.
			return !leader.recoveredAbove(r)
		}
		// A node that has not stopped gets no Order while the quorum stays, so it must have nothing that source lacks.
		return r.hasNewerData() || !r.within(source)
	}
	return !slices.ContainsFunc(s.reports, needsNewEpochs)
}
