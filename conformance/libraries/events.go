//go:build linux

package main

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/gregor-kafka/gregor/conformance/diskcluster"
)

// An event happens to a cluster under load. When it returns, all nodes have been started. It may leave the producers paused.
type event struct {
	name   string
	happen func(*run) error

	settings []string // of the brokers

	toFollower   bool   // node 3 leads none of the libraries' partitions
	losesNothing bool   // gregor must keep every record, although Kafka does not
	withScram    bool   // the libraries authenticate
	fillsMemory  bool   // the brokers have smallHeap, and only the clients that start during the event may notice it
	withSpare    bool   // the cluster has a fourth broker, which is stopped
	onlyKafka    bool   // a control for new clients, so none runs before it
	onlyGregor   bool   // Kafka has no such event
	control      string // the event of Kafka that this one is compared with, if it is another
}

// undisturbed is the control of events in which clients must notice nothing. Kafka's list has no such event.
const undisturbed = "undisturbed"

// noBackgroundSyncs is Kafka's default. With gregor's, a power loss leaves no gap for the clients to pass over.
const noBackgroundSyncs = "log.flush.interval.ms=9223372036854775807"

var events = []event{
	{name: "restart", happen: (*run).restartAll},
	{name: "kill", happen: (*run).kill},
	{name: "short-pause", happen: pauseFor(4 * time.Second)},
	{name: "long-pause", happen: pauseFor(15 * time.Second)},
	{name: "power-loss", happen: (*run).losePower, losesNothing: true},
	{name: "full-leader", happen: (*run).fillDisk},
	{name: "full-follower", happen: (*run).fillDisk, toFollower: true},
	{name: "slow-leader", happen: (*run).slowDisk},
	{name: "slow-follower", happen: (*run).slowDisk, toFollower: true},
	{name: "recreation", happen: (*run).recreateTopics},
	{name: "reassignment", happen: (*run).moveReplicas},

	{name: "unsynced-power-loss", happen: (*run).losePower, onlyGregor: true, control: "power-loss", settings: []string{noBackgroundSyncs}},
	{name: "corruption", happen: (*run).repairCorruption, onlyGregor: true, control: undisturbed},
	{name: "accepted-hold", happen: (*run).acceptCorruption, onlyGregor: true, control: undisturbed},
	{name: "undelete", happen: (*run).undelete, onlyGregor: true, control: "recreation"},
	{name: "restore", happen: (*run).restore, onlyGregor: true, control: undisturbed},
	{name: "promotion", happen: (*run).promoteMirror, onlyGregor: true, control: undisturbed},
	{name: "same-password", happen: (*run).setSamePassword, onlyGregor: true, control: undisturbed, withScram: true, settings: scramSettings},
	// A restart is the event in which Kafka closes the connections of running clients.
	{name: "new-salt", happen: (*run).setNewSalt, onlyGregor: true, control: "restart", withScram: true, settings: scramSettings},

	// Kafka's groups skip records in these events, so it is no control.
	{name: "added-partition", happen: (*run).addPartition, onlyGregor: true, control: undisturbed},
	{name: "idle-group", happen: (*run).leaveGroupsIdle, onlyGregor: true, control: undisturbed, settings: []string{frequentExpiry}},

	{name: "full-groups", happen: (*run).fillGroups, onlyGregor: true, control: "no-coordinator", fillsMemory: true},
	{name: "full-producers", happen: (*run).fillProducers, onlyGregor: true, control: "few-replicas", fillsMemory: true},
	{name: "full-connections", happen: (*run).fillConnections, onlyGregor: true, control: "connection-limit", fillsMemory: true},
	{name: "no-coordinator", happen: (*run).loseCoordinators, onlyKafka: true, withSpare: true},
	{name: "few-replicas", happen: (*run).lackReplicas, onlyKafka: true, withSpare: true},
	{name: "connection-limit", happen: (*run).fillConnections, onlyKafka: true, settings: []string{fewConnections}},
}

func (r *run) victim() *diskcluster.Node { return r.cluster[2] }

