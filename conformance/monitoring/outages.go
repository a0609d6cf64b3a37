//go:build linux

package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"syscall"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// allLayouts has clusters of one, three and five nodes or brokers, with and without dedicated controllers.
var allLayouts = []layout{
	{combined: 1}, {controllers: 1, brokers: 1},
	{combined: 3}, {controllers: 1, brokers: 2}, {controllers: 3, brokers: 3},
	{combined: 5}, {combined: 3, brokers: 2}, {controllers: 3, brokers: 2}, {controllers: 3, brokers: 5},
}

// shortLayouts are a single node, and the layout of the Helm chart with five replicas.
var shortLayouts = []layout{{combined: 1}, {combined: 3, brokers: 2}}

// roles are the nodes that report for the whole cluster or for a group.
type roles struct{ controller, coordinator *node }

// An outage sends a signal to some nodes.
type outage struct {
	name    string
	signal  syscall.Signal
	long    bool // only in the long form
	victims func(*cluster, roles) []*node
}

var outages = []outage{
	{"all nodes die", syscall.SIGKILL, false, func(c *cluster, _ roles) []*node { return c.nodes }},
	{"the active controller dies", syscall.SIGKILL, false, func(_ *cluster, r roles) []*node { return []*node{r.controller} }},
	{"the active controller hangs", syscall.SIGSTOP, true, func(_ *cluster, r roles) []*node { return []*node{r.controller} }},
	{"the group coordinator dies", syscall.SIGKILL, true, func(_ *cluster, r roles) []*node { return []*node{r.coordinator} }},
	{"all brokers die", syscall.SIGKILL, true, func(c *cluster, _ roles) []*node { return c.where(isBroker) }},
	{"most voters die, including the active controller", syscall.SIGKILL, false, func(c *cluster, r roles) []*node {
		others := c.where(func(n *node) bool { return n.voter && n != r.controller })
		return append(others[:len(others)/2], r.controller)
	}},
	{"all voters hang except the active controller", syscall.SIGSTOP, true, func(c *cluster, r roles) []*node {
		return c.where(func(n *node) bool { return n.voter && n != r.controller })
	}},
}

var (
	lostClusterAlerts = []string{"GregorClusterDown"}
	lostQuorumAlerts  = []string{"GregorQuorumLost"}
)

// expectedAlerts returns the alerts for a cluster with the topics of createData, in which some nodes are down.
func expectedAlerts(c *cluster, down []*node) []string {
	up := func(role func(*node) bool) int {
		return len(c.where(func(n *node) bool { return role(n) && !slices.Contains(down, n) }))
	}
	switch {
	case len(c.nodes) == 1:
		return []string{"GregorClusterDown", "GregorNodeDown"}
	case len(down) == len(c.nodes):
		return lostClusterAlerts
	case up(isVoter) <= len(c.where(isVoter))/2:
		return lostQuorumAlerts
	}
	if slices.ContainsFunc(down, isBroker) { // each broker has the only replica of a partition
		return []string{"GregorNodeDown", "GregorOfflinePartitions"}
	}
	return []string{"GregorNodeDown"}
}

// partitionPanels must not show 0 while a broker is down or the quorum is lost.
var partitionPanels = []string{"Fenced brokers", "Offline partitions", "Under min ISR", "Under-replicated"}

// checkOutages starts a cluster and causes each outage in turn. It skips an outage if an earlier one has sent the same
// signal to the same nodes.
func (s *suite) checkOutages(ctx context.Context, c *cluster) error {
	if err := startNodes(ctx, c.nodes); err != nil {
		return err
	}
	defer signalNodes(syscall.SIGKILL, c.nodes...)
	if err := createData(ctx, c); err != nil {
		return err
	}
	r, err := s.awaitHealthy(c)
	report(fmt.Sprintf("%v: no alert fires", c), err)
	done := map[string]bool{}
	for _, o := range outages {
		if err != nil {
			break // the later checks would only repeat the failure
		}
		victims := o.victims(c, r)
		key := fmt.Sprint(o.signal, victims)
		if o.long && !s.long || len(victims) == 0 || done[key] {
			continue
		}
		done[key] = true
		signalNodes(o.signal, victims...)
		want := expectedAlerts(c, victims)
		report(fmt.Sprintf("%v: %s: %v fire", c, o.name, want), steadily(func() error { return s.showsOutage(c, want) }))
		if o.signal == syscall.SIGSTOP {
			signalNodes(syscall.SIGCONT, victims...)
		} else if err := startNodes(ctx, victims); err != nil {
			return err
		}
		r, err = s.awaitHealthy(c)
		report(fmt.Sprintf("%v: %s: the alerts end afterwards", c, o.name), err)
	}
	return nil
}

