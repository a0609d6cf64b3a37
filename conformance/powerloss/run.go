//go:build linux

package main

import (
	"cmp"
	"errors"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/conformance/diskcluster"
	"github.com/gregor-kafka/gregor/internal/testkit/loopdisk"
)

const (
	// unsyncedTime lies between the writeback of all files and the power loss. It includes a checkpoint of the high
	// watermarks, which is written every 5 seconds.
	unsyncedTime = 7 * time.Second
	// An outage of one node outlasts a broker's session, so that the others take over.
	outageOfOne, outageOfAll = 12 * time.Second, time.Second
	// patience is how long a step may take. It exceeds the clients' transaction timeout and the wait for its check.
	patience = 80 * time.Second
	// startupPatience applies to steps that start JVMs, which take long on a busy machine.
	startupPatience = 4 * time.Minute
)

// A run is a cell in progress.
type run struct {
	options
	result
	dir          string // for the logs and the events
	port         int    // the first of those that the cell may use
	cluster      diskcluster.Cluster
	libraries    []*library
	clients      []client
	history      *history
	random       *rand.Rand
	lastSequence int // of lastWriter
}

// awaitNone calls f until it returns nothing or the time is over, and returns its last result.
func awaitNone[T any](limit time.Duration, f func() []T) (found []T) {
	diskcluster.Await(limit, func() error {
		if found = f(); len(found) > 0 {
			return errors.New("not yet")
		}
		return nil
	})
	return found
}

func runCell(o options, c cell, port int) result {
	r := &run{options: o, cell: c, port: port, dir: filepath.Join(o.logs, c.folder()), history: newHistory()}
	r.random = rand.New(rand.NewPCG(o.seed, uint64(port))) // each cell has its own times
	defer r.cleanUp()
	steps := []struct {
		name string
		run  func() error
	}{
		{"starting the cluster", r.startCluster},
		{"starting the load", r.startLoad},
		{"cutting the power repeatedly", r.cutRepeatedly},
		{"adding the clients that stop before the last cut", r.addLeavingClients},
		{"writing back", r.writeBack},
		{"cutting the power for the last time", r.losePower},
		{"waiting for the clients", r.resume},
		{"reading the result", r.inspect},
	}
	for _, step := range steps {
		log.Printf("%v: %s", c, step.name)
		if err := step.run(); err != nil {
			r.err = fmt.Errorf("%s: %w", step.name, err)
			break
		}
	}
	r.history.count(&r.result)
	return r.result
}

func (r *run) cleanUp() {
	for _, l := range r.libraries {
		l.kill()
	}
	if err := r.cluster.Remove(); err != nil {
		log.Printf("%v: removing the disks: %v", r.cell, err)
	}
	log.Printf("%v: finished", r.cell)
}

func (r *run) clientsThat(chosen func(client) bool) []client {
	return slices.DeleteFunc(slices.Clone(r.clients), func(c client) bool { return !chosen(c) })
}

func (r *run) clientsOf(s span) []client {
	return r.clientsThat(func(c client) bool { return c.span == s })
}

// A delay is a client that has not met a condition.
type delay struct {
	span        span
	description string
}

func (r *run) awaitClients(limit time.Duration, clients []client, cond condition) []delay {
	return awaitNone(limit, func() (delays []delay) {
		for _, c := range clients {
			if unmet := r.history.unmet(c.name, cond); unmet != "" {
				delays = append(delays, delay{c.span, c.name + " " + unmet})
			}
		}
		return delays
	})
}

func (r *run) startCluster() error {
	if err := os.MkdirAll(r.dir, 0o755); err != nil {
		return err
	}
	if err := r.createNodes(); err != nil {
		return err
	}
	if err := errors.Join(r.cluster.Each((*diskcluster.Node).Start), r.startLibraries()); err != nil {
		return err
	}
	if err := diskcluster.Await(startupPatience, r.health); err != nil {
		return err
	}
	return r.createTopics()
}

func (r *run) startLoad() error {
	var shareGroups []string
	for _, c := range r.clientsThat(func(c client) bool { return c.role == "share" && c.span != beforeCut }) {
		shareGroups = append(shareGroups, c.id)
	}
	if err := r.configure(kmsg.ConfigResourceTypeGroupConfig, "share.auto.offset.reset", "earliest", shareGroups...); err != nil {
		return err
	}
	running := r.clientsOf(throughout)
	// The first client of Java starts alone, because a JVM that loads its classes beside the load is slow on a busy machine.
	if err := r.startClients(running[:1]); err != nil {
		return err
	}
	if err := r.startClients(running[1:]); err != nil {
		return err
	}
	return diskcluster.Await(patience, r.health)
}

// startClients returns when all of the clients work.
func (r *run) startClients(clients []client) error {
	for _, c := range clients {
		c.start()
	}
	if delays := r.awaitClients(startupPatience, clients, works); len(delays) > 0 {
		return errors.New(delays[0].description)
	}
	return nil
}

func (r *run) addLeavingClients() error {
	if err := r.startClients(r.clientsOf(beforeCut)); err != nil {
		return err
	}
	// A roll syncs the segment, so the compacted topic must not roll until the power is back.
	if err := r.configure(kmsg.ConfigResourceTypeTopic, "segment.ms", "3600000", compacted); err != nil {
		return err
	}
	return diskcluster.Await(patience, r.health)
}

