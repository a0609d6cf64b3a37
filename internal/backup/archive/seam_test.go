package archive

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/objectstore/storetest"
	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// parseLog builds a log with one word for each offset: a timestamp, one of a transaction ("t10") or of its commit ("c10"), "." for
// a compacted offset, or "-" for a deleted one.
func parseLog(text string) (l *testLog, start int64) {
	l = new(testLog)
	for word := range strings.FieldsSeq(text) {
		timestamp, _ := strconv.ParseInt(strings.TrimLeft(word, "tc"), 10, 64)
		switch word[0] {
		case '-':
			start++
			l.end++
		case '.':
			l.end++
		case 't':
			l.add(timestamp, &record.Producer{ID: 7})
		case 'c':
			l.commit(timestamp, 7, 0)
		default:
			l.add(timestamp, nil)
		}
	}
	return l, start
}

// The backups are from the times 25 and 55, and the restore is to 35. A group is at offset 1 in the first, and at the end in the second.
func TestRestoreToTimeMissesNothing(t *testing.T) {
	f := func(policy, earlier, later, want, warning string) {
		t.Helper()
		r := open(t, storetest.New())
		var m *Manifest
		for i, text := range []string{earlier, later} {
			l, start := parseLog(text)
			topic := &Topic{Name: "t", Configs: map[string]string{"cleanup.policy": policy}, Partitions: []*Partition{{Start: start, End: l.end}}}
			m = &Manifest{ClusterID: "cluster", Time: time.UnixMilli(25 + 30*int64(i)), Topics: []*Topic{topic}}
			m.Groups = []Group{{ID: "g", Offsets: []Offset{{Topic: "t", Offset: max(1, int64(i)*l.end)}}}}
			if text != "" {
				must(0, r.Write(t.Context(), m, func(string, int32) []byte { return l.bytes }))
			}
		}
		for _, id := range []string{"", m.ID} {
			s := must(r.Choose(t.Context(), Selection{Backup: id, Time: time.UnixMilli(35)}))
			var offsets []int64
			for b, err := range r.Batches(t.Context(), s.Partition("t", 0), 0) {
				offsets = append(offsets, must(b, err).BaseOffset())
			}
			got, warnings := fmt.Sprint(offsets, " from ", s.Groups[0].Offsets[0].Offset), strings.Join(s.Warnings, "; ")
			if got != want || !strings.Contains(warnings, warning) || warning == "" && warnings != "" {
				t.Errorf("%s, then %s: got %s and the warnings %q, want %s and %q", earlier, later, got, warnings, want, warning)
			}
		}
	}
	f("delete", "10 20", "10 20 30 40", "[0 1 2] from 1", "")
	f("delete", "99 20", "99 20 30 40", "[0 1 2] from 1", "")
	f("delete", "10 20", "10 20 99 30 99 40 31", "[0 1 2 3] from 1", "")
	f("delete", "10 20", "10 20 99000 40 30", "[0 1] from 1", "although offset 4 is from before")
	f("delete", "10 20", "10 26", "[0 1] from 0", "reset any group")
	f("delete", "10 20", "- 20 30 40", "[0 1 2] from 1", "")
	f("delete", "10 20", "- - - 30 40", "[0 1 3] from 1", "lacks the offsets 2 to 2")
	f("delete", "10 20", "10 26 30 40", "[0 1 2] from 0", "has the former ones")
	f("delete", "", "10 20 30 40", "[0 1 2] from 0", "")
	f("delete", "", "- 20 30 40", "[1 2] from 1", "group g may not have read")
	f("delete", "10 t20 21", "- - - c30 40", "[0 1 2 3] from 1", "repeats results")
	f("delete", "10 t20 21", "- - - - t30 c31", "[0 2 4 5] from 1", "lacks the offsets 3 to 3") // offset 3 may have aborted offset 1
	f("compact", "10 20", ". . 40 41", "[0 1] from 1", "")
	f("compact", "10 20", ". . 30 41", "[0 1 2] from 1", "")
	f("compact", "10 20", ". 20 . 30", "[1 3] from 1", "") // nothing after the time has replaced a record
	f("compact", "10 20", ". 20 . 30 40", "[0 1 3] from 1", "lacks 1 of the offsets 2 to 3")
	f("compact", "10 20", ". 20 .", "[0 1] from 1", "may be as in backup")
	f("compact", "", ". 20 40", "[1] from 0", "may be missing")
	f("compact", "10 t20", ". t20 c30 40", "[0 1 2] from 1", "repeats results")
	f("compact", "10 t20", ". . . t30 c31 40", "[0 3 4] from 1", "lacks 1 of")
}

func TestTimeBeforeAllRecordsIsRejected(t *testing.T) {
	r := open(t, storetest.New())
	write(t, r, 100, map[string]*testLog{"t": logOf(50)})
	if _, err := r.Choose(t.Context(), Selection{Time: time.UnixMilli(49)}); !strings.Contains(fmt.Sprint(err), "check --time") {
		t.Errorf("got the error %v", err)
	}
}

// Between the backups, a group was moved back, and the topic was compacted by mistake.
func TestRestoreToTimeUndoesChanges(t *testing.T) {
	r := open(t, storetest.New())
	for i, text := range []string{"10 20", ". 20 30"} {
		l, _ := parseLog(text)
		configs := map[string]string{"cleanup.policy": []string{"delete", "compact"}[i], "retention.ms": fmt.Sprint(1000 + i)}
		m := &Manifest{Time: time.UnixMilli(25 + 30*int64(i)), Topics: []*Topic{{Name: "t", Configs: configs, Partitions: []*Partition{{}}}}}
		m.Groups = []Group{{ID: "g", Offsets: []Offset{{Topic: "t", Offset: int64(2 - i)}}}}
		must(0, r.Write(t.Context(), m, func(string, int32) []byte { return l.bytes }))
	}
	want := Selection{Time: time.UnixMilli(35)}
	s := must(r.Choose(t.Context(), want))
	if got := fmt.Sprint(s.Topics[0].Configs, s.Groups[0].Offsets[0].Offset, len(s.Warnings)); got != "map[cleanup.policy:delete retention.ms:1001] 1 1" {
		t.Errorf("got the configs, offset and number of warnings %s", got)
	}
	if !bytes.Equal(must(contents(t, r, want)), logOf(10, 20, 30).bytes) {
		t.Error("the compacted record is not restored")
	}
}

func TestPurgedRecordsOfANewTopicAreNamed(t *testing.T) {
	r := open(t, storetest.New())
	write(t, r, 25, nil)
	l, start := parseLog("- - 30")
	m := &Manifest{ClusterID: "cluster", Time: time.UnixMilli(55), Topics: []*Topic{{Name: "t", Partitions: []*Partition{{Start: start}}}}}
	must(0, r.Write(t.Context(), m, func(string, int32) []byte { return l.bytes }))
	wantSnapshot(t, r, 35, "2..3", "lacks the offsets 0 to 1")
}
