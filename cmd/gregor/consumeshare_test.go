package main

import (
	"archive/zip"
	"context"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor"
)

// queueSettings make a new share group start quickly.
func queueSettings() []string {
	return []string{"offsets.topic.num.partitions=1", "share.coordinator.state.topic.num.partitions=1", "group.share.assignment.interval.ms=0", "log.retention.ms=-1"}
}

// wantOutput runs a command line whose arguments contain no spaces, and matches its standard output and standard error.
func wantOutput(t *testing.T, line string, code int, pattern string) {
	t.Helper()
	got := runCommand(t.Context(), false, "", strings.Fields(line)...)
	if got.code != code || !regexp.MustCompile(pattern).MatchString(got.stdout+got.stderr) {
		t.Errorf("gregor %s: got %+v, want code %d and %s", line, got, code, pattern)
	}
}

func TestShareFlagMisuse(t *testing.T) {
	for _, flags := range []string{"--group c", "-p 0", "--regex", "--grep x", "--read-committed", "--to 1", "-e", "--tail 1", "--follow", "--release --reject"} {
		wantOutput(t, "consume t --share g "+flags, 2, "cannot be combined")
	}
	wantOutput(t, "consume t --reject", 2, "need --share")
	wantOutput(t, "consume t --format %D", 2, "needs --share")
	wantOutput(t, "consume t --share=", 2, "--share is empty")
	wantOutput(t, "groups list --type queue", 2, "want one of classic, consumer, share, streams")
}

// A release without share groups and streams groups wrote the directory, with one record in topic jobs.
func TestEnableGroupFeaturesInOlderDirectory(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	archive, err := zip.OpenReader("testdata/before-share-groups.zip")
	if err != nil {
		t.Fatal(err)
	}
	defer archive.Close()
	if err := os.CopyFS(dir, archive); err != nil {
		t.Fatal(err)
	}
	b, err := gregor.Start(t.Context(), gregor.Options{DataDir: dir, Listen: "127.0.0.1:0", Set: queueSettings()})
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close(context.Background())
	at := " -b " + b.Addr()
	wantOutput(t, "features list"+at, 0, `share.version +0 +0 +2\nstreams.version +0 +0 +1\n`)
	wantOutput(t, "consume jobs --share g"+at, 1, "gregor features upgrade share.version")
	wantOutput(t, "groups reset g jobs --share --to 0"+at, 1, "gregor features upgrade share.version")
	wantOutput(t, "features upgrade share.version streams.version"+at, 0, "changed 2 features")
	wantOutput(t, "consume jobs --share g --from-beginning -n 1 -o json"+at, 0, `"offset":0,"deliveryCount":1,.*"value":"old"`)
}

// Each broker leads one partition, and every broker explains all of them.
func TestExplainShareGroupAcrossLeaders(t *testing.T) {
	t.Parallel()
	options, err := clusterOptions(gregor.Options{DataDir: t.TempDir(), Listen: "127.0.0.1:0", Set: queueSettings()}, 2)
	if err != nil {
		t.Fatal(err)
	}
	brokers, err := startCluster(t.Context(), options)
	if err != nil {
		t.Fatal(err)
	}
	defer closeCluster(context.Background(), brokers)
	at := " -b " + brokers[0].Addr()
	mustRun(t, "", "topics create t -p 2 -r 1"+at)
	mustRun(t, "a\n", "produce t -p 0"+at)
	mustRun(t, "b\n", "produce t -p 1"+at)
	mustRun(t, "", "groups reset g t --share --to beginning --execute"+at)

	client, err := kgo.NewClient(kgo.SeedBrokers(brokers[0].Addr()), kgo.ClientID("holder"))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	metadata, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new("t")}}}).RequestWith(t.Context(), client)
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range metadata.Topics[0].Partitions {
		req := &kmsg.ShareFetchRequest{GroupID: new("g"), MemberID: new("m"), MaxWaitMillis: int32(time.Minute.Milliseconds()), MinBytes: 1, MaxBytes: 1000, MaxRecords: 1, BatchSize: 1,
			Topics: []kmsg.ShareFetchRequestTopic{{TopicID: metadata.Topics[0].TopicID, Partitions: []kmsg.ShareFetchRequestTopicPartition{{Partition: p.Partition}}}}}
		if _, err := req.RequestWith(t.Context(), client.Broker(int(p.Leader))); err != nil {
			t.Fatal(err)
		}
	}
	const held = ` on broker \d: .*\n  in flight: offset 0, 1 of 5 deliveries, held by m \(client "holder" at 127.0.0.1\), lock expires in .*\n`
	for _, o := range options {
		wantOutput(t, "explain g --data "+o.DataDir, 0, "^group g: share, Empty(.*\n)+t-0"+held+"t-1"+held+"$")
	}
}
