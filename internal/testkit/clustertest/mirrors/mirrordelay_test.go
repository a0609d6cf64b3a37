package mirrors

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

const delay = 4 * time.Minute

func standby(d *mirroring.Definition) { d.LocalRetention, d.DelayMs = true, new(delay.Milliseconds()) }

func copiedTopics(s *harness.Site) (names []string) {
	for _, t := range s.Status().Topics {
		names = append(names, t.Name)
	}
	return names
}

func TestDeletionsFollowAfterTheDelay(t *testing.T) {
	harness.WithSites(t, 1, 1, func(source, target *harness.Site) {
		names := []string{"deleted", "lowered", "pinned", "purged", "recreated", "undone"}
		for _, name := range names {
			source.Create(name, 1, "retention.ms=-1")
			source.Write(name, "a", "b")
		}
		target.MirrorFrom(source, standby)
		target.AwaitCaughtUp()
		target.SetTopicConfig("pinned", "retention.ms", "-1")

		began := time.Now()
		source.Must(source.DeleteBefore("purged", 1))
		source.Must(source.DeleteBefore("pinned", 1))
		source.SetTopicConfig("lowered", "retention.ms", "1000")
		source.SetTopicConfig("pinned", "retention.ms", "1000")
		source.SetTopicConfig("undone", "retention.ms", "9999999")
		source.Drop("deleted")
		source.Drop("recreated")
		source.Create("recreated", 1)
		source.Write("recreated", "new")
		time.Sleep(delay / 2)
		source.SetTopicConfig("undone", "retention.ms", "-1")
		target.Stop(1)
		target.Start(1) // the delay does not begin again
		time.Sleep(delay - 40*time.Second - time.Since(began))
		target.Want("topics within the delay", copiedTopics(target), fmt.Sprint(names))
		for _, name := range names {
			target.Want(name+" within the delay", target.Committed(name)+" "+target.TopicConfig(name, "retention.ms"), "a b -1")
		}

		time.Sleep(delay + 70*time.Second - time.Since(began))
		target.Want("topics", copiedTopics(target), fmt.Sprint(names[1:]))
		target.Want("purged", target.Committed("purged"), "b")
		target.Want("recreated", target.Committed("recreated"), "new")
		target.Want("lowered", target.TopicConfig("lowered", "retention.ms"), "1000")
		for _, name := range []string{"pinned", "undone"} {
			target.Want(name, target.Committed(name)+" "+target.TopicConfig(name, "retention.ms"), "a b -1")
		}
		target.Want("problems", target.Status().Problems, "[]")

		target.Admin(func(c *kadm.Client) {
			_, err := c.AlterTopicConfigs(target.Context(), []kadm.AlterConfig{{Op: kadm.DeleteConfig, Name: "retention.ms"}}, "pinned")
			target.Must(err)
		})
		target.Want("without the override", target.TopicConfig("pinned", "retention.ms"), "-1")
		time.Sleep(delay + time.Minute)
		target.Want("after the delay", target.TopicConfig("pinned", "retention.ms"), "1000")
	})
}

func TestCopyOutlivesWhatIsNoDeletion(t *testing.T) {
	f := func(name string, event func(source, target *harness.Site)) {
		t.Run(name, func(t *testing.T) {
			harness.WithSites(t, 1, 1, func(source, target *harness.Site) {
				source.Create("other", 1)
				source.Create("t", 1)
				source.Write("t", "a")
				target.MirrorFrom(source, delayOf(30*time.Second))
				target.AwaitCaughtUp()
				source.Drop("t")
				event(source, target)
				time.Sleep(time.Minute)
				target.Want("records", target.Committed("t"), "a")
			})
		})
	}
	f("emptied source", func(source, _ *harness.Site) {
		source.Drop("other")
		source.Create("new", 1)
	})
	f("unreachable source", func(source, target *harness.Site) {
		time.Sleep(10 * time.Second)
		target.CutFrom(source)
	})
	f("paused", func(_, target *harness.Site) {
		time.Sleep(10 * time.Second)
		target.Mirror(mirroring.Pause)
	})
	f("protected", func(_, target *harness.Site) { target.SetTopicConfig("t", "gregor.deletion.protection", "true") })
	f("pinned", func(_, target *harness.Site) { target.SetTopicConfig("t", "retention.ms", "-1") })
}

func TestExpiredRecordsDoNotWaitForTheDelay(t *testing.T) {
	harness.WithSites(t, 1, 1, func(source, target *harness.Site) {
		source.Create("t", 1, "retention.ms=60000")
		source.Write("t", "a")
		target.MirrorFrom(source, nil)
		target.AwaitCaughtUp()
		source.Must(source.DeleteBefore("t", 1))
		time.Sleep(10 * time.Second)
		target.Want("records", target.Committed("t"), "a")
		time.Sleep(time.Minute)
		target.Want("records after their retention", target.Committed("t"), "")
	})
}

func TestChangedCleanupPolicyKeepsWhatEitherKeeps(t *testing.T) {
	harness.WithSites(t, 1, 1, func(source, target *harness.Site) {
		source.Create("t", 1)
		target.MirrorFrom(source, standby)
		source.SetTopicConfig("t", "cleanup.policy", "compact")
		time.Sleep(time.Minute)
		target.Want("within the delay", target.TopicConfig("t", "cleanup.policy"), "")
		time.Sleep(delay)
		target.Want("after the delay", target.TopicConfig("t", "cleanup.policy"), "compact")
	})
}

// One offset is skipped, and two transactions are open.
func TestSkippedOffsetsAreTooFewForTheMarkers(t *testing.T) {
	harness.WithSites(t, 1, 3, func(source, target *harness.Site) {
		source.Create("t", 1, "retention.ms=-1")
		target.MirrorFrom(source, delayOf(time.Minute))
		first, second := source.Transact("a", "t", nil, "a"), source.Transact("b", "t", nil, "b")
		target.AwaitCaughtUp()
		target.Mirror(mirroring.Pause)
		source.Must(first.EndTransaction(source.Context(), kgo.TryCommit))
		source.Must(second.EndTransaction(source.Context(), kgo.TryCommit))
		source.Write("t", "c")
		source.Must(source.DeleteBefore("t", 3))
		target.Mirror(mirroring.Resume)
		target.AwaitCaughtUp()
		target.Want("records", target.Committed("t"), "c")
		target.Want("set aside", setAside(target), 1)
		time.Sleep(3 * time.Minute)
		target.Want("set aside after the delay", setAside(target), 0)
	})
}
