package clustertest

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor"
	"github.com/gregor-kafka/gregor/internal/broker"
	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/quorum/rebuild"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster"
	"github.com/gregor-kafka/gregor/schemaregistry"
	"github.com/gregor-kafka/gregor/vfs"
)

// A supervised is a node that starts in the background and restarts for a recovery, as under gregor serve.
type supervised struct {
	cluster.Broker // nil; the tests do not call its other methods
	cancel         context.CancelFunc
	ended          chan struct{}
}

func (s *supervised) Close(context.Context) error {
	s.cancel()
	<-s.ended
	return nil
}

func supervise(_ context.Context, env cluster.Env) (cluster.Broker, error) {
	ctx, cancel := context.WithCancel(context.Background())
	s := &supervised{cancel: cancel, ended: make(chan struct{})}
	run := func() error {
		o := gregor.Options{Set: env.Settings, FS: env.FS, TierFS: env.TierFS, Network: env.Network, Logger: env.Logger}
		schemaregistry.Listen("")(&o) // it runs only with gregor.registry.listener
		b, err := gregor.Start(ctx, o)
		if err != nil {
			return err
		}
		select {
		case <-ctx.Done():
		case <-b.Done():
		}
		closing, cancel := context.WithTimeout(context.Background(), 30*time.Second)
		defer cancel()
		return b.Close(closing)
	}
	go func() {
		defer close(s.ended)
		err := run()
		for errors.Is(err, broker.ErrRestart) && ctx.Err() == nil {
			err = run()
		}
		if ctx.Err() == nil {
			env.Logger.Log(ctx, slog.LevelError, "exited", "err", err)
		}
	}()
	return s, nil
}

const (
	recoveryCommon     = " min.insync.replicas=2 initial.broker.registration.timeout.ms=3600000 "
	recoveryVoters     = "controller.quorum.voters=4@n4:9093,5@n5:9093,6@n6:9093" + recoveryCommon
	recoveryController = recoveryVoters + controllerOnly
	recoveryBroker     = recoveryVoters + brokerOnly
	withTakeOver       = " gregor.take.over.as.only.voter=true"
	frequentSnapshots  = " metadata.log.max.record.bytes.between.snapshots=300"
	stoppedForRecovery = "has stopped to keep its metadata"
)

func runSupervised(t *testing.T, test func(c *testCluster)) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) { test(&testCluster{Cluster: cluster.New(t, supervise)}) })
}

// startSeparate starts the brokers 1 to 3 and the controllers 4 to 6, and writes "a" to the topic t.
func (c *testCluster) startSeparate(settings string) {
	c.start(recoveryController+settings, 4, 5, 6)
	c.start(recoveryBroker+settings, 1, 2, 3)
	c.createTopic("t", 1, 2, 3)
	c.produce("t", "a")
}

// writeLate writes what outdated voters miss.
func (c *testCluster) writeLate() {
	time.Sleep(15 * time.Second)
	c.Must(tryCreate(c.Context(), c.clientOf(2), assigned("late", 2, 3)))
	c.awaitTopic("late", 2, 3)
	c.produce("late", "x")
	c.produce("t", "b")
}

// wantRecovered checks that nothing of startSeparate and writeLate is lost, and that no leader epoch is reused.
func (c *testCluster) wantRecovered() {
	c.Helper()
	time.Sleep(time.Minute)
	c.awaitISR(2, "t", 3, time.Minute)
	c.produce("t", "c")
	c.wantValues("t", "a", "b", "c")
	c.wantValues("late", "x")
	c.want("the leader epoch is new", c.partition(2, "t").LeaderEpoch >= 1_000_000, true)
}

func (c *testCluster) tryRecover(node int, r rebuild.Request) (*rebuild.Plan, error) {
	return admin.Brokers{Addresses: []string{cluster.Addr(node)}, Dial: c.Dial}.Recover(c.Context(), r)
}

// wantRecovery sends a request. refusal is part of the expected refusal, or "" for none.
func (c *testCluster) wantRecovery(node int, r rebuild.Request, refusal string) *rebuild.Plan {
	c.Helper()
	p, err := c.tryRecover(node, r)
	c.Must(err)
	if !strings.Contains(p.Refusal, refusal) || (p.Refusal == "") != (refusal == "") || p.Executed != (r.Execute && refusal == "") {
		c.Fatalf("got %+v, want the refusal %q", p, refusal)
	}
	return p
}

