package tiers

import (
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/broker"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/offline/restore"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/storetest"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/random"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/internal/testkit/machine"
	"github.com/gregor-kafka/gregor/internal/testkit/testsize"
	"github.com/gregor-kafka/gregor/internal/tier/owner"
	"github.com/gregor-kafka/gregor/vfs"
)

// A mountPoint is a store whose volume a test can exchange.
type mountPoint struct {
	volume atomic.Pointer[storetest.Store]
	// unmountAt is a part of a key. An empty volume replaces the mounted one just before that object is changed.
	unmountAt atomic.Pointer[string]
}

func (m *mountPoint) changing(key string) *storetest.Store {
	part := m.unmountAt.Load()
	if part != nil && strings.Contains(key, *part) && m.unmountAt.CompareAndSwap(part, nil) {
		m.volume.Store(storetest.New())
	}
	return m.volume.Load()
}

func (m *mountPoint) Put(ctx context.Context, key string, body io.ReaderAt, size int64) error {
	return m.changing(key).Put(ctx, key, body, size)
}

func (m *mountPoint) Delete(ctx context.Context, keys ...string) error {
	return m.changing(strings.Join(keys, " ")).Delete(ctx, keys...)
}

func (m *mountPoint) Get(ctx context.Context, key string, offset, length int64) (io.ReadCloser, error) {
	return m.volume.Load().Get(ctx, key, offset, length)
}

func (m *mountPoint) List(ctx context.Context, prefix string, each func(objectstore.Object) error) error {
	return m.volume.Load().List(ctx, prefix, each)
}

// A processStore keeps a killed process from recording a clean shutdown.
type processStore struct {
	objectstore.Store
	process *machine.Process
}

func (s processStore) Put(ctx context.Context, key string, body io.ReaderAt, size int64) error {
	if s.process.Killed() {
		return net.ErrClosed
	}
	return s.Store.Put(ctx, key, body, size)
}

// An owningCluster has one node or three, each with its own mount point for the tier.
type owningCluster struct {
	*harness.TestCluster
	nodes  []int
	volume *storetest.Store
	mounts [4]mountPoint // by node
}

// ownerKeyFiles holds the PEM files of two key pairs, a and b.
var ownerKeyFiles = sync.OnceValue(func() map[string][]byte {
	files := map[string][]byte{}
	for _, name := range []string{"a", "b"} {
		key, _ := rsa.GenerateKey(rand.Reader, 2048)
		private, _ := x509.MarshalPKCS8PrivateKey(key)
		public, _ := x509.MarshalPKIXPublicKey(&key.PublicKey)
		files["/"+name+".key"] = pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})
		files["/"+name+".pub"] = pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: public})
	}
	return files
})

// ownerKeys returns the settings for key pairs of ownerKeyFiles, of which the first encrypts.
func ownerKeys(pairs ...string) string {
	s := "rsm.config.encryption.enabled=true rsm.config.encryption.key.pair.id=" + pairs[0] + " rsm.config.encryption.key.pairs=" + strings.Join(pairs, ",")
	for _, id := range pairs {
		s += fmt.Sprintf(" rsm.config.encryption.key.pairs.%s.public.key.file=/%[1]s.pub rsm.config.encryption.key.pairs.%[1]s.private.key.file=/%[1]s.key", id)
	}
	return s
}

func newOwningCluster(tb testing.TB, volume *storetest.Store, size int) *owningCluster {
	c := &owningCluster{TestCluster: new(harness.TestCluster), nodes: []int{1, 2, 3}[:size], volume: volume}
	c.Cluster = cluster.New(tb, func(ctx context.Context, env cluster.Env) (cluster.Broker, error) {
		parsed, _, err := config.Parse(nil, "", env.Settings)
		if err != nil {
			return nil, err
		}
		return broker.Start(ctx, broker.Options{Config: parsed, Logger: env.Logger, ClusterID: broker.ClusterID{ID: "MkU3OEVBNTcwNTJENDM2Qg"}, Env: broker.Env{
			FS: env.FS, Network: env.Network, TierStore: processStore{&c.mounts[env.ID], env.Network}, ReadFile: func(path string) ([]byte, error) { return ownerKeyFiles()[path], nil },
		}})
	})
	c.mount(volume)
	return c
}

