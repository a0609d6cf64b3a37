//go:build linux

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
)

// This file has the scenarios with mistakes and failures.

// No node starts with wrongRetention, and each logs wrongRetentionError.
const (
	wrongRetention      = `--set 'config.log\.retention\.hours=7d'`
	wrongRetentionError = "log.retention.hours=7d: want a whole number"
)

func badUpgrade(c *cluster) {
	const other = `--set 'config.log\.retention\.hours=1'`
	c.install(chartPath, "")
	c.settle(3)
	v := c.startVerifier()
	before, revision := c.identities("gregor-0 gregor-1"), c.sh("kubectl get statefulset gregor -o jsonpath={.metadata.generation}")
	contains(c.fails(upgradeCommand(wrongRetention)), "node 0 would not start", "log.retention.hours")
	contains(c.fails("helm rollback gregor 2"), "node 0 would not start")
	c.sh("helm rollback gregor 1")
	contains(c.fails(upgradeCommand(other+" --set persistence.size=1Ti")), "Enlarge the volumes")
	contains(c.fails(upgradeCommand("--set clusterId=MkU3OEVBNTcwNTJENDM2Qk")), "whose ID cannot change")
	must(c.run(upgradeCommand("--set persistence.size=20480Mi --dry-run=server")))
	contains(c.fails(upgradeCommand(other+" --set persistence.storageClass=other")), "Forbidden")
	require(c.sh("kubectl get statefulset gregor -o jsonpath={.metadata.generation}") == revision, "a failed upgrade has changed the StatefulSet")

	c.upgrade(wrongRetention + " --no-hooks")
	c.await("kubectl logs gregor-2", wrongRetentionError)
	v.do(progressCommand)
	require(c.identities("gregor-0 gregor-1") == before, "the bad upgrade has reached a second pod")

	// A drain cannot evict a pod now, and a pod that is deleted waits for the failed one.
	c.write("eviction.json", `{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "gregor-0"}}`)
	contains(c.fails("kubectl create -f eviction.json --raw /api/v1/namespaces/"+c.namespace+"/pods/gregor-0/eviction"), "disruption budget")
	c.sh("kubectl delete pod gregor-0 --wait=false")
	c.await("kubectl logs gregor-0", "delaying the shutdown")
	v.do(progressCommand)

	// If the pod stops anyway, it gets the bad revision, as the manual warns. The rollback must work without a quorum.
	c.sh("kubectl exec gregor-0 -- touch /run/gregor/stop-now")
	c.await("kubectl logs gregor-0", wrongRetentionError)
	c.follow("Undo a bad upgrade")
	c.settle(3)
	v.do(finishCommand)
}

// upgradeInStages recreates both old pods while a bad upgrade has stopped at pod 2, and then follows the manual with a good one.
func upgradeInStages(c *cluster) {
	c.install(chartPath, "")
	c.settle(3)
	v := c.startVerifier()
	c.upgrade(wrongRetention + " --set updatePartition=2 --no-hooks")
	c.await("kubectl logs gregor-2", wrongRetentionError)
	for id := range 2 {
		pod := fmt.Sprint("gregor-", id)
		c.sh("kubectl exec %[1]s -- touch /run/gregor/stop-now; kubectl delete pod %[1]s", pod)
		c.await("kubectl get pod "+pod+" -o jsonpath='deleted={.metadata.deletionTimestamp} ready={.status.containerStatuses[0].ready}'", "deleted= ready=true")
		c.awaitGregor(fmt.Sprintf("configs get broker:%d log.retention.hours", id), " 168 ")
		v.do(progressCommand)
	}
	before := c.identities("gregor-0 gregor-1")
	c.follow("Undo a bad upgrade")
	c.settle(3)
	require(c.identities("gregor-0 gregor-1") == before, "the rollback has restarted a pod that the upgrade had not reached")

	c.follow("Upgrade in stages")
	c.settle(3)
	c.awaitGregor("configs get broker:0 num.partitions", " 6 ")
	v.do(finishCommand)
}

