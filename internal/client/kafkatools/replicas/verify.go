package replicas

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
)

func (s session) printReassignments(ctx context.Context) error {
	active, err := s.reassignments(ctx)
	if err != nil {
		return err
	}
	if len(active) == 0 {
		s.env.Println("No partition reassignments found.")
		return nil
	}
	s.env.Println("Current partition reassignments:")
	part := func(label string, brokers []int32) string {
		if len(brokers) == 0 {
			return ""
		}
		return " " + label + ": " + tool.Join(brokers, ",") + "."
	}
	for _, p := range sortedPartitions(active) {
		r := active[p]
		s.env.Printf("%s:%s%s%s\n", p, part("replicas", r.Replicas), part("adding", r.AddingReplicas), part("removing", r.RemovingReplicas))
	}
	return nil
}

// verify prints the progress of a plan. It keeps the throttles while any reassignment is in progress, even one of
// another plan, because the limits of the brokers are shared.
func (s session) verify(ctx context.Context, pl *plan, o *reassignOptions) error {
	active, err := s.reassignments(ctx)
	if err != nil {
		return err
	}
	current, _, err := s.assignment(ctx, tool.TopicsOf(pl.listed))
	if err != nil {
		return err
	}
	s.env.Println("Status of partition reassignment:")
	for _, p := range sortedPartitions(pl.replicas) {
		switch _, inProgress := active[p]; {
		case inProgress:
			s.env.Printf("Reassignment of partition %s is still in progress.\n", p)
		case slices.Equal(current[p], pl.replicas[p]):
			s.env.Printf("Reassignment of partition %s is completed.\n", p)
		default:
			s.env.Printf("There is no active reassignment of partition %s, but replica set is %s rather than %s.\n",
				p, tool.Join(current[p], ","), tool.Join(pl.replicas[p], ","))
		}
	}
	replicas := sortedReplicas(pl.dirs)
	found, err := s.locate(ctx, replicas)
	if err != nil {
		return err
	}
	var lines []string
	done := len(active) == 0
	for _, r := range replicas {
		lines = append(lines, describeMove(r, found[r], pl.dirs[r]))
		done = done && found[r].current != "" && found[r].future == ""
	}
	s.env.Println(strings.Join(lines, "\n"))
	if !done || o.keepThrottles.Has() {
		return nil
	}
	return s.clearThrottles(ctx, pl)
}

func describeMove(r replica, at location, target string) string {
	switch {
	case at.current == "":
		return fmt.Sprintf("Partition %s is not found in any live log dir on broker %d. There is likely an offline log directory on the broker.", r.Partition, r.broker)
	case at.future == target:
		return fmt.Sprintf("Reassignment of replica %s is still in progress.", r)
	case at.future != "":
		return fmt.Sprintf("Partition %s on broker %d is being moved to log dir %s instead of %s.", r.Partition, r.broker, at.future, target)
	case at.current != target:
		return fmt.Sprintf("Partition %s on broker %d is not being moved from log dir %s to %s.", r.Partition, r.broker, at.current, target)
	}
	return fmt.Sprintf("Reassignment of replica %s completed successfully.", r)
}
