package admin

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/extension/bestlog"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// pendingElections returns the controller's view of partitions that have no leader. detail is "" or bestlog.WithReplicas.
// The result is empty if the controller is Apache Kafka or an earlier release.
func pendingElections(ctx context.Context, from kmsg.Requestor, partitions []topic.Partition, detail string) (map[topic.Partition]bestlog.Status, error) {
	pending := map[topic.Partition]bestlog.Status{}
	for chunk := range slices.Chunk(partitions, resourcesPerRequest) {
		req := kmsg.NewPtrListPartitionReassignmentsRequest()
		req.UnknownTags.Set(extension.ElectionStatusTag, []byte(detail))
		for name, numbers := range byTopic(chunk) {
			req.Topics = append(req.Topics, kmsg.ListPartitionReassignmentsRequestTopic{Topic: name, Partitions: numbers})
		}
		resp, err := req.RequestWith(ctx, from)
		if err == nil {
			err = responseError(resp.ErrorCode, resp.ErrorMessage)
		}
		if err != nil {
			return nil, err
		}
		text, found := extension.Find(&resp.UnknownTags, extension.ElectionStatusTag)
		if !found {
			break
		}
		var list []bestlog.Status
		if err := json.Unmarshal(text, &list); err != nil {
			return nil, fmt.Errorf("cannot decode the controller's response about elections: %w", err)
		}
		for _, s := range list {
			pending[topic.Partition{Topic: s.Topic, Partition: s.Partition}] = s
		}
	}
	return pending, nil
}

// compareLogs adds the controller's choice, and what each replica lacks, to a plan of unclean elections. It leaves the plan
// as it is if the caller lacks the permission Describe on the cluster.
func (c *Client) compareLogs(ctx context.Context, plan *ElectionPlan) error {
	var partitions []topic.Partition
	for _, e := range plan.Elections {
		partitions = append(partitions, e.Partition)
	}
	pending, err := pendingElections(ctx, c.kafka, partitions, bestlog.WithReplicas)
	if err != nil && !unauthorized(err) {
		return fmt.Errorf("cannot compare the logs of the replicas: %w", err)
	}
	for i, e := range plan.Elections {
		if s, found := pending[e.Partition]; found {
			plan.Elections[i].New, plan.Elections[i].Replicas = s.Best, s.Replicas
		}
	}
	return nil
}

// electionProblems says which brokers the offline partitions wait for. It returns nothing if the controller does not tell,
// because the partitions are reported as offline anyway.
func electionProblems(ctx context.Context, from kmsg.Requestor, s *clusterState) []Problem {
	var offline []topic.Partition
	for _, p := range s.partitions {
		if p.Leader < 0 {
			offline = append(offline, partitionID(p))
		}
	}
	pending, _ := pendingElections(ctx, from, offline, "")
	var waits []*electionWait
	for _, at := range offline {
		e := pending[at]
		if e.Best == bestlog.NoBroker || len(e.Awaited) == 0 {
			continue
		}
		slices.Sort(e.Awaited)
		i := slices.IndexFunc(waits, func(w *electionWait) bool {
			return slices.Equal(w.brokers, e.Awaited) && (w.waitMs < 0) == (e.WaitMs < 0)
		})
		if i < 0 {
			i, waits = len(waits), append(waits, &electionWait{brokers: e.Awaited, waitMs: e.WaitMs})
		}
		waits[i].partitions, waits[i].waitMs = append(waits[i].partitions, at), max(waits[i].waitMs, e.WaitMs)
	}
	var list []Problem
	for _, w := range waits {
		list = append(list, w.problem())
	}
	return list
}

// An electionWait groups the partitions that wait for the same brokers.
type electionWait struct {
	brokers    []int32
	waitMs     int64 // -1 if there is no limit
	partitions []topic.Partition
}

func (w *electionWait) problem() Problem {
	var names []string
	for _, id := range w.brokers {
		names = append(names, fmt.Sprintf("broker %d", id))
	}
	limit := ""
	if w.waitMs >= 0 {
		limit = fmt.Sprintf(" up to %v more", (time.Duration(w.waitMs)*time.Millisecond).Truncate(time.Second)+time.Second)
	}
	cause := fmt.Sprintf("the leader election of %s waits%s for %s, which may have records that the available replicas lack",
		somePartitions(w.partitions), limit, strings.Join(names, " and "))
	p := newProblem(problem.ElectionWaiting, cause, "bring the missing replicas online, or compare the others with `gregor cluster elect-leaders --unclean --all --dry-run`")
	p.nodes = w.brokers
	return p
}