func runOwning(t *testing.T, size int, name string, test func(*owningCluster)) {
	t.Run(fmt.Sprint(name, ",nodes=", size), func(t *testing.T) {
		t.Parallel()
		bubble.Test(t, func(t *testing.T) { test(newOwningCluster(t, storetest.New(), size)) })
	})
}

func (c *owningCluster) mount(volume *storetest.Store) {
	for _, id := range c.nodes {
		c.mounts[id].volume.Store(volume)
	}
}

// boot starts or restarts the given nodes, or all.
func (c *owningCluster) boot(settings string, ids ...int) {
	c.Helper()
	roles := harness.Standalone
	if len(c.nodes) > 1 {
		roles = harness.BothRoles + " " + harness.ThreeVoters
	}
	if len(ids) == 0 {
		ids = c.nodes
	}
	c.Stop(ids...)
	c.Configure(strings.Fields(roles+" "+quickTiering+"gregor.tier=file:///tier remote.log.manager.task.interval.ms=1000 "+settings), ids...)
	c.Start(ids...)
}

// begin starts the cluster, creates topic t with node 1 as its leader, and adds the values.
func (c *owningCluster) begin(settings string, values ...string) {
	c.Helper()
	c.boot(settings)
	client := c.ClientOf(1)
	defer client.Close()
	c.Must(harness.TryCreate(c.Context(), client, harness.TieredTopic("t", []int32{1, 2, 3}[:len(c.nodes)]...)))
	time.Sleep(time.Second)
	c.add(values...)
}

// add gives each value the time to be uploaded in its own segment and to leave the disks.
func (c *owningCluster) add(values ...string) {
	c.Helper()
	for _, v := range values {
		c.ProduceWithin("t", v, time.Minute)
		time.Sleep(8 * time.Second)
	}
}

func (c *owningCluster) wantRemote(segments int) {
	c.Helper()
	c.Want("objects of segments", len(c.volume.Keys("t-")), 3*segments)
}

func (c *owningCluster) wantLocalStart(node int, offset int64) {
	c.Helper()
	req, wanted := kmsg.NewPtrListOffsetsRequest(), kmsg.NewListOffsetsRequestTopicPartition()
	req.ReplicaID, wanted.Timestamp = -2, -4 // any replica's earliest local offset
	req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: "t", Partitions: []kmsg.ListOffsetsRequestTopicPartition{wanted}}}
	p := harness.Request[*kmsg.ListOffsetsResponse](c.TestCluster, node, 9092, 8, req).Topics[0].Partitions[0]
	c.WantCode("ListOffsets", p.ErrorCode, nil)
	c.Want(fmt.Sprint("local log start of node ", node), p.Offset, offset)
}

// wantSettled checks that the cluster becomes healthy, and that t has the values in the tier alone.
func (c *owningCluster) wantSettled(values ...string) {
	c.Helper()
	time.Sleep(40 * time.Second)
	c.WantHealth(1, true, "")
	c.WantValues("t", values...)
	for _, id := range c.nodes {
		c.wantLocalStart(id, c.LogEnd("t", int32(id)))
	}
}

// claim runs the command that the health report names.
func (c *owningCluster) claim() {
	c.Helper()
	h, err := c.Operator(1).Health(c.Context())
	c.Must(err)
	found := regexp.MustCompile(`gregor configs set cluster (\S+)=(\w+)`).FindStringSubmatch(render.Health(h))
	if found == nil {
		c.Fatalf("no claim is offered: %s", render.Health(h))
	}
	c.SetConfig(kmsg.ConfigResourceTypeBroker, "", found[1], found[2])
}

func (c *owningCluster) expireAll() {
	c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "retention.ms", "1")
	time.Sleep(10 * time.Second)
}

func (c *owningCluster) copyVolume() *storetest.Store {
	other := storetest.New()
	for _, key := range c.volume.Keys("") {
		data, _ := c.volume.Bytes(key)
		other.Set(key, data)
	}
	return other
}

