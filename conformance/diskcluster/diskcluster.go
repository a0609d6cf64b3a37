//go:build linux

// Package diskcluster runs a cluster of gregor or of Kafka in which each node has a file system of its own, so that a suite can
// fill, stall or cut off one node's disk.
//
// A program that uses it must run as root, and as the first process of new mount, network and process namespaces. However it
// ends, the kernel then kills its processes, unmounts its file systems and frees their loop devices.
package diskcluster

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/gregor-kafka/gregor/internal/testkit/loopdisk"
)

// Prepare sets up the namespaces, and the folder for the images of the disks. The images are in memory, so that they
// disappear with the namespace, and a busy disk cannot delay their syncs.
func Prepare(images string) error {
	if os.Getpid() != 1 {
		return errors.New("this program needs its own namespaces; use conformance/run")
	}
	return errors.Join(
		os.MkdirAll(images, 0o755),
		syscall.Mount("tmpfs", images, "tmpfs", 0, ""),
		Command("ip", "link", "set", "lo", "up"),
	)
}

// Options describe a cluster.
type Options struct {
	Gregor string   // the binary
	Java   []string // the command without a main class; if it is set, the nodes run Kafka
	Env    []string // further variables of the nodes, as NAME=VALUE

	Nodes      int
	Settings   func(id int) []string
	FirstPort  int    // each node takes two ports; all are free in the program's own network namespace
	Dir        string // for the configuration files and the logs
	Images     string // the beginning of the paths of the disks
	Filesystem string // ext4 or xfs
	DiskSize   int64
	ExtraDisks int // of each node, with one log directory each

	ExtraListener func(id int) string // an item of the key listeners; may be nil
}

// A Node is a broker and controller with its own disks.
type Node struct {
	loopdisk.Disk                 // has the metadata log
	Disks         []loopdisk.Disk // begins with Disk

	ID      int32
	Address string
	Log     string

	argv    []string
	env     []string
	process *exec.Cmd // nil while the node is down
}

// A Cluster is a list of nodes. The IDs of a new one begin at 1.
type Cluster []*Node

// New creates the disks and the configuration files. After an error, it returns the nodes that Remove must still clean up.
func New(o Options) (Cluster, error) {
	address := func(port int) string { return fmt.Sprint("127.0.0.1:", o.FirstPort+port) }
	var voters []string
	for i := range o.Nodes {
		voters = append(voters, fmt.Sprint(i+1, "@", address(i)))
	}
	var cluster Cluster
	for i := range o.Nodes {
		name := fmt.Sprint("node", i+1)
		n := &Node{ID: int32(i + 1), Address: address(o.Nodes + i), Log: filepath.Join(o.Dir, name+".log"), env: o.Env}
		cluster = append(cluster, n)
		var logDirs []string
		for number := range 1 + o.ExtraDisks {
			disk, err := loopdisk.New(fmt.Sprint(o.Images, "-", name, "-disk", number+1), o.Filesystem, o.DiskSize)
			if err != nil {
				return cluster, err
			}
			n.Disks, logDirs = append(n.Disks, disk), append(logDirs, disk.LogDir())
		}
		n.Disk = n.Disks[0]

		settings := append(o.Settings(i+1), fmt.Sprint("node.id=", n.ID), "log.dirs="+strings.Join(logDirs, ","))
		listeners := "listeners=PLAINTEXT://" + n.Address
		if o.ExtraListener != nil {
			listeners += "," + o.ExtraListener(i+1)
		}
		if o.Java != nil || o.Nodes > 1 { // a single gregor node usually has no controller listener
			listeners += ",CONTROLLER://" + address(i)
			settings = append(settings, "process.roles=broker,controller", "controller.listener.names=CONTROLLER",
				"controller.quorum.voters="+strings.Join(voters, ","))
		}
		if err := n.configure(o, filepath.Join(o.Dir, name+".properties"), append(settings, listeners)); err != nil {
			return cluster, err
		}
	}
	return cluster, nil
}

