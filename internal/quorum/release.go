package quorum

import (
	"context"
	"fmt"
	"slices"

	"github.com/gregor-kafka/gregor/internal/quorum/lineage"
	"github.com/gregor-kafka/gregor/internal/support/problem"
)

// A node runs in one cluster with the previous release, but not with an older one (docs/decisions/0071).

const tooOldRemedy = `stop all nodes before you start this release, or upgrade all of them to 0.6 first; see docs/upgrading.md`

// isTooOld reports whether a controller with these Facts runs a release before 0.6. No release sends its number, but
// those before 0.4 send no Facts, and those before 0.6 send Address without Addresses.
func isTooOld(f *Facts) bool {
	if f == nil {
		return true
	}
	return f.Address != "" && len(f.Addresses) == 0 // both are empty until the node has read its log
}

func (q *Quorum) tooOld(peer string) problem.Problem {
	cause := fmt.Sprintf("%s runs a gregor release before 0.6, which cannot be in one cluster with the release of node %d",
		peer, q.opts.NodeID)
	return problem.ReleaseTooOld.New(cause, tooOldRemedy)
}

// checkRelease returns an error if another voter is too old. It also logs that, and keeps it for HistoryProblems.
func (q *Quorum) checkRelease(peer Identity, f *Facts) error {
	if !isTooOld(f) {
		return nil
	}
	p := q.tooOld(peer.String())
	q.keepConflict("rejected a controller whose release is too old", p)
	return p.Err()
}

// checkNeighborReleases returns an error if this node would start in a cluster that is too old.
func (q *Quorum) checkNeighborReleases(others []neighbor) error {
	// One node that was left behind must not keep the others from restarting. The handshake rejects it.
	if slices.ContainsFunc(others, func(n neighbor) bool { return !n.tooOld && n.facts.HasLeader }) {
		return nil
	}
	own := q.Summary()
	for _, n := range others {
		other := n.facts.Summary
		// A stale address may lead to a controller that has nothing to do with this node.
		otherCluster := other.ClusterID != "" && other.ClusterID != own.ClusterID
		unrelated := otherCluster || lineage.Compare(own, other) != nil
		if n.tooOld && !unrelated {
			return q.tooOld("the controller at " + n.address).Err()
		}
	}
	return nil
}

// checkControllerReleases is checkNeighborReleases for a broker without a vote.
func (q *Quorum) checkControllerReleases(ctx context.Context) error {
	// Only gregor's controllers assign a history ID. Kafka's would log the request as an error.
	if q.Summary().History.ID == "" {
		return nil
	}
	return q.checkNeighborReleases(q.neighbors(ctx, q.neighborAddresses()))
}