// restart stops a node cleanly, calls meanwhile, and gives the node its partitions back.
func (r *run) restart(n *diskcluster.Node, meanwhile func() error) error {
	n.Stop(syscall.SIGTERM)
	if err := meanwhile(); err != nil {
		return err
	}
	return r.bringBack(n)
}

func (r *run) bringBack(n *diskcluster.Node) error {
	if err := n.Start(); err != nil {
		return err
	}
	return r.electPreferredLeaders()
}

// restartAll is a rolling restart. Each node stays away long enough for the clients to see the cluster without it.
func (r *run) restartAll() error {
	return r.cluster.Each(func(n *diskcluster.Node) error {
		return r.restart(n, func() error {
			time.Sleep(3 * time.Second)
			return nil
		})
	})
}

func (r *run) kill() error {
	r.victim().Stop(syscall.SIGKILL)
	time.Sleep(12 * time.Second) // longer than a broker's session
	return r.bringBack(r.victim())
}

func pauseFor(d time.Duration) func(*run) error {
	return func(r *run) error {
		if err := r.victim().Signal(syscall.SIGSTOP); err != nil {
			return err
		}
		time.Sleep(d)
		return r.victim().Signal(syscall.SIGCONT)
	}
}

// losePower cuts the power of all nodes. The producers then stay quiet for a while, and their next records start new
// segments, so that consumers meet whatever the loss has left at the end of a log and at the end of a segment.
func (r *run) losePower() error {
	if err := r.cluster.Each((*diskcluster.Node).WriteBackAll); err != nil {
		return err
	}
	time.Sleep(7 * time.Second) // includes a checkpoint of the high watermarks
	if err := r.cluster.Freeze(); err != nil {
		return err
	}
	r.tellPrograms("pause")
	if err := r.cluster.CutPower(time.Second); err != nil {
		return err
	}
	if err := errors.Join(r.cluster.Each((*diskcluster.Node).Start), r.awaitReplicas(), r.setSegmentMs("5000")); err != nil {
		return err
	}
	time.Sleep(5 * time.Second)
	return nil
}

// fillDisk lets another program take all the space on a node's disk. Kafka exits, and is started again afterwards. gregor keeps
// running, and gets the same restart.
func (r *run) fillDisk() error {
	const ballast = "ballast"
	if err := r.victim().Fill(ballast); err != nil {
		return err
	}
	// Records are appended until a file needs a new block, and the other nodes take over after a session at most.
	time.Sleep(25 * time.Second)
	if r.event.toFollower { // otherwise the node has the only replicas of some partitions
		r.awaitProgress()
	}
	return r.restart(r.victim(), func() error { return os.Remove(filepath.Join(r.victim().Dir, ballast)) })
}

// slowDisk makes most writes of a node wait for up to a second.
func (r *run) slowDisk() error {
	for range 15 {
		if err := r.victim().Stall(time.Second); err != nil {
			return err
		}
		time.Sleep(100 * time.Millisecond)
	}
	return nil
}

// recreateTopics also restarts the nodes while the new partitions are empty, as those of a quiet topic are.
func (r *run) recreateTopics() (err error) {
	if r.earlier, err = r.drain(); err != nil {
		return err
	}
	if err := errors.Join(r.deleteTopics(), r.createTopics(), r.awaitReplicas()); err != nil {
		return err
	}
	return r.restartAll()
}

// moveReplicas takes a replica from each partition, and then adds it again as the leader.
func (r *run) moveReplicas() error {
	err := r.reassign(func(kind string, partition int32) []int32 {
		replicas := r.event.replicas(kind, (partition+1)%partitions)
		return replicas[:min(len(replicas), 2)]
	})
	if err != nil {
		return err
	}
	r.awaitProgress()
	return errors.Join(r.reassign(r.event.replicas), r.electPreferredLeaders())
}

