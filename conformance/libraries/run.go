//go:build linux

package main

import (
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/gregor-kafka/gregor/conformance/diskcluster"
)

const (
	// patience is how long a client may make no progress. It exceeds the default timeouts of sessions (45 s) and of
	// transactions (60 s), and the wait for their checks.
	patience = 80 * time.Second
	// startupPatience applies to steps that start JVMs, which take long on a busy machine.
	startupPatience = 4 * time.Minute

	offsetsPartitions = 6 // of __consumer_offsets
)

// A run is a cell in progress.
type run struct {
	options
	result
	dir       string
	port      int                 // the first that no cluster of the cell uses
	scramPort int                 // plus a node's ID
	nodes     diskcluster.Cluster // of all clusters
	cluster   diskcluster.Cluster // the one that the clients use
	topics    []string            // of the libraries
	running   []*program
	history   *history
	stalled   map[string]bool // clients that are not waited for again
	earlier   logs            // the logs before the event gave up records
}

func runCell(o options, c cell, port int) result {
	r := &run{
		options: o,
		cell:    c, findings: findings{},
		dir:       filepath.Join(o.logs, c.String()),
		port:      port,
		scramPort: port + 15,
		topics:    topicsOf(c.event.topicKinds()...),
		history:   newHistory(),
		stalled:   map[string]bool{},
	}
	defer r.cleanUp()
	steps := []struct {
		name string
		run  func(*run) error
	}{
		{"starting the load", (*run).startLoad},
		{"causing the event", c.event.happen},
		{"waiting for the clients", (*run).resume},
		{"comparing with the logs", (*run).inspect},
	}
	for _, step := range steps {
		log.Printf("%v: %s", c, step.name)
		if err := step.run(r); err != nil {
			r.err = fmt.Errorf("%s: %w", step.name, err)
			break
		}
	}
	return r.result
}

func (r *run) cleanUp() {
	r.killPrograms()
	if err := r.nodes.Remove(); err != nil {
		log.Printf("%v: removing the disks: %v", r.cell, err)
	}
	log.Printf("%v: finished", r.cell)
}

// brokerSettings leaves all timers at their defaults, except for the delay of a group's first rebalance.
func (r *run) brokerSettings(id int) []string {
	settings := []string{
		fmt.Sprint("broker.rack=rack", min(id, 3)),
		"replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector",
		"min.insync.replicas=2",
		"offsets.topic.replication.factor=3",
		fmt.Sprint("offsets.topic.num.partitions=", offsetsPartitions),
		"transaction.state.log.replication.factor=3",
		"transaction.state.log.num.partitions=6",
		"auto.create.topics.enable=false",
		"group.initial.rebalance.delay.ms=0",
		"log.cleaner.dedupe.buffer.size=4000000",
		"initial.broker.registration.timeout.ms=300000",
	}
	return append(settings, r.event.settings...)
}

// startCluster starts three nodes, which become r.cluster.
func (r *run) startCluster(name string) error {
	o := diskcluster.Options{
		Gregor:     r.gregor,
		Nodes:      3,
		Settings:   r.brokerSettings,
		FirstPort:  r.port,
		Dir:        filepath.Join(r.dir, name),
		Images:     filepath.Join(r.images, r.String()+"-"+name),
		Filesystem: "ext4",
		DiskSize:   1 << 30,
	}
	if r.broker == kafka {
		o.Java = r.java
	}
	if r.event.fillsMemory {
		o.Env = []string{smallHeap}
	}
	if r.event.withSpare {
		o.Nodes = spareID
	}
	if r.event.withScram {
		o.ExtraListener = func(id int) string { return "SASL_PLAINTEXT://" + r.scramAddress(id) }
	}
	r.port += 2 * o.Nodes
	if err := os.MkdirAll(o.Dir, 0o755); err != nil {
		return err
	}
	var err error
	r.cluster, err = diskcluster.New(o)
	r.nodes = append(r.nodes, r.cluster...)
	if err != nil {
		return err
	}
	if err := r.cluster.Each((*diskcluster.Node).Start); err != nil {
		return err
	}
	if err := r.awaitReplicas(); err != nil {
		return err
	}
	if r.event.withSpare {
		r.cluster[spareID-1].Stop(syscall.SIGTERM)
		r.cluster = r.cluster[:spareID-1]
	}
	return nil
}

func (r *run) startLoad() error {
	if err := r.startCluster("cluster"); err != nil {
		return err
	}
	if r.event.withScram {
		if err := r.setPassword(); err != nil {
			return err
		}
	}
	if err := errors.Join(r.startPrograms(), r.createTopics(), r.createInternalTopics(), r.awaitTopics(), r.awaitReplicas()); err != nil {
		return err
	}
	if r.event.onlyKafka {
		return nil
	}
	r.startClients(library.producers, "")
	r.startClients(library.consumers, "")
	r.await(startupPatience, works)
	if len(r.stalled) > 0 {
		return fmt.Errorf("some clients do not work:\n%s", r.describe())
	}
	return r.awaitReplicas()
}

// await waits until every client meets the condition, and reports a stall for the others. It returns how long each library took.
func (r *run) await(limit time.Duration, cond condition) map[string]time.Duration {
	began := time.Now()
	took := map[string]time.Duration{}
	for waiting := true; waiting; time.Sleep(100 * time.Millisecond) {
		waiting = false
		waited := time.Since(began)
		r.history.eachRunning(func(c *report) {
			unmet := cond(c)
			if unmet == "" || r.stalled[c.name] {
				return
			}
			took[c.library] = waited
			if waited < limit {
				waiting = true
				return
			}
			r.stalled[c.name] = true
			r.findings.add(c.client, stall, unmet)
		})
	}
	return took
}

// awaitProgress waits until every client has made progress from now on.
func (r *run) awaitProgress() {
	r.history.mark()
	took := r.await(patience, works)
	for library, before := range r.recovery {
		took[library] = max(took[library], before)
	}
	r.recovery = took
}

// drain pauses the producers, and waits until the consumers have read everything. It returns the logs.
func (r *run) drain() (logs, error) {
	r.history.mark()
	r.tellPrograms("pause")
	r.await(patience, isPaused)
	logs, err := r.readLogs()
	if err == nil {
		r.await(patience, hasReadToEnd(logs))
	}
	return logs, err
}

func (r *run) resume() error {
	if err := r.awaitReplicas(); err != nil {
		return err
	}
	r.tellPrograms("resume")
	r.awaitProgress()
	return nil
}

func (r *run) inspect() error {
	r.startClients(library.consumers, "-late")
	if _, err := r.drain(); err != nil {
		return err
	}
	// A stalled producer may still have written, so the logs are read again when no client runs.
	r.killPrograms()
	final, err := r.readLogs()
	if err != nil {
		return err
	}
	r.history.compare(final, r.earlier, r.findings)
	return nil
}
