package create

import (
	"fmt"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/backup/archive"
	"github.com/gregor-kafka/gregor/internal/source"
	"github.com/gregor-kafka/gregor/internal/storage/logmatch"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/logtest"
)

// See leaderOf for the notation of the logs. The backup uses no earlier object.
func TestLossesSinceBackup(t *testing.T) {
	type inputs struct {
		l *fakeLeader
		p *partition
		m *archive.Manifest
	}
	f := func(earlier, now string, adjust func(inputs), want string) {
		t.Helper()
		in := inputs{leaderOf(now), copied(t, ""), manifestWith(copied(t, earlier).log)}
		fetcher := newFetcher(t, in.l)
		wantPrinted(t, fetcher.copy(t.Context(), in.p, in.l.end), "<nil>")
		if adjust != nil {
			adjust(in)
		}
		found, err := fetcher.compare(t.Context(), &topicCopy{Name: "t", partitions: []*partition{in.p}}, in.p, newBaseline(in.m, "now"))
		var held []string
		for _, gap := range in.p.gaps(in.l.end) {
			if gap.HeldBy == "b1" {
				held = append(held, gap.What)
			}
		}
		wantPrinted(t, err, "<nil>")
		wantPrinted(t, strings.Join(held, "; "), want)
		wantPrinted(t, found, fmt.Sprint(len(in.p.losses) > 0))
	}
	const replaced = "the former records of t-0 before offset 2"
	epochEnds := func(end int64) func(inputs) { return func(in inputs) { in.p.compacted, in.l.epochEnd = true, end } }
	f("ab", "ab", nil, "")
	f("ab", "abc", nil, "")
	f("ab", "--c", nil, "")
	f("", "?b", nil, "")
	f("ab", "x", func(in inputs) { in.m.Topics = nil }, "")
	f("ab", "x", func(in inputs) { in.m.Topics[0].Partitions = nil }, "")
	f("abc", "a", nil, "offsets 1 to 2 of t-0")
	f("ab", "ax", nil, replaced)
	f("ab", "-x", nil, replaced)
	f("ab", "a.c", nil, "")
	f("ab", "a.c", func(in inputs) { in.l.epochEnd = 1 }, replaced)
	f("ab", "ab", func(in inputs) { in.l.epochEnd = 1 }, "") // equal batches count for more than leader epochs
	f("ab", "ax", epochEnds(2), replaced)                    // a rollback repeats the leader epochs
	f("ab", "a.c", epochEnds(-1), "")
	f("ab", "a.c", epochEnds(2), "")
	f("ab", "a.c", epochEnds(1), replaced)
	f("ab", "a.c", epochEnds(0), replaced)
	f("abc", "-?c", nil, "offsets 1 to 1 of t-0")
	f("ab", "???d", nil, "offsets 0 to 1 of t-0")
	f("abc", "a!c", nil, "offsets 1 to 1 of t-0")
	f("-bc", "a!c", nil, "offsets 1 to 1 of t-0")
	f("--c", "a!c", nil, "")
	f("a", "a!c", nil, "")
	f("abc", "a!c", func(in inputs) { in.m.Gaps = []archive.Gap{{Missing: archive.Corrupt(in.p.id, 1, 1)}} }, "")
	f("a", "a", func(in inputs) { in.m.Topics[0].Partitions = append(in.m.Topics[0].Partitions, nil, nil) }, "partitions 1 to 2 of topic t")
}

func TestOldestRecordsAreProbedOnlyIfTheCopyLacksThem(t *testing.T) {
	f := func(earlier, now string, probed bool, want string) {
		t.Helper()
		l, fetched := leaderOf(now), false
		l.onFetch = func(int64) { fetched = true }
		p := &partition{id: topic.Partition{Topic: "t"}, log: archive.Partition{Start: l.start}}
		got, err := newFetcher(t, l).missingOldest(t.Context(), p, &copied(t, earlier).log)
		wantPrinted(t, []any{got, fetched, err}, fmt.Sprint([]any{want, probed, nil}))
	}
	f("", "?b", false, "")
	f("-b", "ab", false, "")
	f("-b", "-b", false, "")
	f("ab", "-b", true, "")
	f("ab", "?b", true, "offsets 0 to 0 of t-0")
}

func TestIsForked(t *testing.T) {
	for _, ids := range [][2]string{{"a", "b"}, {"a", "a"}, {"", "a"}, {"a", ""}} {
		wantPrinted(t, hasDiverged(&archive.Manifest{HistoryID: ids[0]}, ids[1]), fmt.Sprint(ids[1] == "b"))
	}
}

func TestHasRead(t *testing.T) {
	f := func(gap archive.Gap, name string, index int32, want string) {
		t.Helper()
		m := manifestWith(archive.Partition{End: 5})
		m.Gaps = []archive.Gap{gap}
		wantPrinted(t, fmt.Sprint(newBaseline(m, "").hasRead(&archive.Topic{Name: name}, index), hasReadGroups(m)), want)
	}
	unread := archive.Gap{Missing: archive.UnreadFrom(topic.Partition{Topic: "t"}, 5)}
	f(archive.Gap{Code: archive.SettingsUnread}, "t", 0, "true true")
	f(unread, "t", 0, "false true")
	f(unread, "t", 1, "true true")
	f(unread, "new", 0, "true true")
	f(archive.Gap{Code: archive.TopicUnread, Topic: "groups"}, "groups", 0, "false true")
	f(archive.Gap{Code: archive.GroupsUnread}, "t", 0, "true false")
	f(archive.Gap{Code: archive.LostByCluster, HeldBy: "b0"}, "t", 0, "true true")
}

