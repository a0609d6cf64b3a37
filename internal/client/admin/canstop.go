package admin

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

const (
	// voterContactTimeout is how long CanStop waits for a sign of life from the voters, which fetch twice a second.
	voterContactTimeout = 2 * time.Second
	voterPollInterval   = 100 * time.Millisecond
)

// A StopCheck says whether nodes can be stopped now.
type StopCheck struct {
	Nodes   []int32 `json:"nodes"`
	CanStop bool    `json:"canStop"`

	// Reasons are the outages that the stop would cause, but that waiting or stopping fewer nodes avoids.
	Reasons []string `json:"reasons"`

	// Warnings are the outages that every stop of one of the nodes causes, because there are too few replicas or voters.
	Warnings []string `json:"warnings"`
}

// CanStop checks whether the quorum keeps a majority without some nodes, and each of their partitions keeps
// min.insync.replicas replicas in sync. It counts only the brokers that respond at their advertised addresses. An error means
// that it cannot tell.
func (c *Client) CanStop(ctx context.Context, nodes ...int32) (*StopCheck, error) {
	c, release, err := c.reachable(ctx)
	if err != nil {
		return nil, err
	}
	defer release()
	s, err := c.loadMetadata(ctx)
	if err != nil {
		return nil, err
	}
	if s.hidden.Unknown() {
		return nil, errHiddenReplicas
	}
	check := &StopCheck{Nodes: slices.Compact(slices.Sorted(slices.Values(nodes))), Reasons: []string{}, Warnings: []string{}}
	s.hideProbeTopics()
	limited, cancel := c.statusStep(ctx)
	defer cancel()
	c.surveyController(limited, s)
	switch {
	case unauthorized(s.quorumErr), Unauthenticated(s.quorumErr), ctx.Err() != nil: // these say nothing about the quorum
		return nil, fmt.Errorf("cannot describe the quorum: %w", s.quorumErr)
	case s.quorumErr != nil:
		check.Reasons = append(check.Reasons, s.quorumProblems()[0].Message)
		return check, nil
	}
	if err := c.checkRegistered(ctx, s, check.Nodes); err != nil {
		return nil, err
	}
	if err := c.checkStopOfVoters(ctx, s, check); err != nil {
		return nil, err
	}
	if err := c.checkStopOfReplicas(ctx, s, check); err != nil {
		return nil, err
	}
	check.CanStop = len(check.Reasons) == 0
	return check, nil
}

// checkRegistered rejects a mistyped ID, which would otherwise always be safe to stop.
func (c *Client) checkRegistered(ctx context.Context, s *clusterState, nodes []int32) error {
	known, members := s.nodes(), quorumOf(s.quorum).Members
	for _, id := range nodes {
		if known[id] != nil || slices.ContainsFunc(members, func(m QuorumMember) bool { return m.ID == id }) {
			continue
		}
		fenced, err := c.fencedBrokers(ctx)
		if err != nil {
			return err
		}
		if !slices.Contains(fenced, id) {
			return fmt.Errorf("the cluster has no node %d; `gregor cluster describe` lists the nodes", id)
		}
	}
	return nil
}

