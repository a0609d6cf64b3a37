package controllers

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"maps"
	"net"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/broker"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/offline/check"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/internal/testkit/golden"
	"github.com/gregor-kafka/gregor/internal/testkit/testsize"
	"github.com/gregor-kafka/gregor/vfs"
)

// onKafkasDirectories returns three stopped nodes with the directories of a golden set.
func onKafkasDirectories(t *testing.T, set string) *harness.TestCluster {
	c := harness.New(t)
	for id := 1; id <= 3; id++ {
		golden.UnpackIf(t, c.Node(id).Disk, "/", set, func(name string) bool {
			return name == "acknowledged" || strings.HasPrefix(name, fmt.Sprint("data", id))
		})
	}
	c.Configure(strings.Fields(harness.BothRoles+" "+harness.ThreeVoters+" "+harness.WithHTTP+" log.dirs=/data{id} metadata.log.max.record.bytes.between.snapshots=4000"), 1, 2, 3)
	return c
}

// beginStartup starts a node that may have to wait for others.
func beginStartup(c *harness.TestCluster, id int) <-chan error {
	started := make(chan error, 1)
	go func() { started <- c.TryStart(id) }()
	return started
}

// wantKafkasRecords fails the test unless the cluster serves each record that Kafka acknowledged, at its offset.
func wantKafkasRecords(c *harness.TestCluster) {
	c.Helper()
	list, err := vfs.ReadFile(c.Node(1).Disk, "/acknowledged", 1<<20)
	c.Must(err)
	missing := map[string]bool{}
	for line := range strings.Lines(string(list)) {
		missing[line] = true
	}
	client := c.Client(kgo.ConsumeTopics("isr1", "isr2"))
	ctx, cancel := context.WithTimeout(c.Context(), time.Minute)
	defer cancel()
	for len(missing) > 0 && ctx.Err() == nil {
		client.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			delete(missing, fmt.Sprintf("%s %d %d %s\n", r.Topic, r.Partition, r.Offset, r.Value))
		})
	}
	c.Want("unreadable records", len(missing), 0)
}

// filesBelow returns the content of each file below dir, except the lock file.
func filesBelow(c *harness.TestCluster, node int, dir string) map[string]string {
	files, disk := map[string]string{}, c.Node(node).Disk
	entries, err := disk.ReadDir(dir)
	c.Must(err)
	for _, e := range entries {
		switch name := path.Join(dir, e.Name()); {
		case e.IsDir():
			maps.Copy(files, filesBelow(c, node, name))
		case e.Name() != ".lock":
			b, err := vfs.ReadFile(disk, name, 1<<30)
			c.Must(err)
			files[name] = string(b)
		}
	}
	return files
}

// The voters start on Kafka's unchanged directories in any order, although their metadata logs begin and end at different
// offsets.
func TestVotersMigrateInAnyOrder(t *testing.T) {
	t.Parallel()
	orders := [][3]int{{1, 3, 2}, {2, 3, 1}, {1, 2, 3}, {2, 1, 3}, {3, 1, 2}, {3, 2, 1}}
	for i, set := range []string{"kafka-4.4.0-stopped-together", "kafka-4.4.0-stopped-in-turn"} {
		for j, order := range orders {
			t.Run(fmt.Sprint(set, order), func(t *testing.T) {
				testsize.SkipInShortUnless(t, j%2 == i)
				bubble.Test(t, func(t *testing.T) {
					c := onKafkasDirectories(t, set)
					first := beginStartup(c, order[0])
					time.Sleep(5 * time.Second)
					c.Start(order[1])
					c.Must(<-first)
					time.Sleep(30 * time.Second)
					c.Start(order[2])
					time.Sleep(15 * time.Second)
					c.WantHealth(order[2], true, "")
					c.Kill(order[0]) // the quorum now depends on the last voter
					c.Start(order[0])
					wantKafkasRecords(c)
				})
			})
		}
	}
}

// poseAsKafkaVoter responds to ApiVersions on a node's controller port as Kafka does, and to no other request.
func poseAsKafkaVoter(c *harness.TestCluster, id int) (stop func()) {
	ln, err := c.Node(id).NewProcess().Listen(c.Context(), "tcp", ":9093")
	c.Must(err)
	versions := kmsg.ApiVersionsResponse{ApiKeys: []kmsg.ApiVersionsResponseApiKey{{ApiKey: int16(kmsg.ApiVersions)}, {ApiKey: int16(kmsg.Vote)}}}
	serve := func(nc net.Conn) {
		defer nc.Close()
		var head struct {
			Size         int32
			Key, Version int16
			Correlation  [4]byte
		}
		for binary.Read(nc, binary.BigEndian, &head) == nil && head.Key == versions.Key() {
			io.CopyN(io.Discard, nc, int64(head.Size)-8)
			body := versions.AppendTo(head.Correlation[:])
			nc.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...))
		}
	}
	go func() {
		for nc, err := ln.Accept(); err == nil; nc, err = ln.Accept() {
			go serve(nc)
		}
	}()
	c.Cleanup(func() { ln.Close() })
	return func() { ln.Close() }
}