func TestGroupsBehind(t *testing.T) {
	at := func(offsets ...int64) *archive.Manifest {
		m := manifestWith(archive.Partition{})
		for _, offset := range offsets {
			m.Groups = append(m.Groups, archive.Group{ID: "g", Offsets: []archive.Offset{{Topic: "t", Offset: offset}}})
		}
		return m
	}
	wantPrinted(t, groupsBehind(at(5), at(5)), "[]")
	wantPrinted(t, groupsBehind(at(5), at(4)), "[g]")
	wantPrinted(t, groupsBehind(at(0), at()), "[g]")
	wantPrinted(t, groupsBehind(at(5), new(archive.Manifest)), "[]")
}

func TestGroupLogPositions(t *testing.T) {
	g := &groupOffsets{stable: offsets{}}
	for n, end := range []int64{1, 0, 1, 1} {
		g.stable[&partition{id: topic.Partition{Partition: int32(n)}}] = end
	}
	md := &source.Metadata{Topics: map[string]*source.Topic{topic.ConsumerOffsets: {Partitions: []source.Partition{{}, {}, {Epoch: -1}}}}}
	wantPrinted(t, g.positions(md), "[{0 1 0}]")
	wantPrinted(t, g.positions(new(source.Metadata)), "[]")
}

func TestVanishedTopics(t *testing.T) {
	f := func(m *archive.Manifest, exclude []string, notes, gaps int) {
		t.Helper()
		r := &run{Exclude: exclude, writer: &archive.Writer{Previous: manifestWith(archive.Partition{})}}
		r.writer.Previous.HistoryID = "a"
		r.addVanished(m)
		wantPrinted(t, fmt.Sprint(len(m.Notes), len(m.Gaps)), fmt.Sprint(notes, gaps))
	}
	f(manifestWith(archive.Partition{}), nil, 0, 0)
	f(&archive.Manifest{}, nil, 1, 0)
	f(&archive.Manifest{HistoryID: "b"}, nil, 0, 1)
	f(&archive.Manifest{HistoryID: "b"}, []string{"t"}, 0, 0)
	f(&archive.Manifest{Gaps: []archive.Gap{{Topic: "t"}}}, nil, 0, 1)
}

func TestProblemsOfReadOnlyBroker(t *testing.T) {
	f := func(skipGroups bool, want string, list ...problem.Problem) {
		t.Helper()
		m := new(archive.Manifest)
		(&run{SkipGroups: skipGroups}).addProblems(m, list)
		wantPrinted(t, fmt.Sprint(m.Gaps, len(m.Notes)), want)
	}
	groups := problem.Problem{Severity: problem.Warning, Cause: "gone", GroupLosses: []string{"__consumer_offsets-0"}}
	f(false, "[some groups: gone] 1", groups, groups)
	f(true, "[] 1", groups)
	f(false, "[records in tiered storage: gone] 0", problem.Problem{Kind: problem.TieredStorage, Severity: problem.Warning, Cause: "gone"})
	f(false, "[] 0", problem.Problem{Kind: problem.TieredStorage, Severity: problem.Notice})
	f(false, "[] 1", problem.Problem{Kind: problem.CorruptData, Severity: problem.Warning})
}

// isReplaced backs up one log into a single object, and reports whether the next backup finds it replaced by another.
func isReplaced(t *testing.T, earlier, later *fakeLeader, compacted bool) bool {
	f, old := newFetcher(t, earlier), &partition{id: topic.Partition{Topic: "t"}}
	wantPrinted(t, f.copy(t.Context(), old, earlier.end), "<nil>")
	f.leaders[0] = later
	lost, err := f.lostSince(t.Context(), &partition{id: old.id, compacted: compacted}, manifestWith(old.log).Topics[0], false)
	wantPrinted(t, err, "<nil>")
	return lost != ""
}

func TestBackupAgreesOnHistories(t *testing.T) {
	for _, h := range logtest.Histories() {
		earlier, later := leaderOf(".."), leaderOf("..")
		earlier.batches[1], later.batches[1] = h.Earlier, h.Later
		if got := isReplaced(t, earlier, later, h.Compacted); got != (h.Want == logmatch.Different) {
			t.Errorf("%s: replaced: %t", h.Name, got)
		}
	}
}

func TestRollbackShowsBeforeCompactedBatches(t *testing.T) {
	for later, want := range map[string]bool{"ab.d": false, "...d": false, "ax.d": true, "x..d": true, "!bxd": true, "!b.d": false} {
		if got := isReplaced(t, leaderOf("abc"), leaderOf(later), true); got != want {
			t.Errorf("abc, then %s: replaced: %t", later, got)
		}
	}
}

func TestSurprisesAreNamed(t *testing.T) {
	r := &run{writer: &archive.Writer{Previous: &archive.Manifest{ID: "b1", HistoryID: "a", ACLs: []archive.ACL{{}}}}}
	for want, m := range map[string]*archive.Manifest{
		"":        {HistoryID: "a", ACLs: []archive.ACL{{}}},
		"no ACLs": {HistoryID: "a"},
	} {
		r.addSurprises(m)
		wantMention(t, strings.Join(m.Notes, ""), want)
	}
}
