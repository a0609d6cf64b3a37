package logview

import (
	"encoding/json"
	"strings"
	"testing"
	"time"
)

func TestSummaryIsLimited(t *testing.T) {
	for _, n := range []int{1, 1000, 1001, 100_000, 1_000_000} {
		m, remoteOnly := NewSummary(n), n*3/4
		for i := range n {
			m.Add(Segment{Base: int64(10 * i), End: int64(10*i + 10), Bytes: 3, Newest: TimeOf(int64(i + 1)), Local: i >= remoteOnly, Remote: i < n-1, Active: i == n-1})
		}
		var end int64
		var count, remote int
		for _, s := range m.Segments {
			if s.Base != end || s.End-s.Base != int64(10*s.Count) || s.Bytes != int64(3*s.Count) || s.Newest.UnixMilli() != s.End/10 {
				t.Fatalf("%d segments: got %+v after offset %d", n, s, end)
			}
			end, count = s.End, count+s.Count
			if !s.Local {
				remote += s.Count
			}
		}
		data, err := json.Marshal(m.Segments)
		if err != nil || count != n || remote != remoteOnly || len(m.Segments) > 1002 || len(data) > 200<<10 || n <= 1000 && len(m.Segments) != n {
			t.Errorf("%d segments: %d rows in %d bytes have %d segments, %d only remote: %v", n, len(m.Segments), len(data), count, remote, err)
		}
		if m.Segments[0].Count != 1 || m.Segments[len(m.Segments)-1].Count != 1 {
			t.Errorf("%d segments: the oldest or the newest one is merged", n)
		}
	}
}

func TestExplainSaysThatTheSearchGaveUp(t *testing.T) {
	e := Explain(&Facts{
		Log:    &Log{Now: time.Unix(1, 0), HighWatermark: 900, End: 900, Compaction: &Compaction{CheckMs: 1}},
		Record: &Record{Key: &KeySearch{SupersededBy: -1, GaveUpAt: 500}},
	})
	if last := e.Reasons[len(e.Reasons)-1]; last.Code != "search-gave-up" || !strings.Contains(last.Text, "offset 500") || !strings.Contains(e.Summary, "gave up") {
		t.Errorf("got %+v", e)
	}
}