// Voters that are replaced one at a time wait with unchanged directories until the last of Kafka's has stopped.
func TestVoterAmongKafkaVoters(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := onKafkasDirectories(t, "kafka-4.4.0-stopped-together")
		stop2, stop3 := poseAsKafkaVoter(c, 2), poseAsKafkaVoter(c, 3)
		before := filesBelow(c, 1, "/data1")
		first := beginStartup(c, 1)
		time.Sleep(40 * time.Second)
		stop2()
		second := beginStartup(c, 2)
		time.Sleep(40 * time.Second)
		c.Want("unchanged", maps.Equal(filesBelow(c, 1, "/data1"), before), true)
		c.Want("reported", strings.Contains(c.Node(1).Logged(), "other voters run Apache Kafka"), true)
		c.AwaitHealth(1, "other voters run Apache Kafka (n3:9093)", time.Second)
		stop3()
		c.Must(<-first)
		c.Must(<-second)
		c.AwaitHealth(1, "", time.Second)

		stop3 = poseAsKafkaVoter(c, 3)
		c.Stop(1)
		c.Start(1) // a Kafka voter does not hold up a quorum that has migrated
		stop3()
		c.Start(3)
		wantKafkasRecords(c)
	})
}

// A voter whose peers return to Kafka says so, and does not suggest a takeover.
func TestPeersReturnToKafka(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3, harness.WithHTTP)
		c.Kill(2, 3)
		poseAsKafkaVoter(c, 2)
		poseAsKafkaVoter(c, 3)
		time.Sleep(time.Minute)
		c.Want("reported", strings.Contains(c.Node(1).Logged(), "other voters run Apache Kafka"), true)
		c.AwaitHealth(1, "other voters run Apache Kafka (n2:9093, n3:9093)", time.Second)
		c.Want("suggests a takeover", strings.Contains(c.Node(1).Logged(), "cannot join a working quorum"), false)
	})
}

// Startup, the configuration check and the directory check all report a directory that depends on ZooKeeper, and leave
// it unchanged.
func TestZooKeeperDirectoriesAreRejected(t *testing.T) {
	t.Parallel()
	f := func(id int, dir, settings, want string) {
		bubble.Test(t, func(t *testing.T) {
			c := harness.New(t)
			disk := c.Node(id).Disk
			golden.Unpack(t, disk, "/", "kafka-3.9.1-zookeeper")
			before := filesBelow(c, id, dir)
			set := strings.Fields(strings.ReplaceAll("node.id={id} log.dirs="+dir+" "+settings, "{id}", fmt.Sprint(id)))
			c.Configure(set, id)
			loaded, report := config.Load(config.Input{Overrides: set})
			broker.CheckDirs(disk, loaded, report)
			checked, err := check.Dirs(t.Context(), []string{dir}, check.Options{FS: disk})
			c.Must(err)
			for way, got := range map[string]any{"startup": c.TryStart(id), "config check": report.Err(), "check": checked.Findings} {
				if !strings.Contains(fmt.Sprint(got), want) {
					t.Errorf("%s with %s: got %v, want %q", way, settings, got, want)
				}
			}
			c.Want("unchanged", maps.Equal(filesBelow(c, id, dir), before), true)
		})
	}
	const controllers = harness.BothRoles + harness.ControllerOnly + " controller.quorum.voters=11@n11:9093,12@n12:9093,13@n13:9093"
	f(1, "/broker", harness.Standalone, "ZooKeeper mode")
	f(1, "/broker", harness.Standalone+" log.dirs=/new,/broker", "ZooKeeper mode")
	f(1, "/broker", harness.BothRoles+" "+harness.ThreeVoters, "ZooKeeper mode")
	f(11, "/controller11", controllers, "unfinished migration from ZooKeeper")
	f(12, "/controller12", controllers+" gregor.take.over.as.only.voter=true gregor.accept.metadata.loss=true", "unfinished migration from ZooKeeper")
}

// A broker in ZooKeeper mode that is pointed at controllers which never received its topics keeps its files, also if
// the controllers have its cluster ID.
func TestZooKeeperBrokerUnderOtherControllers(t *testing.T) {
	t.Parallel()
	f := func(cluster, want string) {
		bubble.Test(t, func(t *testing.T) {
			c := harness.New(t)
			const quorum = "controller.quorum.voters=9@n9:9093"
			c.Must(vfs.MkdirAll(c.Node(9).Disk, "/data", 0o755))
			c.Must(vfs.WriteFileAtomic(c.Node(9).Disk, "/data/meta.properties", []byte("version=1\nnode.id=9\ncluster.id="+cluster+"\n")))
			c.StartWith(quorum+harness.ControllerOnly, 9)
			golden.Unpack(t, c.Node(1).Disk, "/", "kafka-3.9.1-zookeeper")
			before := filesBelow(c, 1, "/broker")
			for range 2 {
				err := c.TryStartWith(quorum+harness.BrokerOnly+" log.dirs=/broker", 1)
				if !strings.Contains(fmt.Sprint(err), want) {
					t.Errorf("got %v, want %q", err, want)
				}
			}
			after := filesBelow(c, 1, "/broker")
			for name, content := range before {
				got, ok := after[name]
				c.Want(name+" is unchanged", ok && (got == content || name == "/broker/.kafka_cleanshutdown"), true) // the marker gets the new broker epoch
			}
		})
	}
	f("eA_bM_iIRza9DHqs_0aOeA", "ZooKeeper mode")
	f("MkU3OEVBNTcwNTJENDM2Qk", "cluster")
}
