package main

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/testkit/released"
)

// The settings of each format add to those of the formats before it. They keep the files small, and make the periodic
// tasks run soon.
const (
	format1Settings = `log.index.size.max.bytes=1200
log.index.interval.bytes=256
log.initial.task.delay.ms=0
log.retention.check.interval.ms=1000
log.cleaner.backoff.ms=1000
log.cleaner.dedupe.buffer.size=2097152
offsets.topic.num.partitions=2
group.initial.rebalance.delay.ms=0
`
	format2Settings = `listener.security.protocol.map=PLAINTEXT:PLAINTEXT,USERS:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT
inter.broker.listener.name=PLAINTEXT
sasl.enabled.mechanisms=SCRAM-SHA-256,SCRAM-SHA-512
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:ANONYMOUS
delegation.token.secret.key=only-for-tests
metadata.log.max.record.bytes.between.snapshots=4096
metadata.max.idle.interval.ms=0
transaction.state.log.num.partitions=2
group.consumer.session.timeout.ms=1800000
group.consumer.max.session.timeout.ms=1800000
`
	format3Settings = `gregor.tier=file://./tier
gregor.tier.upload.lag.max.ms=1000
gregor.tier.backup.interval.ms=1000
rlmm.config.remote.log.metadata.topic.num.partitions=2
share.coordinator.state.topic.num.partitions=1
group.share.session.timeout.ms=1800000
group.share.max.session.timeout.ms=1800000
group.streams.session.timeout.ms=1800000
group.streams.max.session.timeout.ms=1800000
`
	format4Settings = `gregor.disk.reserve.bytes=65536
gregor.undelete.grace.ms=3600000
gregor.registry.anonymous=true
`
	// The recovery points stay behind the records that the power loss takes.
	format5Settings = `log.flush.offset.checkpoint.interval.ms=3600000
`
	sourceSettings = format1Settings + format4Settings + `transaction.state.log.num.partitions=1
metadata.max.idle.interval.ms=0
`
	encryptionSettings = `rsm.config.compression.enabled=true
rsm.config.encryption.enabled=true
rsm.config.encryption.key.pair.id=test
rsm.config.encryption.key.pairs=test
rsm.config.encryption.key.pairs.test.public.key.file=tier.pub
rsm.config.encryption.key.pairs.test.private.key.file=tier.key
`
)

func (g *generator) address(node, portOffset int) string {
	return fmt.Sprint("127.0.0.1:", g.basePort+portOffset+node)
}

// configure writes the properties of all nodes, and the tier's keys.
func (g *generator) configure() {
	shared := strings.Join([]string{format1Settings, format2Settings, format3Settings, format4Settings, format5Settings}[:g.set.Format], "")
	if g.set.Format >= 4 {
		// The tier stores its absolute path, so this one is the same on every machine.
		shared = strings.Replace(shared, "file://./", "file:///proc/self/cwd/", 1)
	}
	if g.set.Encrypted {
		shared += encryptionSettings
		g.writeKeys()
	}
	if g.set.Nodes > 1 {
		shared += "process.roles=broker,controller\ncontroller.listener.names=CONTROLLER\n" + g.quorumSetting()
	}
	for id := 1; id <= g.set.Nodes; id++ {
		listeners := "PLAINTEXT://" + g.address(id, 0)
		if g.set.Format >= 2 {
			listeners += ",USERS://" + g.address(id, released.SASLPortOffset)
		}
		if g.set.Nodes > 1 {
			listeners += ",CONTROLLER://" + g.address(id, released.ControllerPortOffset)
		}
		settings := shared
		if g.set.Format >= 4 {
			settings += "gregor.registry.listener=" + g.address(id, released.RegistryPortOffset) + "\n"
		}
		g.writeProperties(id, listeners, settings)
	}
	for _, id := range released.NodeIDs(g.set)[g.set.Nodes:] {
		g.writeProperties(id, "PLAINTEXT://"+g.address(id, 0), sourceSettings)
	}
}

func (g *generator) writeProperties(id int, listeners, settings string) {
	g.writeFile(fmt.Sprintf("node%d.properties", id), fmt.Sprintf("node.id=%d\nlog.dirs=node%[1]d/a,node%[1]d/b\nlisteners=%s\n%s", id, listeners, settings))
}