// checkStopOfVoters counts a voter only if it has caught up since the check began, because one that has just died still
// looks current.
func (c *Client) checkStopOfVoters(ctx context.Context, s *clusterState, check *StopCheck) error {
	var began int64 // by the active controller's clock
	var others []int32
	for _, v := range s.quorum.CurrentVoters {
		began = max(began, v.LastCaughtUpTimestamp)
		if !slices.Contains(check.Nodes, v.ReplicaID) {
			others = append(others, v.ReplicaID)
		}
	}
	voters := len(s.quorum.CurrentVoters)
	majority := voters/2 + 1
	switch {
	case len(others) == voters:
		return nil
	case len(others) < majority && voters-1 >= majority:
		check.Reasons = append(check.Reasons, fmt.Sprintf("the other nodes are not a majority of the %d voters; stop fewer nodes at a time", voters))
		return nil
	case len(others) < majority:
		check.Warnings = append(check.Warnings, fmt.Sprintf("the quorum of %s has no majority meanwhile, so no leader can be elected", human.Count(voters, "voter")))
		return nil
	}
	var silent []int32
	for deadline, q := time.Now().Add(voterContactTimeout), s.quorum; ; {
		silent = slices.DeleteFunc(slices.Clone(others), func(id int32) bool {
			return slices.ContainsFunc(q.CurrentVoters, func(v memberState) bool { return v.ReplicaID == id && v.LastCaughtUpTimestamp >= began })
		})
		if len(others)-len(silent) >= majority {
			return nil
		}
		if time.Now().After(deadline) {
			break
		}
		if err := backoff.Sleep(ctx, voterPollInterval); err != nil {
			return err
		}
		var err error
		if q, err = c.describeQuorum(ctx); err != nil {
			return fmt.Errorf("cannot describe the quorum: %w", err)
		}
	}
	check.Reasons = append(check.Reasons, fmt.Sprintf("the quorum would lose its majority, because the voters %v are down or lagging", silent))
	return nil
}

func (c *Client) checkStopOfReplicas(ctx context.Context, s *clusterState, check *StopCheck) error {
	stopping := func(id int32) bool { return slices.Contains(check.Nodes, id) }
	absent := func(id int32) bool {
		_, online := s.brokers[id]
		return stopping(id) || !online || c.outage.brokers[id] != nil
	}
	s.partitions = slices.DeleteFunc(s.partitions, func(p kadm.PartitionDetail) bool { return !slices.ContainsFunc(p.ISR, stopping) })
	settings, err := c.topicSettings(ctx, s.topicNames())
	if err != nil {
		return err
	}
	var waiting, tooMany, unwritable, offline []topic.Partition
	var missing []int32
	for p := range s.allPartitions {
		if !slices.ContainsFunc(p.ISR, stopping) {
			continue
		}
		minISR := settings[p.Topic].minISR
		if p.Topic == "" {
			minISR = s.hidden.Partitions[p.Partition].MinISR
		}
		minISR = topic.RequiredISR(minISR, p.Replicas, s.running[partitionID(p)].AddingReplicas)
		if minISR == 0 {
			return fmt.Errorf("cannot read min.insync.replicas of topic %s; that needs the permission DescribeConfigs", p.Topic)
		}
		others, inSync := slices.DeleteFunc(slices.Clone(p.Replicas), stopping), slices.DeleteFunc(slices.Clone(p.ISR), absent)
		switch needed := min(minISR, len(p.Replicas)-1); {
		case len(others) < needed:
			tooMany = append(tooMany, partitionID(p))
		case len(inSync) < needed:
			waiting = append(waiting, partitionID(p))
			missing = append(missing, slices.DeleteFunc(others, func(id int32) bool { return slices.Contains(inSync, id) })...)
		case len(others) == 0:
			offline = append(offline, partitionID(p))
		case len(others) < minISR:
			unwritable = append(unwritable, partitionID(p))
		}
	}
	counted := func(list []topic.Partition) string {
		if list[0].Topic == "" {
			return human.Count(len(list), "partition") + " of hidden topics"
		}
		return fmt.Sprintf("%s, such as %v,", human.Count(len(list), "partition"), list[0])
	}
	if waiting != nil {
		slices.Sort(missing)
		check.Reasons = append(check.Reasons, fmt.Sprintf("%s would have too few replicas in sync, because the brokers %v are unreachable or catching up",
			counted(waiting), slices.Compact(missing)))
	}
	if tooMany != nil {
		check.Reasons = append(check.Reasons, counted(tooMany)+" would have too few replicas on the other nodes; stop fewer nodes at a time")
	}
	if offline != nil {
		check.Warnings = append(check.Warnings, counted(offline)+" will be offline meanwhile, because no other node has a replica")
	}
	if unwritable != nil {
		check.Warnings = append(check.Warnings, counted(unwritable)+" will reject writes with acks=all meanwhile, because fewer than min.insync.replicas replicas remain")
	}
	return nil
}
