package admin

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/security/visibility"
)

// A NodeCheck is a question about one node.
type NodeCheck string

// The checks of a node. Each includes the previous ones.
const (
	NodeLive   NodeCheck = "live"    // the process responds
	NodeReady  NodeCheck = "ready"   // it can do all of its work
	NodeInSync NodeCheck = "in-sync" // its replicas are in their ISRs
)

// The states of a node that this package assigns. A gregor node also reports "starting", "recovery" and "shutting down".
const (
	NodeRunning     = "running"
	NodeUnreachable = "unreachable"
)

// NodeHealth is the result of a NodeCheck.
type NodeHealth struct {
	Check   NodeCheck `json:"check"`
	Healthy bool      `json:"healthy"`
	State   string    `json:"state"`
	Reasons []string  `json:"reasons,omitempty"` // why the node is not ready
}

// NodeHealthOf returns the result of a check for a node that has reported its state.
func NodeHealthOf(check NodeCheck, state string, reasons []string) NodeHealth {
	return NodeHealth{Check: check, Healthy: check == NodeLive || state == NodeRunning && len(reasons) == 0, State: state, Reasons: reasons}
}

// UnreachableNode returns the result of a check for a node that did not respond.
func UnreachableNode(check NodeCheck, why error) NodeHealth {
	return NodeHealth{Check: check, State: NodeUnreachable, Reasons: []string{strings.ReplaceAll(why.Error(), "\n", "; ")}}
}

// CheckNode checks the broker or controller at the first address, and contacts no other node. A node that does not
// respond is a result. An error means that the check could not be made, for example because authentication failed.
func (b Brokers) CheckNode(ctx context.Context, check NodeCheck) (NodeHealth, error) {
	c, err := b.loadConfig()
	if err != nil {
		return NodeHealth{}, err
	}
	var h NodeHealth
	opts, err := c.options(ctx, b.Addresses[:1])
	if err == nil {
		client, invalid := kgo.NewClient(append(opts, kgo.SeedBrokers(b.Addresses[0]), kgo.DisableClientMetrics())...)
		if invalid != nil {
			return h, invalid
		}
		defer client.Close()
		h, err = nodeProbe{client.SeedBrokers()[0], b.Addresses[0], check}.run(ctx)
	}
	if err != nil && errors.Is(context.Cause(ctx), context.DeadlineExceeded) {
		err = context.DeadlineExceeded
	}
	switch {
	case err == nil, errors.Is(err, errUnidentified), errors.Is(err, context.Canceled):
		return h, err
	case isAny(err, kerr.SaslAuthenticationFailed, kerr.UnsupportedSaslMechanism, kerr.IllegalSaslState),
		errors.As(err, new(*tls.CertificateVerificationError)), errors.As(err, new(tls.RecordHeaderError)):
		return h, b.connectError(c, err)
	case errors.As(err, new(*kerr.Error)):
		return h, err
	}
	return UnreachableNode(check, b.connectError(c, err)), nil
}

var errUnidentified = errors.New("cannot tell which broker of the cluster has this address; use the address that it advertises")

// A nodeProbe makes a check through one connection.
type nodeProbe struct {
	node    *kgo.Broker
	address string
	check   NodeCheck
}

func (p nodeProbe) run(ctx context.Context) (NodeHealth, error) {
	versions, err := p.versions(ctx)
	if err != nil {
		return NodeHealth{}, err
	}
	isBroker := slices.ContainsFunc(versions.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool { return k.ApiKey == kmsg.Metadata.Int16() })
	req := kmsg.NewPtrDescribeClusterRequest()
	req.UnknownTags.Set(extension.HealthTag, []byte(p.check))
	if !isBroker {
		req.EndpointType = 2 // controllers (KIP-919)
	}
	resp, err := req.RequestWith(ctx, p.node)
	if err != nil {
		return NodeHealth{}, err
	}
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil && p.check != NodeLive {
		return NodeHealth{}, err
	}
	var reported []string
	resp.UnknownTags.Each(func(tag uint32, value []byte) {
		if tag == extension.HealthTag {
			reported = strings.Split(string(value), "\n")
		}
	})
	if reported != nil {
		return NodeHealthOf(p.check, reported[0], reported[1:]), nil
	}
	reasons, err := p.inferProblems(ctx, resp, isBroker)
	return NodeHealthOf(p.check, NodeRunning, reasons), err
}

func (p nodeProbe) versions(ctx context.Context) (*kmsg.ApiVersionsResponse, error) {
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName, req.ClientSoftwareVersion = "gregor", "1"
	return req.RequestWith(ctx, p.node)
}

// inferProblems checks a node that does not report its own health, such as Apache Kafka, by the metadata that it serves.
func (p nodeProbe) inferProblems(ctx context.Context, cluster *kmsg.DescribeClusterResponse, isBroker bool) ([]string, error) {
	switch {
	case p.check == NodeLive, !isBroker && cluster.ControllerID >= 0:
		return nil, nil
	case !isBroker:
		return []string{"no active controller is known"}, nil
	case len(cluster.Brokers) == 0:
		return []string{"this broker is fenced"}, nil
	case p.check == NodeReady: // Kafka opens its listeners only after it is unfenced
		return nil, nil
	}
	id, err := p.identify(cluster.Brokers)
	if err != nil {
		return nil, err
	}
	metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, p.node)
	if err != nil {
		return nil, err
	}
	var lagging []string
	for _, t := range metadata.Topics {
		for _, partition := range t.Partitions {
			if t.Topic != nil && slices.Contains(partition.Replicas, id) && !slices.Contains(partition.ISR, id) {
				lagging = append(lagging, fmt.Sprintf("%s-%d", *t.Topic, partition.Partition))
			}
		}
	}
	if lagging == nil {
		hidden, err := visibility.Topics(ctx, p.node, visibility.Summary)
		if err == nil && hidden.Topics {
			err = errHiddenReplicas
		}
		return nil, err
	}
	return []string{fmt.Sprintf("replicas that are not in sync: %d, the first is %s", len(lagging), slices.Min(lagging))}, nil
}

// identify returns the ID of the broker that advertises the probe's address. All names of the loopback interface count
// as one host.
func (p nodeProbe) identify(brokers []kmsg.DescribeClusterResponseBroker) (int32, error) {
	host, port, _ := net.SplitHostPort(p.address)
	loopback := func(host string) bool { return host == "localhost" || net.ParseIP(host).IsLoopback() }
	for _, b := range brokers {
		if strconv.Itoa(int(b.Port)) == port && (strings.EqualFold(b.Host, host) || loopback(b.Host) && loopback(host)) {
			return b.NodeID, nil
		}
	}
	return 0, fmt.Errorf("%s: %w", p.address, errUnidentified)
}
