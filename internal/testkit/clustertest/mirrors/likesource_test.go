package mirrors

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/gregor-kafka/gregor/internal/backup/archive"
	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/offline/restore"
	"github.com/gregor-kafka/gregor/internal/ownership"
	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/support/random"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

// secured are the settings of a site with logins, ACLs and a registry. Its defaults are not the built-in ones.
const secured = harness.WithSuperUser + harness.RegistryListener + " gregor.registry.anonymous=true log.dirs=/data" +
	" listeners=PLAINTEXT://n{id}:9092,SASL_PLAINTEXT://n{id}:9094 sasl.enabled.mechanisms=SCRAM-SHA-256" +
	" log.retention.hours=240 message.max.bytes=2000000"

func addUser(s *harness.Site, name string, mechanism kadm.ScramMechanism) {
	s.Helper()
	s.Admin(func(a *kadm.Client) {
		altered, err := a.AlterUserSCRAMs(s.Context(), nil, []kadm.UpsertSCRAM{{User: name, Mechanism: mechanism, Iterations: 4096, Password: "secret"}})
		s.Must(err)
		s.Must(altered.Error())
	})
}

// withApplication runs a test with a source that an application uses, and an empty target with the same settings.
func withApplication(t *testing.T, test func(c *harness.RegistryCluster, source, target *harness.Site)) {
	withRegistrySites(t, "", 1, func(c *harness.RegistryCluster, source, target *harness.Site) {
		source.RestartWith(secured)
		target.RestartWith(secured)
		time.Sleep(15 * time.Second)
		source.Create("plain", 1)
		source.Create("tuned", 1, "retention.ms=864000000", "segment.ms=5000000", "min.insync.replicas=1", "flush.messages=1", "gregor.deletion.protection=true")
		addUser(source, "shop", kadm.ScramSha256)
		source.ChangeACLs(true, "Allow shop Write Topic plain", "Allow shop Describe Topic tuned")
		c.Register(11, 1, 1)
		source.Write("plain", string(schema.AppendID(nil, 1)))
		test(c, source, target)
	})
}

// setDefault sets a cluster-wide config. A nil value deletes it.
func setDefault(s *harness.Site, key string, value *string) {
	s.Helper()
	change := kadm.AlterConfig{Name: key, Value: value}
	if value == nil {
		change.Op = kadm.DeleteConfig
	}
	s.Admin(func(a *kadm.Client) {
		results, err := a.AlterBrokerConfigs(s.Context(), []kadm.AlterConfig{change})
		s.Must(err)
		s.Must(results[0].Err)
	})
	time.Sleep(time.Second)
}

// configsOf returns the effective configs of topics. Those that are set on the topic end with an exclamation mark.
func configsOf(s *harness.Site, names ...string) (lines []string) {
	s.Helper()
	s.Admin(func(a *kadm.Client) {
		described, err := a.DescribeTopicConfigs(s.Context(), names...)
		s.Must(err)
		for _, t := range described {
			s.Must(t.Err)
			for _, c := range t.Configs {
				line := t.Name + " " + c.Key + "=" + c.MaybeValue()
				if c.Source == kmsg.ConfigSourceDynamicTopicConfig {
					line += "!"
				}
				lines = append(lines, line)
			}
		}
	})
	return slices.Sorted(slices.Values(lines))
}

func ownConfigs(s *harness.Site, name string) string {
	s.Helper()
	own := slices.DeleteFunc(configsOf(s, name), func(line string) bool { return !strings.HasSuffix(line, "!") })
	return strings.NewReplacer(name+" ", "", "!", "").Replace(strings.Join(own, " "))
}

