package group

import (
	"regexp"
	"testing"

	"github.com/gregor-kafka/gregor/internal/testkit/planted"
)

func TestPlanted(t *testing.T) {
	planted.Find(t, []planted.Fault{
		{Name: "offsets read by topic name alone", Changes: [][3]string{{"fetch.go", "found && exists && list[i].isOf(id)", "found && (true || exists && list[i].isOf(id))"}}},
		{Name: "pending offset of the new topic deleted", Changes: [][3]string{{"deletedtopics.go", " || s.hasPending(g, p.topic, p.index, kept)", ""}}},
	}, regexp.MustCompile(`wrong offset[^\n]*`), "-test.run=TestDeletion")
}

// The model of a consumer group must notice if one of the rules of docs/decisions/0070 is missing.
func TestPlantedInMembership(t *testing.T) {
	planted.Find(t, []planted.Fault{
		{Name: "an upgrade ignores reported partitions", Changes: [][3]string{{"migration.go", "Reported: ownedBy(&sub, img), ", ""}}},
		{Name: "a downgrade stores the target", Changes: [][3]string{{"migration.go", "m.Held()", "m.Target"}}},
		{Name: "a downgraded group is loaded as stable", Changes: [][3]string{{"records.go", "v.Leader = nil", "_ = v"}}},
		{Name: "a join inherits metadata", Changes: [][3]string{{"heartbeat.go", "m = consumer.Metadata{InstanceID: m.InstanceID}", "_ = m"}}},
		{Name: "a static restart hides a new subscription", Changes: [][3]string{{"static.go", "return !hasResubscribed && !g.hasUnassigned(s.o.Metadata())", "return hasResubscribed || true"}}},
		{Name: "a successor is fenced after a failover", Changes: [][3]string{{"memberid.go", "if isLater &&", "if false && isLater &&"}}},
		{Name: "loaded members have one protocol", Changes: [][3]string{{"join.go", "if !mayBeShared {", "if true || !mayBeShared {"}}},
	}, regexp.MustCompile(`(both read|has the readers|got the fatal error|rack and assignor of)[^\n]*`),
		"-test.run=TestConsumerModel", "-rapid.checks=20000", "-rapid.shrinktime=0", "-rapid.nofailfile")
}
