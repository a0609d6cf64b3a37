//go:build linux

// Command chart checks the Helm chart. It renders the chart with helm, and installs it on a Kubernetes cluster that it
// starts with node.sh. It uses another cluster only if -kubeconfig names one, and ignores the variable KUBECONFIG.
//
// GREGOR names the binary for the manual's commands, and LONG=1 adds the slow checks. The command prints "ok NAME" or
// "FAIL NAME" for each check, and details on standard error. "chart verifier" is its part that runs in a pod.
package main

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	// patience limits every wait for one event. A pod's restart takes about 40 seconds.
	patience = 6 * time.Minute

	// checksAtOnce limits the load, although the checks mostly wait.
	checksAtOnce = 5
)

// The versions of the StatefulSet controller that chart.sh builds. Each treats unready pods differently from the next.
const (
	oldestController   = "1.27.16" // the oldest that Chart.yaml allows; it ignores minReadySeconds
	stallingController = "1.35.0"  // updates no pod while one is unready
	newestController   = "1.38.0"  // replaces unready pods first
)

// clusters have the same version of Kubernetes, except for the StatefulSet controller.
type clusters struct{ current, oldest, stalling, newest *kubernetes }

type check struct {
	name string
	run  func()
}

func main() {
	if len(os.Args) > 1 && os.Args[1] == "verifier" {
		runVerifier(os.Args[2:])
		return
	}
	var o options
	flag.StringVar(&o.checkout, "checkout", ".", "the `directory` with the chart and the manual")
	flag.StringVar(&o.tools, "tools", "", "the `directory` into which chart.sh has installed Kubernetes")
	flag.StringVar(&o.archive, "archive", "", "the OCI archive of the image gregor:dev")
	flag.StringVar(&o.releases, "releases", "", "a `directory` with the source of the previous release in VERSION/, and gregor:release-VERSION in VERSION.tar")
	flag.StringVar(&o.kubeconfig, "kubeconfig", "", "create and delete namespaces in the cluster of this `file`, instead of starting one")
	flag.StringVar(&o.image, "image", "", "with -kubeconfig: the `repository:tag` from which that cluster pulls the image")
	pattern := flag.String("run", "", "run only the checks whose names match this regular `expression`")
	flag.Parse()
	selected, err := regexp.Compile(*pattern)
	if err != nil || flag.NArg() > 0 || o.tools == "" || (o.kubeconfig == "") != (o.image == "") {
		flag.Usage()
		os.Exit(2)
	}
	o.long = os.Getenv("LONG") != ""
	on := clusters{
		current:  &kubernetes{options: o},
		oldest:   &kubernetes{options: o, controller: oldestController},
		stalling: &kubernetes{options: o, controller: stallingController},
		newest:   &kubernetes{options: o, controller: newestController},
	}
	checks := slices.DeleteFunc(allChecks(o, on), func(c check) bool { return !selected.MatchString(c.name) })
	passed, slots := make([]bool, len(checks)), make(chan struct{}, checksAtOnce)
	var running sync.WaitGroup
	for i, c := range checks {
		slots <- struct{}{}
		running.Go(func() {
			passed[i] = c.report()
			<-slots
		})
	}
	running.Wait()
	for _, k := range []*kubernetes{on.current, on.oldest, on.stalling, on.newest} {
		k.stop()
	}
	if slices.Contains(passed, false) {
		os.Exit(1)
	}
}