// writeBack does in seconds what Linux does in half a minute: it writes each file to disk at another time. Partition 0
// of each topic keeps the state of the beginning, partition 1 that of a random time, and partition 2 nearly all. This
// includes the internal topics, so a coordinator can be ahead of the partitions or behind them.
func (r *run) writeBack() error {
	r.history.countWriteback()
	if err := r.cluster.EachDisk(loopdisk.Disk.WriteBackAll); err != nil {
		return err
	}
	type event struct {
		at time.Duration
		do func() error
	}
	leaving := r.clientsOf(beforeCut)
	events := []event{{unsyncedTime - 2*time.Second, func() error {
		for _, c := range leaving {
			c.stop()
		}
		return nil
	}}}
	for _, disk := range r.cluster.Disks() {
		for _, topic := range append([]string{"__consumer_offsets", "__transaction_state", "__share_group_state"}, topics...) {
			events = append(events,
				event{r.upTo(unsyncedTime), func() error { return disk.WriteBack(topic + "-1") }},
				event{unsyncedTime - r.upTo(time.Second), func() error { return disk.WriteBack(topic + "-2") }})
		}
	}
	slices.SortFunc(events, func(a, b event) int { return cmp.Compare(a.at, b.at) })
	began := time.Now()
	for _, e := range events {
		time.Sleep(e.at - time.Since(began))
		if err := e.do(); err != nil {
			return err
		}
	}
	delays := r.awaitClients(patience, leaving, hasStopped)
	delays = append(delays, r.awaitClients(patience, r.clientsOf(throughout), works)...)
	if len(delays) > 0 {
		return errors.New(delays[0].description)
	}
	return nil
}

func (r *run) losePower() error {
	victims, outage := r.cluster, outageOfAll
	if r.cut == oneOfThree {
		leader, err := r.activeController()
		if err != nil {
			return err
		}
		victims, outage = diskcluster.Cluster{leader}, outageOfOne
	}
	if err := r.withhold(); err != nil {
		return err
	}
	dropped, err := r.cyclePower(victims, outage)
	if err == nil && r.broker == kafka && !dropped { // gregor may have synced everything
		return errNothingLost
	}
	return err
}

var errNothingLost = errors.New("the disks have lost nothing, because the kernel has written all pages early")

func (r *run) addStuck(delays []delay) {
	for _, d := range delays {
		if d.span == throughout {
			r.findings.add(runningStuck, "%s", d.description)
		} else {
			r.findings.add(newStuck, "%s", d.description)
		}
	}
}

// resume starts the new clients, and stops the producers once all of them have written again.
func (r *run) resume() error {
	for _, c := range r.clientsOf(afterCut) {
		c.start()
	}
	producers := r.clientsThat(func(c client) bool { return c.span != beforeCut && !c.consumes() })
	r.addStuck(r.awaitClients(patience, producers, works))
	// More transactions follow, whose markers must not decide those that the power loss has interrupted.
	time.Sleep(2 * time.Second)
	for _, c := range producers {
		c.stop()
	}
	r.awaitClients(patience, slices.DeleteFunc(producers, func(c client) bool { return r.history.unmet(c.name, works) != "" }), hasStopped)
	return r.configure(kmsg.ConfigResourceTypeTopic, "segment.ms", "500", compacted)
}

// inspect waits until the cluster and the consumers have settled, and then compares the history with the cluster.
func (r *run) inspect() error {
	last, err := r.appendLast(topics...)
	if err != nil {
		return err
	}
	var waits sync.WaitGroup // each adds findings of its own kinds
	waits.Go(func() { r.findings[openTransactions] = awaitNone(patience, r.openTransactions) })
	waits.Go(func() { r.findings[notCompacted] = awaitNone(patience, func() []string { return r.uncompacted(last) }) })
	waits.Go(func() {
		r.findings[unfinishedMoves] = awaitNone(patience, func() []string { return futureLogs(r.cluster) })
	})
	waits.Go(func() {
		r.addStuck(r.awaitClients(patience, r.clientsThat(func(c client) bool { return c.span != beforeCut && c.consumes() }), hasReadAll))
	})
	waits.Go(func() {
		if err := diskcluster.Await(patience, r.health); err != nil {
			r.findings.add(unhealthy, "%v", err)
		}
	})
	waits.Wait()
	r.compare()
	if r.broker == gregor {
		r.checkDirectories()
	}
	return nil
}

// compare ends the clients, and compares their history with the cluster.
func (r *run) compare() {
	for _, l := range r.libraries {
		l.kill()
	}
	a, err := r.audit()
	if err != nil {
		r.findings.add(newStuck, "%v", err)
	}
	r.history.compare(a, &r.findings)
}

// checkDirectories shuts the nodes down and runs gregor check.
func (r *run) checkDirectories() {
	var stops sync.WaitGroup
	for _, n := range r.cluster {
		stops.Go(func() { n.Stop(syscall.SIGTERM) })
	}
	stops.Wait()
	for _, n := range r.cluster {
		if err := diskcluster.Command(r.gregor, "check", "--quiet", n.Disks[0].LogDir(), n.Disks[1].LogDir()); err != nil {
			r.findings.add(unhealthy, "%v", err)
		}
	}
}
