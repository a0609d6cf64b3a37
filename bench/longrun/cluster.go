//go:build linux

package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/gregor-kafka/gregor/bench/internal/memgroup"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/security/certs"
	"github.com/gregor-kafka/gregor/internal/testkit/loopdisk"
)

// The clients of the load authenticate as appUser, who has ACLs. The commands and the audits use the super user.
const (
	adminUser = "admin"
	appUser   = "app"
	password  = "longrun"
)

const diskSize = 32 << 30 // the images are sparse

const nodeProperties = `node.id=%d
log.dirs=%s
listeners=CLIENTS://%s,NODES://%s,CONTROLLER://%s
controller.quorum.voters=%s
ssl.keystore.location=%s
ssl.truststore.location=%s
process.roles=broker,controller
listener.security.protocol.map=CLIENTS:SASL_SSL,NODES:SSL,CONTROLLER:SSL
inter.broker.listener.name=NODES
controller.listener.names=CONTROLLER
listener.name.nodes.ssl.client.auth=required
listener.name.controller.ssl.client.auth=required
ssl.keystore.type=PEM
ssl.truststore.type=PEM
sasl.enabled.mechanisms=SCRAM-SHA-512
super.users=User:admin;User:CN=node
auto.create.topics.enable=false
authorizer.class.name=` + config.StandardAuthorizer + "\n"

const adminProperties = `security.protocol=SASL_SSL
ssl.truststore.type=PEM
ssl.truststore.location=%s
sasl.mechanism=SCRAM-SHA-512
sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="%s" password="%s";
`

// The listeners of a node, as offsets from its first port.
const (
	clientsPort = iota
	nodesPort
	controllerPort
	registryPort
	portsPerNode
)

// A cluster is the main one, the standby, or the one that is restored from the backup.
type cluster struct {
	*run
	name  string
	nodes []*node // node i+1 is at index i
}

type node struct {
	cluster    *cluster
	id         int32
	name, data string
	port       int
	binary     string
	settings   []string      // in addition to nodeProperties
	disk       loopdisk.Disk // has the directory data; zero until it is mounted
	group      *memgroup.Group
	process    atomic.Pointer[process] // nil while the node is meant to be down
}

type process struct {
	*os.Process
	exited chan struct{}
	err    error // valid once exited is closed
}

// newCluster describes a cluster whose nodes use the ports after those of the given number of other nodes.
func (r *run) newCluster(name string, size, others int, binary string, settings ...string) *cluster {
	c := &cluster{run: r, name: name}
	for i := range size {
		n := &node{cluster: c, id: int32(i + 1), name: fmt.Sprint(name, i+1), port: *port + (others+i)*portsPerNode, binary: binary}
		n.data, n.settings = r.path("data", n.name, "data"), append(strings.Fields(*settingsFlag), settings...)
		c.nodes = append(c.nodes, n)
	}
	return c
}

func (r *run) caFile() string      { return r.path("secrets", "ca.crt") }
func (r *run) adminConfig() string { return r.path("secrets", "admin.properties") }

func (r *run) writeSecrets() error {
	ca, err := certs.NewCA("longrun")
	if err != nil {
		return err
	}
	cert, key, err := ca.Issue(certs.Leaf{Name: "node", Hosts: []string{"127.0.0.1"}})
	if err != nil {
		return err
	}
	r.tls = &tls.Config{RootCAs: x509.NewCertPool()}
	r.tls.RootCAs.AppendCertsFromPEM(ca.CertPEM())
	return errors.Join(os.Mkdir(r.path("secrets"), 0o700), os.WriteFile(r.caFile(), ca.CertPEM(), 0o600),
		os.WriteFile(r.path("node.pem"), append(key, cert...), 0o600),
		os.WriteFile(r.adminConfig(), fmt.Appendf(nil, adminProperties, r.caFile(), adminUser, password), 0o600))
}

func (n *node) address(listener int) string { return fmt.Sprint("127.0.0.1:", n.port+listener) }

func (c *cluster) servers() (list []string) {
	for _, n := range c.nodes {
		list = append(list, n.address(clientsPort))
	}
	return list
}

func (n *node) pid() int {
	if p := n.process.Load(); p != nil {
		return p.Pid
	}
	return 0
}

// limit returns the node's command under the memory limit. Without -cgroup, a host that permits no new cgroup gets
// GOMEMLIMIT instead, and the report says so.
func (n *node) limit(command ...string) ([]string, error) {
	if n.group == nil && !n.cluster.softLimit {
		group, err := memgroup.New(*cgroup, *memoryMiB<<20)
		switch {
		case err == nil:
			n.group = &group
		case *cgroup != "":
			return nil, fmt.Errorf("-cgroup: %w", err)
		default:
			log.Printf("limiting memory with GOMEMLIMIT, because no cgroup can be created: %v", err)
			n.cluster.softLimit = true
		}
	}
	if n.group == nil {
		return append([]string{"env", fmt.Sprintf("GOMEMLIMIT=%dMiB", *memoryMiB*8/10)}, command...), nil
	}
	return n.group.Wrap(command), nil
}

