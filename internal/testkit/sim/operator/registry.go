package operator

import (
	"log/slog"
	"maps"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/vfs"
)

const registryPort = 8081

var registryIncidents = []incident{
	{"failovers of the registry", 8, (*run).disturbRegistry},
	{"damaged _schemas", 6, (*run).damageSchemas},
	{"deleted _schemas", 2, (*run).deleteSchemas},
}

// RunRegistry is like Run, for a cluster whose brokers serve the schema registry.
func RunRegistry(seed uint64, history *slog.Logger) Result {
	r := newRun(seed, history)
	r.plan.registry, r.plan.compacts, r.schemas = true, oneIn(r.rng, 2), newSchemaLedger()
	return r.runIncidents(seed, drawIncidents(r.rng, slices.Concat(incidents, registryIncidents)))
}

// registrySettings turn on the registry. The clients use the Kafka protocol and not this listener.
func (p plan) registrySettings(host string) []string {
	list := []string{"gregor.registry.listener=" + address(host, registryPort)}
	if p.compacts {
		list = append(list, "log.roll.ms=5000", "log.cleaner.backoff.ms=2000", "log.cleaner.min.cleanable.ratio=0.01", "log.cleaner.delete.retention.ms=4000")
	}
	return list
}

// startRegistryClients starts a client for each broker.
func (r *run) startRegistryClients() {
	for _, n := range r.brokers {
		rng := r.fork()
		r.running.Go(func() { r.registerSchemas(n, rng) })
	}
	r.auditRegistry()
}

// registryLeader returns the leader of _schemas, or a random broker if there is none.
func (r *run) registryLeader() *node {
	leader := pick(r.rng, r.brokers)
	leaders, _ := r.leaders() // without metadata, the list is empty
	if i := slices.IndexFunc(r.brokers, func(n *node) bool { return n.host == leaders[schemasPartition] }); i >= 0 {
		leader = r.brokers[i]
	}
	return leader
}

// disturbRegistry lets the leader of _schemas or the active controller fail several times. No schema may get lost.
func (r *run) disturbRegistry() {
	for range 2 + r.rng.IntN(4) {
		n := pick(r.rng, []func() *node{r.registryLeader, r.registryLeader, r.activeController})()
		r.awaitSchemaWrite(r.fork())
		r.record("disturb the registry", "at", n)
		end := pick(r.rng, disturbances)(r, n)
		r.wait(sessionTimeout + 3*time.Second)
		end()
		r.wait(4 * time.Second)
	}
}

// awaitSchemaWrite starts a registration, and returns at a random point of it.
func (r *run) awaitSchemaWrite(rng *rand.Rand) {
	n, g := pick(rng, r.brokers), r.schemas.draft("shared0")
	r.running.Go(func() { _ = r.register(n, &g) }) // it may fail
	time.Sleep(upTo(rng, 10*linkDelay))
}

// damageSchemas does the same harm to _schemas on all brokers, so that no replica can repair it.
func (r *run) damageSchemas() {
	faults := map[string]func(disk *vfs.Mem, segments []string) error{
		"delete the directory of _schemas":     func(disk *vfs.Mem, segments []string) error { return vfs.RemoveAll(disk, path.Dir(segments[0])) },
		"delete the first segment of _schemas": func(disk *vfs.Mem, segments []string) error { return disk.Remove(segments[0]) },
		"flip a bit in _schemas":               func(disk *vfs.Mem, segments []string) error { return flipBit(disk, segments[0]) },
		"truncate _schemas": func(disk *vfs.Mem, segments []string) error {
			last := segments[len(segments)-1]
			b := readFile(disk, last)
			return vfs.WriteFileAtomic(disk, last, b[:len(b)/2])
		},
	}
	name := pick(r.rng, slices.Sorted(maps.Keys(faults)))
	r.takeDown(r.brokers...)
	r.record(name)
	r.schemas.damaged, r.damaged, r.allowed.deletion = true, true, true
	r.changeDisks(func() {
		for _, n := range r.brokers {
			segments := slices.DeleteFunc(files(n.disk(), path.Join(logDir, schemasPartition.String())), func(file string) bool { return path.Ext(file) != ".log" })
			slices.Sort(segments)
			if len(segments) > 0 {
				must(faults[name](n.disk(), segments))
			}
		}
	})
}

// clearLostOffsets follows "Offsets that no replica has" until the health check reports no lost range of _schemas.
func (r *run) clearLostOffsets() {
	for range remedyRounds {
		h, err := r.health()
		if err != nil || !slices.ContainsFunc(h.Problems, isLostRangeOfSchemas) {
			return
		}
		r.acceptHolds(func(h hold.Hold) bool { return h.Topic == topic.Schemas && h.Code == problem.RecordsCorrupt })
		time.Sleep(5 * time.Second)
	}
}

func isLostRangeOfSchemas(p admin.Problem) bool {
	return isLostRange(p) && strings.Contains(p.Message, topic.Schemas)
}

// deleteSchemas deletes _schemas. The operator may first turn off the protection that prevents it.
func (r *run) deleteSchemas() {
	if r.schemas.damaged = !oneIn(r.rng, 4); r.schemas.damaged {
		r.setConfig("turn off the protection", clusterDefaults, "gregor.internal.topics.unprotected="+topic.Schemas)
		defer r.setConfig("turn on the protection", clusterDefaults, "gregor.internal.topics.unprotected=")
		time.Sleep(time.Second)
	}
	r.awaitSchemaWrite(r.fork())
	r.deleteTopic(topic.Schemas)
	r.wait(8 * time.Second)
}