// experience returns what the operator and the application of withApplication see on a site.
func experience(c *harness.RegistryCluster, s *harness.Site) []string {
	s.Helper()
	lines := configsOf(s, "plain", "tuned")
	setDefault(s, "log.retention.ms", new("2592000000"))
	for _, line := range configsOf(s, "plain", "tuned") {
		lines = append(lines, "with a new default: "+line)
	}
	setDefault(s, "log.retention.ms", nil)
	for _, attempt := range [][2]string{{"shop", "plain"}, {"shop", "tuned"}, {"stranger", "plain"}} {
		login := scram.Auth{User: attempt[0], Pass: "secret"}.AsSha256Mechanism()
		client := s.Kafka(kgo.SeedBrokers(fmt.Sprintf("n%d:9094", s.Nodes[0])), kgo.SASL(login))
		ctx, cancel := context.WithTimeout(s.Context(), 20*time.Second)
		lines = append(lines, fmt.Sprint(attempt, " writes: ", harness.WriteWith(ctx, client, attempt[1], "x") == nil))
		cancel()
		client.Close()
	}
	c.WantSchema(1, 1, s.Nodes...)
	return lines
}

// sourceExperience checks that the comparison is about something.
func sourceExperience(c *harness.RegistryCluster, source *harness.Site) []string {
	source.Helper()
	lines := experience(c, source)
	for _, want := range []string{
		"with a new default: plain retention.ms=2592000000", "with a new default: tuned retention.ms=864000000!",
		"[shop plain] writes: true", "[shop tuned] writes: false", "[stranger plain] writes: false",
	} {
		source.WantOne(lines, want)
	}
	return lines
}

func wantSame(t *testing.T, source, copied []string) {
	t.Helper()
	if diff := cmp.Diff(source, copied); diff != "" {
		t.Errorf("the copy differs (-source +copy):\n%s", diff)
	}
}

// move mirrors all topics and ACLs, and promotes them. It returns the promotion's warnings about configs.
func move(from, to *harness.Site, failback bool) []string {
	to.Helper()
	to.MirrorFrom(from, func(d *mirroring.Definition) { d.ACLs, d.Failback = true, failback })
	awaitReady(to)
	warnings := to.Mirror(mirroring.Promote).Promotion.Warnings
	to.Mirror(mirroring.Delete)
	return slices.DeleteFunc(warnings, func(text string) bool { return !strings.HasPrefix(text, mirroring.ConfigWarning) })
}

func TestPromotedCopyIsLikeItsSource(t *testing.T) {
	withApplication(t, func(c *harness.RegistryCluster, source, target *harness.Site) {
		want := sourceExperience(c, source)
		addUser(target, "shop", kadm.ScramSha256)
		target.Want("warnings", move(source, target, false), "[]")
		wantSame(t, want, experience(c, target))
	})
}

// The standby's defaults would do harm, so its topics get configs. Those must not come back to the primary.
func TestPrimaryIsUnchangedAfterFailback(t *testing.T) {
	withApplication(t, func(c *harness.RegistryCluster, primary, standby *harness.Site) {
		want := sourceExperience(c, primary)
		standby.RestartWith(secured + " log.retention.hours=1 message.max.bytes=1000000 log.segment.bytes=5000000")
		addUser(standby, "shop", kadm.ScramSha256)
		warnings := move(primary, standby, false)
		standby.Want("configs", ownConfigs(standby, "plain"), "max.message.bytes=2000000 retention.ms=864000000")
		standby.WantOne(warnings, `plain: retention.ms=864000000 is set on the topic, because this cluster's default "3600000" would delete more`)
		standby.WantOne(warnings, `"1000000" would reject more`)
		standby.WantOne(warnings, "segment.bytes=5000000 replaces")
		move(standby, primary, true)
		wantSame(t, want, experience(c, primary))
	})
}

func TestRestoredClusterIsLikeItsSource(t *testing.T) {
	withApplication(t, func(c *harness.RegistryCluster, source, _ *harness.Site) {
		want := sourceExperience(c, source)
		r := source.NewRepository()
		source.BackUp(r)
		source.LoseDisks(11)
		report, err := restore.Run(source.Context(), restore.Options{Archive: r, FS: source.Node(11).Disk, Dir: "/data", Random: random.Host("restore"), Now: time.Now})
		source.Must(err)
		source.WantOne(report.Warnings, "create the SCRAM users again: shop")
		source.RestartWith(secured + " log.retention.hours=1 message.max.bytes=1000000")
		time.Sleep(30 * time.Second)
		addUser(source, "shop", kadm.ScramSha256)
		wantSame(t, want, experience(c, source))
	})
}

