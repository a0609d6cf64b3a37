//go:build linux

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/peer"
)

func contains(text string, parts ...string) {
	for _, part := range parts {
		require(strings.Contains(text, part), "want %q in\n%s", part, text)
	}
}

func rollingUpdate(c *cluster) {
	c.createSecrets()
	c.install(secured + "rack: {names: [east, west]}")
	c.holdDNS = true
	for _, ordinal := range []int{2, 0, 1} {
		c.createPod(ordinal)
		p := c.pods[ordinal]
		p.awaitStarted()
		await("a failed lookup", func() error {
			if !strings.Contains(p.Output(), "no such host") {
				return errors.New("not in the log")
			}
			return nil
		})
		try(p.probe(p.container().Liveness))
		require(p.probe(p.container().Readiness) != nil, "%s is ready, although no name resolves", p.Hostname)
	}
	for ordinal := range 3 {
		c.publish(ordinal)
	}
	c.holdDNS = false
	c.rollOut()
	c.awaitHealth("3 brokers, 3 voters")
	contains(c.gregor("cluster describe"), "east", "west")
	v := c.startVerifier()

	c.upgrade("--set", `config.num\.partitions=4`)
	c.rollOut()
	require(len(c.started) == 6, "%d pods were started", len(c.started))
	c.awaitHealth("3 brokers, 3 voters")
	contains(c.gregor("configs get broker:1 num.partitions"), " 4 ")
	v.finish()

	commandLine := must(c.pods[0].run("cat", "/proc/1/cmdline", "/proc/1/environ"))
	contains(commandLine, "gregor\x00serve\x00")
	for _, p := range c.started {
		require(!strings.Contains(commandLine+p.Output(), "or=d"), "a password is in the command line, the environment or the log of %s", p.Hostname)
		require(!strings.Contains(p.Output(), "no effect"), "a setting has no effect on %s", p.Hostname)
	}
}

func singleNode(c *cluster) {
	const text = " a\\b: #c\n\"é\""
	c.install(fmt.Sprintf(`
replicas: 1
external: {type: NodePort}
rack: {podLabel: zone}
podLabels: {zone: north}
config:
  log.retention.bytes: 107374182400
  log.cleanup.policy: [compact, delete]
  auto.create.topics.enable: false
  gregor.compaction.strategy.header: %q
`, "x"+text))
	c.rollOut()
	c.awaitHealth("1 broker, 1 voter")
	configs := c.gregor("configs get broker:0 --json")
	contains(configs, `"107374182400"`, `"compact,delete"`, `"false"`, string(must(json.Marshal("x"+text))))

	p, port := c.pods[0], c.manifests.find("Service", "gregor-0-external").Spec.Ports[0]
	client := peer.New(peer.Options{Timeout: patience, Dial: func(ctx context.Context) (net.Conn, error) {
		return c.network.Dial(ctx, "tcp", p.address(port.TargetPort))
	}})
	defer client.Close()
	b := must(client.Request(context.Background(), kmsg.NewPtrMetadataRequest(), 12)).(*kmsg.MetadataResponse).Brokers[0]
	require(b.Host == hostIP && int(b.Port) == port.NodePort && b.Rack != nil && *b.Rack == "north", "the external listener advertises %+v", b)
	contains(must(p.get("http", "/metrics")), "gregor_ready 1")
}

func scaling(c *cluster) {
	c.createSecrets()
	c.install(secured + "replicas: 1")
	c.rollOut()
	c.awaitHealth("1 broker, 1 voter")
	v := c.startVerifier()
	c.gregor("groups reset g " + topic + " --to beginning --execute") // creates __consumer_offsets
	c.gregor("topics create payments")
	c.gregor("acls add app write topic:payments")
	c.gregor("acls add app write transactional-id:x")
	transactional := c.client(kgo.TransactionalID("x"))
	defer transactional.Close()
	for _, step := range []struct{ heading, health string }{
		{"From one node to three", "3 brokers, 3 voters"},
		{"Add brokers", "5 brokers, 3 voters"},
		{"Remove brokers", "3 brokers, 3 voters"},
		{"From three nodes to one", "1 broker, 1 voter"},
		{"From one node to three", "3 brokers, 3 voters"},
	} {
		c.follow(step.heading)
		c.awaitHealth(step.health)
		v.awaitProgress()
		await("a transaction", func() error { return transact(transactional) })
		contains(c.gregor("groups describe g"), topic)
		var described struct{ Nodes []struct{ Replicas int } }
		try(json.Unmarshal([]byte(c.gregor("cluster describe --json")), &described))
		require(len(described.Nodes) == c.replicas(), "%s: the nodes are %+v", step.heading, described.Nodes)
		for id, node := range described.Nodes {
			require(node.Replicas > 0, "%s: node %d has no replica", step.heading, id)
		}
	}
	v.finish()
}

