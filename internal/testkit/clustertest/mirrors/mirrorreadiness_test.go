package mirrors

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

func risks(m mirroring.Mirror) (codes []string) {
	for _, r := range m.Risks {
		codes = append(codes, r.Code)
	}
	return codes
}

func awaitReady(s *harness.Site) mirroring.Mirror {
	s.Helper()
	return s.AwaitStatus(func(m mirroring.Mirror) bool { return m.Ready })
}

func TestZeroLagNeedsTheSourcesWord(t *testing.T) {
	f := func(name string, interrupt func(source, target *harness.Site)) {
		t.Run(name, func(t *testing.T) {
			harness.WithSites(t, 1, 1, func(source, target *harness.Site) {
				source.Create("t", 1)
				target.MirrorFrom(source, nil)
				awaitReady(target)
				interrupt(source, target)
				source.Write("t", strings.Repeat("x", 2000))
				for range 10 {
					time.Sleep(2 * time.Second)
					if m := target.Status(); m.Records == 0 && m.Lag.Records != nil && *m.Lag.Records == 0 {
						t.Errorf("the lag is zero, but the copy lacks the record")
					}
				}
			})
		})
	}
	f("cut", func(source, target *harness.Site) { target.CutFrom(source) })
	f("paused", func(_, target *harness.Site) { target.Mirror(mirroring.Pause) })
	f("quota", func(source, _ *harness.Site) {
		source.Admin(func(a *kadm.Client) {
			_, err := a.AlterClientQuotas(source.Context(), []kadm.AlterClientQuotaEntry{{
				Entity: kadm.ClientQuotaEntity{{Type: "client-id"}}, Ops: []kadm.AlterClientQuotaOp{{Key: "consumer_byte_rate", Value: 25}},
			}})
			source.Must(err)
		})
	})
}

func TestDeletedTopicsConcernOnlyThemselves(t *testing.T) {
	harness.WithSites(t, 1, 3, func(source, target *harness.Site) {
		for _, name := range []string{"deleted", "orders", "recreated"} {
			source.Create(name, 1)
			source.Write(name, "a")
			source.StoreOffset(name, name, 0, 1)
		}
		target.MirrorFrom(source, nil)
		awaitReady(target)
		source.Drop("deleted")
		time.Sleep(time.Minute)
		m := target.Status()
		target.Want("after a deletion", []any{m.State, m.Topics[0].State, m.Ready, m.Problems}, "[mirroring deleted true []]")

		source.Drop("recreated")
		source.Create("recreated", 1)
		source.Write("recreated", "new")
		time.Sleep(15 * time.Second)
		target.Want("risks", risks(target.Status()), "[mirror-topic-recreated]")
		target.WantProblem("gregor topics delete")
		target.Want("orders is ready", target.TryMirror(mirroring.Request{Action: mirroring.Describe, Topics: "orders"}).Mirrors[0].Ready, true)
		target.WantOne(target.TryMirror(mirroring.Request{Action: mirroring.Failover}).Promotion.Warnings, "created it again")
		target.WantOne(target.TryMirror(mirroring.Request{Action: mirroring.Promote}).Promotion.Obstacles, "gregor topics delete")

		target.Drop("recreated")
		target.Mirror(mirroring.Promote)
		target.Want("records", target.Committed("deleted")+" "+target.Committed("recreated"), "a new")
		time.Sleep(time.Minute)
		target.Want("problems after the promotion", target.Status().Problems, "[]")
	})
}