// repeatedCrashes fires once the outages have killed a node three times.
const repeatedCrashes = "GregorNodeRestarting"

func (s *suite) showsOutage(c *cluster, want []string) error {
	err := s.wantAlerts(c, want, repeatedCrashes)
	if slices.Equal(want, []string{"GregorNodeDown"}) {
		return err // one dedicated controller is down, which affects no partition
	}
	for _, p := range s.panels {
		if slices.Contains(partitionPanels, p.Title) {
			err = cmp.Or(err, p.showsNoZero(s.prometheus, c))
		}
	}
	return err
}

// awaitHealthy waits until all nodes of a cluster report current metrics and no alert fires, and returns the roles.
func (s *suite) awaitHealthy(c *cluster) (r roles, err error) {
	err = eventually(func() error {
		var controllerErr, coordinatorErr error
		r.controller, controllerErr = s.onlyNode(c, "kafka_controller_kafkacontroller_activecontrollercount == 1")
		r.coordinator, coordinatorErr = s.onlyNode(c, "gregor_group_size")
		current, err := s.nodesWith(c, "gregor_metadata_current == 1 unless kafka_server_replicamanager_underreplicatedpartitions > 0")
		if err == nil && len(current) < len(c.nodes) {
			err = fmt.Errorf("%d of %d nodes are current and have no under-replicated partition", len(current), len(c.nodes))
		}
		return cmp.Or(s.wantAlerts(c, nil, repeatedCrashes), err, controllerErr, coordinatorErr)
	})
	return r, err
}

func (s *suite) onlyNode(c *cluster, expr string) (*node, error) {
	nodes, err := s.nodesWith(c, expr)
	if err != nil || len(nodes) != 1 {
		return nil, cmp.Or(err, fmt.Errorf("%d nodes have %s, want 1", len(nodes), expr))
	}
	return nodes[0], nil
}

// createData creates topics and a group for which the loss of any broker has every consequence. Each broker has the only
// replica of one partition, in which the group has an offset, and another partition needs all brokers to be in sync.
func createData(ctx context.Context, c *cluster) error {
	brokers := c.where(isBroker)
	client, err := kgo.NewClient(kgo.SeedBrokers(brokers[0].address()))
	if err != nil {
		return err
	}
	defer client.Close()
	type assignments = []kmsg.CreateTopicsRequestTopicReplicaAssignment
	var (
		single, shared = assignments{}, assignments{{}}
		offsets        kadm.Offsets
	)
	for i, n := range brokers {
		single = append(single, assignments{{Partition: int32(i), Replicas: []int32{n.id}}}...)
		shared[0].Replicas = append(shared[0].Replicas, n.id)
		offsets.AddOffset("single", int32(i), 0, -1)
	}
	req := kmsg.NewPtrCreateTopicsRequest()
	add := func(name string, replicas assignments, key, value string) {
		req.Topics = append(req.Topics, kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: -1, ReplicationFactor: -1, ReplicaAssignment: replicas,
			Configs: []kmsg.CreateTopicsRequestTopicConfig{{Name: key, Value: &value}}})
	}
	add("single", single, "min.insync.replicas", "1")
	add("shared", shared, "min.insync.replicas", strconv.Itoa(len(brokers)))
	add("__consumer_offsets", shared, "cleanup.policy", "compact")
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	for _, t := range resp.Topics {
		if err := kerr.ErrorForCode(t.ErrorCode); err != nil {
			return fmt.Errorf("creating %s: %w", t.Topic, err)
		}
	}
	return eventually(func() error { return kadm.NewClient(client).CommitAllOffsets(ctx, "billing", offsets) })
}