func (c *owningCluster) removeObjects(prefix string) {
	for _, key := range c.volume.Keys(prefix) {
		c.volume.Remove(key)
	}
}

// clone returns a stopped cluster on another network that has snapshots of the disks.
func (c *owningCluster) clone() *owningCluster {
	other := newOwningCluster(c.TB, c.volume, len(c.nodes))
	for _, id := range c.nodes {
		other.Node(id).Disk = c.Node(id).Disk.CrashClone(nil)
	}
	return other
}

func (c *owningCluster) storage() *remote.Storage {
	storage, err := remote.New(c.volume, remote.Options{})
	c.Must(err)
	c.Cleanup(storage.Close)
	return storage
}

func TestWrongPlaceFreezesTier(t *testing.T) {
	t.Parallel()
	for _, before := range [][]string{nil, {"a"}} {
		runOwning(t, 1, fmt.Sprint("unmounted at startup,segments=", len(before)), func(c *owningCluster) {
			c.begin("", before...)
			c.Stop(1)
			bare := storetest.New()
			c.mount(bare)
			c.boot("")
			c.add("b")
			c.WantHealth(1, false, "is not this cluster's tier")
			c.Want("objects in the mount point", len(bare.Keys("")), 0)
			c.wantLocalStart(1, int64(len(before)))
			resp := c.Request(1, 9092, 12, harness.FetchRequest(topic.Partition{Topic: "t"}, 0)).(*kmsg.FetchResponse)
			c.Want("reported as corrupt", resp.Topics[0].Partitions[0].ErrorCode == kerr.CorruptMessage.Code, false)
			c.mount(c.volume)
			c.wantSettled(append(before, "b")...)
		})
	}
	for _, object := range []string{".log", ".rsm-manifest", owner.Directory} {
		runOwning(t, 1, "unmounted while writing "+object, func(c *owningCluster) {
			c.begin("", "a")
			c.mounts[1].unmountAt.Store(&object)
			c.add("b", "c")
			c.WantHealth(1, false, "is not this cluster's tier")
			c.mount(c.volume)
			c.wantSettled("a", "b", "c")
		})
	}
	runOwning(t, 1, "unmounted while deleting", func(c *owningCluster) {
		c.begin("", "a")
		c.mounts[1].unmountAt.Store(new(".log"))
		c.expireAll()
		c.wantRemote(1)
		c.mount(c.volume)
		c.wantSettled()
		c.wantRemote(0)
	})
	for _, node := range []int{1, 2} {
		runOwning(t, 3, fmt.Sprint("not shared by node ", node), func(c *owningCluster) {
			own := storetest.New()
			c.mounts[node].volume.Store(own)
			c.begin("", "a", "b")
			c.WantHealth(1, false, fmt.Sprintf("broker %d: tiered storage is frozen", node))
			c.wantLocalStart(node, 0)
			c.Want("segments in the wrong place", len(own.Keys("t-")), 0)
			c.mount(c.volume)
			c.wantSettled("a", "b")
		})
	}
	runOwning(t, 1, "stale copy", func(c *owningCluster) {
		c.begin("", "a")
		stale := c.copyVolume()
		c.add("b")
		c.mount(stale)
		time.Sleep(time.Minute)
		c.WantHealth(1, false, "stale or partial copy")
		c.boot("")
		c.add("c")
		c.WantHealth(1, false, "stale or partial copy")
		c.mount(c.volume)
		time.Sleep(owner.Silence) // the tier has not recorded the shutdown
		c.wantSettled("a", "b", "c")
	})
	runOwning(t, 1, "move", func(c *owningCluster) {
		c.begin("", "a", "b", "c")
		c.Stop(1)
		partial := c.copyVolume()
		partial.Remove(partial.Keys("t-")[4])
		c.mount(partial)
		c.boot("gregor.tier=file:///moved")
		c.add("d")
		c.WantHealth(1, false, "lacks 1 of 3 checked segments")
		c.mount(c.copyVolume())
		c.wantSettled("a", "b", "c", "d")
	})
	runOwning(t, 3, "lost for good", func(c *owningCluster) {
		c.begin("", "a")
		c.removeObjects("")
		c.add("b")
		c.wantRemote(0)
		c.claim()
		time.Sleep(40 * time.Second)
		c.wantRemote(1)
		c.WantHealth(1, true, "")
		c.mount(storetest.New()) // the claim is still in the metadata
		c.add("c")
		c.WantHealth(1, false, "is not this cluster's tier")
	})
	runOwning(t, 3, "follower cannot read an upload", func(c *owningCluster) {
		c.begin("", "a")
		c.volume.SetHook(func(r storetest.Request) (f storetest.Fault) {
			if r.Op == storetest.Get && strings.HasSuffix(r.Key, ".log") {
				f.Err = objectstore.ErrNotFound
			}
			return f
		})
		c.add("b")
		c.wantLocalStart(2, 1)
		c.WantHealth(1, false, "keeps its local copies")
		c.volume.Heal()
		c.wantSettled("a", "b")
	})
}

