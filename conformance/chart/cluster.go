//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/conformance/sandbox"
)

// dnsDelay is how long a pod's name keeps its old address, or has none, after the pod has started.
const dnsDelay = time.Second

// A cluster stands in for Kubernetes, with one release of the chart.
type cluster struct {
	chart   chart
	image   *sandbox.Image
	network *sandbox.Network
	dir     string // has the volumes

	secrets   map[string]map[string]string
	values    string
	flags     []string // --set and its arguments
	manifests manifests

	started []*pod   // all that have ever run
	freeIPs []string // of deleted pods
	holdDNS bool     // no name resolves, not even in its own pod, until the scenario calls publish

	mu   sync.Mutex   // guards changes of pods, and reading it in a client's goroutine
	pods map[int]*pod // by ordinal
}

// runCluster runs a scenario, and adds the logs of the pods to its failure.
func runCluster(chart chart, image *sandbox.Image, scenario func(*cluster)) {
	c := &cluster{
		chart: chart, image: image, network: must(image.NewNetwork()), dir: must(os.MkdirTemp("", "gregor-chart-")),
		secrets: map[string]map[string]string{}, pods: map[int]*pod{},
	}
	defer func() {
		r := recover()
		for _, p := range c.started {
			p.Close()
			log := fmt.Sprintf("\n-- %s at %s\n%s", p.Hostname, p.IP, p.Output())
			if text, failed := r.(failure); failed {
				r = text + failure(log)
			} else if os.Getenv("VERBOSE") != "" {
				fmt.Fprint(os.Stderr, log)
			}
		}
		err := os.RemoveAll(c.dir)
		if r == nil {
			try(err)
			return
		}
		panic(r)
	}()
	scenario(c)
}

// install renders the chart. It starts no pod.
func (c *cluster) install(values string) {
	c.values = values
	c.manifests = c.chart.render(values)
	set := c.manifests.statefulSet().Spec
	require(set.PodManagementPolicy == "Parallel", "the pods of a new cluster would wait for each other")
	require(c.manifests.find("Service", set.ServiceName).Spec.PublishNotReadyAddresses, "pods would not resolve until they are ready")
}

// upgrade acts like helm upgrade --reuse-values. It adds and removes pods, but leaves restarts to rollOut.
func (c *cluster) upgrade(flags ...string) {
	c.flags = append(c.flags, flags...)
	c.manifests = c.chart.render(c.values, c.flags...)
	c.reconcile()
}

func (c *cluster) replicas() int { return c.manifests.statefulSet().Spec.Replicas }

func (c *cluster) reconcile() {
	for _, ordinal := range slices.Sorted(maps.Keys(c.pods)) {
		if ordinal >= c.replicas() {
			c.deletePod(ordinal)
		}
	}
	for ordinal := range c.replicas() {
		if c.pods[ordinal] == nil {
			c.createPod(ordinal)
		}
	}
}

// rollOut replaces outdated pods as a rolling update does: from the highest ordinal down, each as soon as the one
// before it is ready.
func (c *cluster) rollOut() {
	c.reconcile()
	for ordinal := c.replicas() - 1; ordinal >= 0; ordinal-- {
		outdated := !reflect.DeepEqual(c.pods[ordinal].template, c.manifests.pod())
		if outdated {
			c.deletePod(ordinal)
			c.createPod(ordinal)
		}
		c.pods[ordinal].awaitReady()
		if outdated {
			must(c.pods[ordinal].get("http", "/health/in-sync"))
		}
	}
}

// createPod starts a pod. It never gets its previous address, but that of another deleted pod if there is one.
func (c *cluster) createPod(ordinal int) {
	ip := fmt.Sprintf("10.88.1.%d", len(c.started)+1)
	own := c.network.Lookup(c.domainName(ordinal))
	if i := slices.IndexFunc(c.freeIPs, func(free string) bool { return !slices.Contains(own, netip.MustParseAddr(free)) }); i >= 0 {
		ip = c.freeIPs[i]
		c.freeIPs = slices.Delete(c.freeIPs, i, i+1)
	}
	p := c.startPod(ordinal, ip)
	c.mu.Lock()
	c.pods[ordinal], c.started = p, append(c.started, p)
	c.mu.Unlock()
	if !c.holdDNS {
		domainName := c.domainName(ordinal)
		time.AfterFunc(dnsDelay, func() { c.network.SetName(domainName, netip.MustParseAddr(p.IP)) })
	}
}

// publish makes a pod's name resolve.
func (c *cluster) publish(ordinal int) {
	c.network.SetName(c.domainName(ordinal), netip.MustParseAddr(c.pods[ordinal].IP))
}

// deletePod stops a pod, which must shut down cleanly within its grace period.
func (c *cluster) deletePod(ordinal int) {
	p := c.pods[ordinal]
	ctx, cancel := context.WithTimeout(context.Background(), time.Duration(p.template.Spec.GracePeriod)*time.Second)
	defer cancel()
	code := must(p.Stop(ctx))
	require(code == 0 || strings.Contains(p.Output(), "stopped before its startup was complete"), "%s exited with code %d", p.Hostname, code)
	c.killPod(ordinal)
}

// killPod ends a pod without a shutdown.
func (c *cluster) killPod(ordinal int) {
	p := c.pods[ordinal]
	p.Close()
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.pods, ordinal)
	c.freeIPs = append(c.freeIPs, p.IP)
}

func (c *cluster) podName(ordinal int) string {
	return fmt.Sprintf("%s-%d", c.manifests.statefulSet().Metadata.Name, ordinal)
}

func (c *cluster) domainName(ordinal int) string {
	return c.podName(ordinal) + "." + serviceName(c.manifests.statefulSet().Spec.ServiceName)
}

func serviceName(service string) string { return service + "." + namespace + ".svc.cluster.local" }

// readyPod returns a pod that the client Service would route to.
func (c *cluster) readyPod() (*pod, error) {
	c.mu.Lock()
	pods := slices.Collect(maps.Values(c.pods))
	c.mu.Unlock()
	for _, p := range pods {
		if p.probe(p.container().Readiness) == nil {
			return p, nil
		}
	}
	return nil, errors.New("no pod is ready")
}

// gregor runs a command in pod 0, and returns its output.
func (c *cluster) gregor(args string) string {
	return must(c.pods[0].run(append([]string{"gregor"}, strings.Fields(args)...)...))
}

// awaitHealth waits until gregor cluster health succeeds, without warnings and with a text.
func (c *cluster) awaitHealth(text string) {
	await(text, func() error {
		out, err := c.pods[0].run("gregor", "cluster", "health")
		if err == nil && (!strings.Contains(out, text) || strings.Contains(out, "warning")) {
			err = errors.New(out)
		}
		return err
	})
}
