//go:build linux

package main

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"
)

// This file has the scenarios in which nothing breaks. faults.go has the others.

// applied is the value apply.
const applied = `apply: |
  topics: {orders: {partitions: 6}}
  acls: [{user: app, operations: [read, write], resource: "topic:orders"}]
`

func rollingUpdate(c *cluster) {
	c.createSecrets()
	c.install(chartPath, securedValues+applied+"replicas: 4\nrack: {names: [east, west]}")
	c.settle(4)
	c.sh("kubectl rollout status deployment/gregor-apply")
	c.awaitGregor("configs get broker:3 broker.rack", "west")
	v := c.startVerifierOfTopic()
	token := c.sh(readToken)
	c.write("kafka.yaml", "topics: {orders: {}, payments: {}}")
	c.upgrade(`--set 'config.num\.partitions=4'`)
	c.settle(4)
	c.follow("Topics, users, ACLs and quotas")
	c.awaitGregor("topics list", "payments")
	c.awaitGregor("configs get broker:1 num.partitions", " 4 ")
	v.do(finishCommand)
	require(c.sh(readToken) == token, "an upgrade has changed the token")
	c.checkMetricsNeed(token)

	before := c.identities("gregor-0 gregor-3")
	c.write("kafka.yaml", "topics:\n  refunds: {}\n  orders:\n    configs: {retension.ms: 1}")
	contains(c.fails(upgradeCommand("--set-file apply=kafka.yaml")), "apply.yaml:4: ")
	require(!strings.Contains(c.gregor("topics list"), "refunds"), "a file with a mistake was applied in part")
	require(c.identities("gregor-0 gregor-3") == before, "a new file has restarted pods")

	process := c.sh("kubectl exec gregor-0 -- cat /proc/1/cmdline /proc/1/environ")
	contains(process, "gregor\x00serve\x00")
	logs := c.sh("kubectl logs --tail -1 --selector app.kubernetes.io/name=gregor")
	contains(logs, "node started")
	require(!strings.Contains(process+logs, "or=d"), "a password is in the command line, the environment or a log")
	require(!strings.Contains(process+logs, token), "the token is in the command line, the environment or a log")
	require(!strings.Contains(logs, "no effect"), "a setting has no effect:\n%s", logs)
	require(!strings.Contains(logs, "starting although"), "a pod has not found its name:\n%s", logs)
}

const readToken = "kubectl get secret gregor-http-token -o jsonpath='{.data.token}' | base64 -d"

// checkMetricsNeed checks that the client's pod gets the metrics of pod 0 only with a token.
func (c *cluster) checkMetricsNeed(token string) {
	const scrape = "kubectl exec client -- wget -qO- http://gregor-0.gregor-headless:9644/metrics"
	contains(c.fails(scrape), " 401 ")
	contains(c.sh("%s --header 'Authorization: Bearer %s'", scrape, token), `topic="orders"`)
}

// describedNode is a node in the output of gregor cluster describe.
type describedNode struct {
	Address, Rack string
	Replicas      int
}

func describedNodes(text string) []describedNode {
	var described struct{ Nodes []describedNode }
	try(json.Unmarshal([]byte(text), &described))
	return described.Nodes
}

// checkNodePort connects through the node port of pod 0, and checks what the last node advertises there.
func (c *cluster) checkNodePort(first, last int, rack string) {
	c.startClientPod()
	host := func(id int) string { return c.sh("kubectl get pod gregor-%d -o jsonpath={.status.hostIP}", id) }
	got := describedNodes(c.sh("kubectl exec client -- gregor cluster describe --json -b %s:%d", host(0), first))[last]
	require(got.Address == fmt.Sprintf("%s:%d", host(last), first+last) && got.Rack == rack, "the external listener advertises %+v", got)
}

func singleNode(c *cluster) {
	const text = "x a\\b: #c\n\"é\" {id} $(POD_NAME)"
	c.install(chartPath, fmt.Sprintf(`
replicas: 1
external: {type: NodePort, allowAnonymous: true}
rack: {podLabel: zone}
podLabels: {zone: north}
config:
  log.retention.bytes: 107374182400
  log.cleanup.policy: [compact, delete]
  auto.create.topics.enable: false
  gregor.compaction.strategy.header: %q
`, text))
	c.settle(1)
	contains(c.gregor("configs get broker:0 --json"), `"107374182400"`, `"compact,delete"`, `"false"`, string(must(json.Marshal(text))))
	c.checkNodePort(31090, 0, "north")
	contains(c.sh("kubectl exec client -- wget -qO- http://gregor-headless:9644/metrics"), "gregor_ready 1")
}

func fivePods(c *cluster) {
	c.install(chartPath, "replicas: 5\nexternal: {type: NodePort, firstNodePort: 31190, allowAnonymous: true}\nrack: {names: [a, b, c]}")
	c.settle(5)
	c.checkNodePort(31190, 4, "b")
	v := c.startVerifier()
	v.reportGap("in "+c.namespace, func() {
		c.upgrade(`--set 'config.num\.partitions=4'`)
		c.settle(5)
	})
	v.do(finishCommand)
}