func TestRightPlaceNeedsNoOperator(t *testing.T) {
	t.Parallel()
	for name, event := range map[string]func(*owningCluster){
		"records expire": func(c *owningCluster) { c.removeObjects(owner.Directory) },
		"adoption":       func(c *owningCluster) { c.Stop(c.nodes...); c.removeObjects(owner.Directory); c.boot("") },
		"crash":          func(c *owningCluster) { c.Kill(c.nodes...); c.boot("") },
		"records corrupt": func(c *owningCluster) {
			c.Stop(c.nodes...)
			for _, key := range c.volume.Keys(owner.Directory) {
				c.volume.Corrupt(key, 20)
			}
			c.boot("")
		},
		"store down at startup": func(c *owningCluster) {
			c.volume.Down()
			c.boot("")
			time.Sleep(40 * time.Second)
			c.WantHealth(1, false, "object store is down")
			c.volume.Heal()
			time.Sleep(owner.Silence) // the tier has not recorded the shutdown
		},
	} {
		for _, size := range []int{1, 3} {
			runOwning(t, size, name, func(c *owningCluster) {
				testsize.SkipInShortUnless(c, (size == 3) == (name == "crash"))
				c.begin("", "a")
				event(c)
				c.add("b")
				c.wantSettled("a", "b")
				c.expireAll()
				time.Sleep(20 * time.Second)
				c.wantRemote(0)
				c.Want("presences", len(c.volume.Keys(owner.Directory+"broker.")), size)
			})
		}
	}
	runOwning(t, 3, "one broker goes back or is emptied", func(c *owningCluster) {
		c.begin("", "a")
		rollBack := c.BackUp(3)
		c.boot("", 3)
		c.add("b")
		c.Stop(3)
		rollBack()
		c.boot("", 3)
		c.wantSettled("a", "b")
		c.LoseDisks(2)
		c.boot("", 2)
		c.add("c")
		c.wantSettled("a", "b", "c")
	})
	runOwning(t, 3, "change of the controller", func(c *owningCluster) {
		c.begin("", "a")
		active := int(c.ActiveController(1))
		c.Kill(active)
		c.add("b")
		c.boot("", active)
		c.wantSettled("a", "b")
	})
	runOwning(t, 1, "shared prefix and cluster ID", func(c *owningCluster) {
		other := newOwningCluster(c.TB, c.volume, 1)
		other.begin(ownerKeys("a"), "x")
		c.begin("", "a")
		c.expireAll()
		c.wantSettled()
		other.wantSettled("x")
	})
	for writes := range int32(4) {
		runOwning(t, 1, fmt.Sprint("crash after writes=", writes), func(c *owningCluster) {
			var count atomic.Int32
			c.volume.SetHook(func(r storetest.Request) storetest.Fault {
				if r.Op == storetest.Put && count.Add(1) > writes+1 {
					return storetest.Fault{Err: storetest.ErrDown}
				}
				return storetest.Fault{}
			})
			c.begin(ownerKeys("a"), "a")
			c.Kill(1)
			c.volume.Heal()
			c.boot(ownerKeys("a"))
			c.wantSettled("a")
		})
	}
}

