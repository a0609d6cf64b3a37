package operator

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/extension/undeletion"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/testkit/memnet"
	"github.com/gregor-kafka/gregor/vfs"
)

const (
	undeleteSteps      = 14
	undeletePartitions = 2
)

// undeleteNames are few, so that topics often take the names of deleted ones.
var undeleteNames = []string{"a", "b", "c"}

// A life is one topic ID, through its deletions and undeletes.
type life struct {
	id      uuid.UUID
	name    string
	deleted bool
	ledger  *ledger
	stop    func() // ends its producers; nil while it is deleted

	// erased means that the operator has removed one broker's logs since the deletion, which may have been the only complete ones.
	erased bool
}

// An undeleteRun is a run whose operator deletes, recreates and undeletes topics.
type undeleteRun struct {
	*run
	lives    []*life // without those that are purged
	periods  int     // in which producers have run
	comeBack func()  // ends the absence of a node; nil if none is away
	compared bool    // an undelete or an election has compared logs, so followers may set records aside
}

// RunUndelete simulates one seed in which topics are deleted, recreated, undeleted and purged while nodes are away. An undelete
// must bring back each acknowledged record at its offset, or fail without a change. It must succeed once all nodes are back.
func RunUndelete(seed uint64, history *slog.Logger) Result {
	r := &undeleteRun{run: newRun(seed, history)}
	r.plan.undeletes, r.plan.minISR = true, 2 // a leader that is cut off cannot acknowledge records for a deleted topic
	return r.execute(func() {
		start(r.nodes...)
		r.await("forming the cluster", time.Minute, func() error { return ready(r.nodes...) })
		r.incident = "undeletes"
		r.create()
		for range undeleteSteps {
			r.wait(8 * time.Second)
			pick(r.rng, []func(){r.create, r.delete, r.delete, r.undeleteAny, r.undeleteAny, r.purge, r.erase, r.toggleNode, r.toggleNode, r.restartAll})()
		}
		r.auditLives()
	})
}

func (r *undeleteRun) those(deleted bool) []*life {
	return slices.DeleteFunc(slices.Clone(r.lives), func(l *life) bool { return l.deleted != deleted })
}

func (r *undeleteRun) freeNames() []string {
	return slices.DeleteFunc(slices.Clone(undeleteNames), func(name string) bool {
		return slices.ContainsFunc(r.those(false), func(l *life) bool { return l.name == name })
	})
}

// insist repeats a command until it succeeds. A node that is away is cut off from the clients too.
func (r *undeleteRun) insist(what string, do func(context.Context, *admin.Client) error) {
	r.await(what, 2*time.Minute, func() error { return r.withAdmin(do) })
}

func (r *undeleteRun) create() {
	if len(r.freeNames()) == 0 {
		return
	}
	l := &life{name: r.freeNames()[0], ledger: newLedger()}
	r.record("create a topic", "name", l.name)
	r.insist("creating "+l.name, func(ctx context.Context, c *admin.Client) error {
		_, err := c.CreateTopics(ctx, admin.CreateOptions{Partitions: undeletePartitions, ReplicationFactor: 3, IfNotExists: true}, l.name)
		if err != nil {
			return err
		}
		outline, err := c.OutlineTopic(ctx, l.name)
		l.id = outline.ID
		return err
	})
	r.lives = append(r.lives, l)
	r.startProducers(l)
}

func (r *undeleteRun) startProducers(l *life) {
	ctx, cancel := context.WithCancel(r.ctx)
	var producers sync.WaitGroup
	r.periods++
	for i := range int32(undeletePartitions) {
		p, prefix := topic.Partition{Topic: l.name, Partition: i}, fmt.Sprint(r.periods, ":")
		producers.Go(func() { r.produce(ctx, p, prefix, l.ledger) })
	}
	r.running.Go(producers.Wait)
	l.stop = func() {
		cancel()
		producers.Wait()
	}
}

// delete deletes a topic while its producers run.
func (r *undeleteRun) delete() {
	if len(r.those(false)) > 0 {
		r.deleteLife(pick(r.rng, r.those(false)))
	}
}