// unreadyDuringUpdate has two good updates that find pod 0 unready before its turn: briefly, and then until it is replaced.
func unreadyDuringUpdate(c *cluster) {
	c.install(chartPath, "")
	c.settle(3)
	v := c.startVerifier()
	c.upgrade(`--set 'config.num\.partitions=4'`)
	c.await("kubectl get pod gregor-2 -o jsonpath={.metadata.annotations}", "num.partitions=4")
	c.sh("kubectl exec gregor-0 -- bash -c '(sleep 1; kill 1) &>/dev/null &'") // the delay lets kubectl end before the container
	c.settle(3)
	c.awaitGregor("configs get broker:0 num.partitions", " 4 ")
	v.do(progressCommand)

	c.sh("kubectl set image pod/gregor-0 gregor=localhost/missing; kubectl wait --for=condition=Ready=false --timeout=%v pod/gregor-0", patience)
	c.upgrade(`--set 'config.num\.partitions=5'`)
	if replacesUnreadyPods := c.controller == newestController; !replacesUnreadyPods {
		c.follow("Undo a bad upgrade", 1)
	}
	c.settle(3)
	c.awaitGregor("configs get broker:0 num.partitions", " 5 ")
	v.do(finishCommand)
}

// slowNodeWaits freezes the node of a pod while the pod is deleted, so that its first health checks time out.
func slowNodeWaits(c *cluster) {
	c.install(chartPath, "")
	c.settle(3)
	v := c.startVerifier()
	c.resize(2)
	node := c.processOf("gregor-0")
	try(syscall.Kill(node, syscall.SIGSTOP))
	c.sh("kubectl delete pod gregor-0 --wait=false; sleep 12")
	try(syscall.Kill(node, syscall.SIGCONT))
	c.await("kubectl logs gregor-0", "delaying the shutdown")
	v.do(progressCommand)
	require(c.processOf("gregor-0") == node, "the node of pod 0 has stopped")
	c.resize(3)
	c.settle(3)
	v.do(finishCommand)
}

// processOf returns the ID that the node of a pod has on this host.
func (c *cluster) processOf(pod string) int {
	for _, dir := range must(filepath.Glob("/proc/[0-9]*")) {
		command, _ := os.ReadFile(dir + "/cmdline") // the process may have ended
		env, _ := os.ReadFile(dir + "/environ")
		inPod := strings.Contains(string(env), "POD_NAME="+pod+"\x00") && strings.Contains(string(env), "."+c.namespace+".svc")
		if inPod && strings.HasPrefix(string(command), "gregor\x00serve\x00") {
			return must(strconv.Atoi(filepath.Base(dir)))
		}
	}
	panic(failure("pod " + pod + " runs no node"))
}

// abandonedFile leaves a revision with a short retention behind while the node is down. Its file must never be applied.
func abandonedFile(c *cluster) {
	file := func(partitions, retention int) string {
		c.write("kafka.yaml", fmt.Sprintf("topics: {t: {partitions: %d, configs: {retention.ms: %d}}}", partitions, retention))
		return " --set-file apply=kafka.yaml"
	}
	const applied = "kubectl rollout status deployment/gregor-apply"
	c.install(chartPath, "replicas: 1", file(1, 604800000))
	c.sh(applied)
	c.resize(0)
	c.fails(upgradeCommand("--set resources.requests.cpu=1000 --wait --timeout 5s --no-hooks" + file(1, 1000)))
	c.upgrade("--no-hooks" + file(2, 86400000))
	c.await("echo pods: $(kubectl get pods --selector app.kubernetes.io/name=gregor-apply -o yaml | grep -c 'retention.ms: 1000}').", "pods: 0.")
	c.sh("kubectl delete pod gregor-0 --ignore-not-found; " + applied)
	c.awaitGregor("configs get topic:t retention.ms", " 86400000 ")

	c.sh("helm rollback gregor 1; " + applied) // although the topic has more partitions now
	c.awaitGregor("configs get topic:t retention.ms", " 604800000 ")
	before := c.identities("--selector app.kubernetes.io/name=gregor-apply")
	c.upgrade("--set replicas=3")
	c.settle(3)
	require(c.identities("--selector app.kubernetes.io/name=gregor-apply") == before, "scaling has applied the file again")
}