func TestReplacedClusterLeavesTierAlone(t *testing.T) {
	t.Parallel()
	for _, fence := range []bool{true, false} { // the restore of an earlier release writes none
		runOwning(t, 1, fmt.Sprint("fence=", fence), func(c *owningCluster) {
			c.begin("", "a")
			c.Stop(1)
			next := newOwningCluster(c.TB, c.volume, 1)
			next.Node(1).Disk = vfs.NewMem()
			source := restore.Bucket{Config: tierOf(c.TestCluster, quickTiering+"gregor.tier=file:///tier"), Storage: c.storage()}
			_, err := restore.Run(c.Context(), restore.Options{Source: source, FS: next.Node(1).Disk, Dir: "/data", Random: random.Host("restore"), Now: time.Now})
			c.Must(err)
			if !fence {
				c.removeObjects(owner.Directory)
			}
			next.boot("")
			c.boot("")
			c.expireAll()
			c.WantHealth(1, false, "this cluster was replaced")
			next.wantSettled("a")

			c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "retention.ms", "-1")
			c.claim()
			c.add("b")
			c.wantSettled("a", "b")
			next.WantHealth(1, false, "this cluster was replaced")
		})
	}
	runOwning(t, 1, "running", func(c *owningCluster) {
		c.begin("", "a")
		takeover := owner.Takeover{By: uuid.UUID{7}}
		c.Want("rejected", errors.Is(owner.TakeOver(c.Context(), c.storage(), takeover), owner.ErrRunning), true)
		c.wantSettled("a")
		takeover.Force = true
		c.Must(owner.TakeOver(c.Context(), c.storage(), takeover))
		c.expireAll()
		c.wantRemote(1)
		c.WantHealth(1, false, "this cluster was replaced")
	})
}

func TestClonedClusterLeavesTierAlone(t *testing.T) {
	t.Parallel()
	runOwning(t, 1, "after the original", func(c *owningCluster) {
		c.begin("log.flush.interval.messages=1", "a")
		clone := c.clone()
		c.add("b")
		c.Stop(1)
		clone.boot("")
		_, err := kadm.NewClient(clone.Client()).DeleteTopic(c.Context(), "t")
		c.Must(err)
		time.Sleep(2 * time.Minute)
		clone.WantHealth(1, false, "a copy of")
		c.boot("")
		c.wantSettled("a", "b")
	})
	for _, size := range []int{1, 3} {
		for _, live := range []bool{true, false} {
			runOwning(t, size, fmt.Sprint("live=", live), func(c *owningCluster) {
				testsize.SkipInShortUnless(c, (size == 3) == live)
				c.begin("log.flush.interval.messages=1", "a")
				if !live {
					c.Stop(c.nodes...)
				}
				clone := c.clone()
				if !live {
					c.boot("")
					time.Sleep(10 * time.Second)
				}
				clone.boot("")
				_, err := kadm.NewClient(clone.Client()).DeleteTopic(c.Context(), "t")
				c.Must(err)
				time.Sleep(2 * time.Minute)
				clone.WantHealth(1, false, "a copy of")

				c.Stop(c.nodes...)
				clone.boot("")
				time.Sleep(time.Minute)
				c.wantRemote(1)
				c.boot("")
				c.add("b")
				c.wantSettled("a", "b")
			})
		}
	}
}

func TestRolledBackClusterFreezesTier(t *testing.T) {
	t.Parallel()
	for _, size := range []int{1, 3} {
		for _, kind := range []string{"stopped", "live", "earlier release"} {
			runOwning(t, size, kind, func(c *owningCluster) {
				testsize.SkipInShortUnless(c, (size == 3) == (kind == "live"))
				c.begin("log.flush.interval.messages=1", "a")
				if kind != "live" {
					c.Stop(c.nodes...)
				}
				rollBack := c.BackUp(c.nodes...)
				if kind != "live" {
					c.boot("")
					c.boot("")
					c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "retention.ms", "-1")
				}
				c.add("discarded")
				c.Kill(c.nodes...)
				if kind == "earlier release" {
					c.removeObjects(owner.Directory)
				}
				rollBack()
				c.boot("")
				c.add("b")
				c.boot("")
				time.Sleep(time.Minute)
				c.WantHealth(1, false, "rolled back to a snapshot")
				c.wantRemote(2)
				c.WantValues("t", "a", "b")

				c.claim()
				c.wantSettled("a", "b")
				c.wantRemote(3)
				c.Want("backup set aside", len(c.volume.Keys(remote.StatePrefix+"set-aside/")) > 0, true)
				c.boot("")
				c.wantSettled("a", "b")
			})
		}
	}
}

