//go:build linux

// Command monitoring checks the dashboard and the alert rules with a real Prometheus that scrapes gregor processes.
//
//	monitoring GREGOR DEPLOY_DIR WORK_DIR PART...
//
// The part "dashboard" runs every query against a busy cluster, and then fills a disk and stops nodes. The part
// "outages" kills and freezes the nodes of several layouts, all of them with LONG=1. Meanwhile, the same Prometheus scrapes
// a healthy cluster, which must neither alert nor hide an alert.
//
// The command mounts file systems and uses fixed ports, so run it in its own mount and network namespaces. The rules are
// used as they are shipped, except that every "for" is shortened to one second. Their unit tests cover the durations.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"time"
)

func main() {
	if len(os.Args) < 5 {
		log.Fatal("usage: monitoring GREGOR DEPLOY_DIR WORK_DIR PART...")
	}
	if err := run(os.Args[1], os.Args[2], os.Args[3], os.Args[4:]); err != nil {
		fmt.Println("FAIL monitoring:", err)
		os.Exit(1)
	}
}

// A suite holds what all checks share.
type suite struct {
	work       string
	long       bool
	panels     []panel
	prometheus prometheus
	bystander  *cluster // stays healthy
}

func run(gregor, deploy, work string, parts []string) (err error) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	if err := errors.Join(os.RemoveAll(work), os.MkdirAll(work, 0o755)); err != nil {
		return err
	}
	// GregorDiskAlmostFull would fire for every node if the machine's own disk were more than 90% full.
	if err := syscall.Mount("tmpfs", work, "tmpfs", 0, "size=4g"); err != nil {
		return fmt.Errorf("mounting %s: %w", work, err)
	}
	s := &suite{work: work, long: os.Getenv("LONG") != ""}
	if s.panels, err = readPanels(filepath.Join(deploy, "dashboard.json")); err != nil {
		return err
	}
	if out, err := exec.Command("ip", "link", "set", "lo", "up").CombinedOutput(); err != nil {
		return fmt.Errorf("ip link set lo up: %w: %s", err, out)
	}
	layouts := shortLayouts
	if s.long {
		layouts = allLayouts
	}
	var (
		clusters []*cluster
		targets  []string
	)
	for i, l := range append([]layout{{combined: 1}, {combined: 3}}, layouts...) {
		clusters = append(clusters, newCluster(gregor, work, i, l))
		for _, n := range clusters[i].nodes {
			targets = append(targets, n.http())
		}
	}
	s.bystander = clusters[0]
	if s.prometheus, err = startPrometheus(ctx, filepath.Join(deploy, "alerts.yaml"), work, targets); err != nil {
		return err
	}
	if err := startNodes(ctx, s.bystander.nodes); err != nil {
		return err
	}
	if slices.Contains(parts, "dashboard") {
		err = s.checkBusyCluster(ctx, clusters[1])
	}
	if slices.Contains(parts, "outages") {
		for _, c := range clusters[2:] {
			err = errors.Join(err, s.checkOutages(ctx, c))
		}
	}
	return err
}

// wantAlerts checks that the alerts that fire for a cluster include all of want, and nothing else but those of allowed.
// It also checks that the bystander is ready and has no alert.
func (s *suite) wantAlerts(c *cluster, want []string, allowed ...string) error {
	all, err := s.prometheus.firing()
	if err != nil {
		return err
	}
	got := alertsOf(c, all)
	for _, a := range allowed {
		delete(got, a)
	}
	if names := slices.Sorted(maps.Keys(got)); !slices.Equal(names, slices.Sorted(slices.Values(want))) {
		return fmt.Errorf("firing: %v, want %v", got, want)
	}
	if others := alertsOf(s.bystander, all); len(others) > 0 {
		return fmt.Errorf("firing for the healthy cluster: %v", others)
	}
	_, err = s.onlyNode(s.bystander, "gregor_ready == 1")
	return err
}

// alertsOf returns the summaries of the alerts that concern a cluster or one of its nodes, by the alert's name.
func alertsOf(c *cluster, all []alert) map[string]string {
	summaries := map[string]string{}
	for _, a := range all {
		if a.Labels["cluster_id"] == c.id || slices.ContainsFunc(c.nodes, func(n *node) bool { return n.http() == a.Labels["instance"] }) {
			summaries[a.Labels["alertname"]] = a.Annotations["summary"]
		}
	}
	return summaries
}

// nodesWith returns the nodes of a cluster for which a query has a result.
func (s *suite) nodesWith(c *cluster, expr string) ([]*node, error) {
	samples, err := s.prometheus.query(expr)
	return c.where(func(n *node) bool {
		return slices.ContainsFunc(samples, func(x sample) bool { return x.Metric["instance"] == n.http() })
	}), err
}

func report(name string, err error) {
	if err != nil {
		fmt.Printf("FAIL %s: %v\n", name, err)
	} else {
		fmt.Println("ok  ", name)
	}
}

// eventually calls f until it succeeds, for at most a minute, and returns its last error.
func eventually(f func() error) error {
	for end := time.Now().Add(time.Minute); ; time.Sleep(500 * time.Millisecond) {
		if err := f(); err == nil || time.Now().After(end) {
			return err
		}
	}
}

// steadily is like eventually, but f must keep succeeding for longer than a broker's session, because an effect follows its cause.
func steadily(f func() error) error {
	return eventually(func() error {
		for end := time.Now().Add(12 * time.Second); time.Now().Before(end); time.Sleep(500 * time.Millisecond) {
			if err := f(); err != nil {
				return err
			}
		}
		return nil
	})
}

// start starts a process that writes to standard error, and that is killed when ctx or this process ends.
func start(ctx context.Context, name string, args ...string) (*exec.Cmd, error) {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Stdout, cmd.Stderr = os.Stderr, os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return cmd, cmd.Start()
}
