package replicas

import (
	"context"
	"fmt"
	"maps"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
)

func (s session) execute(ctx context.Context, pl *plan, o *reassignOptions) error {
	if err := pl.validate(); err != nil {
		return err
	}
	active, err := s.reassignments(ctx)
	if err != nil {
		return err
	}
	if len(active) > 0 && !o.additional.Has() {
		return tool.Terse("Cannot execute because there is an existing partition assignment.  Use --additional to override this and create a new partition " +
			"assignment in addition to the existing one. The --additional flag can also be used to change the throttle by resubmitting the current reassignment.")
	}
	if o.keepFactor.Has() {
		if err := s.checkFactorOption(ctx); err != nil {
			return err
		}
	}
	current, err := s.printRollback(ctx, pl)
	if err != nil {
		return err
	}
	if err := s.throttle(ctx, pl, current, active, o); err != nil {
		return err
	}
	if problems := s.alter(ctx, pl.replicas, !o.keepFactor.Has()); len(problems) > 0 {
		return tool.Terse("Error reassigning partition(s):\n" + strings.Join(problems, "\n"))
	}
	s.env.Printf("Successfully started partition reassignment%s for %s\n", plural(len(pl.replicas)), tool.Join(sortedPartitions(pl.replicas), ","))
	return s.move(ctx, pl.dirs, o.timeout.Long())
}

// printRollback checks that the brokers and partitions of a plan exist, and prints and returns their current assignment.
func (s session) printRollback(ctx context.Context, pl *plan) (assignment, error) {
	live, err := s.brokerIDs(ctx)
	if err != nil {
		return nil, err
	}
	if unknown := without(pl.replicas.brokers(), live); len(unknown) > 0 {
		return nil, tool.Throw(commandFailed, "Unknown broker id %d", unknown[0])
	}
	all, err := s.existing(ctx, tool.TopicsOf(pl.listed))
	if err != nil {
		return nil, err
	}
	current, missing := assignment{}, []tool.Partition(nil)
	for _, p := range tool.HashOrder(pl.listed, tool.Partition.Hash) {
		current[p] = all[p]
		if all[p] == nil {
			missing = append(missing, p)
		}
	}
	if missing != nil {
		return nil, notFound("Unable to find partition: " + tool.Join(missing, ", "))
	}
	rollback, err := s.rollback(ctx, current, live)
	if err == nil {
		s.env.Printf("Current partition replica assignment\n\n%s\n\nSave this to use as the --reassignment-json-file option during rollback\n", rollback)
	}
	return current, err
}

// alter starts reassignments, or cancels those whose replicas are nil. It returns a line for each partition that failed.
func (s session) alter(ctx context.Context, target assignment, mayChangeFactor bool) (problems []string) {
	req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	req.TimeoutMillis, req.AllowReplicationFactorChange = s.client.TimeoutMillis(), mayChangeFactor
	partitions := sortedPartitions(target)
	for name, numbers := range tool.ByTopic(partitions) {
		t := kmsg.AlterPartitionAssignmentsRequestTopic{Topic: name}
		for _, n := range numbers {
			t.Partitions = append(t.Partitions, kmsg.AlterPartitionAssignmentsRequestTopicPartition{Partition: n, Replicas: target[tool.Partition{Topic: name, Number: n}]})
		}
		req.Topics = append(req.Topics, t)
	}
	resp, failure := tool.ToController(ctx, s.client.Call("alterPartitionReassignments"), req,
		func(r *kmsg.AlterPartitionAssignmentsResponse) (int16, *string) { return r.ErrorCode, r.ErrorMessage })
	errs := map[tool.Partition]error{}
	for _, p := range partitions {
		errs[p] = failure
	}
	if failure == nil {
		for _, t := range resp.Topics {
			for _, r := range t.Partitions {
				errs[tool.Partition{Topic: t.Topic, Number: r.Partition}] = tool.ErrorForCode(r.ErrorCode, r.ErrorMessage)
			}
		}
	}
	for _, p := range partitions {
		if errs[p] != nil {
			problems = append(problems, fmt.Sprintf("%s: %s", p, tool.Message(errs[p])))
		}
	}
	return problems
}

// checkFactorOption rejects a cluster whose version of the request would drop --disallow-replication-factor-change.
func (s session) checkFactorOption(ctx context.Context) error {
	resp, err := tool.APIVersions(ctx, s.client.Call("alterPartitionReassignments"))
	if err != nil {
		return tool.Execution(err)
	}
	for _, api := range resp.ApiKeys {
		if api.ApiKey == kmsg.AlterPartitionAssignments.Int16() && api.MaxVersion < 1 {
			return tool.Terse("The cluster is too old for --disallow-replication-factor-change, which requires Kafka 4.1.")
		}
	}
	return nil
}

