package explain

import (
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/tier"
)

func TestTierText(t *testing.T) {
	now := time.Now()
	r := Report{Topic: "t", Partitions: []Partition{{Partition: 0}, {Partition: 1}}}
	r.AddTier(&tier.Status{Problems: []string{"the store fails"}, Partitions: []tier.PartitionStatus{
		{Partition: 0, TieredEnd: -1},
		{Partition: 1, Leader: true, TieredEnd: 9, RemoteSegments: 2, LagSegments: 1, Upload: "queued", Retention: "kept", LastError: "\x1b[2J", LastErrorAt: &now},
	}})
	text := r.Text(now)
	for _, want := range []string{"no segments", "follower", "2 segments, up to offset 9", "1 sealed segment not uploaded", "queued", "kept", "the store fails"} {
		if !strings.Contains(text, want) {
			t.Errorf("want %q in\n%s", want, text)
		}
	}
	if strings.Contains(text, "\x1b") {
		t.Errorf("the store's error is not escaped: %q", text)
	}
}
