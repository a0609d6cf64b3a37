package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/support/probetopic"
)

// The limits on the steps of a probe. Deleting its topics may take probeCleanupTime longer.
const (
	DefaultProbeTimeout = 4 * time.Second
	ProbeTimeoutMax     = probetopic.Lifetime / 2 // so that a running probe's topics never count as abandoned
	probeCleanupTime    = time.Second
)

// The kinds of problems that a probe adds.
const (
	ProbeFailed ProblemKind = "probe-failed"
	ProbeDenied ProblemKind = "probe-unauthorized" // says nothing about the broker
)

// A ProbeStep is one step of the probe of a broker.
type ProbeStep string

// The steps, in their order.
const (
	StepConnect         ProbeStep = "connect"
	StepAuthenticate    ProbeStep = "authenticate"
	StepCreate          ProbeStep = "create"
	StepProduce         ProbeStep = "produce"
	StepFetch           ProbeStep = "fetch"
	StepFindCoordinator ProbeStep = "find coordinator"
	StepCommit          ProbeStep = "commit"
	StepDelete          ProbeStep = "delete"
)

// A ProbeStatus is the outcome of the probe of a broker.
type ProbeStatus string

// The outcomes.
const (
	ProbeOK      ProbeStatus = "ok"
	ProbeFailure ProbeStatus = "failed"
	ProbeSkipped ProbeStatus = "not probed" // the broker is cordoned, or the user lacks a permission
)

// A BrokerProbe is the result of the probe of one broker.
type BrokerProbe struct {
	Broker  int32       `json:"broker"`
	Address string      `json:"address"` // as advertised
	Status  ProbeStatus `json:"status"`
	Topic   string      `json:"topic,omitempty"` // set if the probe has created it

	// Passed lacks StepCommit if the broker coordinates no groups. The time of StepConnect includes authentication.
	Passed []PassedStep `json:"passed,omitempty"`

	Step  ProbeStep `json:"step,omitempty"` // at which the probe ended, unless Status is ProbeOK
	Error string    `json:"error,omitempty"`
}

// A PassedStep is a step that has succeeded.
type PassedStep struct {
	Step       ProbeStep `json:"step"`
	DurationMs int64     `json:"durationMs"`
}

// ProbedHealth is a health check whose Problems include the failures of a probe.
type ProbedHealth struct {
	Health
	Probes []BrokerProbe `json:"probes"` // sorted by broker
}

// Inconclusive reports whether missing permissions for the probe are the only problems.
func (h *ProbedHealth) Inconclusive() bool {
	return !h.Healthy() && !slices.ContainsFunc(h.Problems, func(p Problem) bool { return p.Kind != ProbeDenied })
}

// ProbeHealth checks the cluster as Health does. At the same time it writes, reads and commits through each registered broker,
// on a topic that it creates for that broker and then deletes. The brokers are probed independently, and each has timeout for
// all its steps. If ctx ends, ProbeHealth still deletes its topics before it returns.
func (c *Client) ProbeHealth(ctx context.Context, timeout time.Duration) (*ProbedHealth, error) {
	run := &probeRun{deadline: time.Now().Add(timeout), timeout: timeout}
	limited, cancel := context.WithDeadline(ctx, run.deadline)
	defer cancel()
	source, release, err := c.prepareProbes(limited, run)
	if err != nil {
		return nil, fmt.Errorf("cannot list the brokers to probe: %w", err)
	}
	defer release()
	var abandoned []string
	var work sync.WaitGroup
	for _, p := range run.probes {
		work.Go(func() { p.run(limited) })
	}
	work.Go(func() { abandoned = run.deleteAbandoned(limited, source) })
	h, err := c.Health(ctx)
	if err != nil {
		cancel()
	}
	work.Wait()
	if err = cmp.Or(ctx.Err(), err); err != nil {
		return nil, err
	}
	result := &ProbedHealth{Health: *h}
	result.Warnings = append(result.Warnings, abandoned...)
	for _, p := range run.probes {
		p.report(result)
	}
	return result, nil
}

// A probeRun is what the probes of all brokers share. It does not change once they have started.
type probeRun struct {
	deadline time.Time
	timeout  time.Duration
	probes   []*brokerProbe
}

// prepareProbes adds a probe for each registered broker to run, and returns the broker that has listed them. The caller must
// call release.
func (c *Client) prepareProbes(ctx context.Context, run *probeRun) (source kmsg.Requestor, release func(), _ error) {
	source, s, err := c.responsiveBroker(ctx)
	if err != nil {
		return nil, nil, err
	}
	brokers, err := registeredBrokers(ctx, source, s)
	if err != nil {
		return nil, nil, err
	}
	if len(brokers) == 0 {
		return nil, nil, errors.New("the cluster lists no broker on this listener")
	}
	release = func() {
		for _, p := range run.probes {
			p.client.Close()
		}
	}
	for _, b := range brokers {
		p, err := c.newBrokerProbe(run, b)
		if err != nil {
			release()
			return nil, nil, fmt.Errorf("broker %d advertises %q: %w", b.id, b.address, err)
		}
		run.probes = append(run.probes, p)
	}
	return source, release, nil
}

// A registeredBroker is a broker with the address that it advertises on the client's listener.
type registeredBroker struct {
	id      int32
	address string
	fenced  bool
}

// registeredBrokers returns the online brokers of s and the fenced ones, sorted by ID. Kafka lists fenced brokers since version 4.0.
func registeredBrokers(ctx context.Context, from kmsg.Requestor, s *clusterState) (list []registeredBroker, _ error) {
	address := func(host string, port int32) string { return net.JoinHostPort(host, strconv.Itoa(int(port))) }
	for id, b := range s.brokers {
		list = append(list, registeredBroker{id: id, address: address(b.Host, b.Port)})
	}
	versions, err := apiVersions(ctx, from)
	if err != nil {
		return nil, err
	}
	if serves(versions, kmsg.DescribeCluster) {
		req := kmsg.NewPtrDescribeClusterRequest()
		req.IncludeFencedBrokers = true
		resp, err := req.RequestWith(ctx, from)
		if err != nil {
			return nil, err
		}
		if err := responseError(resp.ErrorCode, resp.ErrorMessage); err != nil {
			return nil, err
		}
		for _, b := range resp.Brokers {
			if _, online := s.brokers[b.NodeID]; !online {
				list = append(list, registeredBroker{b.NodeID, address(b.Host, b.Port), b.IsFenced})
			}
		}
	}
	slices.SortFunc(list, func(a, b registeredBroker) int { return cmp.Compare(a.id, b.id) })
	return list, nil
}
