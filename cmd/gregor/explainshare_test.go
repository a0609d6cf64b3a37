package main

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/gregortest"
)

func TestExplainHidesUnauthorizedSharePartitions(t *testing.T) {
	t.Parallel()
	broker := gregortest.NewBroker(t, gregortest.Set("offsets.topic.num.partitions=1"),
		gregortest.Set("share.coordinator.state.topic.num.partitions=1"), gregortest.Set("allow.everyone.if.no.acl.found=true"),
		gregortest.Set("authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"))
	at := " -b " + broker.Addr()
	client, err := kgo.NewClient(kgo.SeedBrokers(broker.Addr()))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	names := []string{"jobs", "salaries"}
	for _, name := range names {
		mustRun(t, "", "topics create "+name+" -p 1"+at)
		mustRun(t, "a\n", "produce "+name+at)
		mustRun(t, "", "groups reset g "+name+" --share --to beginning --execute"+at)
	}
	for i, name := range names {
		metadata, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &name}}}).RequestWith(t.Context(), client)
		if err != nil {
			t.Fatal(err)
		}
		found := metadata.Topics[0]
		req := &kmsg.ShareFetchRequest{GroupID: new("g"), MemberID: new("m"), ShareSessionEpoch: int32(i), MaxWaitMillis: 60_000, MinBytes: 1, MaxBytes: 1000, MaxRecords: 1, BatchSize: 1,
			Topics: []kmsg.ShareFetchRequestTopic{{TopicID: found.TopicID, Partitions: []kmsg.ShareFetchRequestTopicPartition{{Partition: 0}}}}}
		if _, err := req.RequestWith(t.Context(), client.Broker(int(found.Partitions[0].Leader))); err != nil {
			t.Fatal(err)
		}
	}
	wantOutput(t, "explain g"+at, 0, `(?s)jobs-0 on broker.*salaries-0 on broker`)

	mustRun(t, "", "acls add alice Describe topic:salaries"+at)
	wantOutput(t, "explain g"+at, 0, `(?s)jobs-0 on broker.*not shown without the permission Describe on the topic: 1 partition\n`)
	for _, line := range []string{"explain g", "explain g --json"} {
		got := runCommand(t.Context(), false, "", strings.Fields(line+at)...)
		if got.code != 0 || strings.Contains(got.stdout+got.stderr, "salaries") {
			t.Errorf("gregor %s: got %+v, want a report without the topic salaries", line, got)
		}
	}
}