func TestQuorumRecoveryKeepsTier(t *testing.T) {
	harness.RunSupervised(t, func(c *harness.TestCluster) {
		c.StartWith(harness.RecoveryController+" "+quickTiering+"gregor.tier=file:///tier", 4, 5, 6)
		c.StartWith(harness.RecoveryBroker+" "+quickTiering+"gregor.tier=file:///tier", 1, 2, 3)
		fillTier(c, 1, 2, 3)
		c.Kill(5, 6)
		time.Sleep(30 * time.Second)
		c.RecoverAndSettle()
		wantResumed(c, 1, "c", "a", "b", "c")
	})
}

func TestTierRejectsWrongKeys(t *testing.T) {
	t.Parallel()
	for text, settings := range map[string]string{
		"would write plain text":           "",
		"add key pair":                     ownerKeys("b"),
		"is not the one that encrypted it": strings.ReplaceAll(ownerKeys("a"), "=/a.", "=/b."),
	} {
		runOwning(t, 1, text, func(c *owningCluster) {
			c.begin(ownerKeys("a"), "a")
			c.Stop(1)
			before := fmt.Sprint(c.volume.Keys(""))
			c.boot(settings)
			c.add("b")
			c.WantHealth(1, false, text)
			c.Want("objects", fmt.Sprint(c.volume.Keys("")), before)
			c.boot(ownerKeys("a"))
			c.wantSettled("a", "b")
		})
	}
	runOwning(t, 1, "key lost before the first upload", func(c *owningCluster) {
		c.begin(ownerKeys("a"))
		c.boot("")
		c.add("a")
		c.WantHealth(1, false, "would write plain text")
		c.boot(strings.ReplaceAll(ownerKeys("a"), "=/a.", "=/b."))
		c.add("b")
		c.WantHealth(1, false, "give a new pair a new ID")
		c.wantRemote(0)
		c.claim()
		c.wantSettled("a", "b")
	})
	runOwning(t, 3, "rotation and retirement", func(c *owningCluster) {
		c.begin(ownerKeys("a"), "a")
		c.boot(ownerKeys("b", "a"), 3)
		c.add("b")
		c.WantHealth(1, false, "which broker 1 lacks")
		c.wantRemote(2)
		c.boot(ownerKeys("b", "a"), 2)
		time.Sleep(10 * time.Second)
		c.boot(ownerKeys("b", "a"), 1)
		c.wantSettled("a", "b")
		c.expireAll()
		c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "retention.ms", "-1")
		c.boot(ownerKeys("b"))
		c.add("c")
		c.wantSettled("c")
	})
}

func TestIdleBrokerSendsFourRequestsAMinute(t *testing.T) {
	t.Parallel()
	for size, partitions := range map[int]int32{1: 100, 3: 3} {
		runOwning(t, size, fmt.Sprint("partitions=", partitions), func(c *owningCluster) {
			c.begin("gregor.tier.backup.interval.ms=60000", "a") // the default; the backup lists its objects every tenth time
			_, err := kadm.NewClient(c.Client()).CreateTopic(c.Context(), partitions, 1, map[string]*string{"remote.storage.enable": new("true")}, "wide")
			c.Must(err)
			time.Sleep(70 * time.Second)
			for range 4 {
				c.volume.ResetCounts()
				time.Sleep(time.Minute)
				n := c.volume.Counts()
				if n.Puts < size || n.Puts+n.Gets+n.Lists+n.Deletes > 4*size {
					c.Errorf("got %+v in a minute, want a write and at most 4 requests for each of %d brokers", n, size)
				}
			}
		})
	}
}
