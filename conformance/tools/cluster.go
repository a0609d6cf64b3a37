package main

import (
	"context"
	"fmt"
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const plainLogin = `org.apache.kafka.common.security.plain.PlainLoginModule required `

// freePort returns an unused port in the range of -first-port and -ports.
func (h *harness) freePort() (_ string, err error) {
	first, count := h.firstPort, max(h.ports, 1)
	h.mu.Lock()
	defer h.mu.Unlock()
	for range count {
		h.lastPort = (h.lastPort + 1) % count
		port := strconv.Itoa(first + h.lastPort)
		var l net.Listener
		if l, err = net.Listen("tcp", "127.0.0.1:"+port); err == nil {
			return port, l.Close()
		}
	}
	return "", err
}

// defineVariables creates the side's directory and chooses its ports.
func (d *side) defineVariables(size int) (err error) {
	v := d.vars
	v["GREGOR"] = d.gregor
	if v["DIR"], err = d.newDir(); err != nil {
		return err
	}
	for _, n := range "1234" {
		if v["FREE"+string(n)], err = d.freePort(); err != nil {
			return err
		}
	}
	var controllers []string
	for n := range strings.SplitSeq("123"[:size], "") {
		for address, port := range map[string]string{"BROKER": "PORT", "CONTROLLER": "CONTROLLER_PORT", "SASL": "SASL_PORT"} {
			if v[port+n], err = d.freePort(); err != nil {
				return err
			}
			v[address+n] = "127.0.0.1:" + v[port+n]
			v[address] = v[address+"1"]
		}
		controllers = append(controllers, v["CONTROLLER"+n])
	}
	v["CONTROLLERS"] = strings.Join(controllers, ",")
	return nil
}

func (d *side) nodeConfig(id, size int) map[string]string {
	n, replicas := strconv.Itoa(id), strconv.Itoa(size)
	var voters []string
	for i := 1; i <= size; i++ {
		voters = append(voters, fmt.Sprintf("%d@%s", i, d.vars["CONTROLLER"+strconv.Itoa(i)]))
	}
	clients := expand("PLAINTEXT://$BROKER"+n+",SASL://$SASL"+n, d.vars)
	return map[string]string{
		"node.id":                        n,
		"process.roles":                  "broker,controller",
		"log.dirs":                       expand("$DIR/node"+n+"/a,$DIR/node"+n+"/b", d.vars),
		"listeners":                      clients + ",CONTROLLER://" + d.vars["CONTROLLER"+n],
		"advertised.listeners":           clients,
		"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SASL:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
		"controller.listener.names":      "CONTROLLER",
		"controller.quorum.voters":       strings.Join(voters, ","),
		"authorizer.class.name":          "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"super.users":                    "User:ANONYMOUS",
		"sasl.enabled.mechanisms":        "PLAIN",

		"listener.name.sasl.plain.sasl.jaas.config": plainLogin + `user_alice="secret";`,
		"group.initial.rebalance.delay.ms":          "0",
		"log.retention.ms":                          "-1",
		"offsets.topic.num.partitions":              "1",
		"offsets.topic.replication.factor":          replicas,
		"transaction.state.log.num.partitions":      "1",
		"transaction.state.log.replication.factor":  replicas,
		"transaction.state.log.min.isr":             "1",

		"share.coordinator.state.topic.num.partitions":     "1",
		"share.coordinator.state.topic.replication.factor": replicas,
		"share.coordinator.state.topic.min.isr":            "1",
	}
}

func (d *side) configPath(id int) string {
	return filepath.Join(d.vars["DIR"], fmt.Sprintf("node%d.properties", id))
}

func (d *side) startCluster(ctx context.Context, kind string, s *step) error {
	size, ok := map[string]int{"none": 0, "single": 1, "three": 3}[kind]
	if !ok {
		return fmt.Errorf("unknown kind of cluster %q; want none, single or three", kind)
	}
	if err := d.defineVariables(size); err != nil {
		return err
	}
	alice := "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config=" + plainLogin + `username="alice" password="secret";` + "\n"
	if err := os.WriteFile(filepath.Join(d.vars["DIR"], "alice.properties"), []byte(alice), 0o644); err != nil {
		return err
	}
	words, _ := splitWords(s.rest, d.vars) // checked by validate
	for id := 1; id <= size; id++ {
		config := d.nodeConfig(id, size)
		maps.Copy(config, settings(words[1:]))
		var text strings.Builder
		for _, key := range slices.Sorted(maps.Keys(config)) {
			if config[key] != "" {
				fmt.Fprintf(&text, "%s=%s\n", key, config[key])
			}
		}
		if err := os.WriteFile(d.configPath(id), []byte(text.String()), 0o644); err != nil {
			return err
		}
		if d.real {
			if err := d.format(ctx, id, size, config["controller.quorum.voters"] == ""); err != nil {
				return err
			}
		}
		node, err := d.startNode(id)
		if err != nil {
			return err
		}
		d.nodes = append(d.nodes, node)
	}
	return d.awaitNodes(ctx)
}

// format prepares the log directories of an Apache Kafka node.
func (d *side) format(ctx context.Context, id, size int, dynamic bool) error {
	words := []string{"kafka-storage", "format", "-t", "MkU3OEVBNTcwNTJENDM2Qk", "-c", d.configPath(id)}
	if dynamic {
		var voters []string
		for i := 1; i <= size; i++ {
			voters = append(voters, fmt.Sprintf("%d@%s:%dvoterDirectoryIdOfNoA", i, d.vars["CONTROLLER"+strconv.Itoa(i)], i))
		}
		words = append(words, "--initial-controllers", strings.Join(voters, ","))
	}
	command, err := d.start(&step{verb: "java"}, words, "")
	if err != nil {
		return err
	}
	r, err := command.wait(ctx)
	if err == nil && r.code != 0 {
		err = fmt.Errorf("formatting node %d: %s", id, r)
	}
	return err
}

func (d *side) startNode(id int) (*process, error) {
	if d.real {
		return startProcess(d.jvm.separate([]string{"kafka-server-start", d.configPath(id)}))
	}
	cmd := exec.Command(d.gregor, "serve", "--config", d.configPath(id))
	cmd.Env = environment()
	return startProcess(cmd)
}

func (d *side) controlNode(ctx context.Context, action, number string) error {
	id, _ := strconv.Atoi(number)
	if id < 1 || id > len(d.nodes) || action != "start" && action != "stop" {
		return fmt.Errorf("want start or stop, and a node from 1 to %d", len(d.nodes))
	}
	d.nodes[id-1].interrupt()
	if _, err := d.nodes[id-1].wait(ctx); err != nil || action == "stop" {
		return err
	}
	node, err := d.startNode(id)
	if err != nil {
		return err
	}
	d.nodes[id-1] = node
	return d.awaitNodes(ctx)
}

// liveNodes returns the client addresses of the nodes that are running.
func (d *side) liveNodes() (addresses []string) {
	for i, node := range d.nodes {
		if !node.ended() {
			addresses = append(addresses, d.vars["BROKER"+strconv.Itoa(i+1)])
		}
	}
	return addresses
}

// awaitNodes waits until every running node lists all of them as brokers.
func (d *side) awaitNodes(ctx context.Context) error {
	live := len(d.liveNodes())
	err := d.awaitMetadata(ctx, func(m *kmsg.MetadataResponse) bool {
		if m.ClusterID != nil {
			d.vars["CLUSTER_ID"] = *m.ClusterID
		}
		return len(m.Brokers) >= live
	})
	if err != nil || len(d.liveNodes()) < live || d.vars["CLUSTER_ID"] == "" && len(d.nodes) > 0 {
		var output strings.Builder
		for _, node := range d.nodes {
			node.kill()
			output.WriteString(node.stderr.String())
		}
		return fmt.Errorf("the cluster did not start (%v):\n%s", err, &output)
	}
	return nil
}

// awaitMetadata waits until the metadata of every running node satisfies ready.
func (d *side) awaitMetadata(ctx context.Context, ready func(*kmsg.MetadataResponse) bool) error {
	for _, address := range d.liveNodes() {
		client, err := kgo.NewClient(kgo.SeedBrokers(address))
		if err != nil {
			return err
		}
		defer client.Close()
		for slices.Contains(d.liveNodes(), address) {
			m, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, client.SeedBrokers()[0])
			if err == nil && ready(m) {
				break
			}
			if ctx.Err() != nil {
				return fmt.Errorf("waiting for the metadata of %s: %w", address, ctx.Err())
			}
			time.Sleep(25 * time.Millisecond)
		}
	}
	return nil
}