func (c *testCluster) wantStops(times int, nodes ...int) {
	c.Helper()
	for _, id := range nodes {
		c.want(fmt.Sprint("stops of node ", id), strings.Count(c.Node(id).Logged(), stoppedForRecovery), times)
	}
}

func (c *testCluster) metadataSetAside(node int) (count int) {
	list, err := c.Node(node).Disk.ReadDir("/data")
	c.Must(err)
	for _, e := range list {
		if strings.HasPrefix(e.Name(), "__cluster_metadata-0.") && strings.HasSuffix(e.Name(), "-stray") {
			count++
		}
	}
	return count
}

var executeRecovery = rebuild.Request{Execute: true}

func TestTakeOverUsesNewestMetadata(t *testing.T) {
	runSupervised(t, func(c *testCluster) {
		c.startSeparate("")
		c.Stop(4)
		c.writeLate()
		c.start(recoveryController+withTakeOver, 4)
		c.want("rejected while the quorum works", strings.Contains(c.Node(4).Logged(), "leads a working quorum"), true)
		c.Kill(4, 5, 6)
		c.Start(4)
		c.wantRecovered()
		c.wantStops(0, 1, 2, 3)

		// The flag stays in the service file.
		c.loseDisks(5, 6)
		c.start(recoveryController, 5, 6)
		c.Kill(4, 5, 6)
		c.start(recoveryController+withTakeOver, 4)
		c.start(recoveryController, 5, 6)
		c.want("voters", len(c.voters(1)), 3)
		c.want("recoveries", c.quorum(1).LeaderEpoch/1_000_000, 1)
	})
}

// takeOverOutdated leaves the brokers 2 and 3 with metadata that the only voter lacks.
func (c *testCluster) takeOverOutdated() {
	c.startSeparate("")
	c.Stop(1)
	time.Sleep(15 * time.Second)
	c.Stop(4)
	c.writeLate()
	c.Kill(5, 6, 2, 3)
	c.start(recoveryController+withTakeOver, 4)
	c.start(recoveryBroker, 1, 2, 3)
	c.wantStops(1, 2, 3)
}

func TestBrokersKeepMetadataAfterOutdatedTakeOver(t *testing.T) {
	runSupervised(t, func(c *testCluster) {
		c.takeOverOutdated()
		c.Node(2).Crash(nil)
		c.start(recoveryBroker, 2)
		c.wantStops(2, 2)
		c.wantHealth(1, false, "")
		p := c.wantRecovery(2, rebuild.Request{}, "")
		c.want("branches", p.Branches, "[{1 [topic late] []} {2 [] []}]")
		c.want("nodes that were not surveyed", len(p.Missing), 2)
		c.want("epoch", c.wantRecovery(2, executeRecovery, "").Epoch, 2_000_000)
		c.wantRecovered()
		c.want("logs set aside", []int{c.metadataSetAside(4), c.metadataSetAside(2)}, "[1 0]")
		c.wantRecovery(2, executeRecovery, "the quorum works")
	})
}

func TestOperatorDropsNewerMetadata(t *testing.T) {
	runSupervised(t, func(c *testCluster) {
		c.takeOverOutdated()
		c.Must(tryCreate(c.Context(), c.clientOf(1), assigned("other", 1)))
		c.wantRecovery(1, executeRecovery, "--from NODE")
		c.Stop(3)
		c.start(recoveryBroker+" gregor.accept.metadata.loss=true", 3)
		p := c.wantRecovery(1, rebuild.Request{Execute: true, From: new(int32(4))}, "")
		c.want("epoch and restarts", fmt.Sprint(p.Epoch, p.Restart), "0 [2]")
		time.Sleep(time.Minute)
		c.want("brokers", c.liveBrokers(1), 3)
		c.want("logs set aside", []int{c.metadataSetAside(2), c.metadataSetAside(3)}, "[1 1]")
	})
}

