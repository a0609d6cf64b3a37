package render

import (
	"regexp"
	"testing"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
)

func matchesAll(t *testing.T, text string, patterns ...string) {
	t.Helper()
	for _, pattern := range patterns {
		if !regexp.MustCompile("(?m)" + pattern).MatchString(text) {
			t.Errorf("%s is not in\n%s", pattern, text)
		}
	}
}

func TestMirrorShowsUnknownAsUnknown(t *testing.T) {
	almost := mirroring.Progress{Lag: mirroring.Lag{Records: new(int64(1)), Seconds: new(90.0)}, Records: 9999, RemainingSeconds: new(3.0)}
	lost := mirroring.Topic{Name: "lost", State: mirroring.Mirroring}
	for i := range int32(5) {
		lost.Partitions = append(lost.Partitions, mirroring.Partition{
			Partition: i, Leader: -1, State: mirroring.Mirroring, Reason: "no leader\nproblem: forged", LogStart: -1, LogEnd: -1, SourceEnd: -1,
		})
	}
	m := &mirroring.Mirror{Name: "old", State: mirroring.Mirroring, Groups: mirroring.Groups{TakenOver: []string{"a\x1b[2J"}}, Topics: []mirroring.Topic{
		lost,
		{Name: "slow", State: mirroring.Mirroring, Progress: almost, Partitions: []mirroring.Partition{
			{State: mirroring.Mirroring, Progress: almost, LogEnd: 9999, SourceEnd: 10000, Missed: &mirroring.Missed{First: 10, End: 20, Records: 15, Time: 1000}},
		}},
	}}
	matchesAll(t, Mirror(m), `lag: +unknown$`, `last contact: +unknown$`, `^lost +mirroring +5( +unknown){4}$`, `^slow +mirroring +1 +1 +1m30s +99% +3s$`,
		`^lost-0, lost-1, lost-2 and 2 more: no leader\S+ forged$`, `deleted 15 records .* offsets 10 to 19`, `taken over .*: a\\x1b\[2J$`)
	matchesAll(t, MirrorPartitions(m), `^lost-4 +none +mirroring( +unknown){8}$`)
	matchesAll(t, MirrorPromotion(&admin.MirrorPromotion{Failover: true, Topics: m.Topics}),
		`^lost-0( +unknown){4}$`, `^slow-0 +9999 +10000 +1 `, `1 record, and an unknown number in 5 partitions$`)
}

func TestMirrorRecoveryNamesWhatIsSetAside(t *testing.T) {
	matchesAll(t, MirrorRecovery(&admin.MirrorRecovery{Partitions: []mirroring.Recovery{
		{Topic: "tail", Failure: "diverged", Keep: 5, End: 8}, {Topic: "whole", Whole: true, End: 8}, {Topic: "gone", Error: "the topic was deleted"},
	}}), `tail-0: diverged\n  sets offsets 5 to 7 aside`, `whole-0: \n  sets the whole log aside`, `cannot be recovered: the topic was deleted`)
}
