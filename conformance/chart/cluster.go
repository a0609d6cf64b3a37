//go:build linux

package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/human"
)

const manualPath = "docs/kubernetes.md"

// A cluster is a namespace with at most one release of the chart.
type cluster struct {
	*kubernetes
	namespace string
	dir       string // the working directory of commands, with their kubeconfig
	secured   bool   // the release has TLS and SCRAM

	ctx context.Context // ends with the scenario
}

// stateHeading separates the reason of a failure from the output of diagnosis.
const stateHeading = "\n-- the state of the namespace\n"

// diagnosis prints the state of a namespace.
const diagnosis = `kubectl get pods,pvc,jobs -o wide; kubectl get events --field-selector type=Warning | tail -n 20
for pod in $(kubectl get pods -o name); do echo "-- $pod"; kubectl logs --all-containers --ignore-errors --tail 60 "$pod" | cut -c1-400; done`

// runCluster runs a scenario, and adds the state of the namespace to its failure.
func runCluster(k *kubernetes, namespace string, scenario func(*cluster)) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	c := &cluster{kubernetes: k, namespace: namespace, dir: must(os.MkdirTemp("", "gregor-chart-")), ctx: ctx}
	defer os.RemoveAll(c.dir)
	try(os.Symlink(filepath.Join(must(filepath.Abs(k.checkout)), "deploy"), c.path("deploy")))
	try(os.Mkdir(c.path("bin"), 0o755))
	try(os.Symlink(os.Getenv("GREGOR"), c.path("bin/gregor")))
	c.write("kubeconfig", string(must(exec.Command(k.program("kubectl"), "--kubeconfig", k.kubeconfig, "config", "view", "--minify", "--flatten").Output())))
	c.sh("kubectl create namespace %[1]s; kubectl config set-context --current --namespace %[1]s", namespace)
	defer func() {
		r := recover()
		if text, failed := r.(failure); failed {
			state, _ := c.run(diagnosis)
			r = text + failure(stateHeading+state)
		}
		_, err := c.run("kubectl delete namespace --wait=false " + namespace)
		if r != nil {
			panic(r)
		}
		try(err)
	}()
	// The chart's pods need no privileges.
	c.sh("kubectl label namespace %s pod-security.kubernetes.io/enforce=restricted", namespace)
	c.await("kubectl get serviceaccount default", "default")
	scenario(c)
}

func (c *cluster) path(name string) string { return filepath.Join(c.dir, name) }

func (c *cluster) write(name, text string) { try(os.WriteFile(c.path(name), []byte(text), 0o600)) }

// command returns a shell that runs a script with kubectl, helm and gregor.
func (c *cluster) command(ctx context.Context, script string) *exec.Cmd {
	args := c.reaching("bash", "-euo", "pipefail", "-c", script)
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Dir, cmd.WaitDelay = c.dir, time.Second
	cmd.Env = append(os.Environ(), "KUBECONFIG="+c.path("kubeconfig"), "KUBECACHEDIR="+c.path("cache"),
		"PATH="+strings.Join([]string{c.path("bin"), c.program(""), os.Getenv("PATH")}, ":"))
	return cmd
}

// run returns the standard output of a script. An error includes all output.
func (c *cluster) run(script string) (string, error) {
	ctx, cancel := context.WithTimeout(c.ctx, 3*patience) // a script may wait for several rolling updates
	defer cancel()
	cmd, stderr := c.command(ctx, script), new(bytes.Buffer)
	cmd.Stderr = stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s%s", script, err, out, stderr)
	}
	return string(out), err
}

// sh runs a script that must succeed.
func (c *cluster) sh(format string, args ...any) string {
	return must(c.run(fmt.Sprintf(format, args...)))
}

// fails runs a script that must fail, and returns its output.
func (c *cluster) fails(script string) string {
	out, err := c.run(script)
	require(err != nil, "%s has succeeded:\n%s", script, out)
	return strings.TrimPrefix(err.Error(), script)
}

// await repeats a script until it succeeds and prints a text.
func (c *cluster) await(script, text string) {
	await(fmt.Sprintf("%q from %s", text, script), func() error {
		out, err := c.run(script)
		if err == nil && !strings.Contains(out, text) {
			err = errors.New(out)
		}
		return err
	})
}

// follow runs the sh blocks in a section of the manual, or only those with the given indexes.
func (c *cluster) follow(heading string, indexes ...int) {
	_, section, found := strings.Cut(chart{checkout: c.checkout}.read(manualPath), "# "+heading+"\n")
	require(found, "%s has no heading %q", manualPath, heading)
	section, _, _ = strings.Cut(section, "\n##")
	blocks := strings.Split(section, "```sh\n")[1:]
	require(len(blocks) > 0, "the section %q has no commands", heading)
	for i, block := range blocks {
		block, _, _ = strings.Cut(block, "```")
		if len(indexes) == 0 || slices.Contains(indexes, i) {
			must(c.run(strings.ReplaceAll(block, "."+namespace+".svc", "."+c.namespace+".svc")))
		}
	}
}

// install installs a chart with values, and with requests that let many pods share the node.
func (c *cluster) install(chart, values string, flags ...string) {
	c.write("values.yaml", values)
	colon := strings.LastIndex(c.image, ":")
	c.sh("helm install %s %s --values values.yaml --set resources.requests.cpu=10m,resources.requests.memory=32Mi "+
		"--set image.repository=%s --set-string image.tag=%s %s", releaseName, chart, c.image[:colon], c.image[colon+1:], strings.Join(flags, " "))
}

func upgradeCommand(flags string) string {
	return "helm upgrade " + releaseName + " " + chartPath + " --reuse-values " + flags
}

func (c *cluster) upgrade(flags string) { must(c.run(upgradeCommand(flags))) }

// settle waits until all pods are updated and ready, and the cluster is healthy and has no warning.
func (c *cluster) settle(brokers int) {
	c.sh("kubectl rollout status statefulset/gregor")
	// After a rollback, that command can return while pods still have the other revision.
	c.await("kubectl get statefulset gregor -o jsonpath='{.status.updatedReplicas} {.status.readyReplicas}'", fmt.Sprintf("%d %[1]d", brokers))
	c.await("kubectl exec gregor-0 -- gregor cluster health >health.txt; cat health.txt; ! grep -q warning health.txt",
		fmt.Sprintf("%s, %s", human.Count(brokers, "broker"), human.Count(min(brokers, 3), "voter")))
}

// gregor runs a command in pod 0, and returns its output.
func (c *cluster) gregor(args string) string {
	return must(c.run("kubectl exec gregor-0 -- gregor " + args))
}

// awaitGregor repeats a query in pod 0 until it prints a text. Queries give up on a broker that is slow for a few seconds.
func (c *cluster) awaitGregor(args, text string) {
	c.await("kubectl exec gregor-0 -- gregor "+args, text)
}

// identities returns a text that changes if one of the pods or its container is restarted.
func (c *cluster) identities(pods string) string {
	return c.sh("kubectl get pods %s --no-headers -o custom-columns=UID:.metadata.uid,RESTARTS:.status.containerStatuses[0].restartCount", pods)
}