// lastPodFails has an upgrade that breaks only pod 0, and then deletes all pods together. Neither may cost the quorum.
func lastPodFails(c *cluster) {
	c.install(chartPath, "")
	c.settle(3)
	v := c.startVerifier()
	c.sh("timeout 40m kubectl get pods --selector app.kubernetes.io/name=gregor --watch --output-watch-events --no-headers " +
		"-o 'custom-columns=:.type,:.object.metadata.name,:.object.status.containerStatuses[0].ready' >watched 2>/dev/null </dev/null &")
	c.upgrade(`--set 'nodeConfig.0.metadata\.log\.dir=/read-only'`)
	c.await("kubectl get pod gregor-0 -o jsonpath={..terminated.message}", "/read-only")
	c.follow("Undo a bad upgrade")
	c.settle(3)
	v.reportGap("while all pods are deleted together", func() {
		c.sh("kubectl delete pod gregor-0 gregor-1 gregor-2")
		c.settle(3)
	})
	v.do(finishCommand)

	ready := map[string]bool{"gregor-0": true, "gregor-1": true, "gregor-2": true}
	events := c.sh("cat watched")
	for line := range strings.Lines(events) {
		event := strings.Fields(line)
		ready[event[1]] = event[2] == "true" && event[0] != "DELETED"
		require(ready["gregor-0"] && (ready["gregor-1"] || ready["gregor-2"]) || ready["gregor-1"] && ready["gregor-2"], "two pods were down at once:\n%s", events)
	}
	require(strings.Count(events, "DELETED") >= 9, "some restarts were not watched:\n%s", events)
}

// resize changes the number of pods behind the chart's back, and waits until the others are gone.
func (c *cluster) resize(pods int) {
	c.sh("for id in $(seq %d 2); do kubectl exec gregor-$id -- touch /run/gregor/stop-now || true; done", pods)
	c.sh("kubectl scale statefulset gregor --replicas %d", pods)
	c.await("echo pods: $(kubectl get pods --selector app.kubernetes.io/name=gregor -o name | wc -l).", "pods: "+strconv.Itoa(pods)+".")
}

func lostVolumes(c *cluster) {
	c.createSecrets()
	c.install(chartPath, securedValues)
	c.settle(3)
	v := c.startVerifier()
	c.follow("Replace a lost volume")
	c.settle(3)
	v.do(finishCommand)

	// Even while the other controllers are down, an empty pod 0 must not start a cluster.
	c.resize(0)
	c.sh("kubectl delete pvc data-gregor-0")
	c.resize(1)
	c.await("kubectl logs gregor-0", `level=WARN msg="this controller has no metadata yet`)
	c.resize(3)
	c.settle(3)
	v.do(readCommand)

	c.resize(1)
	c.sh("kubectl delete pvc data-gregor-1 data-gregor-2")
	c.resize(3)
	c.follow("Recover from two lost volumes")
	c.settle(3)
	v.do(readCommand)
}

func lostQuorumAndReinstall(c *cluster) {
	c.install(chartPath, "")
	c.settle(3)
	v := c.startVerifier()
	before := c.identities("gregor-0")
	c.resize(1)
	c.await("kubectl exec gregor-0 -- wget -qO- http://localhost:9644/health/rejoined", "no active controller")
	contains(c.sh("kubectl exec client -- kafka-broker-api-versions --bootstrap-server %s", c.bootstrapServer()), "gregor-0")
	c.resize(3)
	c.settle(3)
	v.do(progressCommand)
	require(c.identities("gregor-0") == before, "the lost quorum has restarted pod 0")
	require(!strings.Contains(c.sh("kubectl get events --field-selector involvedObject.name=gregor-0"), "Liveness"), "a liveness probe of pod 0 has failed")

	c.sh("helm uninstall gregor; kubectl wait --for=delete --timeout=2m pod --selector app.kubernetes.io/name=gregor")
	c.install(chartPath, "")
	c.settle(3)
	v.do(finishCommand)
}

