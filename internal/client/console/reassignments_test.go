package console

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
)

// planLoadedDrain fills a topic with one replica on each of three brokers, and plans to move that of broker 3.
func (f *fixture) planLoadedDrain() *admin.ReassignmentPlan {
	f.Helper()
	_, err := f.admin.CreateTopics(f.Context(), admin.CreateOptions{Partitions: 3, ReplicationFactor: 1}, "orders")
	f.must(err)
	f.clusterLoad("orders", 50)
	plan, err := f.admin.PlanDrain(f.Context(), 3)
	f.must(err)
	return plan
}

func TestMoveIsNoLaggingReplica(t *testing.T) {
	withConsole(t, 3, "replica.fetch.max.bytes=20000", func(f *fixture) {
		plan := f.planLoadedDrain()
		ctx, cancel := context.WithCancel(f.Context())
		done := make(chan error)
		go func() { done <- f.admin.Reassign(ctx, plan, admin.ReassignOptions{Throttle: 2 << 10}) }()
		defer func() {
			cancel()
			<-done
		}()
		time.Sleep(20 * time.Second)
		target, id := plan.Moves[0].To[0], plan.Moves[0].Partition
		partition := fmt.Sprint("partition?topic=orders&partition=", id.Partition)
		commandsShow := func(wants ...string) {
			f.Helper()
			topics, err := f.admin.DescribeTopics(f.Context(), "orders")
			f.must(err)
			moves, _, err := f.admin.DescribeMoves(f.Context())
			f.must(err)
			text := render.Topics(topics) + render.Moves(moves)
			for _, want := range wants {
				if !strings.Contains(text, want) {
					f.Errorf("no %q in\n%s", want, text)
				}
			}
		}

		moving := fmt.Sprint("moving to broker ", target)
		f.page("topic?name=orders").shows(moving, "1 partition with a running reassignment").hides("out of sync", "not ok")
		f.page(partition).shows("moving here", "1 being added").hides("out of sync")
		f.page("topics").hides("under-replicated")
		f.page("reassignments").hides("waits")
		commandsShow("ok, " + moving)

		f.cluster.Node(int(target)).Kill()
		time.Sleep(time.Minute)
		waits, cause := fmt.Sprintf("move to broker %d waits (offline)", target), fmt.Sprintf("%v waits: broker %d is offline", id, target)
		f.page("topic?name=orders&page=1").shows(waits).hides(moving)
		f.page("reassignments?page=1").shows(cause, "Copied – of 491.8 KiB").hides("0 B of")
		commandsShow(waits, cause)
	})
}