func (g *generator) quorumSetting() string {
	var servers, voters []string
	for id := 1; id <= g.set.Nodes; id++ {
		address := g.address(id, released.ControllerPortOffset)
		servers, voters = append(servers, address), append(voters, fmt.Sprintf("%d@%s", id, address))
	}
	if g.set.DynamicVoters {
		return "controller.quorum.bootstrap.servers=" + strings.Join(servers, ",") + "\n"
	}
	return "controller.quorum.voters=" + strings.Join(voters, ",") + "\n"
}

func (g *generator) writeKeys() {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	g.must(err)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	g.must(err)
	public, err := x509.MarshalPKIXPublicKey(&key.PublicKey)
	g.must(err)
	g.writeFile("tier.key", string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})))
	g.writeFile("tier.pub", string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: public})))
}

// command returns an invocation of the released binary that the user's environment does not affect.
func (g *generator) command(args ...string) *exec.Cmd {
	cmd := exec.Command(g.binary, args...)
	cmd.Dir, cmd.Env = g.dir, []string{"GREGOR_PROFILE_DIR=" + g.path("profiles")}
	return cmd
}

// A node is a running process.
type node struct {
	id      int
	process *os.Process
	exited  chan struct{}
	err     error // valid once exited is closed
}

// start starts all nodes, and waits until they serve. The client is closed when they end.
func (g *generator) start(flags ...string) *released.Client {
	for _, id := range released.NodeIDs(g.set) {
		output, err := os.OpenFile(filepath.Join(g.logs, fmt.Sprintf("node%d.log", id)), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644)
		g.must(err)
		cmd := g.command("serve", "--config", fmt.Sprintf("node%d.properties", id))
		cmd.Args = append(cmd.Args, flags...)
		cmd.Stdout, cmd.Stderr = output, output
		g.must(cmd.Start())
		n := &node{id: id, process: cmd.Process, exited: make(chan struct{})}
		g.nodes = append(g.nodes, n)
		go func() {
			n.err = cmd.Wait()
			close(n.exited)
		}()
		g.must(output.Close())
	}
	for _, n := range g.nodes {
		g.awaitListener(n)
	}
	g.client = released.NewClient(g.ctx, g, g.set, g.address(1, 0), new(net.Dialer).DialContext)
	g.client.AwaitNodes()
	return g.client
}

func (g *generator) awaitListener(n *node) {
	for timeout := time.After(time.Minute); ; {
		select {
		case <-n.exited:
			g.Fatalf("node %d exited at startup: %v", n.id, n.err)
		case <-timeout:
			g.Fatalf("node %d does not listen", n.id)
		case <-time.After(100 * time.Millisecond):
		}
		if conn, err := net.Dial("tcp", g.address(n.id, 0)); err == nil {
			g.must(conn.Close())
			return
		}
	}
}

// end sends a signal to all nodes at once, and returns them when they have exited.
func (g *generator) end(signal os.Signal) []*node {
	if g.client != nil {
		g.client.Close()
	}
	nodes := g.nodes
	g.nodes, g.client = nil, nil
	for _, n := range nodes {
		_ = n.process.Signal(signal) // fails only if the node has exited already
	}
	for _, n := range nodes {
		<-n.exited
	}
	return nodes
}

func (g *generator) shutDown() {
	for _, n := range g.end(os.Interrupt) {
		if n.err != nil {
			g.Fatalf("node %d did not shut down cleanly: %v", n.id, n.err)
		}
	}
}

func (g *generator) writeProfiles() {
	g.writeFile("client.properties", "client.id=profile\n")
	g.output(0, "profiles", "add", "local", "--broker", g.address(1, 0))
	g.output(0, "profiles", "add", "prod.eu-1", "--broker", g.address(2, 0)+","+g.address(3, 0), "--command-config", "client.properties")
	g.output(0, "profiles", "use", "prod.eu-1")
	g.writeFile("profiles.json", strings.ReplaceAll(g.output(0, "profiles", "list", "--json"), g.dir, released.WorkDir))
	const withPath = "profiles/prod.eu-1.properties"
	g.writeFile(withPath, strings.ReplaceAll(string(g.readFile(g.path(withPath))), g.dir, released.WorkDir))
}
