//go:build linux

package main

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/net/peer"
)

const properties = `node.id=%d
log.dirs=%s
listeners=PLAINTEXT://%s,CONTROLLER://%s
controller.quorum.voters=%s
process.roles=broker,controller
controller.listener.names=CONTROLLER
min.insync.replicas=2
`

// A cluster is three processes that are both broker and controller.
type cluster struct {
	dir     string
	nodes   []*node  // node i+1 is at index i
	network *network // nil if the nodes share the loopback interface
}

type node struct {
	id      int32
	data    string
	host    *host
	disk    disk
	process *exec.Cmd
	client  *peer.Client
}

func (n *node) brokerAddress() string     { return fmt.Sprint(n.host.ip, ":", *port+int(n.id)-1) }
func (n *node) controllerAddress() string { return fmt.Sprint(n.host.ip, ":", *port+int(n.id)+2) }

// dial connects to the broker from its own host, so that a network fault does not affect the connection.
func (n *node) dial(ctx context.Context) (conn net.Conn, _ error) {
	err := n.host.do(func() (err error) {
		conn, err = new(net.Dialer).DialContext(ctx, "tcp", n.brokerAddress())
		return err
	})
	return conn, err
}

// start starts the nodes, on the network or the disks that the fault needs.
func (c *cluster) start(ctx context.Context) error {
	isolated := *faultName == "network"
	if isolated {
		c.network = &network{}
	}
	var voters []string
	for id := int32(1); id <= 3; id++ {
		n := &node{id: id, data: filepath.Join(c.dir, fmt.Sprint(id)), host: newHost()}
		if isolated {
			if err := c.network.add(n.host); err != nil {
				return err
			}
		}
		if *faultName == "disk" {
			if err := n.disk.attach(n.host); err != nil {
				return err
			}
		}
		n.client = peer.New(peer.Options{Timeout: 30 * time.Second, Dial: n.dial})
		c.nodes, voters = append(c.nodes, n), append(voters, fmt.Sprint(id, "@", n.controllerAddress()))
	}
	if isolated {
		c.network.forward()
	}
	for _, n := range c.nodes {
		if err := n.start(strings.Join(voters, ",")); err != nil {
			return err
		}
	}
	return await(ctx, "three unfenced brokers", func() error {
		resp, err := c.nodes[0].client.Request(ctx, &kmsg.MetadataRequest{}, 9)
		if err == nil && len(resp.(*kmsg.MetadataResponse).Brokers) < len(c.nodes) {
			return fmt.Errorf("node 1 lists %d", len(resp.(*kmsg.MetadataResponse).Brokers))
		}
		return err
	})
}

func (n *node) start(voters string) error {
	config := n.data + ".properties"
	if err := os.WriteFile(config, fmt.Appendf(nil, properties, n.id, n.data, n.brokerAddress(), n.controllerAddress(), voters), 0o644); err != nil {
		return err
	}
	output, err := os.Create(n.data + ".log")
	if err != nil {
		return err
	}
	defer output.Close()
	n.process, err = n.host.start(output, slices.Concat(strings.Fields(*server), []string{config})...)
	return err
}

func (c *cluster) stop() {
	for _, n := range c.nodes {
		if n.process != nil {
			n.process.Process.Signal(syscall.SIGKILL)
		}
	}
	for _, n := range c.nodes {
		n.client.Close()
		if n.process != nil {
			n.process.Wait()
		}
	}
}

// processState returns the state of a process as proc(5) names it, such as "T" for stopped.
func processState(cmd *exec.Cmd) (string, error) {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", cmd.Process.Pid))
	if err != nil {
		return "", err
	}
	return strings.Fields(string(b)[strings.LastIndexByte(string(b), ')')+1:])[0], nil
}
