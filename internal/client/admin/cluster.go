package admin

import (
	"cmp"
	"context"
	"maps"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/extension/selfrepair"
	"github.com/gregor-kafka/gregor/internal/security/visibility"
)

// A clusterState is a snapshot of the cluster's metadata and of its controller quorum.
type clusterState struct {
	id              string
	brokers         map[int32]kgo.BrokerMetadata // unfenced brokers only
	partitions      []kadm.PartitionDetail       // sorted by topic and partition
	quorum          kmsg.DescribeQuorumResponseTopicPartition
	quorumErr       error
	topicIDs        topicIDs
	hidden          visibility.Hidden         // see loadHidden
	unchecked       []int32                   // offline brokers, if it is unknown where hidden replicas are
	storageProblems []brokerProblem           // set only by survey
	fenced          []int32                   // likewise
	elections       []Problem                 // likewise
	unavailable     []Problem                 // likewise
	repair          *selfrepair.Status        // likewise; nil unless self-repair is on
	running         runningMoves              // set by planningState, and by survey if an ISR lacks a replica
	cordoned        map[int32]bool            // brokers that accept no new replicas; set only by planningState
	drained         []extension.DrainedBroker // set only by planningState
	storage         dirListing                // set only by plan
}

// controllerTimeout limits the wait for the active controller. A broker would keep looking for one for a minute.
const controllerTimeout = 5 * time.Second

// loadMetadata returns a clusterState with the brokers and all partitions, including the hidden ones, but without the quorum.
func (c *Client) loadMetadata(ctx context.Context) (*clusterState, error) {
	s, err := c.selectPartitions(ctx, nil)
	if err != nil {
		return nil, err
	}
	return s, c.loadHidden(ctx, s)
}

func (c *Client) describeQuorum(ctx context.Context) (quorumPartition, error) {
	ctx, cancel := context.WithTimeout(ctx, controllerTimeout)
	defer cancel()
	return quorumFrom(ctx, c.kafka)
}

// A QuorumRole is a node's part in the controller quorum. It is empty for a node that does not vote.
type QuorumRole string

// The roles of voters.
const (
	Voter            QuorumRole = "voter"
	ActiveController QuorumRole = "controller"
)

// A Node is a broker, a controller or both.
type Node struct {
	ID       int32      `json:"id"`
	Address  string     `json:"address,omitempty"` // empty unless the node is an unfenced broker
	Rack     string     `json:"rack,omitempty"`
	Quorum   QuorumRole `json:"quorum,omitempty"`
	Replicas int        `json:"replicas"`
	InSync   int        `json:"inSync"`
	Leaders  int        `json:"leaders"`
	Fenced   bool       `json:"fenced,omitempty"` // a registered broker that is offline
}

// nodes returns every node that is an unfenced broker, is a voter, or has a replica. After a survey, it also returns the fenced brokers.
func (s *clusterState) nodes() map[int32]*Node {
	nodes := map[int32]*Node{}
	node := func(id int32) *Node {
		nodes[id] = cmp.Or(nodes[id], &Node{ID: id})
		return nodes[id]
	}
	for id, b := range s.brokers {
		node(id).Address, node(id).Rack = net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port))), rackOf(b)
	}
	for _, id := range s.fenced {
		node(id).Fenced = true
	}
	for _, v := range s.quorum.CurrentVoters {
		node(v.ReplicaID).Quorum = Voter
		node(s.quorum.LeaderID).Quorum = ActiveController
	}
	for p := range s.allPartitions {
		for _, id := range p.Replicas {
			node(id).Replicas++
		}
		for _, id := range p.ISR {
			node(id).InSync++
		}
		if p.Leader >= 0 {
			node(p.Leader).Leaders++
		}
	}
	return nodes
}

func rackOf(b kgo.BrokerMetadata) string { return *cmp.Or(b.Rack, new(string)) }

// ClusterID returns the ID of the cluster.
func (c *Client) ClusterID(ctx context.Context) (string, error) {
	_, s, err := c.responsiveBroker(ctx)
	if err != nil {
		return "", err
	}
	return s.id, nil
}

// A Cluster is the result of DescribeCluster.
type Cluster struct {
	ID         string    `json:"id"`
	Partitions int       `json:"partitions"`
	Nodes      []Node    `json:"nodes"` // sorted by ID
	Problems   []Problem `json:"problems,omitempty"`

	Reassignments int `json:"reassignments,omitempty"` // see Health.Reassignments

	Unconfirmed bool               `json:"unconfirmed,omitempty"` // the counts of in-sync replicas and leaders may be stale
	Repair      *selfrepair.Status `json:"repair,omitempty"`      // nil unless self-repair is on
}

// leaveUnconfirmed reports whether problems mean that the leaders and ISRs in the metadata may be stale.
func leaveUnconfirmed(problems []Problem) bool {
	return slices.ContainsFunc(problems, func(p Problem) bool {
		return p.Kind == NoController || p.Kind == Unresponsive || p.Kind == DetachedNode
	})
}

// DescribeCluster returns the nodes of the cluster, the problems that Health would report, and the status of self-repair.
func (c *Client) DescribeCluster(ctx context.Context) (*Cluster, error) {
	s, err := c.survey(ctx)
	if err != nil {
		return nil, err
	}
	d, nodes := &Cluster{ID: s.id, Partitions: s.partitionCount(), Problems: s.problems(), Repair: s.repair}, s.nodes()
	d.Unconfirmed, d.Reassignments = leaveUnconfirmed(d.Problems), len(s.running)
	for _, id := range slices.Sorted(maps.Keys(nodes)) {
		d.Nodes = append(d.Nodes, *nodes[id])
	}
	return d, nil
}