func restoreTopics(r *archive.Repository, into *harness.Site, suffix string, names ...string) (warnings []string) {
	into.Helper()
	snapshot, err := r.Choose(into.Context(), archive.Selection{Topics: func(name, _ string) bool { return slices.Contains(names, name) }})
	into.Must(err)
	result, err := into.RestoreTopics(&harness.StoredTopics{Restore: admin.TopicRestore{Repository: r, Snapshot: snapshot, Suffix: suffix}})
	into.Must(err)
	return slices.DeleteFunc(result.Warnings, func(text string) bool { return strings.HasPrefix(text, "restart the idempotent") })
}

func TestRestoredTopicsAreLikeTheirSource(t *testing.T) {
	withApplication(t, func(c *harness.RegistryCluster, source, target *harness.Site) {
		r := source.NewRepository()
		source.BackUp(r)
		source.Want("warnings in the same cluster", restoreTopics(r, source, ".old", "plain", "tuned"), "[]")
		target.WantOne(restoreTopics(r, target, "", "plain", "tuned"), "decode topic plain, or decode it wrongly, because this cluster's registry lacks schema ID 1")
		wantSame(t, configsOf(source, "plain", "tuned"), configsOf(target, "plain", "tuned"))
		c.Register(1, 2, 1)
		target.WantOne(restoreTopics(r, target, ".again", "plain"), "schema ID 1 has another schema")
	})
}

func TestStandbyIsReadyOnlyIfApplicationsWork(t *testing.T) {
	withApplication(t, func(_ *harness.RegistryCluster, source, target *harness.Site) {
		source.Create("other", 1)
		addUser(source, "elsewhere", kadm.ScramSha256)
		source.ChangeACLs(true, "Allow elsewhere Write Topic other", "Allow elsewhere Read Group g")
		d := mirroring.Definition{Bootstrap: source.Addresses(), Topics: "plain|tuned"}
		target.MirrorFrom(source, func(own *mirroring.Definition) { *own = d })
		wantRisks := func(without string, want ...string) {
			t.Helper()
			d.Without = strings.Fields(without)
			target.Want("error", target.TryMirror(mirroring.Request{Action: mirroring.Alter, Definition: &d, Execute: true}).Error, "")
			time.Sleep(time.Minute)
			m := target.Status()
			target.Want("ready without "+without, []any{m.Ready, len(m.Risks)}, []any{len(want) == 0, len(want)})
			for _, text := range want {
				target.WantOne(m.Problems, text)
			}
		}
		const users, acls, schemas = `users of the source: "shop";`, "what this cluster denies: 2", "schemas are not copied"
		wantRisks("", users, acls, schemas)
		wantRisks("users", acls, schemas)
		wantRisks("acls schemas", users)
		wantRisks("user:shop schemas")
		addUser(target, "shop", kadm.ScramSha512)
		wantRisks("acls schemas", users)
		addUser(target, "shop", kadm.ScramSha256)
		target.ChangeACLs(true, "Allow shop All Topic *")
		wantRisks("schemas", "are not being copied", "copies that get no new records")
		d.AllowWiderAccess = true // shop may only write at the source
		wantRisks("schemas")
	})
}

func TestPromotionKeepsTheDefaultMinISR(t *testing.T) {
	harness.WithSites(t, 3, 3, func(source, target *harness.Site) {
		source.Create("t", 1)
		target.MirrorFrom(source, nil)
		awaitReady(target)
		target.Mirror(mirroring.Failover)
		target.Want("configs of the topic", ownConfigs(target, "t"), "")
		target.Want("its minimum", target.DescribeConfig(1, 9092, kmsg.ConfigResourceTypeTopic, "t", "min.insync.replicas"), 2)
	})
}

