package readonly

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor"
	"github.com/gregor-kafka/gregor/internal/backup/archive"
	"github.com/gregor-kafka/gregor/internal/backup/create"
	"github.com/gregor-kafka/gregor/internal/source"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/storetest"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/memnet"
)

// backUp serves a directory, and backs up a topic of it. It uses virtual time, because a backup observes partitions for
// seconds before it gives up on them.
func backUp(t *testing.T, dir, topic string) (result *create.Result, m *archive.Manifest) {
	bubble.Test(t, func(t *testing.T) {
		host := new(memnet.Network).AddHost("127.0.0.1")
		o := options(t, []string{dir}, asOwner...)
		o.Broker.Network = host
		v, err := Open(t.Context(), o)
		must(t, err)
		node, err := gregor.Start(t.Context(), v.Broker)
		must(t, err)
		defer func() { must(t, errors.Join(node.Close(context.Background()), v.Close())) }()

		repository, err := archive.Open(archive.Options{URL: "s3://bucket", Store: storetest.New()})
		must(t, err)
		cluster := source.New(source.Options{Bootstrap: []string{node.Addr()}, Dial: host.Dial})
		defer cluster.Close()
		result, err = create.Run(t.Context(), create.Options{Cluster: cluster, Repository: repository, Topics: []string{topic}})
		must(t, err)
		m, err = repository.Load(t.Context(), result.ID)
		must(t, err)
	})
	if t.Failed() {
		t.FailNow()
	}
	return result, m
}

func TestBackupShowsMissingGroups(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(unpack(t, oneNode), "data")
	must(t, os.RemoveAll(filepath.Join(dir, topic.ConsumerOffsets+"-0")))
	result, m := backUp(t, dir, "headers")
	if result.State != archive.Partial || !strings.Contains(fmt.Sprint(result.Unread), "offsets of some groups are unknown") {
		t.Errorf("the backup is %s and lacks %v, want it to lack some groups", result.State, result.Unread)
	}
	if len(m.Brokers) > 0 || m.HistoryID != "" || m.InternalPartitions[topic.ConsumerOffsets] == 0 {
		t.Errorf("got the nodes %v, the history ID %q and the partition counts %v, want only the counts", m.Brokers, m.HistoryID, m.InternalPartitions)
	}
}

func TestBackupShowsCorruptGroups(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(unpack(t, oneNode), "data")
	logs, err := filepath.Glob(filepath.Join(dir, topic.ConsumerOffsets+"-*", "*.log"))
	must(t, err)
	for _, path := range logs {
		data, err := os.ReadFile(path)
		must(t, err)
		if len(data) > 0 {
			data[len(data)-5] ^= 0xff
			must(t, os.WriteFile(path, data, 0o644))
		}
	}
	result, _ := backUp(t, dir, "headers")
	if result.State != archive.Partial || !strings.Contains(fmt.Sprint(result.Unread), "some groups") {
		t.Errorf("the backup is %s and lacks %v, want it to lack some groups", result.State, result.Unread)
	}
}

func TestBackupNamesTheStoredHistory(t *testing.T) {
	t.Parallel()
	_, m := backUp(t, renamedDir(t, "diverged"), "renamed")
	if m.HistoryID != "stored" {
		t.Errorf("got the history ID %q", m.HistoryID)
	}
}

// After a crash, zeros above the recovery point look like a power loss, and consumers skip their offsets.
func TestBackupNamesTheOffsetsOfAGap(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(unpack(t, oneNode), "data")
	path := filepath.Join(dir, "headers-0", "00000000000000000000.log")
	data, err := os.ReadFile(path)
	must(t, err)
	first, err := record.First(data)
	must(t, err)
	clear(data[:first.Size()])
	must(t, os.WriteFile(path, data, 0o644))
	must(t, os.Remove(filepath.Join(dir, checkpoint.CleanShutdown)))
	must(t, os.Remove(filepath.Join(dir, checkpoint.RecoveryPoints)))

	serve(t, dir).wantWarning("offsets 0-2 of headers-0")
	const want = "offsets 0 to 2 of headers-0"
	result, _ := backUp(t, dir, "headers")
	if result.State != archive.Partial || !strings.Contains(fmt.Sprint(result.Unread), want) {
		t.Errorf("the backup is %s and lacks %v, want it to lack %s", result.State, result.Unread, want)
	}
}

// Consumers begin after lost offsets at the start of a log, so no read of the backup fails.
func TestBackupOfAnEmptiedLogIsPartial(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(unpack(t, oneNode), "data")
	must(t, os.Truncate(filepath.Join(dir, "headers-0", "00000000000000000000.log"), 0))
	result, _ := backUp(t, dir, "headers")
	if result.State != archive.Partial || !strings.Contains(fmt.Sprint(result.Unread), "offsets 0 to 47 of headers-0") {
		t.Errorf("the backup is %s and lacks %v, want it to lack all offsets", result.State, result.Unread)
	}
}
