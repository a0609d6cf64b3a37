package operator

import (
	"errors"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/offline/restore"
	"github.com/gregor-kafka/gregor/internal/tier/owner"
	"github.com/gregor-kafka/gregor/vfs"
)

// The kinds of cluster that use the tier without owning it.
const (
	replacedCluster = "replaced cluster"
	clonedCluster   = "clone"
)

// newRival returns a cluster that is down, on a network of its own, with copies of all disks and the same tier.
func (r *run) newRival(kind string) *run {
	rival := newRun(r.rng.Uint64(), r.logger.With("cluster", kind))
	rival.plan, rival.bucket, rival.rival, rival.partitions = r.plan, r.bucket, kind, r.partitions
	rival.addNodes()
	for i, n := range rival.nodes {
		n.attach(copyOf(r.nodes[i].disk()))
		n.edits = slices.Clone(r.nodes[i].edits)
	}
	return rival
}

// endureRival runs a rival whose users produce, and then delete their records in one of several ways.
func (r *run) endureRival(rival *run) {
	r.record("start a " + rival.rival)
	defer rival.begin()()
	start(rival.nodes...)
	for _, p := range rival.partitions {
		rival.running.Go(func() { rival.produce(rival.ctx, p, foreignPrefix, rival.ledger) })
	}
	_ = poll(patience, func() error { return ready(rival.nodes...) }) // it may refuse to start
	r.wait(3 * uploadLag)
	pick(r.rng, []func(){
		rival.deleteRecords,
		func() { rival.setConfig("shorten the retention", topicConfigs(mainTopic), "retention.ms=1000") },
		func() { rival.deleteTopic(mainTopic) },
	})()
	if oneIn(r.rng, 3) {
		r.takeDown(rival.nodes...)
		start(rival.nodes...)
	}
	if rival.rival == clonedCluster { // it waits for the original to fall silent
		time.Sleep(mistakeTime / 2)
	}
	r.endure()
}

// cloneCluster starts a copy of all disks beside the original, as for a staging system. The copy is of a running or a
// stopped cluster. The original runs first, because nothing else can tell the two apart.
func (r *run) cloneCluster() {
	if oneIn(r.rng, 3) {
		r.takeDown(r.nodes...)
	}
	clone := r.newRival(clonedCluster)
	if ready(r.nodes...) != nil {
		r.followManual()
		r.awaitArchived()
	}
	r.wait(2 * uploadLag)
	// An original that is still waiting after a crash has no better right to the tier, so both freeze.
	r.allowed.claim = time.Since(r.restarted) < owner.Silence+patience
	r.endureRival(clone)
}

// replaceCluster restores the cluster from its tier. The new nodes may have a short default retention, and the old ones
// may come back.
func (r *run) replaceCluster() {
	if oneIn(r.rng, 5) {
		r.record("take over from a running cluster")
		_, err := r.restoreFromTier()
		if !errors.Is(err, owner.ErrRunning) {
			r.violate("a take-over from a running cluster has returned %v", err)
		}
	}
	r.takeDown(r.nodes...)
	old := r.newRival(replacedCluster)
	disks, err := r.restoreFromTier()
	if err != nil {
		r.violate("the restore has failed: %v", err)
	}
	shortRetention := oneIn(r.rng, 2)
	for _, n := range r.nodes {
		r.replaceDisk(n, "attach a restored disk", disks[n.id])
		if shortRetention {
			n.edits = append(n.edits, "log.retention.ms=1000")
		}
	}
	if oneIn(r.rng, 2) {
		r.startInAnyOrder(r.nodes...)
	}
	if !oneIn(r.rng, 4) {
		r.endureRival(old)
	}
}

// restoreFromTier runs `gregor tier restore --take-over`, and returns the disk of each node.
func (r *run) restoreFromTier() (map[int32]*vfs.Mem, error) {
	c, _, err := config.Parse(nil, "", r.plan.settings(r.brokers[0].id, r.brokers[0].host))
	must(err)
	storage, output := r.bucket.open(), vfs.NewMem()
	defer storage.Close()
	report, err := restore.Run(r.ctx, restore.Options{
		Source: restore.Bucket{Config: c.Tier(), Storage: storage}, FS: output, Dir: "/restored",
		Random: r.streams.Stream("restore"), Now: time.Now,
	})
	r.logger.Info("OPERATOR restore", "report", report, "err", err)
	if err != nil {
		return nil, err
	}
	disks := map[int32]*vfs.Mem{}
	for _, n := range report.Nodes {
		disks[n.ID] = copyTree(output, n.Dir)
	}
	return disks, nil
}

// rollBack returns all disks to snapshots of one moment. What was uploaded since then must stay in the tier.
func (r *run) rollBack() {
	if oneIn(r.rng, 2) {
		r.takeDown(r.nodes...)
	}
	var snapshots []*vfs.Mem
	for _, n := range r.nodes {
		snapshots = append(snapshots, copyOf(n.disk()))
	}
	later := r.ledger.count()
	r.followManual()
	if oneIn(r.rng, 2) {
		r.addLateTopic()
	}
	r.awaitWrites(patience)
	r.awaitArchived()
	r.takeDown(r.nodes...)
	for i, n := range r.nodes {
		r.replaceDisk(n, "restore a snapshot", snapshots[i])
	}
	for _, c := range r.ledger.commits()[later:] {
		r.ledger.waived[c.value] = true
	}
	r.allowed.claim, r.allowed.rebuild = true, true
	r.startInAnyOrder(r.nodes...)
	r.endure()
}

// swapOneDisk gives one broker an old or an empty disk. The other replicas make up for it, so the tier needs no remedy.
func (r *run) swapOneDisk() {
	n := pick(r.rng, r.brokers)
	if len(r.brokers) == 1 {
		r.takeDown(n)
		return
	}
	n.snapshots = []*vfs.Mem{copyOf(n.disk())}
	r.awaitArchived()
	r.takeDown(n)
	pick(r.rng, []func(*node){r.restore, r.empty})(n)
}
