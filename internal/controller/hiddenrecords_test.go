package controller

import (
	"fmt"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/undeletestate"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

func TestAddPeriod(t *testing.T) {
	h := &undeletestate.Hidden{Released: 1}
	step := func(second, offset int64, later bool, grace time.Duration, want string) {
		t.Helper()
		addPeriod(h, undeletestate.Start{Offset: offset, Later: later}, time.Unix(second, 0), grace)
		if got := fmt.Sprint(h.Released, h.Periods); got != want {
			t.Fatalf("at second %d: got %s, want %s", second, got, want)
		}
	}
	const grace = 100 * time.Second
	step(0, 2, true, grace, "2 []")
	step(1, 3, false, grace, "2 [{3 1000 101000}]")
	step(10, 4, false, grace, "2 [{4 1000 110000}]")
	step(11, 5, false, grace, "2 [{4 1000 110000} {5 11000 111000}]")
	step(50, 6, true, grace, "2 [{4 1000 110000} {6 11000 111000}]")
	step(60, 7, false, time.Second, "2 [{4 1000 110000} {6 11000 111000} {7 60000 111000}]")
}

func TestLateReportsHideNothing(t *testing.T) {
	id := uuid.UUID{1}
	img, _, err := metadata.NewImage("c").Apply([]metadata.Record{
		&metadata.RegisterBrokerRecord{BrokerID: 1, Features: undeletestate.Announce(time.Hour)},
		&metadata.TopicRecord{Name: "t", TopicID: id},
		&metadata.PartitionRecord{TopicID: id, Replicas: []int32{1}, ISR: []int32{1}, Leader: 1, LeaderEpoch: 4},
		&metadata.ConfigRecord{ResourceType: metadata.ResourceTopic, ResourceName: "t", Name: "retention.ms", Value: new("5")},
		undeletestate.HiddenRecord(id, 0, &undeletestate.Hidden{Released: 7}),
	}, 10, 1)
	if err != nil {
		t.Fatal(err)
	}
	row := func(name string, want int, change func(*undeletestate.TopicStarts)) {
		t.Helper()
		report := &undeletestate.TopicStarts{
			ID: id, Own: config.Retention{"retention.ms": "5"}, Starts: []undeletestate.Start{{LeaderEpoch: 4, Offset: 9}},
		}
		change(report)
		if got := len(hideRecords(img, report, time.Unix(0, 0))); got != want {
			t.Errorf("%s: got %d records, want %d", name, got, want)
		}
	}
	row("current", 1, func(*undeletestate.TopicStarts) {})
	row("other configs", 0, func(r *undeletestate.TopicStarts) { r.Own["retention.ms"] = "6" })
	row("former leader", 0, func(r *undeletestate.TopicStarts) { r.Starts[0].LeaderEpoch = 3 })
	row("repeated", 0, func(r *undeletestate.TopicStarts) { r.Starts[0].Offset = 7 })
	row("unknown partition", 0, func(r *undeletestate.TopicStarts) { r.Starts[0].Partition = 1 })
	row("deleted topic", 0, func(r *undeletestate.TopicStarts) { r.ID = uuid.UUID{2} })
}