// moveInterval is the time between attempts to move a replica that its broker has not created yet.
const moveInterval = 100 * time.Millisecond

// move starts the moves of replicas to log directories.
func (s session) move(ctx context.Context, dirs map[replica]string, timeoutMs int64) error {
	pending := maps.Clone(dirs)
	for start := time.Now(); ; time.Sleep(moveInterval) {
		started, err := s.requestMoves(ctx, pending)
		for _, r := range sortedReplicas(started) {
			s.env.Printf("Successfully started moving log directory to %s for replica %s with broker %d \n", dirs[r], r.Partition, r.broker)
			delete(pending, r)
		}
		if err != nil || len(pending) == 0 {
			return err
		}
		if time.Since(start).Milliseconds() >= timeoutMs {
			return tool.Tersef("Timed out before log directory move%s could be started for: %s", plural(len(pending)), tool.Join(sortedReplicas(pending), ","))
		}
	}
}

// requestMoves sends one request to each broker, and returns the moves that have started.
func (s session) requestMoves(ctx context.Context, dirs map[replica]string) (started map[replica]bool, _ error) {
	failed := func(r replica, err error) error {
		return &tool.Exception{Class: commandFailed, Message: "Failed to alter dir for " + r.String(), Cause: tool.Execution(err)}
	}
	byBroker := map[int32]map[string][]tool.Partition{}
	var firsts []replica // one of each broker
	for _, r := range sortedReplicas(dirs) {
		if byBroker[r.broker] == nil {
			byBroker[r.broker], firsts = map[string][]tool.Partition{}, append(firsts, r)
		}
		byBroker[r.broker][dirs[r]] = append(byBroker[r.broker][dirs[r]], r.Partition)
	}
	started = map[replica]bool{}
	for _, first := range firsts {
		req := kmsg.NewPtrAlterReplicaLogDirsRequest()
		for dir, partitions := range byBroker[first.broker] {
			d := kmsg.AlterReplicaLogDirsRequestDir{Dir: dir}
			for name, numbers := range tool.ByTopic(partitions) {
				d.Topics = append(d.Topics, kmsg.AlterReplicaLogDirsRequestDirTopic{Topic: name, Partitions: numbers})
			}
			req.Dirs = append(req.Dirs, d)
		}
		resp, err := req.RequestWith(ctx, s.client.Call("alterReplicaLogDirs").To(first.broker))
		if err != nil {
			return started, failed(first, err)
		}
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				switch r := (replica{tool.Partition{Topic: t.Topic, Number: p.Partition}, first.broker}); p.ErrorCode {
				case 0:
					started[r] = true
				case kerr.ReplicaNotAvailable.Code:
				default:
					err = failed(r, tool.ErrorForCode(p.ErrorCode, nil))
				}
			}
		}
		if err != nil {
			return started, err
		}
	}
	return started, nil
}

func (s session) cancel(ctx context.Context, pl *plan, o *reassignOptions) error {
	active, err := s.reassignments(ctx)
	if err != nil {
		return err
	}
	canceled := assignment{}
	for p := range pl.replicas {
		if len(active[p].AddingReplicas)+len(active[p].RemovingReplicas) > 0 {
			canceled[p] = nil
		}
	}
	if len(canceled) == 0 {
		s.env.Println("None of the specified partition reassignments are active.")
	} else if problems := s.alter(ctx, canceled, true); len(problems) > 0 {
		return tool.Tersef("Error cancelling partition reassignment%s for:\n%s", plural(len(problems)), strings.Join(problems, "\n"))
	} else {
		s.env.Printf("Successfully cancelled partition reassignment%s for: %s\n", plural(len(canceled)), tool.Join(sortedPartitions(canceled), ","))
	}
	found, err := s.locate(ctx, sortedReplicas(pl.dirs))
	if err != nil {
		return err
	}
	back := map[replica]string{} // a move to the current directory ends the one in progress
	for r, at := range found {
		if at.current != "" && at.future != "" {
			back[r] = at.current
		}
	}
	if len(back) == 0 {
		s.env.Printf("None of the specified partition moves are active.") // without a line end, as in Kafka
	}
	if err := s.move(ctx, back, o.timeout.Long()); err != nil || o.keepThrottles.Has() {
		return err
	}
	return s.clearThrottles(ctx, pl)
}
