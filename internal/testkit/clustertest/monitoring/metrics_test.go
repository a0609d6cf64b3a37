package monitoring

import (
	"fmt"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

func TestReplicationMetrics(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		const file = harness.ThreeVoters + " " + harness.WithHTTP
		c.StartWith(file, 1, 2, 3)
		c.CreateFilled(1, 2, 3)
		const fetched = `kafka_server_brokertopicmetrics_totalfetchrequests_total{topic="t"}`
		before := c.Metric(1, fetched)
		time.Sleep(time.Minute + 1250*time.Millisecond)
		c.Want("an idle partition is read in fewer than 40 of 240 fetches", c.Metric(1, fetched)-before < 40, true)
		began := time.Now()
		c.WantCode("produce", c.ProduceBatch(1, 0), nil)
		c.Want("time that acks=all waits for idle followers", time.Since(began), "0s")

		c.Stop(3)
		c.ProduceBatch(1, 0)
		c.ProduceBatch(1, 0)
		time.Sleep(time.Minute)
		c.Want("lag of the stopped follower in records", c.Metric(1, `gregor_follower_lag_records{follower="3"}`), 2)
		c.Want("lag of the stopped follower in minutes", int(c.Metric(1, `gregor_follower_lag_seconds{follower="3"}`)/60), 1)
		c.Want("lag of the running follower", c.Metric(1, `gregor_follower_lag_seconds{follower="2"}`), 0)
		c.StartWith(file, 3)
		c.Want("shrinks", c.Metric(1, "kafka_server_replicamanager_isrshrinks_total"), 1)
		c.Want("expands", c.Metric(1, "kafka_server_replicamanager_isrexpands_total"), 1)
		c.Stop(1)
		c.Want("elections", c.Metric(2, "gregor_leader_elections_total"), 1)
		c.Want("unclean elections", c.Metric(2, "kafka_controller_controllerstats_uncleanleaderelections_total"), 0)
	})
}

func TestMetricsShowNodeFailure(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		c.StartWith(harness.ThreeVoters+" "+harness.WithHTTP, 1, 2, 3)
		before := c.Quorum(1)
		lost := int(before.LeaderID)
		left := lost%3 + 1
		c.CreateFilled(int32(left), int32(lost))
		c.WantCode("creation", c.CreateSpread("alone", 3, 1), nil)
		const (
			under   = "kafka_server_replicamanager_underreplicatedpartitions"
			offline = "kafka_controller_kafkacontroller_offlinepartitionscount"
		)
		c.Want("under-replicated and offline", fmt.Sprint(c.Metric(left, under), c.Metric(left, offline)), "0 0")
		c.Kill(lost)
		time.Sleep(30 * time.Second)
		q := c.Quorum(left)
		for sample, want := range map[string]any{
			under: 1, offline: 1, "kafka_controller_kafkacontroller_fencedbrokercount": 1,
			"kafka_server_raft_metrics_current_leader": q.LeaderID, "kafka_server_raft_metrics_current_epoch": q.LeaderEpoch,
			"kafka_server_raft_metrics_log_end_offset": q.HighWatermark,
		} {
			c.Want(sample, c.Metric(left, sample), want)
		}
		c.Want("the active controller", c.Metric(int(q.LeaderID), "kafka_controller_kafkacontroller_activecontrollercount"), 1)
		took := c.Metric(int(q.LeaderID), "gregor_quorum_election_seconds")
		c.Want("there was an election, and its duration is plausible", q.LeaderEpoch > before.LeaderEpoch && took > 0 && took < 30, true)
	})
}
