package explain

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/tier"
)

// AddTier adds the state of tiered storage to the report, if the topic has any.
func (r *Report) AddTier(s *tier.Status) {
	for i := range r.Partitions {
		p := &r.Partitions[i]
		if k := slices.IndexFunc(s.Partitions, func(t tier.PartitionStatus) bool { return t.Partition == p.Partition }); k >= 0 {
			p.Tier, r.TierProblems = &s.Partitions[k], s.Problems
		}
	}
}

// tierText explains where the records of a tiered partition are, and why a segment is not uploaded or not deleted yet.
func tierText(line func(name, format string, args ...any), t *tier.PartitionStatus, now time.Time) {
	if t.RemoteSegments == 0 {
		line("remote", "no segments")
	} else {
		line("remote", "%s in %s, up to offset %d", human.Bytes(t.RemoteBytes), human.Count(t.RemoteSegments, "segment"), t.TieredEnd)
	}
	line("offsets", "log start %d, local start %d, end %d", t.LogStart, t.LocalStart, t.End)
	if !t.Leader {
		line("upload", "this broker is a follower; the leader uploads and deletes remote segments")
		return
	}
	var lag []string
	if t.LagSegments > 0 {
		lag = append(lag, fmt.Sprintf("%s in %s not uploaded", human.Bytes(t.LagBytes), human.Count(t.LagSegments, "sealed segment")))
	}
	if t.LagMs > 0 {
		lag = append(lag, "the oldest record that is not uploaded was written "+human.Ago(time.Duration(t.LagMs)*time.Millisecond))
	}
	line("upload", "%s", human.Printable(t.Upload))
	if lag != nil {
		line("lag", "%s", strings.Join(lag, "; "))
	}
	if t.Retention != "" {
		line("expiry", "%s", human.Printable(t.Retention))
	}
	if t.LastErrorAt != nil {
		line("error", "%s: %s", human.Ago(now.Sub(*t.LastErrorAt)), human.Printable(t.LastError))
	}
}
