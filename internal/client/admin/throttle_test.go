package admin

import (
	"slices"
	"testing"
)

// Kafka's controller ends no throttle, so the operator gets the commands.
func TestRemainingThrottlesOnKafka(t *testing.T) {
	var lines []string
	o := ReassignOptions{Notice: func(text string) { lines = append(lines, text) }}
	o.throttleRemains("the throttle stays", []ThrottleChange{
		{Resource: ConfigResource{BrokerConfigs, "1"}, Key: leaderRateKey, Value: "100"},
		{Resource: ConfigResource{BrokerConfigs, "2"}, Key: leaderRateKey, Value: "100", Old: new("7000")},
		{Resource: ConfigResource{TopicConfigs, "t"}, Key: followerReplicasKey, Value: "0:2"},
	})
	want := []string{
		"  gregor configs delete broker:1 leader.replication.throttled.rate",
		"  gregor configs set broker:2 leader.replication.throttled.rate=7000",
		"  gregor configs set topic:t follower.replication.throttled.replicas-=0:2",
	}
	if !slices.Equal(lines[1:], want) {
		t.Errorf("got %q, want %q", lines[1:], want)
	}
}
