package readonly

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/gregor-kafka/gregor"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cputime"
	"github.com/gregor-kafka/gregor/internal/testkit/golden"
	"github.com/gregor-kafka/gregor/internal/testkit/memnet"
	"github.com/gregor-kafka/gregor/vfs"
)

const (
	oneNode    = "kafka-4.4.0-kraft"
	threeNodes = "kafka-4.4.0-three-nodes"
)

func nodeDirs(root string) (first, second, third string) {
	return filepath.Join(root, "data1"), filepath.Join(root, "data2"), filepath.Join(root, "data3")
}

func TestBestReplica(t *testing.T) {
	t.Parallel()
	root := unpack(t, threeNodes)
	first, second, third := nodeDirs(root)
	diverged := filepath.Join(root, "diverged-at-node1")
	flipBit(t, filepath.Join(first, "diverged-0"), 70)
	keepUnchanged(t, root)

	// The replicas have an older epoch, a corrupt batch and neither.
	s := serve(t, diverged, first, second, third)
	s.wantGolden(golden.Dir{Set: threeNodes, Name: "data2"}, nil)
	if len(s.Choices) != 1 || s.Choices[0].Served.dir.Path != second || !strings.Contains(fmt.Sprint(s.Choices[0].Others), "corrupt offset") {
		t.Errorf("got the choices %v, want diverged-0 from %s", s.Choices, second)
	}
	dirs, err := s.admin.DescribeBrokerLogDirs(t.Context(), NodeID, nil)
	must(t, err)
	if _, shown := dirs[second].Topics.Lookup("diverged", 0); !shown {
		t.Errorf("DescribeLogDirs does not have diverged-0 in %s", second)
	}
	s.wantWarning("no cluster ID.*diverged-at-node1")
}

// A partition without a usable replica has no leader. It never appears as empty.
func TestMissingPartitions(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(unpack(t, oneNode), "data")
	must(t, os.Rename(filepath.Join(dir, "txn-0"), filepath.Join(dir, "txn-0.0123-delete")))
	must(t, os.RemoveAll(filepath.Join(dir, "txn-1")))
	must(t, os.Mkdir(filepath.Join(dir, "txn-1"), 0o755))
	must(t, os.CopyFS(filepath.Join(dir, "headers-20260101"), os.DirFS(filepath.Join(dir, "headers-0"))))
	f := func(warning string) {
		t.Helper()
		s := serve(t, dir)
		m, err := s.admin.Metadata(t.Context(), "txn", "headers")
		must(t, err)
		for index := range int32(2) {
			_, err := s.read(topic.Partition{Topic: "txn", Partition: index}, 0, false)
			if p, listed := m.Topics["txn"].Partitions[index]; err == nil || listed && p.Leader != -1 {
				t.Errorf("txn-%d: got the leader %d, and %v from a fetch", index, p.Leader, err)
			}
		}
		if len(m.Topics["headers"].Partitions) > 10 {
			t.Error("a copy of a directory counts as a partition")
		}
		s.wantWarning(warning)
		s.wantWarning("not served.*txn-0.0123-delete, txn-1")
	}
	f("no leader.*txn-0, txn-1")
	must(t, os.RemoveAll(filepath.Join(dir, metadataLogName)))
	f("no metadata log")
}

// A file that cannot be read costs only its partition, and another replica takes its place.
func TestUnreadableReplica(t *testing.T) {
	t.Parallel()
	disk := vfs.NewMem()
	golden.Unpack(t, disk, "/", threeNodes)
	disk.SetHook(func(op vfs.Op) error {
		if op.Kind == vfs.OpRead && strings.HasPrefix(op.Name, "/data1/diverged-0/") && strings.HasSuffix(op.Name, ".log") {
			return syscall.EIO
		}
		return nil
	})
	first, second, _ := nodeDirs(string(filepath.Separator))
	o := options(t, []string{first, second})
	o.FS = disk
	s := start(t, o)
	s.wantGolden(golden.Dir{Set: threeNodes, Name: "data2"}, nil)
	if s.Dirs[1].Served != 1 {
		t.Errorf("got %v from the second directory, want only diverged-0", s.Dirs[1])
	}
}

func TestTopicsWithTheSameName(t *testing.T) {
	t.Parallel()
	first, second, _ := nodeDirs(unpack(t, threeNodes))
	other, stored := uuid.New(), golden.Topics(t, threeNodes)["diverged"].TopicID
	must(t, checkpoint.WritePartitionMetadata(vfs.OS, filepath.Join(first, "diverged-0", checkpoint.PartitionMetadataFile), other))
	f := func(want, warning string, dirs ...string) {
		t.Helper()
		s := serve(t, dirs...)
		if got := s.topics["diverged"]; got.id.String() != want || len(got.replicas[0]) != 1 || len(s.offsetsOf("diverged", 0)) != 115 {
			t.Errorf("got topic %v with %d replicas, want %s with one", got.id, len(got.replicas[0]), want)
		}
		s.wantWarning(warning)
	}
	f(stored, "another topic with the same name.*data1", first, second)
	f(other.String(), "deleted before the metadata log ends or created after it.*diverged-0", first)
	must(t, errors.Join(os.RemoveAll(filepath.Join(first, metadataLogName)), os.RemoveAll(filepath.Join(second, metadataLogName))))
	f(other.String(), "another topic with the same name.*data2", first, second)
}