// transact commits a record to the topic payments.
func transact(client *kgo.Client) error {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	if err := client.BeginTransaction(); err != nil {
		return err
	}
	err := client.ProduceSync(ctx, &kgo.Record{Topic: "payments"}).FirstErr()
	return errors.Join(err, client.EndTransaction(ctx, err == nil))
}

func securityChanges(c *cluster) {
	restartAll := func() {
		c.interpret(strings.Fields("kubectl delete pod gregor-0 gregor-1 gregor-2"))
		c.rollOut()
		c.awaitHealth("3 brokers, 3 voters")
	}
	c.install("")
	c.rollOut()
	c.gregor("topics create old")
	c.createSecrets()
	c.upgrade("--set", "tls.secretName=gregor-tls,auth.secretName=gregor-users")
	restartAll()
	contains(c.gregor("topics list"), "old")

	must(c.pods[0].run("bash", "-c", "echo changed | gregor users add node"))
	c.secrets["gregor-users"]["node"] = "changed"
	restartAll()
	c.startVerifier().finish()
}

func lostVolumes(c *cluster) {
	c.createSecrets()
	c.install(secured)
	c.rollOut()
	c.awaitHealth("3 brokers, 3 voters")
	v := c.startVerifier()
	c.follow("Replace a lost volume")
	c.awaitHealth("3 brokers, 3 voters")
	sent := v.finish()

	// Even while the other controllers are down, an empty pod 0 must not start a cluster.
	for ordinal := range 3 {
		c.deletePod(ordinal)
	}
	c.interpret(strings.Fields("kubectl delete pvc --wait=false data-gregor-0"))
	c.createPod(0)
	await("a warning", func() error {
		if !strings.Contains(c.pods[0].Output(), `level=WARN msg="this controller has no metadata yet`) {
			return errors.New("not in the log")
		}
		return nil
	})
	c.rollOut()
	c.awaitHealth("3 brokers, 3 voters")
	c.verifyRecords(sent)

	c.killPod(1)
	c.killPod(2)
	c.interpret(strings.Fields("kubectl delete pvc --wait=false data-gregor-1 data-gregor-2"))
	c.reconcile()
	c.follow("Recover from two lost volumes")
	c.awaitHealth("3 brokers, 3 voters")
	c.verifyRecords(sent)
}

func failedPods(c *cluster) {
	c.createSecrets()
	c.install(secured)
	c.rollOut()
	c.awaitHealth("3 brokers, 3 voters")
	v := c.startVerifier()
	c.killPod(2)
	await("the failover", func() error {
		for _, p := range c.pods {
			try(p.probe(p.container().Readiness))
		}
		if metrics := must(c.pods[0].get("http", "/metrics")); !strings.Contains(metrics, "\nkafka_brokers 2\n") {
			return errors.New("broker 2 is not fenced")
		}
		return nil
	})
	v.awaitProgress()
	c.killPod(1)
	await("the loss of the quorum", func() error {
		p := c.pods[0]
		try(p.probe(p.container().Liveness))
		if p.probe(p.container().Readiness) == nil {
			return errors.New("pod 0 is ready")
		}
		return nil
	})
	c.rollOut()
	c.awaitHealth("3 brokers, 3 voters")
	v.finish()
}

func badInputs(c *cluster) {
	exits := func(values string, ordinal int, users map[string]string, message string) {
		c.secrets["gregor-users"] = users
		c.install(values)
		c.createPod(ordinal)
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		defer cancel()
		code := must(c.pods[ordinal].Wait(ctx))
		contains("exit code "+strconv.Itoa(code)+": "+c.pods[ordinal].Output(), "exit code 1: ", message)
		c.killPod(ordinal)
	}
	const auth = "auth: {secretName: gregor-users}"
	exits(auth, 0, map[string]string{"admin": "a"}, "has no key node")
	exits(auth, 0, map[string]string{"admin": "a", "node": "b", "app": ""}, "the password of app")
	exits("rack: {podLabel: zone}", 0, nil, "rack.podLabel")
	exits("", 3, nil, "not with kubectl scale")
}
