package web

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/support/metrics"
)

func TestUnknownMirrorLagIsAbsent(t *testing.T) {
	behind := func(records int64, seconds float64) mirroring.Partition {
		return mirroring.Partition{State: mirroring.Mirroring, Lag: mirroring.Lag{Records: &records, Seconds: &seconds}}
	}
	mirrors := []mirroring.Mirror{
		{Name: "a", LastContact: 5000, Groups: mirroring.Groups{Synced: 4000}, Topics: []mirroring.Topic{
			{Name: "known", Partitions: []mirroring.Partition{behind(3, 1.5), behind(4, 0.5)}},
			{Name: "partly", Partitions: []mirroring.Partition{behind(0, 0), {State: mirroring.Failed, Missed: &mirroring.Missed{Records: 9}}}},
			{Name: "done", Partitions: []mirroring.Partition{{State: mirroring.Promoted}}},
			{Name: "elsewhere"},
		}},
		{Name: "b", Groups: mirroring.Groups{Error: "unreachable"}},
	}
	samples := func(current bool) (list []string) {
		var text strings.Builder
		w := metrics.NewWriter(&text)
		Mirrors(func() []mirroring.Mirror { return mirrors }, func() bool { return current })(w)
		if err := w.Flush(); err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(text.String()) {
			if sample, ok := strings.CutPrefix(line, "gregor_mirror_"); ok {
				list = append(list, strings.TrimSpace(sample))
			}
		}
		return list
	}
	want := []string{
		`partitions{mirror="a",topic="known",state="mirroring"} 2`,
		`partitions{mirror="a",topic="partly",state="failed"} 1`,
		`partitions{mirror="a",topic="partly",state="mirroring"} 1`,
		`partitions{mirror="a",topic="done",state="promoted"} 1`,
		`lag_records{mirror="a",topic="known"} 7`,
		`lag_seconds{mirror="a",topic="known"} 1.5`,
		`lag_unknown_partitions{mirror="a",topic="known"} 0`,
		`lag_unknown_partitions{mirror="a",topic="partly"} 1`,
		`lag_unknown_partitions{mirror="a",topic="done"} 0`,
		`missed_records{mirror="a",topic="known"} 0`,
		`missed_records{mirror="a",topic="partly"} 9`,
		`missed_records{mirror="a",topic="done"} 0`,
		`last_contact_timestamp_seconds{mirror="a"} 5`,
		`groups_synced_timestamp_seconds{mirror="a"} 4`,
		`groups_sync_failing{mirror="a"} 0`,
		`groups_sync_failing{mirror="b"} 1`,
	}
	if diff := cmp.Diff(want, samples(true)); diff != "" {
		t.Errorf("-want +got\n%s", diff)
	}
	if got := samples(false); got != nil {
		t.Errorf("got %q with stale metadata, want nothing", got)
	}
}