func (r *undeleteRun) deleteLife(l *life) {
	r.record("delete a topic", "name", l.name, "id", l.id)
	r.insist("deleting "+l.name, func(ctx context.Context, c *admin.Client) error {
		err := c.DeleteOutlinedTopic(ctx, admin.TopicOutline{Name: l.name, ID: l.id})
		if errors.Is(err, kerr.UnknownTopicID) {
			_, err = c.FindDeletedTopic(ctx, l.name, l.id)
		}
		return err
	})
	l.stop()
	l.deleted, l.stop = true, nil
}

func (r *undeleteRun) purge() {
	if len(r.those(true)) > 0 {
		r.purgeLife(pick(r.rng, r.those(true)))
	}
}

func (r *undeleteRun) purgeLife(l *life) {
	r.record("purge a topic", "name", l.name, "id", l.id)
	r.insist("purging "+l.name, func(ctx context.Context, c *admin.Client) error { return c.PurgeDeletedTopic(ctx, l.name, l.id) })
	r.result.Counts["records of purged topics"] += l.ledger.count()
	r.lives = slices.DeleteFunc(r.lives, func(other *life) bool { return other == l })
}

func (r *undeleteRun) undeleteAny() {
	if len(r.those(true)) == 0 || len(r.freeNames()) == 0 {
		return
	}
	l := pick(r.rng, r.those(true))
	if refusal := r.undelete(l, pick(r.rng, r.freeNames())); refusal != nil {
		r.record("undelete is refused", "err", refusal)
	}
}

// undelete returns the error of an undelete that has found no complete copy.
func (r *undeleteRun) undelete(l *life, name string) (refusal error) {
	r.logger.Info("OPERATOR undelete", "name", l.name, "id", l.id, "as", name)
	r.insist("undeleting "+l.name, func(ctx context.Context, c *admin.Client) error {
		u, err := c.UndeleteTopic(ctx, undeletion.Topic{Name: l.name, ID: l.id}, admin.UndeleteOptions{As: name})
		switch {
		case err == nil:
			r.compared = r.compared || len(u.Warnings) > 0
		case strings.Contains(err.Error(), "no complete copy"):
			refusal = err
		default: // an earlier attempt may have succeeded
			if outline, _ := c.OutlineTopic(ctx, name); outline.ID != l.id {
				return err
			}
			r.compared = true
		}
		return nil
	})
	if refusal != nil {
		return refusal
	}
	r.record(map[bool]string{true: "undelete a topic", false: "undelete a topic under another name"}[name == l.name])
	if r.comeBack != nil {
		r.record("undelete while a node is away")
	}
	l.name, l.deleted, l.erased = name, false, false
	r.startProducers(l)
	return nil
}

// toggleNode takes one node away, or brings it back.
func (r *undeleteRun) toggleNode() {
	if r.comeBack != nil {
		r.bringBack()
		return
	}
	n := pick(r.rng, r.brokers)
	r.comeBack = func() { start(n) }
	switch r.rng.IntN(3) {
	case 0:
		r.record("cut a node off", "at", n)
		r.cutOff(n, true)
		r.comeBack = func() { r.cutOff(n, false) }
	case 1:
		r.takeDown(n)
	default:
		r.crash(n)
	}
}

// crash cuts the power of nodes that sync each record, and kills others.
func (r *undeleteRun) crash(nodes ...*node) {
	if r.plan.durable {
		r.cutPower(nodes...)
	} else {
		kill(nodes...)
	}
}

func (r *undeleteRun) cutOff(n *node, cut bool) {
	n.foreign.Store(cut)
	for _, other := range without(r.nodes, n) {
		for _, link := range []*memnet.Link{r.network.Link(n.host, other.host), r.network.Link(other.host, n.host)} {
			if cut {
				link.Cut()
			} else {
				link.Heal()
			}
		}
	}
}

func (r *undeleteRun) bringBack() {
	if r.comeBack != nil {
		r.comeBack()
		r.comeBack = nil
	}
	r.await("startup", 2*time.Minute, func() error { return ready(r.nodes...) })
}