func fullDisks(c *cluster) {
	c.install(chartPath, "persistence: {storageClass: small}")
	c.settle(3)
	c.gregor("topics create unwanted")
	v := c.startVerifier()
	pods := []string{"gregor-0", "gregor-1", "gregor-2"}
	for _, pod := range pods {
		contains(c.fails("kubectl exec "+pod+" -- dd if=/dev/zero of=/var/lib/kafka/data/other bs=1M"), "No space left")
	}
	for _, pod := range pods {
		c.await("kubectl exec "+pod+" -- wget -qO- http://localhost:9644/health/rejoined", "is full")
	}
	c.sh("kubectl delete pod gregor-1; kubectl rollout status statefulset/gregor") // takes longer than three failed probes
	ready := c.sh("kubectl get endpointslices --selector kubernetes.io/service-name=gregor -o jsonpath={..endpoints[*].conditions.ready}")
	require(ready == "true true true", "the Service's endpoints are ready: %s", ready)
	v.do(readCommand)
	c.sh("kubectl exec client -- gregor topics delete unwanted --yes -b %s", c.bootstrapServer())

	before := c.identities(strings.Join(pods, " "))
	c.follow("Enlarge the volumes")
	for _, pod := range pods {
		c.growVolume(c.sh("kubectl get pvc data-%s -o jsonpath={.spec.volumeName}", pod))
	}
	c.settle(3)
	contains(c.sh("kubectl get statefulset/gregor pvc/data-gregor-2 -o jsonpath={..resources.requests.storage}"), "40Gi 40Gi")
	require(c.identities(strings.Join(pods, " ")) == before, "enlarging the volumes has restarted pods")
	v.do(finishCommand)
}

func badInputs(c *cluster) {
	exits := func(values, message string) {
		c.install(chartPath, "replicas: 1\npersistence: {enabled: false}\n"+values)
		c.await("kubectl get pod gregor-0 -o jsonpath={..terminated.message}", message)
		c.sh("helm uninstall gregor; kubectl wait --for=delete --timeout=2m pod gregor-0")
	}
	const auth = "auth: {secretName: gregor-users}"
	c.setUsers(map[string]string{"admin": "a"})
	exits(auth, "has no key node")
	c.setUsers(map[string]string{"admin": "a", "node": "b", "app": ""})
	exits(auth, "the password of app")
	exits("rack: {podLabel: zone}", "rack.podLabel")
}

func (c *cluster) createBackupClaim() {
	c.write("claim.yaml", `{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: backups},
  spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}`)
	c.sh("kubectl create -f claim.yaml")
}

// backUp runs the CronJob once, waits for a condition of its Job, and returns the log.
func (c *cluster) backUp(job, condition string) string {
	c.sh("kubectl create job %s --from cronjob/gregor-backup", job)
	c.await("kubectl get job "+job+" -o jsonpath={.status.conditions[*].type}", condition)
	return c.sh("kubectl logs --selector job-name=%s", job)
}

