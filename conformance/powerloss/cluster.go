//go:build linux

package main

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/conformance/diskcluster"
)

// brokerSettings returns the settings that all nodes of a cell share. They save CPU time and waits for departed group
// members. Only the one of durable mode changes when data is written to disk.
func brokerSettings(c cell) []string {
	replicas := c.nodes()
	settings := []string{
		fmt.Sprint("min.insync.replicas=", min(replicas, 2)), "offsets.topic.num.partitions=3", fmt.Sprint("offsets.topic.replication.factor=", replicas),
		"auto.create.topics.enable=false", "group.initial.rebalance.delay.ms=0", "log.cleaner.backoff.ms=1000", "log.cleaner.dedupe.buffer.size=4000000",
		"initial.broker.registration.timeout.ms=300000",
	}
	for _, topic := range []string{"transaction.state.log", "share.coordinator.state.topic"} {
		settings = append(settings, topic+".num.partitions=3", fmt.Sprint(topic, ".replication.factor=", replicas), fmt.Sprint(topic, ".min.isr=", min(replicas, 2)))
	}
	for _, prefix := range []string{"group.consumer.", "group.consumer.min.", "group.share.", "group.share.min."} {
		settings = append(settings, prefix+"session.timeout.ms=10000", prefix+"heartbeat.interval.ms=1000")
	}
	if c.mode == durable {
		settings = append(settings, "log.flush.interval.messages=1")
	}
	return settings
}

// createNodes creates the disks and the configuration files.
func (r *run) createNodes() (err error) {
	o := diskcluster.Options{
		Gregor:     r.gregor,
		Nodes:      r.nodes(),
		Settings:   func(int) []string { return brokerSettings(r.cell) },
		FirstPort:  r.port,
		Dir:        r.dir,
		Images:     filepath.Join(r.images, r.folder()),
		Filesystem: r.filesystem,
		DiskSize:   2 << 30,
	}
	if r.broker == kafka {
		o.Java = r.java
	}
	r.cluster, err = diskcluster.New(o)
	return err
}

func (o options) javaCommand(args ...string) []string { return slices.Concat(o.java, args) }

// cutPower cuts the power of the nodes for a time, and reports whether their disks have lost data.
func cutPower(nodes diskcluster.Cluster, outage time.Duration) (bool, error) {
	if err := nodes.Freeze(); err != nil {
		return false, err
	}
	before := logSize(nodes)
	err := nodes.CutPower(outage)
	return logSize(nodes) < before, err
}

// health runs gregor cluster health through each node. The command works with Kafka too.
func (r *run) health() error {
	return r.cluster.Each(func(n *diskcluster.Node) error {
		return diskcluster.Command(r.gregor, "cluster", "health", "-b", n.Address)
	})
}

// logSize counts the bytes in the segments of the topic plain. It leaves zeros out, because a file can keep its size
// without its data.
func logSize(nodes diskcluster.Cluster) (size int) {
	for _, n := range nodes {
		for _, path := range n.Segments(plain + "-*") {
			data, _ := os.ReadFile(path)
			size += len(data) - bytes.Count(data, []byte{0})
		}
	}
	return size
}
