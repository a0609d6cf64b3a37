package api

import (
	"math"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// The expected messages are those of Apache Kafka 4.4.0.
func TestErrorMessageOfSuccess(t *testing.T) {
	s := cluster(t, "offsets.topic.num.partitions=1")
	f := func(got, want *string) {
		t.Helper()
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("(-want +got):\n%s", diff)
		}
	}
	empty, none := new(""), new("NONE")
	quorum := roundTrip[kmsg.DescribeQuorumResponse](t, s, 2, &kmsg.DescribeQuorumRequest{Topics: []kmsg.DescribeQuorumRequestTopic{
		{Topic: topic.ClusterMetadata, Partitions: make([]kmsg.DescribeQuorumRequestTopicPartition, 1)},
	}})
	f(quorum.ErrorMessage, empty)
	f(quorum.Topics[0].Partitions[0].ErrorMessage, empty)
	f(createTopic(t, s, newTestTopic("t", 1), 0).ErrorMessage, nil)
	f(describeOne(t, s, metadata.ResourceTopic, "t").ErrorMessage, empty)
	f(roundTrip[kmsg.DescribeClientQuotasResponse](t, s, 1, new(kmsg.DescribeClientQuotasRequest)).ErrorMessage, empty)
	f(roundTrip[kmsg.DescribeUserSCRAMCredentialsResponse](t, s, 0, new(kmsg.DescribeUserSCRAMCredentialsRequest)).ErrorMessage, empty)
	f(roundTrip[kmsg.ListPartitionReassignmentsResponse](t, s, 0, new(kmsg.ListPartitionReassignmentsRequest)).ErrorMessage, nil)
	find := &kmsg.FindCoordinatorRequest{CoordinatorKey: "g", CoordinatorKeys: []string{"g"}}
	f(roundTrip[kmsg.FindCoordinatorResponse](t, s, 3, find).ErrorMessage, none)
	f(roundTrip[kmsg.FindCoordinatorResponse](t, s, 4, find).Coordinators[0].ErrorMessage, empty)
	features := roundTrip[kmsg.UpdateFeaturesResponse](t, s, 1, &kmsg.UpdateFeaturesRequest{FeatureUpdates: []kmsg.UpdateFeaturesRequestFeatureUpdate{
		{Feature: metadata.GroupVersion, MaxVersionLevel: 1, UpgradeType: featureUpgrade},
	}})
	f(features.ErrorMessage, nil)
	f(features.Results[0].ErrorMessage, none)
}

// The length of a longer message would overflow, and the client would read the text as the next result.
func TestErrorMessageFitsInString(t *testing.T) {
	s, long := cluster(t), strings.Repeat("é", math.MaxInt16/2)
	req := &kmsg.CreatePartitionsRequest{Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: long}, {Topic: "x" + long}}}
	for _, version := range []int16{1, 3} {
		results := roundTrip[kmsg.CreatePartitionsResponse](t, s, version, req).Topics
		for i := range req.Topics {
			if text := textOf(results[i].ErrorMessage); text == "" || len(text) > math.MaxInt16 || !utf8.ValidString(text) {
				t.Errorf("version %d: got %d bytes, %.50q", version, len(text), text)
			}
		}
	}
}
