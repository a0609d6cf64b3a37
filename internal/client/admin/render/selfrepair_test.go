package render

import (
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/extension/selfrepair"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

func TestRepairStatus(t *testing.T) {
	const mib = 1 << 20
	s := &selfrepair.Status{
		Enabled: true, Blocked: []string{"why"}, Cancelled: []selfrepair.Cause{{Reason: selfrepair.NewBroker, Brokers: []int32{4, 5}}},
		Moves: []selfrepair.Move{{Partition: topic.Partition{Topic: "t"}, From: 3, To: 5, Size: 4 * mib, Copied: mib}},
		Plan: &selfrepair.Plan{
			Reason: selfrepair.AbsentBroker, Brokers: []int32{3}, Started: time.Unix(0, 0),
			Done: 1, Total: 2, DoneBytes: 2 * mib, TotalBytes: 6 * mib,
		},
	}
	const summary = `self-repair is re-creating the replicas of absent broker 3: 1 of 2 replicas done, 3.0 MiB of 6.0 MiB copied
self-repair is blocked: why
self-repair was cancelled while moving replicas to new brokers 4, 5; ` + "`gregor cluster repair resume` continues it\n"
	const details = `started at 1970-01-01T00:00:00Z, not throttled
  PARTITION  FROM  TO  COPIED   SIZE
  t-0        3     5   1.0 MiB  4.0 MiB
`
	if got := RepairStatus(s); got != summary+details {
		t.Errorf("got\n%swant\n%s", got, summary+details)
	}
	if got := Cluster(&admin.Cluster{Repair: s}); !strings.HasSuffix(got, summary) {
		t.Errorf("the overview does not end with the summary:\n%s", got)
	}
}
