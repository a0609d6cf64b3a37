package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/vfs"
)

const (
	// patience is how long the operator waits for the cluster before the next remedy.
	patience       = 20 * time.Second
	remedyRounds   = 4
	commandTimeout = 12 * time.Second
)

// The startup overrides.
const (
	takeOver      = "gregor.take.over.as.only.voter=true"
	acceptLoss    = "gregor.accept.metadata.loss=true"
	renameStrays  = "gregor.put.aside.strays=true"
	awaitRecovery = "gregor.await.recovery=true"
)

// remedies are the procedures that an incident may require. Without them, the cluster must recover once all nodes are
// running and the voters with new disks have been replaced.
type remedies struct {
	recovery   bool // gregor cluster recover
	acceptLoss bool // --accept-metadata-loss
	deletion   bool // gregor topics delete-records, for offsets that no replica can repair
	claim      bool // gregor.tier.claim
	rebuild    bool // gregor tier rebuild

	// emptied are the nodes whose disks the incident has emptied. Only these may be emptied again.
	emptied []*node

	// clonedDirs are the directory IDs that running clones have and their originals do not.
	clonedDirs []uuid.UUID

	// wentBack is when the operator gave the quorum metadata that may be stale, or zero.
	wentBack time.Time
}

// followManual starts all nodes, and applies the remedies of docs/recovery.md until the cluster works.
func (r *run) followManual() {
	r.startInAnyOrder(r.nodes...)
	started := time.Now()
	var err error
	for range remedyRounds {
		err = poll(patience, func() error { return cmp.Or(r.works(), r.replaceVoters(started)) })
		if err == nil {
			return
		}
		r.logger.Info("OPERATOR looks for a remedy", "symptom", err)
		r.checkDisks()
		r.applyRemedies()
	}
	r.violate("the manual does not make the cluster work again: %v", err)
}

func (r *run) applyRemedies() {
	if r.plan.tiered {
		r.applyTierRemedies()
		return
	}
	r.deleteLostTopics()
	for _, n := range r.nodes {
		if r.allowed.acceptLoss && suggests(ready(n), "--accept-metadata-loss") {
			r.restartWith(n, acceptLoss)
		}
	}
	if r.allowed.recovery {
		r.recoverQuorum()
	}
}

func suggests(err error, flag string) bool { return err != nil && strings.Contains(err.Error(), flag) }

// works returns nil if all nodes are ready, and the health check reports nothing but data that is set aside or lost.
func (r *run) works() error {
	unexpected := func(p admin.Problem) bool {
		return !isSetAside(p) && !isSchemaLoss(p) && !(r.allowed.deletion && isLostRange(p)) && !r.isAboutClone(p)
	}
	h, err := r.health()
	if err == nil && (h.Voters != r.plan.voters || slices.ContainsFunc(h.Problems, unexpected)) {
		err = fmt.Errorf("%d voters, problems %v", h.Voters, h.Problems)
	}
	return cmp.Or(ready(r.nodes...), err)
}

// carelessly runs the steps of a procedure. In half of the cases, it skips or repeats one of them.
func (r *run) carelessly(steps ...func()) {
	i := r.rng.IntN(len(steps))
	switch r.rng.IntN(4) {
	case 0:
		r.record("skip a step", "step", i+1)
		steps = slices.Delete(steps, i, i+1)
	case 1:
		r.record("repeat a step", "step", i+1)
		steps = slices.Insert(steps, i+r.rng.IntN(len(steps)-i)+1, steps[i])
	}
	for _, step := range steps {
		step()
		r.wait(2 * time.Second)
	}
}

// withAdmin connects to the first broker that is ready, as a command does.
func (r *run) withAdmin(do func(context.Context, *admin.Client) error) error {
	brokers := r.serving()
	if len(brokers) == 0 {
		return errNoBroker
	}
	ctx, cancel := context.WithTimeout(r.ctx, commandTimeout)
	defer cancel()
	c, err := admin.Connect(ctx, admin.Brokers{Addresses: []string{address(brokers[0].host, clientPort)}, Dial: r.dial})
	if err != nil {
		return err
	}
	defer c.Close()
	return do(ctx, c)
}

// command runs a command whose failure the operator ignores.
func (r *run) command(name string, do func(context.Context, *admin.Client) error) {
	err := r.withAdmin(do)
	if err != nil {
		name += " (failed)"
	}
	r.record(name, "err", err)
}

func (r *run) restartWith(n *node, overrides ...string) {
	stop(n)
	r.record(fmt.Sprint("restart with ", overrides), "at", n)
	n.startWith(overrides...)
}

// electUnclean gives up the records that only the unavailable brokers have. The others must still be served.
func (r *run) electUnclean() {
	r.ledger.waiveAllBut(scan(r.serving()...), r.scanCluster())
	r.command("elect-leaders --unclean", func(ctx context.Context, c *admin.Client) error {
		plan, err := c.PlanElections(ctx, true)
		if plan == nil {
			return err
		}
		return errors.Join(err, c.ElectLeaders(ctx, plan))
	})
}

