package clients

import (
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/security/acl"
)

// planConfigs plans the arguments of gregor configs set. A key without a value is deleted.
func (f *fixture) planConfigs(line string) *admin.ConfigPlan {
	f.Helper()
	r, rest, err := admin.CutConfigResource(strings.Fields(line))
	f.must(err)
	plan, err := f.admin.PlanConfigs(f.Context(), r, f.edits(rest...), false)
	f.must(err)
	return plan
}

func (f *fixture) setConfigs(line string) {
	f.Helper()
	f.must(f.admin.AlterConfigs(f.Context(), f.planConfigs(line)))
}

func (f *fixture) forecasts(line string, want ...string) {
	f.Helper()
	f.equal(render.ForecastSentences(f.admin.ForecastDeletions(f.Context(), f.planConfigs(line))), want)
}

// produceOldAndNew writes old records, and 4 more an hour later.
func (f *fixture) produceOldAndNew(old int, topics ...string) {
	for _, name := range topics {
		f.produce(name, old, 1000)
	}
	time.Sleep(time.Hour)
	for _, name := range topics {
		f.produce(name, 4, 1000)
	}
}

func TestForecastOfTopicConfigs(t *testing.T) {
	withCluster(t, 1, "log.retention.hours=48", func(f *fixture) {
		f.createTopic("t", 2, 1)
		f.produceOldAndNew(6, "t")
		const deletesOld = "the change deletes up to 6 records in topic t, out of 10"

		f.forecasts("topic:t retention.ms=2592000", "retention.ms=2592000 is 43 minutes 12 seconds; it was 2 days", deletesOld)
		f.forecasts("topic:t retention.ms=1d", "retention.ms=86400000 is 1 day; it was 2 days", "the change deletes no record now")
		f.forecasts("topic:t retention.ms=0", "retention.ms=0 is 0 seconds; it was 2 days", "the change deletes up to 10 records in topic t")
		f.forecasts("topic:t retention.bytes=4KiB", "retention.bytes=4096 is 4.0 KiB per partition; it was unlimited",
			"the change deletes up to about 7 records in topic t, out of 10")
		f.forecasts("topic:t cleanup.policy=compact", "cleanup.policy=compact keeps only the latest record of each key; it was delete",
			"compaction may delete up to 10 records in topic t")
		f.forecasts("topic:t retention.ms=30d")
		f.forecasts("topic:t retention.ms=-1 max.message.bytes=5000 delete.retention.ms=1")

		f.setConfigs("topic:t retention.ms=-1")
		f.forecasts("topic:t retention.ms", "retention.ms=172800000 is 2 days; it was unlimited", "the change deletes no record now")

		f.createTopic("c", 1, 1)
		f.produceOldAndNew(6, "c")
		f.setConfigs("topic:c cleanup.policy=compact retention.ms=30m min.compaction.lag.ms=1d")
		f.forecasts("topic:c retention.ms=1")
		f.forecasts("topic:c cleanup.policy=delete retention.ms=-1")
		f.forecasts("topic:c cleanup.policy", "cleanup.policy=delete deletes old records, even the latest of a key; it was compact",
			"retention.ms=1800000 is 30 minutes; it did not apply", "the change deletes up to 6 records in topic c, out of 10")
		f.forecasts("topic:c min.compaction.lag.ms", "min.compaction.lag.ms=0 is 0 seconds; it was 1 day", "compaction may delete up to 10 records in topic c")
	})
}

func TestForecastOfDefaults(t *testing.T) {
	withCluster(t, 3, "log.retention.minutes=30", func(f *fixture) {
		f.setConfigs("cluster log.retention.ms=-1")
		for _, name := range []string{"a", "b", "own"} {
			f.createTopic(name, 1, 3)
		}
		f.setConfigs("topic:own retention.ms=7d")
		f.produce("b", 1, 1)
		f.produceOldAndNew(2, "a", "b", "own")
		const deletesOld = "the change deletes up to 5 records in 2 topics: b (3), a (2)"

		f.forecasts("cluster log.retention.ms=20m", "log.retention.ms=1200000 is 20 minutes; it was unlimited", deletesOld)
		f.forecasts("broker:2 log.retention.ms=20m", "log.retention.ms=1200000 is 20 minutes; it was unlimited", deletesOld)
		f.forecasts("cluster log.retention.ms", "log.retention.ms=1800000 is 30 minutes; it was unlimited", deletesOld)
		f.forecasts("cluster log.cleanup.policy=compact", "log.cleanup.policy=compact keeps only the latest record of each key; it was delete",
			"compaction may delete up to 19 records in 3 topics: b (7), a (6), own (6)")

		f.setConfigs("cluster " + config.RestoredDefaultsKey + "=log.retention.ms=-1")
		f.forecasts("cluster log.retention.ms")
		f.setConfigs("cluster log.retention.ms")
		f.forecasts("cluster "+config.RestoredDefaultsKey, "log.retention.ms=1800000 is 30 minutes; it was unlimited", deletesOld)
	})
}

func TestForecastIsNeverZeroIfUnknown(t *testing.T) {
	withCluster(t, 1, "log.retention.minutes=30 allow.everyone.if.no.acl.found=true authorizer.class.name="+config.StandardAuthorizer, func(f *fixture) {
		f.createTopic("t", 1, 1)
		f.setConfigs("topic:t retention.ms=-1")
		f.produceOldAndNew(6, "t")
		f.must(f.admin.AddACL(f.Context(), f.binding(acl.Allow, "ANONYMOUS cluster-action cluster *")))
		says := func(line string, parts ...string) {
			f.Helper()
			forecast := f.admin.ForecastDeletions(f.Context(), f.planConfigs(line))
			f.equal(forecast.MayExpire(), true)
			f.contains(render.Forecast(forecast), parts...)
		}
		says("topic:t retention.bytes=1", "an unknown number of records in topic t", "AUTHORIZATION_FAILED")
		says("topic:t retention.ms", "the retention.ms that a topic inherits cannot be read", "AUTHORIZATION_FAILED")
		says("topic:t retention.ms=30m", "up to 6 records")
	})
}

func TestForecastOfOfflinePartition(t *testing.T) {
	withCluster(t, 3, "", func(f *fixture) {
		f.createTopic("t", 3, 1)
		f.cluster.Node(3).Kill()
		time.Sleep(30 * time.Second)
		const unknown = "the change may delete an unknown number of records in topic t: a partition is offline"
		f.forecasts("topic:t retention.ms=1h", "retention.ms=3600000 is 1 hour; it was 7 days", unknown)
		f.forecasts("cluster log.retention.ms=1h", "log.retention.ms=3600000 is 1 hour; it was 7 days", unknown)
	})
}
