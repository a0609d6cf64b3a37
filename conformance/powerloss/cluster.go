//go:build linux

package main

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/gregor-kafka/gregor/internal/testkit/loopdisk"
)

// newAddress returns the cell's next port. The program has its own network namespace, so all ports are free.
func (r *run) newAddress() string {
	r.port++
	return fmt.Sprint("127.0.0.1:", r.port)
}

// A node is a broker and controller with its own disk.
type node struct {
	loopdisk.Disk
	address string
	argv    []string
	log     string
	process *exec.Cmd // nil while the node is down
}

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
func (r *run) createNodes() error {
	var controllers, voters []string
	for id := 1; id <= r.nodes(); id++ {
		controllers = append(controllers, r.newAddress())
		voters = append(voters, fmt.Sprint(id, "@", controllers[id-1]))
	}
	for i, controller := range controllers {
		name := fmt.Sprint("node", i+1)
		d, err := loopdisk.New(filepath.Join(r.images, r.folder()+"-"+name), r.filesystem, 2<<30)
		if err != nil {
			return err
		}
		config := filepath.Join(r.dir, name+".properties")
		n := &node{Disk: d, address: r.newAddress(), argv: []string{r.gregor, "serve", "--config", config}, log: filepath.Join(r.dir, name+".log")}
		r.cluster = append(r.cluster, n)
		settings := append(brokerSettings(r.cell), fmt.Sprint("node.id=", i+1), "log.dirs="+d.LogDir())
		listeners := "listeners=PLAINTEXT://" + n.address
		if r.broker == kafka || r.nodes() > 1 { // a single gregor node usually has no controller listener
			listeners += ",CONTROLLER://" + controller
			settings = append(settings, "process.roles=broker,controller", "controller.listener.names=CONTROLLER", "controller.quorum.voters="+strings.Join(voters, ","))
		}
		if err := os.WriteFile(config, []byte(strings.Join(append(settings, listeners), "\n")+"\n"), 0o644); err != nil {
			return err
		}
		if r.broker == kafka {
			n.argv = r.javaCommand("kafka.Kafka", config)
			format := r.javaCommand("kafka.tools.StorageTool", "format", "-t", "MkU3OEVBNTcwNTJENDM2Qk", "-c", config)
			if err := command(format[0], format[1:]...); err != nil {
				return err
			}
		}
	}
	return nil
}

func (o options) javaCommand(args ...string) []string { return slices.Concat(o.java, args) }

// startLogged starts a process, and appends its standard error to a file, and its output too unless that is taken.
func startLogged(cmd *exec.Cmd, path string) error {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	defer file.Close()
	cmd.Stderr = file
	if cmd.Stdout == nil {
		cmd.Stdout = file
	}
	return cmd.Start()
}

func (n *node) start() error {
	cmd := exec.Command(n.argv[0], n.argv[1:]...)
	if err := startLogged(cmd, n.log); err != nil {
		return err
	}
	n.process = cmd
	return nil
}

// stop sends the signal and waits for the process to end.
func (n *node) stop(signal syscall.Signal) {
	if n.process != nil {
		n.process.Process.Signal(signal)
		n.process.Wait()
		n.process = nil
	}
}

// cutPower cuts the power of the nodes for a time, and reports whether their disks have lost data.
func cutPower(nodes []*node, outage time.Duration) (bool, error) {
	var processes []*os.Process
	for _, n := range nodes {
		processes = append(processes, n.process.Process)
	}
	if err := loopdisk.Freeze(processes...); err != nil {
		return false, err
	}
	var lost int64
	for _, n := range nodes {
		lost += n.logSize()
		if err := n.CutPower(); err != nil {
			return false, err
		}
	}
	time.Sleep(outage)
	for _, n := range nodes {
		n.stop(syscall.SIGKILL)
	}
	for _, n := range nodes {
		if err := n.RestorePower(); err != nil {
			return false, err
		}
		lost -= n.logSize()
	}
	return lost > 0, nil
}

func each(nodes []*node, f func(*node) error) error {
	for _, n := range nodes {
		if err := f(n); err != nil {
			return err
		}
	}
	return nil
}

// health runs gregor cluster health through each node. The command works with Kafka too.
func (r *run) health() error {
	return each(r.cluster, func(n *node) error { return command(r.gregor, "cluster", "health", "-b", n.address) })
}

func command(name string, args ...string) error {
	if out, err := exec.Command(name, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s %s: %w: %s", filepath.Base(name), args[0], err, out)
	}
	return nil
}

// logSize counts the bytes in the segments of the topic plain. It leaves zeros out, because a file can keep its size
// without its data.
func (n *node) logSize() (size int64) {
	for _, path := range n.Segments(plain + "-*") {
		data, _ := os.ReadFile(path)
		size += int64(len(data) - bytes.Count(data, []byte{0}))
	}
	return size
}