func TestReadinessNamesWhatIsNotCopied(t *testing.T) {
	withRegistrySites(t, "", 1, func(_ *harness.RegistryCluster, source, target *harness.Site) {
		source.RestartWith(harness.WithSuperUser)
		target.RestartWith(harness.WithSuperUser)
		source.Create("_schemas", 1, "cleanup.policy=compact")
		source.Create("t", 1, "retention.ms=-1", "confluent.key.schema.validation=true", "errors.deadletterqueue.group.enable=true")
		source.Write("t", "a", "b")
		target.MirrorFrom(source, func(d *mirroring.Definition) { d.Topics = "t" })
		awaitReady(target)
		target.Want("dead letters", target.TopicConfig("t", "errors.deadletterqueue.group.enable"), "true")

		source.ChangeACLs(true, "Deny alice Write Topic t")
		source.Must(source.DeleteBefore("t", 1))
		source.SetTopicConfig("t", "retention.ms", "9999999")
		time.Sleep(time.Minute)
		for _, text := range []string{"validation only at the source: t", "--acls copies them", "deleted records of t", "retention.ms=9999999 of t"} {
			target.WantOne(awaitReady(target).Notices, text)
			for _, action := range []mirroring.Action{mirroring.Promote, mirroring.Failover} {
				target.WantOne(target.TryMirror(mirroring.Request{Action: action}).Promotion.Warnings, text)
			}
		}
	})
}

func TestCopyThatIsFarBehindIsNotReady(t *testing.T) {
	harness.WithSites(t, 1, 1, func(source, target *harness.Site) {
		source.Create("t", 1, "compression.type=uncompressed")
		source.Write("t", slices.Repeat([]string{strings.Repeat("x", 100_000)}, 10)...)
		time.Sleep(6 * time.Minute)
		target.MirrorFrom(source, func(d *mirroring.Definition) { d.BytesPerSecond = 10_000 })
		time.Sleep(40 * time.Second)
		target.Want("risks", risks(target.Status()), "[mirror-behind]")
		target.WantProblem("a failover would lose")
		awaitReady(target)
	})
}

func TestGroupThatWouldSkipRecordsIsReported(t *testing.T) {
	harness.WithSites(t, 1, 1, func(source, target *harness.Site) {
		source.Create("t", 1)
		source.Write("t", "a", "b", "c")
		source.StoreOffset("g", "t", 0, 1)
		target.MirrorFrom(source, nil)
		awaitReady(target)
		target.StoreOffset("g", "t", 0, 3)
		time.Sleep(10 * time.Second)
		target.WantOne(target.TryMirror(mirroring.Request{Action: mirroring.Promote}).Promotion.Warnings, "would skip 2 records")
		source.Kafka(kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit())
		time.Sleep(time.Minute)
		target.WantProblem("would skip 2 records")
	})
}

func TestShareGroupReplacesDeletedGroup(t *testing.T) {
	harness.WithSites(t, 1, 1, func(source, target *harness.Site) {
		source.Create("t", 1)
		source.Write("t", "a", "b", "c")
		source.StoreOffset("g", "t", 0, 1)
		target.MirrorFrom(source, delayOf(20*time.Second))
		awaitReady(target)
		source.Admin(func(a *kadm.Client) {
			_, err := a.DeleteGroup(source.Context(), "g")
			source.Must(err)
		})
		source.ResetShares("g", "t", 2)
		time.Sleep(10 * time.Second)
		awaitReady(target)
		target.Mirror(mirroring.Failover)
		target.Want("records", target.AcceptInGroup("g", "t"), "c")
	})
}

func TestPlanNamesDeletedTopicsAfterRestart(t *testing.T) {
	harness.WithSites(t, 1, 1, func(source, target *harness.Site) {
		source.Create("t", 1)
		source.Create("u", 1)
		target.MirrorFrom(source, nil)
		source.Drop("u")
		time.Sleep(10 * time.Second)
		source.Stop(11)
		target.RestartWith("")
		target.WantOne(target.Mirror(mirroring.Failover).Promotion.Warnings, "deleted or recreated u")
		target.Drop("t")
		source.Start(11)
		plan := source.MirrorFrom(target, func(d *mirroring.Definition) { d.Topics, d.Failback = "t", true })
		source.WantOne(plan.Warnings, "accept writes: t")
	})
}