func TestRejectedDirectories(t *testing.T) {
	t.Parallel()
	root := unpack(t, threeNodes)
	first, second, _ := nodeDirs(root)
	wantRejected(t, options(t, []string{filepath.Join(root, "missing")}), "cannot read the data directory.*missing")
	wantRejected(t, options(t, []string{root}), "has no partitions.*such as .*data1")
	wantRejected(t, options(t, []string{filepath.Join(first, "diverged-0")}), "has no partitions.*such as .*data1$")
	meta := checkpoint.MetaProperties{ClusterID: "other", NodeID: 2}
	must(t, checkpoint.WriteMetaProperties(vfs.OS, filepath.Join(second, checkpoint.MetaPropertyFile), meta, time.Now()))
	wantRejected(t, options(t, []string{first, second}), `data2 belongs to cluster "other"`)
}

// Metadata that is corrupt, truncated or emptied may have had ACLs, so the broker does not start without consent.
func TestUnreadableMetadata(t *testing.T) {
	t.Parallel()
	for name, damage := range map[string]func(log string){
		"corrupt": func(log string) {
			snapshots, _ := filepath.Glob(filepath.Join(log, "*.checkpoint"))
			for _, name := range snapshots {
				must(t, os.Remove(name))
			}
			flipBit(t, log, 70)
		},
		"truncated": func(log string) {
			segments, _ := filepath.Glob(filepath.Join(log, "*.log"))
			must(t, os.Truncate(segments[len(segments)-1], 0))
		},
		"emptied": func(log string) { must(t, errors.Join(os.RemoveAll(log), os.Mkdir(log, 0o755))) },
	} {
		t.Log(name)
		dir := filepath.Join(unpack(t, "kafka-4.4.0-kraft-dynamic"), "data")
		damage(filepath.Join(dir, metadataLogName))
		o := options(t, []string{dir}, asOwner...)
		wantRejected(t, o, "ACLs and users are unknown.*--accept-metadata-loss")
		o.Broker.AcceptMetadataLoss = true
		s := start(t, o)
		s.wantWarning("cannot be read completely")
		if len(s.offsetsOf("headers", 0)) == 0 {
			t.Error("no records are served")
		}
	}
}

func TestUsersAndACLsApply(t *testing.T) {
	t.Parallel()
	dirs := []string{filepath.Join(unpack(t, oneNode), "data")}
	f := func(password string, allowed bool, settings ...string) {
		t.Helper()
		s := start(t, options(t, dirs, settings...))
		opts := []kgo.Opt{kgo.RequestRetries(0)}
		if password != "" {
			opts = append(opts, kgo.SASL(scram.Auth{User: "alice", Pass: password}.AsSha256Mechanism()))
		}
		m, err := kadm.NewClient(s.connect(opts...)).Metadata(t.Context(), "headers")
		if got := err == nil && m.Topics["headers"].Err == nil; got != allowed {
			t.Errorf("password %q with %v: got %v, want allowed %v", password, settings, err, allowed)
		}
	}
	f("", false, "super.users=User:ANONYMOUS")
	f("wrong", false, "super.users=User:alice")
	f("alice-secret", false)
	f("alice-secret", true, "super.users=User:alice")
	f("", false, "listeners=PLAINTEXT://127.0.0.1:0")
}

// The tests only derive the settings, and open no port.
func TestListeners(t *testing.T) {
	t.Parallel()
	dirs := []string{filepath.Join(unpack(t, "kafka-0.8.2.2"), "data")}
	f := func(listen, want string, warned bool) {
		t.Helper()
		o := options(t, dirs)
		o.Broker.Listen = listen
		v, err := Open(t.Context(), o)
		must(t, err)
		defer v.Close()
		if !slices.Contains(v.Broker.Set, "listeners="+want) || strings.Contains(fmt.Sprint(v.Problems), "every host") != warned {
			t.Errorf("got %v and %v, want %s", v.Broker.Set, v.Problems, want)
		}
	}
	f("", "PLAINTEXT://127.0.0.1:9092", false)
	f(":9092", "PLAINTEXT://:9092", true)
}

