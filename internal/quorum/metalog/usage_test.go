package metalog

import (
	"testing"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/metadata"
)

func TestUsage(t *testing.T) {
	f := func(name string, want int64, records ...metadata.Record) {
		t.Helper()
		u := usage{registered: map[int32]OffsetAndEpoch{}}
		for i := range records {
			u.add(records[i:i+1], OffsetAndEpoch{Offset: int64(i + 1)})
		}
		if u.end.Offset != want {
			t.Errorf("%s: used up to offset %d, want %d", name, u.end.Offset, want)
		}
	}
	startup := &metadata.RegisterBrokerRecord{BrokerID: 1}
	elect := func(id int32) metadata.Record { return &metadata.PartitionChangeRecord{Leader: id} }
	f("a broker from before is elected", 0, startup, elect(2), elect(metadata.NoLeader))
	f("a started broker has led", 1, startup, elect(1), elect(metadata.NoLeader), startup)
	f("revoked ACL", 2, startup, &metadata.RemoveAccessControlEntryRecord{}, elect(1))
	f("deleted topic", 1, &metadata.RemoveTopicRecord{})
	f("reassignment", 1, &metadata.PartitionChangeRecord{Replicas: []int32{1}})
	f("config", 1, &metadata.ConfigRecord{ResourceType: metadata.ResourceBroker, ResourceName: "1"})
	f("report of a rollback", 0, &metadata.ConfigRecord{ResourceType: metadata.ResourceBroker, ResourceName: extension.HistoryIDBroker})
}