func TestPromotionKeepsProtection(t *testing.T) {
	harness.WithSites(t, 3, 3, func(source, target *harness.Site) {
		setDefault(source, "min.insync.replicas", new("2"))
		setDefault(target, "min.insync.replicas", new("1"))
		source.Create("t", 1)
		target.MirrorFrom(source, nil)
		awaitReady(target)
		target.Stop(3)
		time.Sleep(30 * time.Second)
		warnings := target.Mirror(mirroring.Failover).Promotion.Warnings
		target.WantOne(warnings, `min.insync.replicas=2 is set on the topic, because this cluster's default "1" would protect records less`)
		target.WantOne(warnings, "those of broker 3 are unknown")
		target.WantOne(configsOf(target, "t"), "t retention.ms=604800000!")

		target.Start(3)
		time.Sleep(30 * time.Second)
		target.Mirror(mirroring.Failover)
		target.Want("configs after the repetition", ownConfigs(target, "t"), "min.insync.replicas=2")
	})
}

func TestPromotionDoesNotRequireEveryReplica(t *testing.T) {
	harness.WithSites(t, 2, 2, func(source, target *harness.Site) {
		setDefault(source, "min.insync.replicas", new("2"))
		source.Create("t", 1)
		target.MirrorFrom(source, nil)
		awaitReady(target)
		warnings := target.Mirror(mirroring.Failover).Promotion.Warnings
		target.WantOne(warnings, "min.insync.replicas=2 is replaced by this cluster's 1")
		target.Want("min.insync.replicas", target.TopicConfig("t", "min.insync.replicas"), "1")
	})
}

func TestKeptDrillFollowsTheDefaults(t *testing.T) {
	harness.WithSites(t, 1, 1, func(source, target *harness.Site) {
		source.Create("t", 1, "flush.messages=1")
		target.MirrorFrom(source, nil)
		awaitReady(target)
		target.SetTopicConfig("t", "retention.bytes", "-1")
		target.Mirror(mirroring.Drill)
		target.SetTopicConfig("t", "segment.ms", "1234567")
		target.Mirror(mirroring.KeepDrill)
		target.Want("configs", ownConfigs(target, "t"), "flush.messages=1 retention.bytes=-1 segment.ms=1234567")
	})
}

func TestEveryRetentionKeyIsHandledAlike(t *testing.T) {
	values := map[string]struct{ keeps, deletes string }{
		"cleanup.policy": {"compact", "compact,delete"}, "retention.ms": {"-1", "99999999"}, "retention.bytes": {"-1", "99999999"},
		"min.compaction.lag.ms": {"9", "1"}, "max.compaction.lag.ms": {"99999", "9999"}, "delete.retention.ms": {"9", "1"},
		"gregor.compaction.strategy": {"offset", "timestamp"}, "gregor.compaction.strategy.header": {"a", "b"},
	}
	for _, key := range config.RetentionKeys() {
		t.Run(key, func(t *testing.T) {
			v, listed := values[key]
			if !listed {
				t.Fatal("add values for this key")
			}
			lost := map[string]string{"cleanup.policy": "compact,delete"}
			older := map[string]string{"cleanup.policy": "compact,delete"}
			lost[key], older[key] = v.keeps, v.deletes
			changes := ownership.RetentionOf(config.Default(), lost).ShortenedBy(ownership.RetentionOf(config.Default(), older))
			if !slices.Equal(changes, []string{key + "=" + v.keeps}) {
				t.Errorf("a rollback of the metadata needs the changes %q", changes)
			}
			harness.WithSites(t, 1, 1, func(source, target *harness.Site) {
				k, _ := config.Lookup(config.ScopeTopic, key)
				source.RestartWith("log.cleanup.policy=compact,delete " + k.BrokerKey + "=" + v.keeps)
				target.RestartWith("log.cleanup.policy=compact,delete " + k.BrokerKey + "=" + v.deletes)
				source.Create("t", 1)
				r := source.NewRepository()
				source.BackUp(r)
				target.WantOne(restoreTopics(r, target, ".restored", "t"), "would delete more")
				target.Want("restored", ownConfigs(target, "t.restored"), key+"="+v.keeps)

				target.MirrorFrom(source, nil)
				source.SetTopicConfig("t", key, v.deletes)
				time.Sleep(time.Minute)
				target.Want("during the delay", target.TopicConfig("t", key), v.keeps)
				target.Mirror(mirroring.Failover)
				target.Want("promoted", ownConfigs(target, "t"), key+"="+v.keeps)
			})
		})
	}
}
