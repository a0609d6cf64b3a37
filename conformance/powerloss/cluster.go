//go:build linux

package main

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/gregor-kafka/gregor/conformance/diskcluster"
)

// brokerSettings returns the settings that all nodes of a cell share. They save CPU time and waits for departed group
// members. Only the one of the mode interval changes when data is written to disk, and gregor chooses its replicas itself.
func brokerSettings(c cell) []string {
	settings := []string{
		"auto.create.topics.enable=false", "group.initial.rebalance.delay.ms=0", "log.cleaner.backoff.ms=1000", "log.cleaner.dedupe.buffer.size=4000000",
		"initial.broker.registration.timeout.ms=300000",
		"offsets.topic.num.partitions=3", "transaction.state.log.num.partitions=3", "share.coordinator.state.topic.num.partitions=3",
	}
	for _, prefix := range []string{"group.consumer.", "group.consumer.min.", "group.share.", "group.share.min."} {
		settings = append(settings, prefix+"session.timeout.ms=10000", prefix+"heartbeat.interval.ms=1000")
	}
	if c.mode == interval {
		settings = append(settings, "log.flush.interval.ms=1000")
	}
	if c.broker == kafka {
		for _, prefix := range []string{"default", "offsets.topic", "transaction.state.log", "share.coordinator.state.topic"} {
			settings = append(settings, fmt.Sprint(prefix, ".replication.factor=", c.nodes()))
		}
		for _, key := range []string{"min.insync.replicas", "transaction.state.log.min.isr", "share.coordinator.state.topic.min.isr"} {
			settings = append(settings, fmt.Sprint(key, "=", min(c.nodes(), 2)))
		}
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
		DiskSize:   1 << 30,
		ExtraDisks: 1,
	}
	if r.broker == kafka {
		o.Java = r.java
	}
	r.cluster, err = diskcluster.New(o)
	return err
}

func (o options) javaCommand(args ...string) []string { return slices.Concat(o.java, args) }

// health runs gregor cluster health through each node. The command works with Kafka too.
func (r *run) health() error { return r.cluster.Each(r.healthThrough) }

func (r *run) healthThrough(n *diskcluster.Node) error {
	return diskcluster.Command(r.gregor, "cluster", "health", "-b", n.Address)
}

// logSize counts the bytes in the segments of the topic plain. It leaves zeros out, because a file can keep its size
// without its data.
func logSize(nodes diskcluster.Cluster) (size int) {
	for _, disk := range nodes.Disks() {
		for _, path := range disk.Segments(plain + "-*") {
			data, _ := os.ReadFile(path)
			size += len(data) - bytes.Count(data, []byte{0})
		}
	}
	return size
}