// start starts the node's process. If that exits before stop is called, the run fails.
func (n *node) start() error {
	r := n.cluster.run
	var voters []string
	for _, voter := range n.cluster.nodes {
		voters = append(voters, fmt.Sprint(voter.id, "@", voter.address(controllerPort)))
	}
	path := r.path(n.name + ".properties")
	text := fmt.Sprintf(nodeProperties, n.id, n.data, n.address(clientsPort), n.address(nodesPort), n.address(controllerPort),
		strings.Join(voters, ","), r.path("node.pem"), r.caFile())
	if err := os.WriteFile(path, []byte(text+strings.Join(n.settings, "\n")+"\n"), 0o644); err != nil {
		return err
	}
	command, err := n.limit(n.binary, "serve", "--config", path, "--add-scram", fmt.Sprintf("SCRAM-SHA-512=[name=%s,password=%s]", adminUser, password))
	if err != nil {
		return err
	}
	output, err := r.openLog(n.name)
	if err != nil {
		return err
	}
	defer output.Close()
	cmd := child(context.Background(), command...)
	cmd.Stdout, cmd.Stderr = output, output
	if err := cmd.Start(); err != nil {
		return err
	}
	p, group := &process{Process: cmd.Process, exited: make(chan struct{})}, n.group
	n.process.Store(p)
	go func() {
		p.err = cmd.Wait()
		if n.process.Load() == p {
			r.abort(failf("%s has exited by itself (%v; killed at the memory limit: %t)", n.name, p.err, group != nil && group.Killed()))
		}
		close(p.exited)
	}()
	return nil
}

// child returns a command that ends with this program. It has its own session, as a service does, so an interrupt from the
// terminal does not reach it, and Linux schedules it separately from the other processes of the run.
func child(ctx context.Context, command ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setsid: true}
	return cmd
}

// stop sends a signal and waits for the process to exit. After SIGTERM, it must exit with status 0 within a minute.
func (n *node) stop(signal syscall.Signal) error {
	p := n.process.Swap(nil)
	if p == nil {
		return nil
	}
	p.Signal(signal)
	defer time.AfterFunc(time.Minute, func() { p.Kill() }).Stop()
	<-p.exited
	if signal == syscall.SIGTERM && p.err != nil {
		return failf("%s did not shut down cleanly within a minute: %w", n.name, p.err)
	}
	return nil
}

func (c *cluster) createDisks(context.Context) error {
	for _, n := range c.nodes {
		disk, err := loopdisk.New(filepath.Dir(n.data), "ext4", diskSize)
		if err != nil {
			return err
		}
		n.disk = disk
	}
	return nil
}

func each(nodes []*node, f func(*node) error) error {
	for _, n := range nodes {
		if err := f(n); err != nil {
			return err
		}
	}
	return nil
}

func (c *cluster) start(ctx context.Context) error {
	if err := each(c.nodes, (*node).start); err != nil {
		return err
	}
	return c.awaitHealth(ctx)
}

func (c *cluster) close() {
	for _, n := range c.nodes {
		n.stop(syscall.SIGKILL)
		var err error
		if n.disk.Dir != "" {
			err = n.disk.Unmount()
		}
		if n.group != nil {
			err = errors.Join(err, n.group.Remove())
		}
		if err != nil {
			log.Print(err)
		}
	}
}

func (c *cluster) awaitHealth(ctx context.Context) error {
	return await(ctx, "the health of the cluster "+c.name, 10*time.Minute, func() error { return c.do(ctx, "cluster", "health") })
}

// command runs a command of the first node's release, and appends its output to commands.log.
func (c *cluster) command(ctx context.Context, args ...string) (stdout []byte, _ error) {
	cmd := child(ctx, append([]string{c.nodes[0].binary}, args...)...)
	cmd.Env = append(os.Environ(), "GREGOR_BROKER="+strings.Join(c.servers(), ","), "GREGOR_COMMAND_CONFIG="+c.adminConfig(), "GREGOR_OUTPUT=text")
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	stdout, err := cmd.Output()
	c.commands.Printf("%s: gregor %s: %v\n%s%s", c.name, strings.Join(args, " "), cmd.ProcessState, stdout, &stderr)
	switch {
	case ctx.Err() != nil:
		return nil, context.Cause(ctx)
	case errors.As(err, new(*exec.ExitError)):
		return nil, failf("%s: gregor %s: %w: %.1000s%.1000s", c.name, strings.Join(args, " "), err, stdout, &stderr)
	}
	return stdout, err
}

func (c *cluster) do(ctx context.Context, args ...string) error {
	_, err := c.command(ctx, args...)
	return err
}

// step returns a command as a step for inTurn.
func (c *cluster) step(args ...string) func(context.Context) error {
	return func(ctx context.Context) error { return c.do(ctx, args...) }
}

// script runs commands until one fails.
func (c *cluster) script(ctx context.Context, commands ...[]string) error {
	for _, args := range commands {
		if err := c.do(ctx, args...); err != nil {
			return err
		}
	}
	return nil
}

func (c *cluster) client(user string, options ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(c.servers()...), kgo.DialTLSConfig(c.tls), kgo.SASL(scram.Auth{User: user, Pass: password}.AsSha512Mechanism()),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
	}, options...)...)
}