func scaling(c *cluster) {
	c.createSecrets()
	c.install(chartPath, securedValues+"replicas: 1")
	c.settle(1)
	v := c.startVerifier()
	c.gregor("groups reset g " + topic + " --to beginning --execute") // creates __consumer_offsets
	c.gregor("topics create payments")
	c.gregor("acls add app write topic:payments")
	c.gregor("acls add app write transactional-id:x")
	for _, step := range []struct {
		heading string
		brokers int
	}{{"From one node to three", 3}, {"Add brokers", 5}, {"Remove brokers", 3}, {"From three nodes to one", 1}, {"From one node to three", 3}} {
		c.follow(step.heading)
		c.settle(step.brokers)
		v.do(progressCommand)
		v.do(transactCommand)
		c.awaitGregor("groups describe g", topic)
		nodes := describedNodes(c.gregor("cluster describe --json"))
		require(len(nodes) == step.brokers, "%s: the nodes are %+v", step.heading, nodes)
		for id, node := range nodes {
			require(node.Replicas > 0, "%s: node %d has no replica", step.heading, id)
		}
	}
	v.do(finishCommand)
}

func newCA(c *cluster) {
	c.createSecrets()
	c.install(chartPath, securedValues)
	c.settle(3)
	v := c.startVerifier()
	c.follow("Replace the CA", 0)
	c.upload("both.crt", trustFile)
	v.reportGap("while the CA is replaced", func() { c.follow("Replace the CA", 1) })
	c.upload("new-certs/ca.crt", trustFile)
	c.settle(3)
	v.do(finishCommand)
}

func securityChanges(c *cluster) {
	c.install(chartPath, "apply: 'topics: {old: {}}'")
	c.settle(3)
	c.createSecrets()
	c.write("kafka.yaml", "topics: {new: {}}")
	c.awaitGregor("topics list", "old")
	c.upgrade(`--set tls.secretName=gregor-tls,auth.secretName=gregor-users --set-file apply=kafka.yaml --set 'config.sasl\.enabled\.mechanisms=SCRAM-SHA-256'`)
	c.follow("Restart all pods at once")
	c.settle(3)
	c.awaitGregor("topics list", "new")
	c.awaitGregor("topics list", "old")
	c.upgrade(`--set 'config.sasl\.enabled\.mechanisms=SCRAM-SHA-512'`)

	c.sh("echo changed | kubectl exec -i gregor-0 -- gregor users add node --force")
	c.setUsers(map[string]string{"admin": awkward + "admin", "node": "changed", "app": awkward + "app"})
	c.follow("Restart all pods at once")
	c.settle(3)
	c.startVerifier().do(finishCommand)
}

// secureRunningCluster always has a client that writes, on the port that the manual names for the step.
func secureRunningCluster(c *cluster) {
	const heading = "Secure a running cluster"
	c.install(chartPath, "{}")
	c.settle(3)
	v := c.startVerifier()
	c.createSecrets()
	for block, port := range []string{":9192", ":9092"} {
		v.reportGap(fmt.Sprintf("in part %d of the security change", block+1), func() { c.follow(heading, block) })
		v.do(finishCommand)
		name := fmt.Sprint(topic, block)
		c.gregor(fmt.Sprintf("topics create %s --partitions %d", name, partitions))
		c.gregor("acls add app read,write topic:" + name)
		v = c.startVerifierAt(strings.Replace(c.bootstrapServer(), ":9092", port, 1), name)
	}
	v.reportGap("at the end of the security change", func() { c.follow(heading, 2) })
	c.settle(3)
	v.do(finishCommand)
	c.fails("kubectl exec client -- gregor topics list --timeout 5s -b " + c.bootstrapServer())
	require(!strings.Contains(c.sh("kubectl exec gregor-0 -- cat /run/gregor/server.properties"), "ANONYMOUS"), "anonymous clients are still super users")
}

func changeNodePassword(c *cluster) {
	c.createSecrets()
	c.install(chartPath, securedValues)
	c.settle(3)
	v := c.startVerifier()
	v.reportGap("while the password of the nodes changes", func() { c.follow("Change the password of the nodes") })
	c.sh("kubectl delete pod gregor-1")
	c.settle(3)
	v.do(finishCommand)
	require(!strings.Contains(c.sh("kubectl exec gregor-0 -- cat /run/gregor/controller.jaas"), "user_node="), "the controllers accept the old user")
}

func upgradeFrom(c *cluster, release string) {
	c.createSecrets()
	c.install(filepath.Join(c.releases, release, chartPath), securedValues, "--set-string image.tag=release-"+release)
	c.settle(3)
	v := c.startVerifier()
	c.upgrade("--set image.tag=dev")
	c.settle(3)
	contains(c.sh("kubectl get statefulset gregor -o yaml"), "await_stop")
	v.do(progressCommand)

	c.upgrade("--set minReadySeconds=0,image.tag=release-" + release)
	c.settle(3)
	v.do(progressCommand)

	c.sh("helm rollback gregor 1")
	c.settle(3)
	v.do(finishCommand)
}
