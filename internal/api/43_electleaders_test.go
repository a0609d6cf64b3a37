package api

import (
	"context"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum"
)

// movingCluster returns a cluster in which broker 2 is fenced, with these partitions:
//   - 0 is led by its preferred replica.
//   - 1 prefers broker 2 and is led by broker 1.
//   - 2 has no leader.
//   - 3 is being reassigned from broker 2 to broker 1.
//   - 4 prefers broker 1 and is led by broker 2.
func movingCluster() []metadata.Record {
	moving := testPartition(1, 1, 2)
	moving.AddingReplicas, moving.RemovingReplicas = []int32{1}, []int32{2}
	return slices.Concat(
		[]metadata.Record{testBroker(1, false, testListener), testBroker(2, true, testListener)},
		testTopic("t", 1, testPartition(1, 1), testPartition(1, 2, 1), testPartition(metadata.NoLeader, 2), moving, testPartition(2, 1, 2)),
	)
}

// An instantQuorum is a single-node quorum that applies each proposal immediately.
type instantQuorum struct{ tail quorum.Tail }

func (d *instantQuorum) Tail() quorum.Tail { return d.tail }

func (d *instantQuorum) Propose(_ context.Context, tail quorum.Tail, records []metadata.Record) (func(context.Context) error, error) {
	if len(records) > 0 {
		next := tail.NextOffset + int64(len(records))
		img, _, err := tail.Image.Apply(records, next-1, 1)
		if err != nil {
			return nil, err
		}
		d.tail = quorum.Tail{Image: img, NextOffset: next}
	}
	return func(context.Context) error { return nil }, nil
}

// controllerServer is an imageServer with a controller.
func controllerServer(t *testing.T, records ...metadata.Record) *Server {
	s := imageServer(t, "", records...)
	q := &instantQuorum{quorum.Tail{Image: s.Metadata(), NextOffset: s.Metadata().Offset + 1}}
	c := controller.New(controller.Options{Quorum: q})
	t.Cleanup(c.Close)
	d := s.Deps
	d.Metadata, d.Controller = func() *metadata.Image { return q.tail.Image }, c
	return New(d)
}

// ElectLeaders returns the same results as Kafka in all versions.
func TestElectLeaders(t *testing.T) {
	f := func(version int16, kind int8, partitions []int32, want ...*kerr.Error) {
		t.Helper()
		s := controllerServer(t, movingCluster()...)
		req := kmsg.NewPtrElectLeadersRequest()
		req.ElectionType = kind
		if partitions != nil {
			req.Topics = []kmsg.ElectLeadersRequestTopic{{Topic: "t", Partitions: partitions}}
		}
		var got []int16
		for _, topic := range roundTrip[kmsg.ElectLeadersResponse](t, s, version, req).Topics {
			for _, p := range topic.Partitions {
				got = append(got, p.ErrorCode)
				if (p.ErrorMessage == nil) != (p.ErrorCode == 0) {
					t.Errorf("error %d has the message %v", p.ErrorCode, p.ErrorMessage)
				}
			}
		}
		if diff := cmp.Diff(codesOf(want), got); diff != "" {
			t.Errorf("version %d, type %d, partitions %v (-want +got):\n%s", version, kind, partitions, diff)
		}
	}
	for version := range int16(3) {
		f(version, int8(controller.ElectPreferred), []int32{0, 1, 2, 4, 9}, kerr.ElectionNotNeeded, kerr.PreferredLeaderNotAvailable, kerr.PreferredLeaderNotAvailable, nil, kerr.UnknownTopicOrPartition)
		f(version, int8(controller.ElectPreferred), nil, kerr.PreferredLeaderNotAvailable, kerr.PreferredLeaderNotAvailable, nil)
	}
	f(0, int8(controller.ElectUnclean), []int32{4}, nil) // version 0 always runs a preferred election
	f(2, int8(controller.ElectUnclean), []int32{0, 1, 2}, kerr.ElectionNotNeeded, kerr.ElectionNotNeeded, kerr.EligibleLeadersNotAvailable)
	f(2, int8(controller.ElectUnclean), []int32{})
	s := controllerServer(t, movingCluster()...)
	req := kmsg.NewPtrElectLeadersRequest()
	req.ElectionType = 7
	if got := roundTrip[kmsg.ElectLeadersResponse](t, s, 2, req); got.ErrorCode != kerr.InvalidRequest.Code {
		t.Errorf("type 7: error %d, want %v", got.ErrorCode, kerr.InvalidRequest)
	}
	req.ElectionType = int8(controller.ElectPreferred)
	roundTrip[kmsg.ElectLeadersResponse](t, s, 2, req)
	if s.Metadata().Topic("t").Partitions[4].Leader != 1 {
		t.Errorf("partition 4: %+v", s.Metadata().Topic("t").Partitions[4])
	}
}

