package bestlog

import (
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// parse reads replicas such as "2@100 last; down complete", on the brokers 1, 2 and so on. 2@100 is a reported log with the
// last epoch 2 and the end offset 100.
func parse(text string) (list Replicas) {
	for i, words := range strings.Split(text, ";") {
		r := Replica{Broker: int32(i + 1)}
		flags := map[string]*bool{
			"last": &r.LastLeader, "complete": &r.Complete, "was": &r.WasComplete, "adding": &r.Adding,
			"durable": &r.Log.Durable, "damaged": &r.Log.Damaged, "fenced": &r.MayLead, "rescue": &r.PreferLowStart,
		}
		numbers := map[string]*int64{"hw": &r.Log.HighWatermark, "from": &r.Log.EpochStart, "corrupt": &r.Log.Corrupt, "first": &r.Log.CorruptStart, "below": &r.Log.CorruptEnd}
		fields := strings.Fields(words)
		r.State = State(fields[0])
		if _, err := fmt.Sscanf(fields[0], "%d@%d", &r.Log.Epoch, &r.Log.End); err == nil {
			r.State = Reported
		}
		r.MayLead = !slices.Contains([]State{Down, Starting, Unregistered}, r.State)
		for _, word := range fields[1:] {
			if key, value, ok := strings.Cut(word, "="); ok {
				*numbers[key], _ = strconv.ParseInt(value, 10, 64)
			} else {
				*flags[word] = !*flags[word]
			}
		}
		list = append(list, r)
	}
	return list
}

func TestRanking(t *testing.T) {
	f := func(replicas string, best int32, lacks ...int64) {
		t.Helper()
		var got []int64
		for _, c := range parse(replicas).Choices() {
			got = append(got, c.Lacks)
		}
		if d := Decide(parse(replicas), false); d.Best != best || !d.Due(0) || !slices.Equal(got, lacks) {
			t.Errorf("%s: got %+v and losses %v, want %d at once and %v", replicas, d, got, best, lacks)
		}
	}
	f("0@30 last; 0@150; 0@150", 2, 120, 0, 0)
	f("-1@0; 0@1; unregistered complete", 2, 1, 0, -1)
	f("1@200; 2@110 from=100", 2, 10, 0)
	f("0@100 damaged hw=150; 0@100", 2, 0, 0)
	f("-1@0; -1@0 damaged hw=150", 2, 0, 0)
	f("0@150 corrupt=100 below=100; 0@140", 1, 0, 10)
	f("0@150 corrupt=149 below=149; 0@140", 1, 9, 10)
	f("0@150 corrupt=149 below=149; 0@140 corrupt=1 below=1", 2, 149, 11)
	f("0@150 corrupt=2 first=5 below=145 hw=140; 0@140", 1, 1, 10)
	f("0@150 corrupt=9 first=5 below=145; 0@150 corrupt=5 first=140 below=145; 0@140", 2, 1, 5, 10)
	f("0@150 corrupt=2 first=140 below=145 hw=140; 0@140", 1, 2, 10)
}

func TestEqualLogsKeepDeletedRecordsDeleted(t *testing.T) {
	f := func(replicas string, best int32, starts ...int64) {
		t.Helper()
		list := parse(replicas)
		for i, start := range starts {
			list[i].Log.SetStart(start)
		}
		if d := Decide(list, false); d.Best != best || !d.Due(0) {
			t.Errorf("%s with the starts %v: got %+v, want %d at once", replicas, starts, d, best)
		}
	}
	f("0@90; 0@90; 0@90 last", 2, 0, 50, 50)
	f("0@90; 0@90; 0@90 last", 1, 50, 70, 50)
	f("0@90; 0@90 was; 0@90 last", 2, 0, 50, 70)
	f("0@90; 0@90; 0@90 last damaged", 1, 0, 50, 50)
	f("0@90; 0@90 last fenced", 1, 0, 50)
	f("0@90 fenced; 0@90 last", 2, 0, 50)
	f("0@91; 0@90 last", 1, 0, 50)
	f("0@90 last rescue; 0@90 rescue", 2, 50, 0)
}

func TestWinnerContinuesAboveAllHighWatermarks(t *testing.T) {
	f := func(replicas string, best int32, used int64) {
		t.Helper()
		if d := Decide(parse(replicas), true); d.Best != best || d.Used != used {
			t.Errorf("%s: got %+v, want %d to continue at %d", replicas, d, best, used)
		}
	}
	f("0@30 hw=30 was; 0@10 hw=10", 1, 0)
	f("0@30 hw=20; 0@10 hw=10", 1, 30)
	f("0@10 damaged hw=20; 0@10 hw=10", 2, 20)
	f("-1@0 hw=30; 0@10 hw=10", 2, 30)
	f("0@30 hw=25 fenced; 0@10 hw=10", 2, 25)
	f("0@30 hw=25 fenced; silent", 2, 25)
}

func TestEndIsUnknownWithoutCompleteLog(t *testing.T) {
	f := func(replicas string, want bool) {
		t.Helper()
		if d := Decide(parse(replicas), true); d.EndUnknown != want {
			t.Errorf("%s: got %+v, want EndUnknown %t", replicas, d, want)
		}
	}
	f("0@9 last; down", false)
	f("0@9; 0@9 durable was", false)
	f("0@9; 0@5 was", false)
	f("0@9 durable; 0@5 was", true) // a power loss may have taken more from the second than the first ever had
	f("0@5; 0@9 durable was fenced", true)
	f("0@9 durable; down complete", true)
	f("-1@0; -1@0", true)
	f("0@9 durable; 0@5 durable", false)
	f("0@9 durable; -1@0 durable", true)
}

func TestWaiting(t *testing.T) {
	unclean := false
	f := func(replicas string, best int32, wait any, awaited ...int32) {
		t.Helper()
		d := Decide(parse(replicas), unclean)
		if d.Best != best || fmt.Sprint(d.Wait) != fmt.Sprint(wait) || !slices.Equal(d.Awaited, awaited) {
			t.Errorf("%s: got %+v, want %d after waiting %v for %v", replicas, d, best, wait, awaited)
		}
	}
	f("0@9 was; 0@9 was; down complete", 1, Forever, 3)
	f("0@9; 0@9; down last", 1, Forever, 3)
	f("-1@0; 0@9; down", 2, Forever, 3)
	f("0@9; offline last", 1, Forever, 2)
	f("-1@0 adding; unregistered", 1, Forever)
	f("down; down last", NoBroker, Forever, 1, 2)
	f("0@5 last; 0@9; down", 2, AbsentWait, 3)
	f("0@5 last; silent", 1, AbsentWait, 2)
	f("0@5 last; starting", 1, LongWait, 2)
	f("0@5 last; 0@9 fenced", 1, LongWait, 2)
	f("0@9 last; 0@5 fenced", 1, "0s")
	f("0@5 last damaged hw=9; down", 1, LongWait, 2)
	f("0@5 last; 0@9; unsupported", 2, "0s", 3)
	f("0@5; unsupported", 1, Forever, 2)

	f("0@9 durable; 0@9 durable was; down complete", 1, ShortWait, 3)
	f("0@9 durable; 0@9 durable; down complete", 1, Forever, 3)
	f("0@9 durable hw=9; 0@5 durable was; down complete", 1, Forever, 3)
	f("0@9 durable; 0@9 durable was; unsupported fenced complete", 1, Forever, 3)
	f("0@9 durable was; -1@0 durable; down complete", 1, LongWait, 3)
	f("0@9 durable was; down; down complete", 1, Forever, 2, 3)

	unclean = true
	f("0@5; 0@9; down complete", 2, "0s", 3)
	f("0@5; silent; down complete", 1, ShortWait, 2, 3)
	f("offline; silent", 2, ShortWait, 1, 2)
	f("offline; down", NoBroker, Forever, 1, 2)
}

func TestReportEncoding(t *testing.T) {
	list := []Report{{TopicID: [16]byte{15: 1}, Partition: 2, LeaderEpoch: 3, Position: Position{4, 5, 6, 7, 8, 9, 10, false, true}}}
	const want = "00000000000000000000000000000001" + "00000002" + "00000003" + "00" + "00000004" +
		"0000000000000005" + "0000000000000006" + "0000000000000007" + "0000000000000008" + "0000000000000009" + "000000000000000a" + "0001"
	if got := hex.EncodeToString(EncodeReports(list)); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func FuzzDecodeReports(f *testing.F) {
	f.Add(EncodeReports(make([]Report, 2)))
	f.Add([]byte{1})
	f.Fuzz(func(t *testing.T, b []byte) {
		list, err := DecodeReports(b)
		if err != nil {
			return
		}
		encoded := EncodeReports(list)
		if again, err := DecodeReports(encoded); err != nil || len(encoded) != len(b) || !slices.Equal(again, list) {
			t.Errorf("%v came back as %v, %v", list, again, err)
		}
	})
}

func TestWinnerLearnsOfMissedLogStart(t *testing.T) {
	f := func(replicas string, end, start int64) {
		t.Helper()
		if d := Decide(parse(replicas), true); d.Log.End != end || d.MissedStart.Offset != start {
			t.Errorf("%s: got %+v, want the end offset %d and the missed start %d", replicas, d, end, start)
		}
	}
	// Without corrupt offsets, first is the log start offset.
	f("0@91; 0@90 last first=50; 0@90 was first=40", 91, 40)
	f("0@91 first=50; 0@90 last first=50", 91, 0)
	f("0@91 was; 0@90 last first=50", 91, 0)
	f("0@91; 0@90 first=50", 91, 0)
	f("0@91; 0@90 last damaged first=50", 91, 0)
	f("0@40; 0@90 last fenced first=50", 40, 0)
	f("0@91 damaged; 0@90 last first=50", 0, 0)
	f("0@91 rescue; 0@90 last rescue first=50", 0, 0)
	f("silent; 0@90 last fenced first=50", 0, 0)
}
