package broker

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/testkit/logtest"
)

// inDirectory waits until the metadata has the directory of partition 0 of a topic, and returns its path.
func inDirectory(t *testing.T, b *Broker, name string) string {
	t.Helper()
	var path string
	eventually(t, "the directory of "+name+" is known", func() bool {
		dir, _ := b.quorum.Image().Topic(name).Partitions[0].Directory(b.NodeID())
		for _, d := range b.logs.Dirs() {
			if d.ID == dir {
				path = d.Path
			}
		}
		return path != ""
	})
	return path
}

// When a directory fails, its partitions lose their leader and their replicas go offline. Other partitions are
// unaffected. The partitions return with the directory.
func TestDirectoryFailure(t *testing.T) {
	dirs := []string{t.TempDir(), t.TempDir()}
	b := start(t, strings.Join(dirs, ","))
	a := admin(t, b)
	in := map[string]string{} // a topic in each directory, by path
	for n := 0; len(in) < 2; n++ {
		name := fmt.Sprint("orders", n)
		createTopic(t, a, name)
		in[inDirectory(t, b, name)] = name
	}
	good, lost := in[dirs[0]], in[dirs[1]]
	c := dial(t, b)
	for _, name := range []string{good, lost} {
		c.mustProduce(name, logtest.Values(t, record.BuilderOptions{}, "value"))
	}

	if err := b.logs.Fail(dirs[1], errors.New("it burns")); err != nil {
		t.Fatal(err)
	}
	wantOffline := func() {
		t.Helper()
		if code := c.produce(lost, logtest.Values(t, record.BuilderOptions{}, "value")).ErrorCode; code != kerr.KafkaStorageError.Code {
			t.Errorf("produce: got error %d, want %d", code, kerr.KafkaStorageError.Code)
		}
		if code := c.fetch(lost, 0).ErrorCode; code != kerr.KafkaStorageError.Code {
			t.Errorf("fetch: got error %d, want %d", code, kerr.KafkaStorageError.Code)
		}
	}
	wantOffline()
	eventually(t, "the partition has no leader", func() bool { return b.quorum.Image().Topic(lost).Partitions[0].Leader < 0 })
	wantOffline()
	c.mustProduce(good, logtest.Values(t, record.BuilderOptions{}, "value"))
	p := describe(t, a, lost)
	if !errors.Is(p.Err, kerr.LeaderNotAvailable) || p.Leader != -1 || !slices.Equal(p.OfflineReplicas, []int32{b.NodeID()}) || !slices.Equal(p.ISR, []int32{b.NodeID()}) {
		t.Errorf("lost partition: got %+v", p)
	}
	if p := describe(t, a, good); p.Err != nil || p.Leader != b.NodeID() || len(p.OfflineReplicas) > 0 {
		t.Errorf("good partition: got %+v", p)
	}
	if n := len(b.quorum.Image().Broker(b.NodeID()).LogDirs); n != 1 {
		t.Errorf("%d log directories are registered, want 1", n)
	}

	stop(t, b)
	b = start(t, strings.Join(dirs, ","))
	a = admin(t, b)
	for _, name := range []string{good, lost} {
		if p := describe(t, a, name); p.Err != nil || p.Leader != b.NodeID() || len(p.OfflineReplicas) > 0 {
			t.Errorf("%s after a restart: got %+v", name, p)
		}
		if end := endOffset(t, a, name); end < 1 {
			t.Errorf("%s ends at %d", name, end)
		}
	}
}

// A cordoned directory accepts no new logs, not even by an explicit move. If all directories are cordoned, no topic can
// be created. Existing logs are still served.
func TestCordonedDirectories(t *testing.T) {
	dirs := []string{t.TempDir(), t.TempDir()}
	b := start(t, strings.Join(dirs, ","), "cordoned.log.dirs="+dirs[0])
	a := admin(t, b)
	for n := range 3 {
		name := fmt.Sprint("orders", n)
		createTopic(t, a, name)
		if dir := inDirectory(t, b, name); dir != dirs[1] {
			t.Errorf("%s is in %s, which is cordoned", name, dir)
		}
	}
	var req kadm.AlterReplicaLogDirsReq
	req.Add(dirs[0], kadm.TopicsSet{"orders0": {0: {}}})
	moved, err := a.AlterBrokerReplicaLogDirs(testContext(t), b.NodeID(), req)
	if err != nil || !errors.Is(moved["orders0"][0].Err, kerr.InvalidReplicaAssignment) {
		t.Errorf("move to a cordoned directory: got %v, %+v", err, moved)
	}

	cordon := func(value string) error {
		t.Helper()
		responses, err := a.AlterBrokerConfigs(testContext(t), []kadm.AlterConfig{{Name: "cordoned.log.dirs", Value: &value}}, b.NodeID())
		if err != nil {
			t.Fatal(err)
		}
		return responses[0].Err
	}
	if err := cordon("/elsewhere"); !errors.Is(err, kerr.InvalidRequest) {
		t.Errorf("an unknown directory: got %v, want %v", err, kerr.InvalidRequest)
	}
	create := func(name string) error {
		t.Helper()
		response, err := a.CreateTopic(testContext(t), 1, 1, nil, name)
		if err == nil {
			err = response.Err
		}
		return err
	}
	if err := cordon("*"); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the controller knows that all is cordoned", func() bool { return b.quorum.Image().Broker(b.NodeID()).Cordoned() })
	if err := create("nowhere"); !errors.Is(err, kerr.InvalidReplicationFactor) {
		t.Errorf("all cordoned: got %v, want %v", err, kerr.InvalidReplicationFactor)
	}
	dial(t, b).mustProduce("orders0", logtest.Values(t, record.BuilderOptions{}, "value"))

	stop(t, b)
	b = start(t, strings.Join(dirs, ",")) // the dynamic value survives the restart
	a = admin(t, b)
	eventually(t, "all is cordoned after a restart", func() bool { return b.quorum.Image().Broker(b.NodeID()).Cordoned() })
	if err := cordon(dirs[1]); err != nil {
		t.Fatal(err)
	}
	eventually(t, "one directory is open", func() bool { return !b.quorum.Image().Broker(b.NodeID()).Cordoned() })
	if err := create("orders9"); err != nil {
		t.Fatal(err)
	}
	if dir := inDirectory(t, b, "orders9"); dir != dirs[0] {
		t.Errorf("in %s, want %s", dir, dirs[0])
	}
}

func describe(t *testing.T, a *kadm.Client, name string) kadm.PartitionDetail {
	t.Helper()
	m, err := a.Metadata(testContext(t), name)
	if err != nil {
		t.Fatal(err)
	}
	return m.Topics[name].Partitions[0]
}