func (n *Node) configure(o Options, path string, settings []string) error {
	if err := os.WriteFile(path, []byte(strings.Join(settings, "\n")+"\n"), 0o644); err != nil {
		return err
	}
	if o.Java == nil {
		n.argv = []string{o.Gregor, "serve", "--config", path}
		return nil
	}
	n.argv = slices.Concat(o.Java, []string{"kafka.Kafka", path})
	format := slices.Concat(o.Java, []string{"kafka.tools.StorageTool", "format", "-t", "MkU3OEVBNTcwNTJENDM2Qk", "-c", path})
	return Command(format[0], format[1:]...)
}

// Start starts the process, and does not wait until it is ready.
func (n *Node) Start() error {
	cmd := exec.Command(n.argv[0], n.argv[1:]...)
	cmd.Env = append(os.Environ(), n.env...)
	if err := StartLogged(cmd, n.Log); err != nil {
		return err
	}
	n.process = cmd
	return nil
}

// Signal sends a signal to the process, which must have been started.
func (n *Node) Signal(signal syscall.Signal) error { return n.process.Process.Signal(signal) }

// Stop sends the signal and waits for the process to end. It does nothing if the node is down.
func (n *Node) Stop(signal syscall.Signal) {
	if n.process != nil {
		n.Signal(signal)
		n.process.Wait()
		n.process = nil
	}
}

// Each calls f for each node, until one call fails.
func (c Cluster) Each(f func(*Node) error) error {
	for _, n := range c {
		if err := f(n); err != nil {
			return err
		}
	}
	return nil
}

// Disks returns the disks of all nodes.
func (c Cluster) Disks() (all []loopdisk.Disk) {
	for _, n := range c {
		all = append(all, n.Disks...)
	}
	return all
}

// EachDisk calls f for each disk, until one call fails.
func (c Cluster) EachDisk(f func(loopdisk.Disk) error) error {
	for _, disk := range c.Disks() {
		if err := f(disk); err != nil {
			return err
		}
	}
	return nil
}

// Addresses returns the addresses for clients.
func (c Cluster) Addresses() (all []string) {
	for _, n := range c {
		all = append(all, n.Address)
	}
	return all
}

// Freeze stops the processes at once. CutPower must follow.
func (c Cluster) Freeze() error {
	var processes []*os.Process
	for _, n := range c {
		processes = append(processes, n.process.Process)
	}
	return loopdisk.Freeze(processes...)
}

// CutPower leaves the frozen nodes without power for a time. Afterwards they are down, and their disks have only what had
// been written to them.
func (c Cluster) CutPower(outage time.Duration) error {
	if err := c.EachDisk(loopdisk.Disk.CutPower); err != nil {
		return err
	}
	time.Sleep(outage)
	for _, n := range c {
		n.Stop(syscall.SIGKILL)
	}
	// The replay of a journal takes seconds on a busy machine, so the disks are mounted concurrently.
	disks := c.Disks()
	failures := make([]error, len(disks))
	var mounts sync.WaitGroup
	for i, disk := range disks {
		mounts.Go(func() { failures[i] = disk.RestorePower() })
	}
	mounts.Wait()
	return errors.Join(failures...)
}

// Remove kills the nodes and deletes their disks. It keeps a copy of each log directory beside the node's log, for the
// analysis of a failure.
func (c Cluster) Remove() error {
	var failures []error
	for _, n := range c {
		n.Stop(syscall.SIGKILL)
		for i, disk := range n.Disks {
			// The copy is small without the disk reserve. A node that has never started has nothing to copy.
			archive := fmt.Sprint(strings.TrimSuffix(n.Log, ".log"), "-disk", i+1, ".tar.gz")
			Command("tar", "-cSzf", archive, "--exclude=*reserve*", "-C", disk.Dir, "data")
			failures = append(failures, disk.Unmount(), os.Remove(disk.Image))
		}
	}
	return errors.Join(failures...)
}