func restoreBackup(c *cluster) {
	c.createBackupClaim()
	c.createSecrets()
	c.sh("openssl genpkey -algorithm RSA -out key.pem; kubectl create secret generic backup-key --from-file=key.pem")
	c.install(chartPath, securedValues+`backup: {schedule: "@yearly", url: /backups/prod, claimName: backups, keySecretName: backup-key, keepDaily: 7, keepWeekly: 4, keepMonthly: 6}`)
	c.settle(3)
	c.gregor("topics create orders --partitions 3")
	c.gregor("acls add app read topic:orders")
	c.sh("seq 100 | kubectl exec -i gregor-0 -- gregor produce orders")
	c.gregor("consume orders --group billing --from beginning --count 100")
	c.backUp("first", "Complete")
	c.sh("helm get values gregor -o yaml >values.yaml")

	c.follow("Restore a backup")
	c.settle(3)
	contains(c.gregor("acls list"), "orders")
	c.sh("echo 101 | kubectl exec -i gregor-0 -- gregor produce orders")
	contains(c.gregor("consume orders --group billing --from beginning --count 1"), "101")
	c.backUp("second", "Complete")

	// The value stays set while a broker is added, a volume is replaced, and a pod restarts.
	before := c.identities("gregor-2")
	c.upgrade("--set replicas=4")
	c.follow("Replace a lost volume")
	c.settle(4)
	c.sh("kubectl delete pod gregor-1")
	c.settle(4)
	for _, pod := range []string{"gregor-0", "gregor-1", "gregor-3"} {
		contains(c.sh("kubectl logs %s --container restore", pod), "nothing is restored")
	}
	require(c.identities("gregor-2") == before, "adding a broker has restarted a pod")
	c.sh("kubectl exec gregor-0 -- gregor consume orders --from beginning --to-end | sort -n | diff - <(seq 101)")
}

func scheduledBackups(c *cluster) {
	c.createBackupClaim()
	c.install(chartPath, `{replicas: 1, backup: {schedule: "@yearly", url: /backups/prod, keep: 1, claimName: backups}}`)
	c.settle(1)
	c.gregor("topics create orders")
	c.sh("seq 3 | kubectl exec -i gregor-0 -- gregor produce orders")
	c.backUp("first", "Complete")
	contains(c.backUp("second", "Complete"), "deleted 1 backup")

	c.sh("kubectl exec gregor-0 -- rm -r /var/lib/kafka/data/gregor/orders-0; kubectl delete pod gregor-0")
	c.awaitGregor("topics list", "orders")
	log := c.backUp("loss", "Failed")
	require(strings.Count(log, " is partial") == 1 && strings.Contains(log, "deleted 0 backups"), "want one partial backup, and a prune that deletes none:\n%s", log)
	c.gregor("topics delete-records orders --before end --yes")
	contains(c.backUp("later", "Complete"), "warning: keeping backup")
}

// raiseMemoryLimit makes all pods start with a limit under which the kernel kills them.
func raiseMemoryLimit(c *cluster) {
	c.install(chartPath, "checkBeforeUpgrade: false") // the Job has the limit of the nodes
	c.settle(3)
	c.gregor("topics create many --partitions 3000")
	c.upgrade("--set resources.requests.memory=16Mi,resources.limits.memory=16Mi")
	c.follow("Restart all pods at once")
	for pod := range 3 {
		c.await(fmt.Sprintf("kubectl get pod gregor-%d -o jsonpath={.status.containerStatuses[0].lastState.terminated.exitCode}", pod), "137")
	}
	c.upgrade("--set resources.limits.memory=512Mi,checkBeforeUpgrade=true")
	c.settle(3)
}

func removalIsRejected(c *cluster) {
	c.install(chartPath, "{}")
	c.settle(3)
	c.upgrade("--set replicas=4")
	c.settle(4)
	c.gregor("topics create orders --partitions 8")
	contains(c.fails(upgradeCommand("--set replicas=3")), "gregor cluster drain 3 --execute")
	c.fails("helm rollback gregor 1")
	contains(c.sh("kubectl logs job/gregor-check"), "gregor cluster drain 3 --execute")
	c.sh("helm rollback gregor 2") // the rejected rollback counts as pending until then
	contains(c.fails(upgradeCommand("--set replicas=1")), "gregor cluster remove-voter 2")
	c.settle(4)
	c.gregor("cluster drain 3 --execute")
	c.gregor("topics create later --partitions 8")
	c.upgrade("--set replicas=3")
	c.sh("kubectl wait --for=delete --timeout=2m pod gregor-3")
	c.gregor("cluster unregister 3 --wait")
	c.settle(3)
}