func TestConfigurationOfTheFormerBroker(t *testing.T) {
	t.Parallel()
	first, _, _ := nodeDirs(unpack(t, threeNodes))
	s := start(t, options(t, []string{first}, "node.id=1", "process.roles=broker,controller", "controller.listener.names=CONTROLLER",
		"listeners=INTERNAL://127.0.0.1:0,CONTROLLER://127.0.0.1:0", "inter.broker.listener.name=INTERNAL", "metadata.log.dir="+first,
		"listener.security.protocol.map=INTERNAL:PLAINTEXT,CONTROLLER:PLAINTEXT", "controller.quorum.voters=1@127.0.0.1:1,2@127.0.0.1:2"))
	if got := s.offsetsOf("diverged", 0); len(got) != 115 || s.node.ControllerAddr() != "" {
		t.Errorf("got %d records and the controller listener %q", len(got), s.node.ControllerAddr())
	}
}

func TestChangesAreRejected(t *testing.T) {
	t.Parallel()
	s := serve(t, filepath.Join(unpack(t, oneNode), "data"))
	err := s.connect().ProduceSync(t.Context(), &kgo.Record{Topic: "headers"}).FirstErr()
	if !errors.Is(err, kerr.PolicyViolation) {
		t.Errorf("Produce: got %v", err)
	}
	for _, key := range []kmsg.Key{
		kmsg.CreateTopics, kmsg.DeleteTopics, kmsg.DeleteRecords, kmsg.InitProducerID, kmsg.AddPartitionsToTxn, kmsg.AddOffsetsToTxn, kmsg.EndTxn,
		kmsg.WriteTxnMarkers, kmsg.TxnOffsetCommit, kmsg.CreateACLs, kmsg.DeleteACLs, kmsg.AlterConfigs, kmsg.AlterReplicaLogDirs, kmsg.CreatePartitions,
		kmsg.CreateDelegationToken, kmsg.RenewDelegationToken, kmsg.ExpireDelegationToken, kmsg.DeleteGroups, kmsg.ElectLeaders, kmsg.IncrementalAlterConfigs,
		kmsg.AlterPartitionAssignments, kmsg.OffsetDelete, kmsg.AlterClientQuotas, kmsg.AlterUserSCRAMCredentials, kmsg.UpdateFeatures, kmsg.UnregisterBroker,
		kmsg.AddRaftVoter, kmsg.RemoveRaftVoter, kmsg.DeleteShareGroupOffsets,
	} {
		req := key.Request()
		fill(reflect.ValueOf(req).Elem())
		if resp := s.request(req); !strings.Contains(fmt.Sprintf("%+v", resp), fmt.Sprintf("ErrorCode:%d", kerr.PolicyViolation.Code)) {
			t.Errorf("%s: got %+v", key.Name(), resp)
		}
	}
	create := kmsg.NewPtrMetadataRequest()
	create.Topics, create.AllowAutoTopicCreation = []kmsg.MetadataRequestTopic{{Topic: new("new")}}, true
	if got := s.request(create).(*kmsg.MetadataResponse).Topics[0].ErrorCode; got != kerr.UnknownTopicOrPartition.Code {
		t.Errorf("automatic creation: got error %d", got)
	}
}

// fill gives each list of a request one element, and each string a value.
func fill(v reflect.Value) {
	switch v.Kind() {
	case reflect.Struct:
		for _, field := range v.Fields() {
			if field.CanSet() {
				fill(field)
			}
		}
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(v.Index(0))
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem())
	case reflect.String:
		v.SetString("headers")
	}
}

// Consumers see the offsets on the disk and can commit, also without a metadata log or without their coordinator's partition.
func TestGroups(t *testing.T) {
	t.Parallel()
	root := unpack(t, oneNode)
	dir := filepath.Join(root, "data")
	stored := func(s *served) string {
		offsets, err := s.admin.FetchOffsets(t.Context(), "g-admin")
		must(t, err)
		return fmt.Sprint(offsets.KOffsets())
	}
	consume := func(s *served, group string) {
		client := s.connect(kgo.ConsumerGroup(group), kgo.ConsumeTopics("headers"), kgo.DisableAutoCommit())
		fetches := client.PollFetches(t.Context())
		must(t, errors.Join(fetches.Err(), client.CommitUncommittedOffsets(t.Context())))
		if offsets, err := s.admin.FetchOffsets(t.Context(), group); err != nil || len(offsets["headers"]) == 0 {
			t.Errorf("got %v, %v after a commit", offsets, err)
		}
	}
	want := stored(serve(t, dir))
	must(t, os.RemoveAll(filepath.Join(dir, metadataLogName)))
	if got := stored(serve(t, dir)); got != want || got == "map[]" {
		t.Errorf("got the offsets %s without metadata, and %s with it", got, want)
	}
	must(t, os.RemoveAll(filepath.Join(dir, topic.ConsumerOffsets+"-0")))
	keepUnchanged(t, root)
	s := serve(t, dir)
	s.wantWarning("offsets of some groups are unknown.*__consumer_offsets-0")
	for i, done := 0, map[bool]bool{}; len(done) < 2; i++ {
		group := fmt.Sprint("rescue-", i)
		if lost := topic.PartitionFor(group, int32(s.topics[topic.ConsumerOffsets].partitions)) == 0; !done[lost] {
			done[lost] = true
			consume(s, group)
		}
	}
}