// flipBit corrupts the first or the last record in the first segment of each partition that node 3 leads.
func (r *run) flipBit(kind string, find func(data, value []byte) int) error {
	for _, topic := range topicsOf(kind) {
		segments := r.victim().Segments(topic + "-2")
		if len(segments) == 0 {
			return fmt.Errorf("%s-2 has no segment", topic)
		}
		data, err := os.ReadFile(segments[0])
		if err != nil {
			return err
		}
		position := find(data, []byte("producer:"))
		if position < 0 {
			return fmt.Errorf("%s has no record", segments[0])
		}
		data[position] ^= 1
		if err := os.WriteFile(segments[0], data, 0o644); err != nil {
			return err
		}
	}
	return nil
}

// repairCorruption corrupts a batch that the other replicas still have. The new consumers are the first to read it. The
// running clients are replaced, so that the restart does not count for this event.
func (r *run) repairCorruption() error {
	if _, err := r.drain(); err != nil {
		return err
	}
	r.killPrograms()
	if err := r.restart(r.victim(), func() error { return r.flipBit(plain, bytes.Index) }); err != nil {
		return err
	}
	return r.startNewClients()
}

func (r *run) startNewClients() error {
	if err := r.startPrograms(); err != nil {
		return err
	}
	r.startClients(library.producers, newSuffix)
	r.startClients(library.consumers, newSuffix)
	return nil
}

// acceptCorruption gives up the only copy of the last batch of a segment.
func (r *run) acceptCorruption() (err error) {
	if err := r.setSegmentMs("1000"); err != nil {
		return err
	}
	r.awaitProgress()
	r.awaitProgress()
	if r.earlier, err = r.drain(); err != nil {
		return err
	}
	r.killPrograms()
	if err := r.restart(r.victim(), func() error { return r.flipBit(single, bytes.LastIndex) }); err != nil {
		return err
	}
	// A broker finds corruption when it is read, so each attempt to read the logs may bring new holds.
	// The killed programs may have left transactions open, at which a read of committed records would stop.
	err = diskcluster.Await(patience, func() error {
		var failures []error
		for _, topic := range topicsOf(single) {
			failures = append(failures, r.command("consume", topic, "--from", "beginning", "--to-end", "--read-committed=false"))
		}
		if err := errors.Join(failures...); err != nil {
			return errors.Join(err, r.command("holds", "accept", "--all", "--execute", "--yes"))
		}
		return nil
	})
	return errors.Join(err, r.startNewClients())
}

func (r *run) undelete() error {
	if _, err := r.drain(); err != nil {
		return err
	}
	if err := r.deleteTopics(); err != nil {
		return err
	}
	time.Sleep(3 * time.Second)
	for _, topic := range allTopics {
		if err := r.command("topics", "undelete", topic); err != nil {
			return err
		}
	}
	return nil
}

// restore replaces the topics with those of a backup. As the manual says, the clients are stopped first.
func (r *run) restore() error {
	if _, err := r.drain(); err != nil {
		return err
	}
	r.killPrograms()
	if err := r.removeMembers(); err != nil { // the restore rejects groups whose members subscribe to its topics
		return err
	}
	backups := filepath.Join(r.dir, "backups")
	if err := r.command("backup", "create", backups); err != nil {
		return err
	}
	if err := errors.Join(r.deleteTopics(), r.command("backup", "restore", backups, "--topics", strings.Join(allTopics, ","))); err != nil {
		return err
	}
	return errors.Join(r.awaitReplicas(), r.startNewClients())
}

// promoteMirror moves the clients to a second cluster that has mirrored the first.
func (r *run) promoteMirror() error {
	source := r.cluster
	if err := r.startCluster("standby"); err != nil {
		return err
	}
	if err := errors.Join(r.createInternalTopics(), r.command("mirror", "create", "move", "--from", source[0].Address, "--topics", ".*")); err != nil {
		return err
	}
	r.awaitProgress()
	standby := r.cluster
	r.cluster = source
	if _, err := r.drain(); err != nil {
		return err
	}
	r.killPrograms()
	r.cluster = standby
	err := diskcluster.Await(patience, func() error { return r.command("mirror", "promote", "move", "--execute", "--yes") })
	return errors.Join(err, r.startNewClients())
}