// allChecks lists the longer checks first.
func allChecks(o options, on clusters) []check {
	chart, current := chart{o.checkout, o.program("helm")}, on.current
	ownsNode := o.kubeconfig == ""
	checks := []check{
		{"four pods with TLS and SCRAM apply a file and survive a rolling update", current.in("rolling", rollingUpdate)},
		{"one pod serves an external listener, with the configs as they were written", current.in("single", singleNode)},
		{"helm lint passes, and the manifests match the schemas of Kubernetes", chart.checkManifests},
		{"misspelled and contradictory values are rejected", chart.checkRejections},
		{"the schema registry is off by default, and has the TLS of the other listeners", chart.checkRegistry},
		{"an external listener without authentication is rejected unless a value allows it", chart.checkExternal},
		{"the nodes and the ServiceMonitor of a secured cluster get one token", chart.checkToken},
		{"the cluster ID is stable, and pods restart only when their configuration changes", chart.checkUpgrades},
		{"the StatefulSet always has a partition", chart.checkPartition},
	}
	checks = slices.Insert(checks, 0, updateChecks(current)...)
	if ownsNode {
		checks = slices.Insert(checks, 0, updateChecks(on.newest)...)
	}
	if !o.long {
		return checks
	}
	checks = slices.Insert(checks, 0,
		check{"the manual's procedures scale from 1 to 3 to 5 nodes and back", current.in("scaling", scaling)},
		check{"the manual's procedures replace one lost volume, and two", current.in("lost-volumes", lostVolumes)},
		check{"the manual's procedure replaces the CA", current.in("new-ca", newCA)},
		check{"a rollback of pod 0 and the deletion of all pods keep the quorum", current.in("last-pod", lastPodFails)},
		check{"the file of an abandoned revision is never applied", current.in("abandoned-file", abandonedFile)},
		check{"the manual's procedure secures a running cluster", current.in("securing", secureRunningCluster)},
		check{"the manual's procedure changes the password of the nodes", current.in("node-password", changeNodePassword)},
		check{"a higher memory limit reaches pods that keep running out of memory", current.in("memory", raiseMemoryLimit)},
		check{"an upgrade or a rollback that removes a broker with replicas is rejected", current.in("removal", removalIsRejected)},
		check{"five pods survive a rolling update", current.in("five", fivePods)},
		check{"a restart of all pods turns on security, and changes the password of the nodes", current.in("security", securityChanges)},
		check{"the Service keeps its pod without a quorum, and a new release uses the old volumes", current.in("reinstall", lostQuorumAndReinstall)},
		check{"scheduled backups are pruned, and a loss fails the Job and keeps its last copy", current.in("backups", scheduledBackups)},
		check{"the manual's procedure restores a deleted installation, and only once", current.in("restore", restoreBackup)},
		check{"a pod reports an unusable Secret or rack label", current.in("bad-inputs", badInputs)})
	if !ownsNode { // the other checks need a further image, or control of the node
		return checks
	}
	checks = slices.Concat(updateChecks(on.oldest), updateChecks(on.stalling), checks)
	previous := func(c *cluster) { upgradeFrom(c, "0.6") }
	return slices.Insert(checks, 0,
		check{"the chart and image of the previous release are upgraded in place", current.in("previous", previous)},
		check{"the previous release is upgraded in place" + on.newest.suffix(), on.newest.in("previous", previous)},
		check{"a deleted pod whose node is slow still waits for a failed pod", current.in("slow-node", slowNodeWaits)},
		check{"five pods survive a rolling update" + on.oldest.suffix(), on.oldest.in("five", fivePods)},
		check{"clients read while all disks are full, and the manual's procedure enlarges them", current.in("full", fullDisks)})
}

// updateChecks lists the checks whose course depends on the version of the StatefulSet controller.
func updateChecks(k *kubernetes) []check {
	return []check{
		{"a bad upgrade is rejected or stops at one pod, and a rollback recovers" + k.suffix(), k.in("bad-upgrade", badUpgrade)},
		{"an upgrade in stages keeps a bad revision from recreated pods" + k.suffix(), k.in("stages", upgradeInStages)},
		{"an update completes although a pod restarts or is down" + k.suffix(), k.in("unready", unreadyDuringUpdate)},
	}
}

// A failure is the panic that ends a check.
type failure string

func (c check) report() (passed bool) {
	began := time.Now()
	defer func() {
		switch r := recover().(type) {
		case nil:
			fmt.Printf("ok   %s (%.0f s)\n", c.name, time.Since(began).Seconds())
		case failure:
			fmt.Fprintf(os.Stderr, "== %s\n%s\n", c.name, r)
			reason, _, _ := strings.Cut(string(r), stateHeading)
			fmt.Printf("FAIL %s (%.0f s)\n     %.2000s\n", c.name, time.Since(began).Seconds(), strings.ReplaceAll(strings.TrimSpace(reason), "\n", "\n     "))
		default:
			panic(r)
		}
	}()
	c.run()
	return true
}

func require(condition bool, format string, args ...any) {
	if !condition {
		panic(failure(fmt.Sprintf(format, args...)))
	}
}

func try(err error) { require(err == nil, "%v", err) }

func must[T any](v T, err error) T {
	try(err)
	return v
}

// await repeats attempt until it succeeds.
func await(what string, attempt func() error) {
	for began := time.Now(); ; time.Sleep(2 * time.Second) {
		err := attempt()
		if err == nil {
			return
		}
		require(time.Since(began) < patience, "waiting for %s: %v", what, err)
	}
}

func contains(text string, parts ...string) {
	for _, part := range parts {
		require(strings.Contains(text, part), "want %q in\n%s", part, text)
	}
}
