package operator

import (
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/vfs"
)

// foreignPrefix begins the values of the earlier cluster's records.
const foreignPrefix = "earlier "

func (v value) isForeign() bool { return strings.HasPrefix(string(v), foreignPrefix) }

// runEarlierCluster runs a cluster with the same ID, addresses and topic name, and keeps its volumes. Restarts can give it
// higher epochs and a longer metadata log than its successor has.
func (r *run) runEarlierCluster() {
	producing, end := context.WithCancel(r.ctx)
	defer end()
	for i := range int32(mainPartitions) {
		r.running.Go(func() {
			r.produce(producing, topic.Partition{Topic: mainTopic, Partition: i}, foreignPrefix, newLedger())
		})
	}
	for range 1 + r.rng.IntN(3) {
		start(r.nodes...)
		r.await("starting the earlier cluster", time.Minute, func() error { return ready(r.nodes...) })
		r.createTopic(mainTopic, mainPartitions, 3)
		time.Sleep(time.Second)
		r.takeDown(r.nodes...)
	}
	for _, n := range r.nodes {
		n.earlierVolume = n.disk()
		n.attach(vfs.NewMem())
	}
}

// attachEarlierVolumes starts nodes on volumes of the earlier cluster, until the operator notices and attaches the right
// ones. No record may cross between the clusters. If a majority of the voters has such volumes, they are the earlier
// cluster and may serve its records. Otherwise they must not serve clients, and must keep their records.
func (r *run) attachEarlierVolumes() {
	nodes := some(r.rng, r.nodes, 2)
	r.takeDown(pick(r.rng, [][]*node{nodes, r.nodes})...)
	own := map[*node]*vfs.Mem{}
	r.record("attach earlier volumes", "at", nodes)
	r.changeDisks(func() {
		for _, n := range nodes {
			own[n] = n.disk()
			n.attach(copyOf(n.earlierVolume))
			n.foreign.Store(true)
		}
	})
	before := scan(nodes...)
	r.startInAnyOrder(r.nodes...)
	time.Sleep(4 * time.Second)
	r.wait(12 * time.Second)
	r.consume()

	after := scan(nodes...)
	for v := range after {
		if !v.isForeign() {
			r.violate("histories have mixed: %q is on a volume of the earlier cluster", v)
		}
	}
	if len(without(r.voters, nodes...)) > voterCount/2 {
		for _, n := range nodes {
			if ready(n) == nil && slices.Contains(r.brokers, n) {
				r.violate("histories have mixed: %v has started on a volume of the earlier cluster", n)
			}
		}
		if !maps.EqualFunc(before, after, func(a, b copies) bool { return slices.Equal(a.inLog, b.inLog) }) {
			r.violate("histories have mixed: the logs on the volumes of the earlier cluster have changed")
		}
		r.await("running without "+fmt.Sprint(nodes), patience, func() error { return ready(without(r.nodes, nodes...)...) })
	}
	r.takeDown(nodes...)
	for _, n := range nodes {
		r.replaceDisk(n, "attach the right volume", own[n])
	}
}

// clone starts copies of running nodes at other addresses. No copy may take the place of its original.
func (r *run) clone() {
	var clones []*node
	defer func() { kill(clones...) }()
	for _, original := range some(r.rng, r.nodes, 2) {
		const action = "clone a node"
		r.record(action, "at", original)
		n := r.newNode(original.id, fmt.Sprint(original, "-clone", r.result.Counts[action]))
		n.attach(copyOf(pick(r.rng, []*vfs.Mem{original.disk(), pick(r.rng, original.snapshots)})))
		clones = append(clones, n)
		if id := n.directoryID(); id != original.directoryID() {
			r.allowed.clonedDirs = append(r.allowed.clonedDirs, id)
		}
	}
	start(clones...)
	for range 1 + r.rng.IntN(4) {
		time.Sleep(3 * time.Second)
		for _, n := range clones {
			if ready(n) == nil && slices.Contains(r.brokers, r.nodes[n.id-1]) {
				r.violate("%v serves clients while its original is running", n)
			}
		}
	}
	r.await("running beside the clones", patience, r.works)
	r.awaitWrites(patience)
	r.takeDown(clones...)
	r.allowed.clonedDirs = nil
}

// directoryID returns the ID of the node's log directory, or zero for an empty disk.
func (n *node) directoryID() uuid.UUID {
	meta, _ := checkpoint.ReadMetaProperties(n.disk(), path.Join(logDir, "meta.properties"))
	return meta.DirectoryID
}

// isAboutClone reports whether a problem names the directory of a running clone.
func (r *run) isAboutClone(p admin.Problem) bool {
	return slices.ContainsFunc(r.allowed.clonedDirs, func(id uuid.UUID) bool { return strings.Contains(p.Message, "directory ID "+id.String()) })
}