// Retention, compaction, transaction timeouts and the expiration of groups change nothing, however long the broker runs.
func TestNothingExpires(t *testing.T) {
	disk := vfs.NewMem()
	golden.Unpack(t, disk, "/", oneNode)
	bubble.Test(t, func(t *testing.T) {
		time.Sleep(40 * 365 * 24 * time.Hour) // the clock of a bubble begins in 2000
		host := new(memnet.Network).AddHost("rescue")
		o := options(t, []string{filepath.FromSlash("/data")}, "listeners=PLAINTEXT://rescue:9092", "super.users=User:ANONYMOUS", "log.retention.ms=1")
		o.FS, o.Broker.Network = disk, host
		v, err := Open(t.Context(), o)
		must(t, err)
		defer v.Close()
		b, err := gregor.Start(t.Context(), v.Broker)
		must(t, err)
		defer b.Close(context.Background())
		client, err := kgo.NewClient(kgo.SeedBrokers("rescue:9092"), kgo.Dialer(host.Dial))
		must(t, err)
		defer client.Close()
		state := func() string {
			admin := kadm.NewClient(client)
			offsets, err := admin.FetchOffsets(t.Context(), "g-admin")
			must(t, err)
			transactions, err := admin.DescribeTransactions(t.Context(), "open-b")
			must(t, err)
			text := fmt.Sprintln(offsets.KOffsets(), transactions["open-b"].State)
			dirs, err := admin.DescribeBrokerLogDirs(t.Context(), NodeID, nil)
			must(t, err)
			for _, p := range dirs.SortedPartitions() {
				if p.Topic != topic.ConsumerOffsets && p.Topic != topic.ShareGroupState { // the coordinators of groups keep working
					text += fmt.Sprintln(p.Topic, p.Partition, p.Size)
				}
			}
			return text
		}
		before := state()
		time.Sleep(30 * time.Minute)
		if after := state(); after != before || !strings.Contains(after, "Ongoing") {
			t.Errorf("got\n%swant\n%s", after, before)
		}
	})
}

// BenchmarkFirstRecord measures the time from the start to a consumer's first record, for a directory of 10,000 partitions
// with one record each. It also reports the CPU time, which depends less on the load of the machine.
func BenchmarkFirstRecord(b *testing.B) {
	const topics, partitions = 100, 100
	dir := b.TempDir()
	node, err := gregor.Start(b.Context(), gregor.Options{DataDir: dir, Listen: "127.0.0.1:0"})
	must(b, err)
	client, err := kgo.NewClient(kgo.SeedBrokers(node.Addr()), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))
	must(b, err)
	var records []*kgo.Record
	for i := range topics {
		_, err := kadm.NewClient(client).CreateTopic(b.Context(), partitions, 1, nil, fmt.Sprint("t", i))
		must(b, err)
		for index := range int32(partitions) {
			records = append(records, &kgo.Record{Topic: fmt.Sprint("t", i), Partition: index, Value: make([]byte, 1000)})
		}
	}
	must(b, client.ProduceSync(b.Context(), records...).FirstErr())
	client.Close()
	must(b, node.Close(b.Context()))

	for _, stage := range []struct {
		name    string
		removed []string
	}{
		{"gregor", nil},
		{"kafka", []string{checkpoint.CleanState}},
		{"crashed", []string{checkpoint.CleanShutdown, checkpoint.RecoveryPoints}},
	} {
		for _, name := range stage.removed {
			must(b, os.Remove(filepath.Join(dir, name)))
		}
		b.Run(stage.name, func(b *testing.B) {
			var cpu time.Duration
			for b.Loop() {
				before := cputime.Used()
				v, err := Open(b.Context(), options(b, []string{dir}))
				must(b, err)
				node, err := gregor.Start(b.Context(), v.Broker)
				must(b, err)
				client, err := kgo.NewClient(kgo.SeedBrokers(node.Addr()), kgo.ConsumeTopics("t99"))
				must(b, err)
				if fetches := client.PollFetches(b.Context()); fetches.NumRecords() == 0 {
					b.Fatal(fetches.Err())
				}
				b.StopTimer()
				cpu += cputime.Used() - before
				client.Close()
				must(b, errors.Join(node.Close(b.Context()), v.Close()))
				b.StartTimer()
			}
			b.ReportMetric(cpu.Seconds()/float64(b.N), "cpu-s/op")
		})
	}
}
