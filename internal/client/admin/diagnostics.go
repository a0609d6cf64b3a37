package admin

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// This file has the requests of `gregor support-bundle`, which must get what it can from a cluster that is partly down.

// An Endpoint is the address at which a node can be asked about itself.
type Endpoint struct {
	Node       int32
	Address    string
	Controller bool // the address is that of a controller listener, because the node is not a broker
}

// BrokerEndpoints returns the registered brokers, including the fenced ones.
func (c *Client) BrokerEndpoints(ctx context.Context) (list []Endpoint, _ error) {
	source, s, err := c.responsiveBroker(ctx)
	if err != nil {
		return nil, err
	}
	brokers, err := registeredBrokers(ctx, source, s)
	for _, b := range brokers {
		list = append(list, Endpoint{Node: b.id, Address: b.address})
	}
	return list, err
}

// DescribeQuorum returns the state of the quorum, and the controller listeners of the voters. Kafka reports those since version 3.9.
func (c *Client) DescribeQuorum(ctx context.Context) (_ *Quorum, voters []Endpoint, _ error) {
	ctx, cancel := context.WithTimeout(ctx, controllerTimeout)
	defer cancel()
	recorder := &quorumRecorder{Requestor: c.kafka}
	p, err := quorumFrom(ctx, recorder)
	if err != nil {
		return nil, nil, fmt.Errorf("cannot describe %s through the active controller: %w", topic.ClusterMetadata, err)
	}
	for _, v := range p.CurrentVoters {
		e := Endpoint{Node: v.ReplicaID, Controller: true}
		for _, n := range recorder.nodes {
			if n.NodeID == e.Node && len(n.Listeners) > 0 {
				e.Address = net.JoinHostPort(n.Listeners[0].Host, strconv.Itoa(int(n.Listeners[0].Port)))
			}
		}
		voters = append(voters, e)
	}
	return quorumOf(p), voters, nil
}

// A quorumRecorder keeps the part of a DescribeQuorum response that quorumFrom drops.
type quorumRecorder struct {
	kmsg.Requestor
	nodes []kmsg.DescribeQuorumResponseNode
}

func (r *quorumRecorder) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	resp, err := r.Requestor.Request(ctx, req)
	if quorum, ok := resp.(*kmsg.DescribeQuorumResponse); ok && quorum != nil {
		r.nodes = quorum.Nodes
	}
	return resp, err
}

// Avoiding returns a Client with its own connections, so that a request that blocks one of them delays no other Client. responds
// says for the address of each broker whether it has responded. A request to a broker that has not fails at once, and a request
// that any broker can serve goes to another one. The caller must close the Client.
func (c *Client) Avoiding(ctx context.Context, responds map[string]bool) (*Client, error) {
	var seeds []string
	failures := map[string]error{}
	for _, address := range slices.Sorted(maps.Keys(responds)) {
		if responds[address] {
			seeds = append(seeds, address)
		} else {
			failures[address] = unreachableError{address, errors.New("its first request has failed")}
		}
	}
	if seeds == nil { // a bootstrap server may have another address than the one that it advertises
		seeds, _ = c.kafka.OptValue(kgo.SeedBrokers).([]string)
	}
	kafka, err := c.clientWithout(ctx, failures, seeds)
	if err != nil {
		return nil, err
	}
	return &Client{kafka: kafka, timeout: c.timeout}, nil
}

// A NodeConnection sends requests to one node, and to no other.
type NodeConnection struct {
	Endpoint
	client *kgo.Client
	node   kmsg.Requestor
}

// ConnectNode returns a NodeConnection with the security settings of c. It connects with its first request. The caller must
// close it.
func (c *Client) ConnectNode(e Endpoint) (*NodeConnection, error) {
	if e.Address == "" {
		return nil, errors.New("the cluster does not report the node's address")
	}
	const responseMax = extension.DiagnosticsBytesMax + 1<<20
	client, err := kgo.NewClient(append(slices.Clone(c.kafka.Opts()), kgo.SeedBrokers(e.Address), kgo.DisableClientMetrics(),
		kgo.FetchMaxBytes(responseMax), kgo.BrokerMaxReadBytes(responseMax), kgo.RequestTimeoutOverhead(3*extension.CPUProfileMax))...)
	if err != nil {
		return nil, err
	}
	return &NodeConnection{e, client, promptBroker{client.SeedBrokers()[0]}}, nil
}

// Close closes the connection.
func (n *NodeConnection) Close() { n.client.Close() }

// Ping connects and authenticates.
func (n *NodeConnection) Ping(ctx context.Context) error {
	_, err := apiVersions(ctx, n.node)
	return err
}

// Configs returns all configs of the node.
func (n *NodeConnection) Configs(ctx context.Context) (*Configs, error) {
	r := ConfigResource{BrokerConfigs, strconv.Itoa(int(n.Node))}
	described, err := describeConfigs(ctx, n.node, []ConfigResource{r}, nil)
	if err != nil {
		return nil, err
	}
	all := &Configs{Resource: r}
	for _, entry := range described[r] {
		all.Configs = append(all.Configs, configOf(r.Kind, entry))
	}
	slices.SortFunc(all.Configs, func(a, b Config) int { return cmp.Compare(a.Key, b.Key) })
	return all, nil
}

var errNoDiagnostics = errors.New("the node runs Apache Kafka or an earlier gregor release")

// Diagnose returns one item of the node's diagnostics in gzip format.
func (n *NodeConnection) Diagnose(ctx context.Context, q extension.DiagnosticsQuery) ([]byte, error) {
	query, _ := json.Marshal(q) // its type cannot fail
	req := kmsg.NewPtrDescribeClusterRequest()
	req.UnknownTags.Set(extension.DiagnosticsTag, query)
	if n.Controller {
		req.EndpointType = 2 // KIP-919
	}
	resp, err := req.RequestWith(ctx, n.node)
	if err != nil {
		return nil, err
	}
	if err := responseError(resp.ErrorCode, resp.ErrorMessage); err != nil {
		return nil, err
	}
	value, _ := extension.Find(&resp.UnknownTags, extension.DiagnosticsTag)
	if len(value) < 4 {
		return nil, errNoDiagnostics
	}
	if id := int32(binary.BigEndian.Uint32(value)); id != n.Node {
		return nil, fmt.Errorf("%s leads to node %d: correct the advertised.listeners of node %d", n.Address, id, n.Node)
	}
	return value[4:], nil
}