func codesOf(errs []*kerr.Error) (codes []int16) {
	for _, err := range errs {
		if err == nil {
			err = new(kerr.Error)
		}
		codes = append(codes, err.Code)
	}
	return codes
}

func TestReassignments(t *testing.T) {
	s := controllerServer(t, movingCluster()...)
	f := func(version int16, partition int32, replicas []int32, want *kerr.Error) {
		t.Helper()
		req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
		req.AllowReplicationFactorChange = false
		req.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{Topic: "t", Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Partition: partition, Replicas: replicas}}}}
		got := roundTrip[kmsg.AlterPartitionAssignmentsResponse](t, s, version, req).Topics[0].Partitions[0]
		if codes := codesOf([]*kerr.Error{want}); got.ErrorCode != codes[0] || (got.ErrorMessage == nil) != (want == nil) {
			t.Errorf("partition %d to %v: error %d, want %d", partition, replicas, got.ErrorCode, codes[0])
		}
	}
	f(1, 0, []int32{1}, nil)
	f(1, 1, []int32{1, 2}, nil)
	f(1, 0, []int32{}, kerr.InvalidReplicaAssignment)
	f(1, 0, []int32{1, 1}, kerr.InvalidReplicaAssignment)
	f(1, 0, []int32{7}, kerr.InvalidReplicaAssignment)
	f(1, 0, []int32{1, 2}, kerr.InvalidReplicationFactor)
	f(1, 0, nil, kerr.NoReassignmentInProgress)
	f(1, 9, []int32{1}, kerr.UnknownTopicOrPartition)

	list := kmsg.NewPtrListPartitionReassignmentsRequest()
	resp := roundTrip[kmsg.ListPartitionReassignmentsResponse](t, s, 0, list)
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 || resp.Topics[0].Partitions[0].Partition != 3 {
		t.Fatalf("running: got %+v, want partition 3 only", resp.Topics)
	}
	if p := resp.Topics[0].Partitions[0]; !slices.Equal(p.AddingReplicas, []int32{1}) || !slices.Equal(p.RemovingReplicas, []int32{2}) {
		t.Errorf("adding %v, removing %v, want 1 and 2", p.AddingReplicas, p.RemovingReplicas)
	}
	list.Topics = []kmsg.ListPartitionReassignmentsRequestTopic{{Topic: "t", Partitions: []int32{0, 1}}, {Topic: "nosuch", Partitions: []int32{0}}}
	if resp = roundTrip[kmsg.ListPartitionReassignmentsResponse](t, s, 0, list); len(resp.Topics) != 0 {
		t.Errorf("partitions without a reassignment: got %+v, want none", resp.Topics)
	}
	f(1, 0, []int32{2}, nil)
	f(0, 1, []int32{1}, nil) // version 0 always allows the replication factor to change
	if p := s.Metadata().Topic("t").Partitions[0]; !slices.Equal(p.Replicas, []int32{2, 1}) || !slices.Equal(p.RemovingReplicas, []int32{1}) {
		t.Errorf("during the reassignment: %+v", p)
	}
	f(1, 0, nil, nil)
	if p := s.Metadata().Topic("t").Partitions[0]; !slices.Equal(p.Replicas, []int32{1}) || p.Reassigning() {
		t.Errorf("after the cancellation: %+v", p)
	}
}

// A partition is being reassigned if it has adding replicas, removing replicas, or both.
func TestIsReassigning(t *testing.T) {
	f := func(adding, removing []int32, want bool) {
		t.Helper()
		if got := (&metadata.Partition{AddingReplicas: adding, RemovingReplicas: removing}).Reassigning(); got != want {
			t.Errorf("adding %v, removing %v: got %v, want %v", adding, removing, got, want)
		}
	}
	f(nil, nil, false)
	f([]int32{1}, nil, true)
	f(nil, []int32{2}, true)
	f([]int32{1}, []int32{2}, true)
}
