package operator

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/quorum/recoveryplan"
	"github.com/gregor-kafka/gregor/vfs"
)

// loseQuorum is "Lost quorum": two voters lose their disks. The third may have been down for a while, so that the brokers
// have newer metadata. A lost disk may turn up again after the recovery.
func (r *run) loseQuorum() {
	r.allowed.recovery = true
	survivor := pick(r.rng, r.voters)
	lost := without(r.voters, survivor)
	if oneIn(r.rng, 2) {
		r.outdate(survivor)
	}
	kill(pick(r.rng, [][]*node{lost, without(r.nodes, survivor)})...)
	oldDisk := lost[0].disk()
	for _, n := range lost {
		r.empty(n)
	}
	if r.plan.dedicated && oneIn(r.rng, 4) {
		r.empty(survivor)
		r.rebuildQuorum(r.voters)
		return
	}
	if oneIn(r.rng, 3) {
		r.startEmptyVotersEarly(survivor, lost)
	}
	if oneIn(r.rng, 2) {
		r.takeOverAsOnlyVoter(survivor, lost)
	} else {
		r.rebuildQuorum(lost)
	}
	if oneIn(r.rng, 3) {
		r.returnLostDisk(lost[0], oldDisk)
	}
}

// outdate takes a voter and a broker down, which may be one node, and then changes the metadata and the leaders.
func (r *run) outdate(voter *node) {
	r.takeDown(voter)
	r.addLateTopic()
	if r.plan.dedicated {
		r.takeDown(pick(r.rng, r.brokers))
	}
	time.Sleep(time.Second)
	r.wait(4 * time.Second)
}

// rebuildQuorum is the procedure with `gregor cluster recover`.
func (r *run) rebuildQuorum(lost []*node) {
	survivors := without(r.nodes, lost...)
	replace := func() {
		for _, n := range some(r.rng, lost, len(lost)) {
			r.restartWith(n, awaitRecovery)
		}
	}
	survey := func() {
		if slices.ContainsFunc(survivors, func(n *node) bool { return n.terminate == nil }) {
			r.allowed.wentBack = time.Now()
		}
		r.recoverQuorum()
	}
	r.carelessly(func() { r.startInAnyOrder(survivors...) }, replace, survey)
}

// startEmptyVotersEarly lets the empty voters meet the survivor, which then stops. They know now that the cluster exists,
// so they must not form a new one, even after a restart.
func (r *run) startEmptyVotersEarly(survivor *node, empty []*node) {
	r.record("start empty voters before the recovery")
	start(survivor)
	time.Sleep(3 * time.Second) // if it was the leader, it has resigned by then
	start(empty...)
	time.Sleep(3 * time.Second)
	r.takeDown(survivor)
	if oneIn(r.rng, 2) {
		r.takeDown(empty...)
		start(empty...)
	}
	time.Sleep(8 * time.Second)
	for _, n := range empty {
		if hasMetadata(n.disk()) {
			r.violate("%v has formed a new cluster, although it has seen the existing one", n)
		}
	}
	if oneIn(r.rng, 2) {
		r.takeDown(empty...)
	}
}

func hasMetadata(disk *vfs.Mem) bool {
	image := copyOf(disk)
	for _, file := range files(image, path.Join(logDir, metadataLog)) {
		if path.Ext(file) == ".log" && len(readFile(image, file)) > 0 {
			return true
		}
	}
	return false
}

// recoverQuorum runs `gregor cluster recover --execute` on a surviving node. If the metadata has forked, the operator picks
// any branch, and thereby gives up the records of the others.
func (r *run) recoverQuorum() {
	rng := r.fork()
	for _, n := range shuffled(rng, without(r.nodes, r.allowed.emptied...)) {
		plan, err := r.requestRecovery(n, nil)
		if err != nil || len(plan.Branches) == 0 { // a node without metadata knows no broker
			continue
		}
		if plan.Refusal != "" && len(plan.Branches) > 1 {
			plan, err = r.requestRecovery(n, new(pick(rng, plan.Branches).Node))
			r.record("choose a branch of the metadata")
			r.ledger.waiveAllBut(nil, r.scanCluster())
		}
		if err == nil && plan.Executed {
			r.record("cluster recover")
			if !r.allowed.wentBack.IsZero() {
				r.ledger.waiveForks(r.allowed.wentBack, r.scanCluster())
			}
		}
		if err == nil {
			r.discardNewCluster(plan.Missing)
			r.admitLateControllers(plan)
		}
		return
	}
}

// admitLateControllers restarts controllers without gregor.await.recovery if they have missed the recovery.
func (r *run) admitLateControllers(plan *recoveryplan.Plan) {
	if !strings.HasPrefix(plan.Refusal, "the quorum works") {
		return
	}
	for _, surveyed := range plan.Nodes {
		n := r.nodes[surveyed.ID-1]
		if surveyed.EndOffset == 0 && slices.Contains(n.overrides, awaitRecovery) {
			r.restartWith(n)
		}
	}
}

// discardNewCluster is "Volume of another cluster", for empty nodes that have formed a cluster because they were started
// without gregor.await.recovery and could not see the existing one.
func (r *run) discardNewCluster(missing []recoveryplan.Missing) {
	var members []*node
	for _, n := range r.nodes {
		separate := slices.ContainsFunc(missing, func(m recoveryplan.Missing) bool {
			return strings.HasPrefix(m.Address, n.host+":") && strings.Contains(m.Error, "formed separately")
		})
		if separate && slices.Contains(r.allowed.emptied, n) {
			members = append(members, n)
		}
	}
	stop(members...)
	for _, n := range members {
		r.replaceDisk(n, "empty a disk of an accidental cluster", vfs.NewMem())
		n.startWith(awaitRecovery)
	}
}

func (r *run) requestRecovery(n *node, from *int32) (*recoveryplan.Plan, error) {
	ctx, cancel := context.WithTimeout(r.ctx, time.Minute)
	defer cancel()
	port := clientPort
	if n.id <= voterCount && r.plan.dedicated {
		port = controllerPort
	}
	conn, err := r.dial(ctx, "tcp", address(n.host, port))
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	plan, err := recoveryplan.Recover(ctx, conn, recoveryplan.Request{Execute: true, From: from})
	r.logger.Info("OPERATOR requests a recovery", "at", n, "err", err, "plan", fmt.Sprintf("%+v", plan))
	return plan, err
}

// takeOverAsOnlyVoter is the procedure with --take-over-as-only-voter.
func (r *run) takeOverAsOnlyVoter(survivor *node, lost []*node) {
	r.allowed.wentBack = time.Now()
	restart := func(overrides ...string) func() {
		return func() {
			r.restartWith(survivor, overrides...)
			_ = poll(5*time.Second, func() error { return ready(survivor) }) // the operator continues anyway
		}
	}
	if oneIn(r.rng, 2) {
		start(without(r.nodes, r.voters...)...)
	}
	r.carelessly(restart(takeOver), r.electUnclean, r.makeVotersDynamic, restart(), func() { r.startInAnyOrder(lost...) })
}

func (r *run) makeVotersDynamic() {
	r.command("dynamic-voters", func(ctx context.Context, c *admin.Client) error {
		plan, err := c.PlanDynamicVoters(ctx)
		if err != nil {
			return err
		}
		return c.UpdateFeatures(ctx, plan)
	})
}

// returnLostDisk starts a voter on its disk from before the recovery.
func (r *run) returnLostDisk(n *node, disk *vfs.Mem) {
	r.followManual()
	r.audit()
	r.replaceDisk(n, "return a lost disk", disk)
}