// Two voters return to earlier disks. The other nodes meet them in an earlier epoch, in the same epoch with another
// log, or after snapshots have replaced the differing batches.
func TestRestoredVotersStopTheOthers(t *testing.T) {
	f := func(name, settings string, elections, changes int) {
		t.Run(name, func(t *testing.T) {
			skipInShortUnless(t, name == "snapshot" || name == "reused epoch")
			runSupervised(t, func(c *testCluster) {
				c.startSeparate(settings)
				backups := []*vfs.Mem{c.Node(5).Disk.CrashClone(nil), c.Node(6).Disk.CrashClone(nil)}
				for range elections {
					c.Kill(4, 5, 6)
					c.start(recoveryController+settings, 4, 5, 6)
				}
				c.writeLate()
				c.Kill(4, 5, 6, 1, 2, 3)
				c.Node(5).Disk, c.Node(6).Disk = backups[0], backups[1]
				c.start(recoveryController+settings, 5, 6)
				c.start(recoveryBroker, 7)
				for i := range changes {
					c.Must(tryCreate(c.Context(), c.clientOf(7), assigned(fmt.Sprint("new", i), 7)))
				}
				c.start(recoveryBroker+settings, 1, 2, 3)
				c.wantStops(1, 1, 2, 3)
				c.start(recoveryController+settings, 4)
				time.Sleep(time.Minute)
				p := c.wantRecovery(1, rebuild.Request{Execute: true, From: new(int32(4))}, "")
				c.want("a voter has stopped", slices.ContainsFunc(p.Nodes, func(n rebuild.Node) bool { return n.Controller && n.State == rebuild.Stopped }), true)
				c.want("set aside", p.SetAside, "[5 6 7]")
				c.wantRecovered()
				c.want("voters", c.voters(1), "[4 5 6]")
			})
		})
	}
	f("later epoch", "", 0, 0)
	f("earlier epoch", "", 4, 0)
	f("reused epoch", "", 1, 20)
	f("snapshot", frequentSnapshots, 1, 60)
}

func TestRecoverWithoutAnyController(t *testing.T) {
	runSupervised(t, func(c *testCluster) {
		c.startSeparate(frequentSnapshots)
		c.writeLate()
		c.wantRecovery(1, executeRecovery, "the quorum works")
		c.Kill(4, 5, 6, 1)
		c.loseDisks(4, 5, 6)
		c.Start(1) // it waits to register, and the other brokers keep running
		time.Sleep(time.Second)
		c.wantRecovery(1, executeRecovery, "no controller has responded")
		c.start(recoveryController+" gregor.await.recovery=true", 4, 5, 6)

		// The first attempt reaches one controller only.
		for _, id := range []int{5, 6} {
			c.Node(id).FailDisk(errors.New("disk error"), cluster.SyncOf("gregor-recovery"))
		}
		_, err := c.tryRecover(1, executeRecovery)
		c.want("the error asks for a repetition", strings.Contains(fmt.Sprint(err), "repeat the command"), true)
		c.Node(5).RepairDisk()
		c.Node(6).RepairDisk()
		time.Sleep(time.Second)
		c.want("restarts", c.wantRecovery(1, executeRecovery, "").Restart, "[4 5 6]")
		c.wantRecovered()
		c.wantHealth(1, true, "3 brokers, 3 voters")
	})
}

func TestOldVotersReturnAfterRecovery(t *testing.T) {
	runSupervised(t, func(c *testCluster) {
		c.startSeparate("")
		c.writeLate()
		c.Kill(5, 6)
		time.Sleep(15 * time.Second)
		c.want("voters", c.wantRecovery(1, executeRecovery, "").Voters, "[4]")
		time.Sleep(15 * time.Second)
		c.Partition(5, 6)
		c.start(recoveryController, 5, 6)
		c.Network.Heal()
		c.wantRecovered()
		c.wantStops(0, 1, 2, 3, 4)
		c.want("voters", c.voters(1), "[4]")
		c.want("epoch", c.wantRecovery(1, executeRecovery, "").Epoch, 0)
		time.Sleep(time.Minute)
		c.want("voters", len(c.voters(1)), 3)
	})
}

func TestRecoverCombinedNodes(t *testing.T) {
	runSupervised(t, func(c *testCluster) {
		c.start(threeServers+recoveryCommon, 1, 2, 3)
		c.createTopic("t", 1, 2, 3)
		c.produce("t", "a")
		c.writeLate()
		c.Kill(1, 3)
		c.loseDisks(1, 3)
		c.start(threeServers+recoveryCommon, 1, 3)
		c.want("voters", c.wantRecovery(2, executeRecovery, "").Voters, "[1 2 3]")
		c.wantRecovered()
		c.wantHealth(1, true, "3 brokers, 3 voters")
	})
}
