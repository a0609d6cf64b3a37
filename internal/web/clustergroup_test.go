package web

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/gregor-kafka/gregor/internal/coordinator/share"
	"github.com/gregor-kafka/gregor/internal/rpc"
)

func TestShareReportWithoutCoordinator(t *testing.T) {
	leader := func(id, partition int32, now time.Time, held share.RecordRange) rpc.BrokerView {
		p := share.PartitionExplanation{Topic: "t", Partition: partition, StartOffset: 7, EndOffset: 10, HighWatermark: 12, InFlight: []share.RecordRange{held}}
		if held.DeliveryCount > 1 {
			p.Redelivered, p.Full, p.Omitted = p.InFlight, true, 2
		}
		e := &share.Explanation{Now: now, DeliveryCountLimit: 5, MaxRecordLocks: 100, Partitions: []share.PartitionExplanation{p}}
		return rpc.BrokerView{Broker: id, Shares: e}
	}
	now, skewed, silent := time.Unix(1000, 0), time.Unix(5000, 0), rpc.BrokerView{Broker: 3, Err: errors.New("timed out")}
	r, err := mergeViews("g", []rpc.BrokerView{
		leader(1, 1, now, share.RecordRange{First: 7, Last: 7, State: "available", DeliveryCount: 4}),
		leader(2, 0, skewed, share.RecordRange{First: 7, Last: 9, State: "acquired", DeliveryCount: 1, Member: "m\x1b", ClientID: "c", ClientHost: "/h", LockExpires: skewed.Add(20 * time.Second)}),
		silent,
	})
	if err != nil {
		t.Fatal(err)
	}
	want := `group g: share; its coordinator has not reported
t-0 on broker 2: start offset 7, 2 offsets not delivered yet
  in flight: offsets 7 to 9, 1 of 5 deliveries, held by m\x1b (client "c" at h), lock expires in 20s
t-1 on broker 1: start offset 7, 2 offsets not delivered yet
  no new record is delivered until offset 7 is acknowledged, because share.partition.max.record.locks=100 is reached
  in flight: offset 7, 4 of 5 deliveries, available
  in flight: 2 more ranges
  redelivered: offset 7, 4 of 5 deliveries, available
the partitions that broker 3 leads are missing: timed out
`
	if diff := cmp.Diff(want, r.Text()); diff != "" {
		t.Error(diff)
	}
	for want, views := range map[string][]rpc.BrokerView{
		"does not exist":            {{Broker: 1, Coordinator: true}, silent},
		"broker 3 has not reported": {{Broker: 1}, silent},
	} {
		if _, err := mergeViews("g", views); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