// replaceVoters is "Replace a disk and rebuild a node", for controllers that do not regain their votes by themselves.
// It returns nil once all voters have caught up after the given time, because the health check tolerates a short lag.
func (r *run) replaceVoters(since time.Time) error {
	req := kmsg.NewPtrDescribeQuorumRequest()
	req.Topics = []kmsg.DescribeQuorumRequestTopic{{Topic: "__cluster_metadata", Partitions: make([]kmsg.DescribeQuorumRequestTopicPartition, 1)}}
	resp, err := r.request(req)
	if err != nil {
		return err
	}
	topics := resp.(*kmsg.DescribeQuorumResponse).Topics
	if len(topics) == 0 || topics[0].Partitions[0].ErrorCode != 0 {
		return errors.New("no active controller describes the quorum")
	}
	quorum, automatic := topics[0].Partitions[0], r.plan.static || r.plan.autoJoin
	for _, o := range quorum.Observers {
		if !automatic && o.ReplicaID <= voterCount && time.Since(time.UnixMilli(o.LastFetchTimestamp)) < time.Second {
			r.carelessly(func() { r.removeVoter(o.ReplicaID) }, func() { r.addVoter(o.ReplicaID) })
			err = fmt.Errorf("controller %d has no vote", o.ReplicaID)
		}
	}
	for _, v := range quorum.CurrentVoters {
		if !time.UnixMilli(v.LastCaughtUpTimestamp).After(since.Add(2 * linkDelay)) {
			err = fmt.Errorf("voter %d has not caught up", v.ReplicaID)
		}
	}
	return err
}

// deleteLostTopics deletes the topics that are offline because their only replica was on a disk that is gone.
func (r *run) deleteLostTopics() {
	leaders, _ := r.leaders() // without metadata, the list is empty
	found := r.scanCluster()
	for _, p := range r.unreplicated {
		host, exists := leaders[p]
		held := slices.ContainsFunc(r.ledger.owed(), func(c commit) bool { return c.partition == p && len(found[c.value].inLog) > 0 })
		if !exists || host != "" || held {
			continue
		}
		r.ledger.deletedTopics = append(r.ledger.deletedTopics, p.Topic)
		r.deleteTopic(p.Topic)
	}
}

func (r *run) deleteTopic(name string) {
	r.command("topics delete", func(ctx context.Context, c *admin.Client) error {
		_, err := c.DeleteTopics(ctx, name)
		return err
	})
}

// deleteRecords empties all partitions.
func (r *run) deleteRecords() {
	for _, p := range r.partitions {
		if p.Partition == 0 {
			r.deleteRecordsOf(p.Topic)
		}
	}
	r.ledger.deletedAt = time.Now()
}

func (r *run) deleteRecordsOf(name string) {
	r.command("delete-records", func(ctx context.Context, c *admin.Client) error {
		plan, err := c.PlanDeleteRecords(ctx, admin.End(), admin.Selection{Topic: name})
		if err != nil {
			return err
		}
		return c.DeleteRecords(ctx, plan)
	})
}

func (r *run) removeVoter(id int32) {
	r.command("remove-voter", func(ctx context.Context, c *admin.Client) error {
		_, err := c.RemoveVoter(ctx, id)
		return err
	})
}

func (r *run) addVoter(id int32) {
	r.command("add-voter", func(ctx context.Context, c *admin.Client) error {
		_, err := c.AddVoter(ctx, id, "")
		return err
	})
}

// removeSetAside runs `gregor set-aside remove` on everything, until the cluster is healthy. The audit must have passed, so
// that the operator gives up only records that were reported.
func (r *run) removeSetAside() {
	found := r.scanCluster()
	for _, c := range r.unreadable(r.ledger.owed()) {
		r.ledger.destroyed[c.value] = r.ledger.waived[c.value] && !found[c.value].inTier
	}
	for _, n := range without(r.voters, r.brokers...) {
		r.moveSetAsideAway(n)
	}
	if r.allowed.deletion && r.plan.registry {
		r.clearLostOffsets()
	}
	r.await("removing what is set aside", 2*patience, func() error {
		h, err := r.health()
		if err != nil || h.Healthy() {
			return err
		}
		if r.allowed.deletion && slices.ContainsFunc(h.Problems, isLostRange) {
			r.deleteRecords()
		}
		r.acceptHolds(func(h hold.Hold) bool { return h.Code == problem.RecordsSetAside || h.Code == problem.RecordsKept })
		return fmt.Errorf("the health check reports %v", h.Problems)
	})
}

// moveSetAsideAway takes what a dedicated controller has set aside out of its log directory, because the command does not
// reach that node.
func (r *run) moveSetAsideAway(n *node) {
	disk := n.disk()
	entries, err := disk.ReadDir(logDir)
	must(err)
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), "-stray") {
			r.record("move away what a controller has set aside", "at", n)
			must(vfs.RemoveAll(disk, path.Join(logDir, e.Name())))
			must(disk.SyncDir(logDir))
		}
	}
}

// acceptHolds runs gregor holds accept for the matching holds. Accepting any other would hide a loss that no incident explains.
func (r *run) acceptHolds(matches func(hold.Hold) bool) {
	r.command("holds accept", func(ctx context.Context, c *admin.Client) error {
		list, unknown := c.ListHolds(ctx)
		_, err := c.AcceptHolds(ctx, slices.DeleteFunc(list, func(h hold.Hold) bool { return !matches(h) || h.Remedy != "" }))
		return errors.Join(unknown, err)
	})
}