func (r *undeleteRun) restartAll() {
	r.bringBack()
	r.record("restart all nodes")
	if pick(r.rng, []bool{false, true}) {
		r.crash(r.nodes...)
		r.compared = true // the best logs are elected, and a former leader may have records that were never acknowledged
	} else {
		stop(r.nodes...)
	}
	r.startInAnyOrder(r.nodes...)
	r.bringBack()
}

// erase removes the -delete directories of one broker, as a startup of Apache Kafka would. It does so only once between a topic's
// deletion and its undelete, and only when the brokers have opened the logs of undeleted topics.
func (r *undeleteRun) erase() {
	deleted := r.those(true)
	if len(deleted) == 0 || slices.ContainsFunc(deleted, func(l *life) bool { return l.erased }) {
		return
	}
	r.bringBack()
	r.awaitHealth()
	n := pick(r.rng, r.brokers)
	r.record("erase the deleted topics of a broker", "at", n)
	stop(n)
	for _, dir := range dirsWith(n, "-delete") {
		must(vfs.RemoveAll(n.disk(), dir))
	}
	must(n.disk().SyncDir(logDir))
	for _, l := range deleted {
		l.erased = true
	}
	start(n)
	r.bringBack()
}

func dirsWith(n *node, suffix string) (paths []string) {
	entries, err := n.disk().ReadDir(logDir)
	must(err)
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), suffix) {
			paths = append(paths, path.Join(logDir, e.Name()))
		}
	}
	return paths
}

func (r *undeleteRun) awaitHealth() {
	r.await("health", patience, func() error {
		h, err := r.requestHealth()
		if err != nil {
			return err
		}
		problems := slices.DeleteFunc(h.Problems, func(p admin.Problem) bool { return r.compared && isSetAside(p) })
		if len(problems) > 0 {
			return fmt.Errorf("the cluster has the problems %v", problems)
		}
		return nil
	})
}

// auditLives reads each topic that is not purged, and then checks that purging all of them frees the disks.
func (r *undeleteRun) auditLives() {
	r.bringBack()
	for _, l := range slices.Concat(r.those(false), r.those(true)) {
		if l.deleted && !r.mustUndelete(l) {
			r.record("undelete is refused after an erasure")
		} else {
			r.awaitHealth()
			r.auditLife(l)
			r.deleteLife(l)
		}
		r.purgeLife(l)
	}
	// A broker that was down for a purge waits for log.segment.delete.delay.ms after its startup.
	r.await("removal of purged topics", time.Minute+patience, func() error {
		for _, n := range r.brokers {
			if left := dirsWith(n, "-delete"); len(left) > 0 {
				return fmt.Errorf("%v still has %v", n, left)
			}
		}
		return nil
	})
}

// mustUndelete reports false if a topic cannot be undeleted because the operator has erased logs.
func (r *undeleteRun) mustUndelete(l *life) bool {
	err := poll(time.Minute, func() error { return r.undelete(l, l.name) })
	if err != nil && !l.erased {
		r.violate("all nodes are back, but %v", err)
	}
	return err == nil
}

// auditLife checks that a topic serves all of its acknowledged records, and none that another topic has acknowledged.
func (r *undeleteRun) auditLife(l *life) {
	commits := l.ledger.commits()
	r.await("reading "+l.name, patience, func() error {
		read := map[value]int64{}
		leaders, err := r.leaders()
		for p, host := range leaders {
			if p.Topic == l.name && host != "" {
				r.consumePartition(host, p, read)
			}
		}
		for _, other := range r.lives {
			for _, c := range other.ledger.commits() {
				if _, found := read[c.value]; found && other != l {
					r.violate("topic %s has %v of another topic", l.name, c)
				}
			}
		}
		for _, c := range commits {
			if offset, found := read[c.value]; !found || offset != c.offset {
				return errors.Join(err, fmt.Errorf("%v is not readable", c))
			}
		}
		return nil
	})
	for _, c := range commits {
		r.ledger.add(c)
	}
}
