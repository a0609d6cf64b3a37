package api

import (
	"context"
	"errors"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/rpc"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// An isrRecorder records the ISR changes that it receives, and returns preset results.
type isrRecorder struct {
	deletingController
	received []controller.ISRChange
	epoch    int64
	states   []controller.ISRState
	err      error
}

func (j *isrRecorder) AlterPartition(_ context.Context, _ int32, epoch int64, changes []controller.ISRChange) ([]controller.ISRState, error) {
	j.received, j.epoch = changes, epoch
	return j.states, j.err
}

// A leader's ISR changes reach the controller on another node unchanged, in versions with and without broker epochs,
// and each result is matched to its partition.
func TestAlterPartition(t *testing.T) {
	s := imageServer(t, "", configuredCluster()...)
	j := &isrRecorder{}
	d := s.Deps
	d.Partitions = j
	to := &controllerLink{t: t, to: NewForControllers(d)}
	c := &rpc.ClusterController{Active: to, NodeID: 1, BrokerEpoch: func() int64 { return 77 }}
	a, b := uuid.UUID{0: 1}, uuid.UUID{0: 2}
	request := func(id uuid.UUID, index int32, isr ...int32) replica.ISRRequest {
		r := replica.ISRRequest{TopicID: id, Index: index, ISRChange: &replica.ISRChange{ISR: isr, LeaderEpoch: 3 + index, PartitionEpoch: 9}}
		for _, id := range isr {
			r.BrokerEpochs = append(r.BrokerEpochs, int64(100+id))
		}
		return r
	}
	changes := []replica.ISRRequest{request(a, 0, 1, 2), request(b, 4, 1), request(a, 2, 1, 2, 3)}
	j.states = []controller.ISRState{
		{Leader: 1, LeaderEpoch: 3, PartitionEpoch: 10, ISR: []int32{1, 2}},
		{Err: &controller.Error{Kind: controller.InvalidUpdateVersion}},
		{Err: &controller.Error{Kind: controller.NotController}},
	}
	results, err := c.AlterPartition(t.Context(), changes)
	if err != nil || j.epoch != 77 || len(j.received) != 3 {
		t.Fatalf("%+v, %v; the controller received %+v in epoch %d", results, err, j.received, j.epoch)
	}
	want := controller.ISRChange{TopicID: a, Partition: 2, LeaderEpoch: 5, PartitionEpoch: 9, ISR: []int32{1, 2, 3}, BrokerEpochs: []int64{101, 102, 103}}
	if diff := cmp.Diff(want, j.received[2]); diff != "" {
		t.Errorf("-want +got\n%s", diff)
	}
	if diff := cmp.Diff(replica.ISRResponse{ISR: []int32{1, 2}, LeaderEpoch: 3, PartitionEpoch: 10}, results[0]); diff != "" {
		t.Errorf("-want +got\n%s", diff)
	}
	if !errors.Is(results[1].Err, replica.ErrInvalidUpdateVersion) || controller.KindOf(results[2].Err) != controller.NotController {
		t.Errorf("partition errors: %v, %v", results[1].Err, results[2].Err)
	}

	old := to.last.(*kmsg.AlterPartitionRequest)
	old.Topics = old.Topics[:1]
	roundTrip[kmsg.AlterPartitionResponse](t, NewForControllers(Deps{Config: d.Config, Metadata: d.Metadata, Partitions: &isrRecorder{states: j.states[:1]}}), 2, old)
	if got := isrChangesOf(old, 2); len(got[0].ISR) != 2 || got[0].BrokerEpochs != nil {
		t.Errorf("version 2: %+v", got)
	}
	j.err = &controller.Error{Kind: controller.StaleBrokerEpoch}
	if _, err := c.AlterPartition(t.Context(), changes); controller.KindOf(err) != controller.StaleBrokerEpoch {
		t.Errorf("top-level error: %v", err)
	}
}
