package create

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/backup/archive"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/planted"
)

func TestSeen(t *testing.T) {
	p := new(partition)
	o := &observation{count: 3, ends: map[*partition][]int64{p: {5, 5, 8}}}
	for offset, want := range map[int64]int64{4: 0, 5: 2, 7: 2, 8: 3} {
		wantPrinted(t, o.seen(p, offset), fmt.Sprint(want))
	}
}

// Two partitions end at offset 10, and have fragments of one producer's transactions. The times are numbers of polls.
func TestCutAlign(t *testing.T) {
	fragment := func(marker, earliest, latest int64) []archive.Timed {
		return []archive.Timed{{ProducerID: 7, Marker: marker, Earliest: earliest, Latest: latest}}
	}
	f := func(inA, inB []archive.Timed, unread bool, window time.Duration, want, note string) {
		t.Helper()
		a, b := &partition{id: topic.Partition{Topic: "a"}}, &partition{id: topic.Partition{Topic: "b"}}
		c := &cut{ends: offsets{a: 10, b: 10}}
		c.align(map[*partition]*tail{a: {Tail: archive.Tail{End: 10, Fragments: inA}}, b: {Tail: archive.Tail{End: 10, Fragments: inB}, unread: unread}}, window)
		wantPrinted(t, fmt.Sprintf("a=%d b=%d split=%t", c.ends[a], c.ends[b], c.split), want)
		wantMention(t, strings.Join(c.notes, "; "), note)
	}
	const open = -1
	f(fragment(8, 0, 2), fragment(9, 0, 3), false, firstWindow, "a=10 b=10 split=false", "")
	f(fragment(8, 1, 2), fragment(10, 1, 3), false, firstWindow, "a=8 b=10 split=false", "")
	f(fragment(8, 1, 2), fragment(open, 2, 9), false, firstWindow, "a=8 b=10 split=false", "")
	f(fragment(8, 1, 2), fragment(open, 3, 9), false, firstWindow, "a=10 b=10 split=false", "") // a later transaction
	f(fragment(0, 0, 2), fragment(10, 1, 3), false, longWindow, "a=0 b=10 split=true", "at the end of a-0 could not be matched")
	f(nil, fragment(open, 0, 9), false, longWindow-1, "a=10 b=10 split=true", "a transaction was open in b-0")
	f(nil, fragment(open, 0, 9), false, longWindow, "a=10 b=10 split=false", "a transaction was open in b-0")
	f(nil, nil, true, longWindow, "a=10 b=10 split=true", "at the end of b-0 could not be matched")

	wantPrinted(t, abbreviate(strings.Split("abcde", "")), "a, b, c, d, e")
	wantPrinted(t, abbreviate(strings.Split("abcdef", "")), "a, b, c, d, e and 1 more")
}

func TestPlanted(t *testing.T) {
	fault := planted.Fault{Name: "backup splits transactions", Changes: [][3]string{{"cut.go", "c.ends[p] = t.End", ""}}}
	planted.Find(t, []planted.Fault{fault}, regexp.MustCompile(`got a=10 .*, want a=8`), "-test.run=TestCutAlign")
}

// The observation begins at offset 10 of __consumer_offsets, and the cut is at offset 20.
func TestGroupOffsetsAtCut(t *testing.T) {
	f := func(offset, marker int64, committed bool, keyVersion int16, value *kmsg.OffsetCommitValue, want string) {
		t.Helper()
		log, tl := new(partition), &tail{floor: 10}
		g := &groupOffsets{groups: map[string]*group{}, open: map[openCommits][]commit{}, stable: offsets{log: 0}}
		g.apply(commit{group: "g", Offset: archive.Offset{Topic: "t", Offset: 1}})
		g.apply(commit{group: "g", Offset: archive.Offset{Topic: "unselected", Offset: 1}})
		r := record.Record{Offset: offset, Key: (&kmsg.OffsetCommitKey{Version: keyVersion, Group: "g", Topic: "t"}).AppendTo(nil)}
		if value != nil {
			r.Value = value.AppendTo(nil)
		}
		b := record.NewBuilder(record.BuilderOptions{BaseOffset: offset, Producer: &record.Producer{ID: 7}, Transactional: marker != 0})
		b.Append(r)
		g.follow(tl, b.Build(), archive.Fragment{}, false)
		if marker > 0 {
			g.follow(tl, record.EndTxnMarker(record.EndTxn{ProducerID: 7}), archive.Fragment{Marker: marker, Committed: committed}, true)
		}
		wantPrinted(t, g.finish(offsets{log: 20}, map[*partition]*tail{log: tl}), "[]")
		var got []int64
		for _, listed := range g.list(manifestWith(archive.Partition{})) {
			got = append(got, listed.Offsets[0].Offset)
		}
		wantPrinted(t, got, want)
	}
	const none, open = 0, -1
	five := &kmsg.OffsetCommitValue{Offset: 5}
	f(9, none, false, 1, five, "[5]")
	f(9, none, false, 0, new(kmsg.OffsetCommitValue), "[0]")
	f(9, none, false, 2, five, "[1]") // not an offset
	f(9, none, false, 1, nil, "[]")
	f(10, none, false, 1, five, "[1]") // the group may have read records after the cut
	f(8, 9, true, 1, five, "[5]")
	f(8, 9, false, 1, five, "[1]")
	f(8, 19, true, 1, five, "[5]")
	f(8, 19, false, 1, five, "[1]")
	f(8, 20, true, 1, five, "[1]")
	f(8, open, false, 1, five, "[1]")
}

func TestNoteAboutUnreadGroupLogs(t *testing.T) {
	f := func(stable offsets, groups map[string]*group, fragments, want int) {
		t.Helper()
		g := &groupOffsets{groups: groups, stable: stable}
		notes := g.finish(nil, map[*partition]*tail{new(partition): {Tail: archive.Tail{Fragments: make([]archive.Timed, fragments)}}})
		wantPrinted(t, len(notes), fmt.Sprint(want))
	}
	one := map[string]*group{"g": {}}
	f(nil, one, 1, 1)
	f(offsets{{err: errDeleted}: 0}, one, 1, 1)
	f(offsets{{}: 0}, one, 1, 0)
	f(nil, nil, 1, 0)
	f(nil, one, 0, 0)
}

func TestCutIsRepeated(t *testing.T) {
	f := func(polls, tails int, compacted partition, split, again bool) {
		t.Helper()
		c := &cut{groups: new(groupOffsets)}
		c.checkReads(polls, tails, []*partition{&compacted})
		wantPrinted(t, []bool{c.split, c.notes != nil, c.compacted, c.groups.gaps != nil}, fmt.Sprint([]bool{split, split, again, again}))
	}
	f(2, 1, partition{}, false, false)
	f(1, 0, partition{}, false, false)
	f(1, 1, partition{}, true, false)
	f(2, 1, partition{sawGaps: true}, false, true)
	f(2, 1, partition{sawGaps: true, err: errDeleted}, false, false)
}

func TestScanStopsAtEnd(t *testing.T) {
	for end, want := range map[int64]string{0: "[]", 2: "[0 1]", 3: "[0 1]", 4: "[0 1 3]"} {
		var got []int64
		err := newFetcher(t, leaderOf("ab.d")).scan(t.Context(), copied(t, ""), 0, end, func(b record.Batch) { got = append(got, b.BaseOffset()) })
		wantPrinted(t, fmt.Sprint(got, err), want+" <nil>")
	}
}
