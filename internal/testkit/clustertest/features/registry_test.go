package features

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor"
	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/offline/restore"
	"github.com/gregor-kafka/gregor/internal/quorum/recoveryplan"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/internal/testkit/registrytest"
	"github.com/gregor-kafka/gregor/schemaregistry"
	"github.com/gregor-kafka/gregor/vfs"
)

// withRegistry runs a test on three nodes that serve the registry.
func withRegistry(t *testing.T, settings string, test func(*harness.RegistryCluster)) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := &harness.RegistryCluster{TestCluster: new(harness.TestCluster)}
		c.Cluster = cluster.New(t, func(ctx context.Context, env cluster.Env) (cluster.Broker, error) {
			o := gregor.Options{Set: env.Settings, FS: env.FS, TierFS: env.TierFS, Network: env.Network, Logger: env.Logger}
			if env.ID != c.Without {
				schemaregistry.Listen("")(&o)
			}
			return gregor.Start(ctx, o)
		})
		c.Must(c.TryStartWith(harness.ThreeVoters+harness.RegistryListener+" offsets.topic.num.partitions=1 group.initial.rebalance.delay.ms=0 "+settings, 1, 2, 3))
		awaitSchemasInSync(c)
		test(c)
	})
}

func awaitSchemasInSync(c *harness.RegistryCluster) {
	c.Helper()
	c.AwaitTopic(topic.Schemas, 1, 2, 3)
	for node := 1; node <= 3; node++ {
		c.AwaitISR(node, topic.Schemas, 3, time.Minute)
	}
}

// roles returns the leader of _schemas and the other two nodes, as a node knows them.
func roles(c *harness.RegistryCluster, node int) (leader, second, third int) {
	leader = int(c.FirstPartition(node, topic.Schemas).Leader)
	return leader, leader%3 + 1, (leader+1)%3 + 1
}

// The registry starts while the brokers of a new cluster are still fenced, and so cannot lead its topic.
func TestSchemasTopicIsCreatedWithoutWarning(t *testing.T) {
	withRegistry(t, "", func(c *harness.RegistryCluster) {
		c.Register(1, 1, 1)
		if lines := c.Logged(0, "could not be created automatically"); lines != nil {
			c.Fatal(strings.Join(lines, ""))
		}
	})
}

// The links are slow, so the other nodes have not replayed a write when it is acknowledged.
func TestSchemaIsReadableOnAllNodesAtOnce(t *testing.T) {
	withRegistry(t, "", func(c *harness.RegistryCluster) {
		leader, second, third := roles(c, 1)
		c.Link(leader, third).SetDelay(func() time.Duration { return 100 * time.Millisecond })
		for i, node := range []int{leader, second, third} {
			id := i + 1
			c.Register(node, id, id)
			c.WantSchema(id, id, third, second, leader)
			c.Registry(node).Must(fmt.Sprint("DELETE /subjects/s", id), "")
			c.Registry(third).Want("GET /subjects", "", "[]")
		}
		c.WantHealth(1, true, "")
	})
}

// With a subject that names no context, an ID may be that of another context. A node must not choose that one only because it has
// not replayed the default context's schema yet.
func TestSchemaIDIsNotConfusedWithOtherContext(t *testing.T) {
	withRegistry(t, "", func(c *harness.RegistryCluster) {
		leader, second, late := roles(c, 1)
		c.Must(c.Reassign(1, topic.Schemas, []int32{int32(leader), int32(second)})) // so that writes do not wait for the third node
		c.AwaitReassigned(1, time.Minute)
		r := c.Registry(leader)
		r.WantID(":.staging:s", registrytest.Numbered(1), 1)
		r.WantID(":.staging:t", registrytest.Numbered(2), 2)
		c.Registry(late).Want("GET /schemas/ids/2?subject=t", "", registrytest.Numbered(2))
		c.Link(leader, late).SetDelay(func() time.Duration { return 200 * time.Millisecond })
		r.WantID("s", registrytest.Numbered(3), 1)
		c.Registry(late).Want("GET /schemas/ids/1?subject=s", "", registrytest.Numbered(3))

		for _, other := range []int{leader, second} {
			c.Link(other, late).Cut()
		}
		r.WantID("t", registrytest.Numbered(4), 2)
		c.Registry(late).WantError("GET /schemas/ids/2?subject=t", "", 50004)
		c.Registry(late).Want("GET /schemas/ids/1?subject=unrelated", "", registrytest.Numbered(3))
		c.Network.Heal()
	})
}

// Compaction empties the first segments, and a new replica that copies the rest becomes the leader. That is no loss, and the
// deleted ID stays retired.
func TestCompactedSchemasMoveToNewLeader(t *testing.T) {
	withRegistry(t, "log.roll.ms=500 log.cleaner.delete.retention.ms=1000 log.cleaner.min.cleanable.ratio=0.001 log.cleaner.backoff.ms=500", func(c *harness.RegistryCluster) {
		leader, second, _ := roles(c, 1)
		r := c.Registry(leader)
		r.WantID(":.c:s", registrytest.Numbered(1), 1)
		c.Register(leader, 1, 1)
		time.Sleep(time.Second)
		for _, path := range []string{"/subjects/s1", "/subjects/s1?permanent=true", "/subjects/:.c:s", "/subjects/:.c:s?permanent=true", "/contexts/.c"} {
			r.Must("DELETE "+path, "")
		}
		c.Poll(time.Second, time.Minute, func() error {
			r.Must("PUT /config", `{"compatibility":"NONE"}`) // rolls the segment
			if batches := c.Batches(leader, topic.Partition{Topic: topic.Schemas}); strings.Contains(fmt.Sprintf("%s", batches), `"SCHEMA"`) {
				return errors.New("the topic still has a record of a deleted version")
			}
			return nil
		})
		c.Must(c.TryStartWith(harness.ThreeVoters+harness.BrokerOnly+harness.RegistryListener, 4))
		c.AwaitFenced(1, 4, false, time.Minute)
		c.Must(c.Reassign(1, topic.Schemas, []int32{4, int32(second)}))
		c.AwaitLeader(4, topic.Schemas, 4, time.Minute)
		c.Register(4, 2, 2)
		c.Registry(4).WantID(":.c:s", registrytest.Numbered(2), 2)
	})
}

// Writers on all nodes continue while the leader fails. An acknowledged ID must keep its schema.
func TestSchemaIDsAreUniqueAcrossFailover(t *testing.T) {
	for name, fail := range map[string]func(c *harness.RegistryCluster, node int) (repair func()){
		"power loss": func(c *harness.RegistryCluster, node int) func() {
			c.Node(node).Crash(nil)
			return func() { c.Start(node) }
		},
		"partition": func(c *harness.RegistryCluster, node int) func() {
			for _, other := range []int{node%3 + 1, (node+1)%3 + 1} { // clients still reach the old leader
				c.Link(node, other).Cut()
				c.Link(other, node).Cut()
			}
			return c.Network.Heal
		},
	} {
		t.Run(name, func(t *testing.T) {
			withRegistry(t, "", func(c *harness.RegistryCluster) { registerDuring(c, fail) })
		})
	}
}

func registerDuring(c *harness.RegistryCluster, fail func(c *harness.RegistryCluster, node int) (repair func())) {
	var mu sync.Mutex
	acknowledged := map[int]int{} // schemas by ID
	ctx, stop := context.WithCancel(c.Context())
	var writers sync.WaitGroup
	defer writers.Wait()
	defer stop()
	for node := 1; node <= 3; node++ {
		writers.Go(func() {
			for n := node; ctx.Err() == nil; n += 3 {
				if resp, err := c.Registry(node).Try(fmt.Sprintf("POST /subjects/s%d/versions", n), registrytest.Numbered(n)); err == nil && resp.Status == http.StatusOK {
					mu.Lock()
					if other, taken := acknowledged[resp.ID()]; taken {
						c.Errorf("the schemas %d and %d both got the ID %d", other, n, resp.ID())
					}
					acknowledged[resp.ID()] = n
					mu.Unlock()
				}
				time.Sleep(500 * time.Millisecond)
			}
		})
	}
	count := func() int {
		mu.Lock()
		defer mu.Unlock()
		return len(acknowledged)
	}
	awaitProgress := func() {
		c.Helper()
		want := count() + 6
		c.Await(time.Minute, func() error {
			if got := count(); got < want {
				return fmt.Errorf("%d schemas are registered, want %d", got, want)
			}
			return nil
		})
	}
	awaitProgress()
	leader, second, third := roles(c, 1)
	for _, other := range []int{second, third} { // so that writes are in flight when the leader fails
		c.Link(leader, other).SetDelay(func() time.Duration { return 50 * time.Millisecond })
	}
	awaitProgress()
	repair := fail(c, leader)
	awaitProgress()
	repair()
	awaitSchemasInSync(c)
	awaitProgress()
	stop()
	writers.Wait()
	for id, n := range acknowledged {
		c.WantSchema(id, n, 1, 2, 3)
	}
}

// A node that cannot reach the leader serves what it has, and never claims that a schema does not exist.
func TestIsolatedRegistryIsStale(t *testing.T) {
	withRegistry(t, "", func(c *harness.RegistryCluster) {
		leader, second, isolated := roles(c, 1)
		c.Register(leader, 1, 1)
		c.WantSchema(1, 1, isolated)
		for _, other := range []int{leader, second} {
			c.Link(isolated, other).Cut()
			c.Link(other, isolated).Cut()
		}
		c.AwaitISR(leader, topic.Schemas, 2, time.Minute)
		c.Register(second, 2, 2)

		r := c.Registry(isolated)
		c.WantSchema(1, 1, isolated)
		r.WantError("GET /schemas/ids/2", "", 50004)
		r.WantError("POST /subjects/s3/versions", registrytest.Numbered(3), 50004)
		stale := r.Must("GET /subjects", "")
		c.Want("isolated", []string{stale.Body, stale.Header.Get("Gregor-Stale")}, `[["s1"] true]`)

		c.Network.Heal()
		awaitSchemasInSync(c)
		c.WantSchema(2, 2, isolated)
		c.Register(isolated, 3, 3)
	})
}

// All replicas lose the topic, and the nodes restart, so that only the metadata knows the highest ID.
func TestDeletedSchemasTopicStopsAllNodes(t *testing.T) {
	withRegistry(t, "", func(c *harness.RegistryCluster) {
		c.Register(1, 1, 1)
		c.Register(2, 2, 2)
		c.WantSchema(2, 2, 1, 2, 3)
		unprotectTopics(c.TestCluster, topic.Schemas)
		c.WantCode("DeleteTopics", harness.Request[*kmsg.DeleteTopicsResponse](c.TestCluster, 1, 9092, 3, &kmsg.DeleteTopicsRequest{TimeoutMillis: 5000, TopicNames: []string{topic.Schemas}}).Topics[0].ErrorCode, nil)
		unprotectTopics(c.TestCluster, "")
		c.WantSchema(2, 2, 1, 2, 3)
		c.Stop(3)
		c.Start(3)
		for node := 1; node <= 3; node++ {
			c.Registry(node).WantError("POST /subjects/s3/versions", registrytest.Numbered(3), 50001, "it was deleted", "accept-loss")
		}
		c.WantHealth(1, false, "it was deleted")

		c.Registry(3).Want("POST /gregor/accept-loss", `{"execute":true}`, `{"accepted":true,"certain":true,"highestId":2,"nextId":3}`)
		awaitSchemasInSync(c)
		c.Register(1, 3, 3)
		for node := 1; node <= 3; node++ {
			c.Registry(node).Want("GET /subjects", "", `["s3"]`)
		}
		c.WantHealth(1, true, "")
	})
}

// A corrupt batch on the leader is repaired from another replica, and the registry continues without an operator.
func TestRegistryContinuesAfterRepair(t *testing.T) {
	withRegistry(t, "", func(c *harness.RegistryCluster) {
		for n := 1; n <= 3; n++ {
			c.Register(1, n, n)
		}
		leader, second, _ := roles(c, 1)
		c.Stop(leader)
		c.CorruptSecondBatch(leader, topic.Schemas)
		c.Start(leader)
		awaitSchemasInSync(c)
		c.Must(c.ElectPreferred(second, topic.Schemas))
		c.AwaitLeader(leader, topic.Schemas, int32(leader), time.Minute)
		c.Await(2*time.Minute, func() error {
			if resp := c.Registry(leader).Do("POST /subjects/s4/versions", registrytest.Numbered(4)); resp.ID() != 4 {
				return fmt.Errorf("got %s, want the ID 4", resp.Body)
			}
			return nil
		})
		for n := 1; n <= 4; n++ {
			c.WantSchema(n, n, 1, 2, 3)
		}
	})
}

func TestRestoreIncludesSchemas(t *testing.T) {
	const settings = harness.RestoreSettings + harness.ThreeVoters + harness.RegistryListener
	withRegistry(t, settings+" gregor.tier=file:///old", func(c *harness.RegistryCluster) {
		r := c.Registry(1)
		c.CreateTopic("t", 1)
		c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "remote.storage.enable", "true") // backups begin with the first tiered topic
		for n := 1; n <= 3; n++ {
			c.Register(n, n, n)
		}
		r.WantID(":.staging:s", registrytest.Numbered(7), 1)
		r.Must("PUT /config/s1", `{"compatibility":"FULL"}`)
		r.Must("DELETE /subjects/s2", "")
		r.Must("DELETE /subjects/s3", "")
		r.Must("DELETE /subjects/s3?permanent=true", "")
		before := r.Must("GET /schemas?deleted=true", "").Body
		time.Sleep(11 * time.Second) // two backup intervals
		for node := 1; node <= 3; node++ {
			c.Node(node).ReplaceDisk()
		}

		if report := c.RestoreFrom("file:///old", "file:///new"); len(report.Missing) > 0 {
			c.Errorf("reported as missing: %+v", report.Missing)
		}
		c.Must(c.TryStartWith(settings+" log.dirs=/restored/{id} gregor.tier=file:///new", 1, 2, 3))
		awaitSchemasInSync(c)
		for node := 1; node <= 3; node++ {
			c.Registry(node).Want("GET /schemas?deleted=true", "", before)
		}
		r.Want("GET /config/s1", "", `{"compatibilityLevel":"FULL"}`)

		// The old cluster may have given out IDs after its last backup, so the registry skips many. An operator can skip more.
		c.Register(2, 4, 100003)
		r.WantID(":.staging:t", registrytest.Numbered(8), 100003)
		r.Want("POST /gregor/accept-loss", `{"execute":true,"nextId":100}`, `{"accepted":true,"nextId":100004}`)
		r.Want("POST /gregor/accept-loss", `{"execute":true,"nextId":500000}`, `{"accepted":true}`)
		c.Register(3, 5, 500000)
		c.WantSchema(1, 1, 1, 2, 3)
	})
}

// withBackedUpSchema runs a test on a cluster whose tier has a backup with one schema.
func withBackedUpSchema(t *testing.T, test func(c *harness.RegistryCluster, settings string)) {
	const settings = harness.RestoreSettings + harness.ThreeVoters + harness.RegistryListener
	withRegistry(t, settings+" gregor.tier=file:///old", func(c *harness.RegistryCluster) {
		c.CreateTopic("t", 1)
		c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "remote.storage.enable", "true")
		c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "segment.ms", "1000")
		c.Register(1, 1, 1)
		for range 3 {
			c.Produce("t", "v")
			time.Sleep(20 * time.Second)
		}
		test(c, settings)
	})
}

func TestRestoreWithoutSchemasSkipsIDs(t *testing.T) {
	t.Parallel()
	for name, adjust := range map[string]func(*restore.Options){
		"excluded":       func(o *restore.Options) { o.Exclude = []string{topic.Schemas} },
		"without backup": func(o *restore.Options) { o.WithoutBackup, o.AllowWiderAccess = true, true },
	} {
		t.Run(name, func(t *testing.T) {
			withBackedUpSchema(t, func(c *harness.RegistryCluster, settings string) {
				for node := 1; node <= 3; node++ {
					c.Node(node).ReplaceDisk()
				}
				c.AdjustRestore = adjust
				c.RestoreFrom("file:///old", "file:///new", 1, 2, 3)
				c.Must(c.TryStartWith(settings+" log.dirs=/restored/{id} gregor.tier=file:///new", 1, 2, 3))
				awaitSchemasInSync(c)
				r := c.Registry(1)
				r.Want("GET /subjects", "", "[]")
				if name == "excluded" { // the metadata shows the loss
					r.WantError("POST /subjects/s2/versions", registrytest.Numbered(2), 50001, "were acknowledged")
					c.Must(c.TryAccept("schemas-lost cluster"))
				}
				var registered struct{ ID int }
				c.Must(json.Unmarshal([]byte(r.Must("POST /subjects/s2/versions", registrytest.Numbered(2)).Body), &registered))
				c.Want("IDs are skipped", registered.ID >= 100_000, true)
			})
		})
	}
}

func TestRollbackThatTheTierShowsStopsWrites(t *testing.T) {
	withBackedUpSchema(t, func(c *harness.RegistryCluster, settings string) {
		c.Stop(1, 2, 3)
		rollBack := c.BackUp(1, 2, 3)
		c.Start(1, 2, 3)
		awaitSchemasInSync(c)
		c.Register(1, 2, 2)
		time.Sleep(time.Minute)
		c.Kill(1, 2, 3)
		rollBack()
		c.Start(1, 2, 3)
		time.Sleep(time.Minute)
		c.WantHealth(1, false, "rolled back to a snapshot")
		c.Registry(1).WantError("POST /subjects/s3/versions", registrytest.Numbered(3), 50001, "older disk")
	})
}

// While a broker is cut off, a new one records metadata in the tier that the first has not received.
func TestLateMetadataIsNoRollback(t *testing.T) {
	const settings = harness.RestoreSettings + harness.ThreeVoters + harness.RegistryListener + " gregor.tier=file:///tier gregor.fast.failover.enable=false "
	withRegistry(t, settings, func(c *harness.RegistryCluster) {
		c.CreateTopic("t", 1)
		c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "remote.storage.enable", "true")
		c.Register(1, 1, 1)
		c.Must(c.TryStartWith(settings+harness.BrokerOnly, 4, 5))
		time.Sleep(time.Minute)
		c.Stop(5)
		for _, value := range []string{"60000", "70000"} { // the second change makes each broker check the tier two seconds later
			c.WantCode("segment.ms", c.AlterConfig(1, 9092, kmsg.ConfigResourceTypeTopic, "t", "segment.ms", value), nil)
			time.Sleep(100 * time.Millisecond)
		}
		c.CutFromNodes(4)
		c.Start(5)
		time.Sleep(8500 * time.Millisecond)
		c.Network.Heal()
		time.Sleep(time.Minute)
		c.Register(1, 2, 2)
		c.WantHealth(1, true, "")
		logged := c.Node(4).Logged()
		c.Want("broker 4 has noticed its lag", strings.Contains(logged, "metadata that this broker has not received"), true)
		c.Want("broker 4 has reported a rollback", strings.Contains(logged, "rolled back"), false)
	})
}

// The voters with old disks cannot notice the loss until the intact node returns. Their restarts raise the leader epochs, so any
// record that the registry wrote would make their log win against the intact one.
func TestNodeWithNewerMetadataStopsWrites(t *testing.T) {
	harness.RunSupervised(t, func(nodes *harness.TestCluster) {
		c := &harness.RegistryCluster{TestCluster: nodes}
		c.StartWith(harness.ThreeVoters+harness.RegistryListener, 1, 2, 3)
		time.Sleep(time.Minute)
		c.Register(1, 1, 1)
		rollBack := c.BackUp(1, 2)
		time.Sleep(time.Minute)
		c.Register(1, 2, 2)
		time.Sleep(time.Minute)
		c.Kill(1, 2, 3)
		rollBack()
		for range 4 {
			c.Start(1, 2)
			time.Sleep(time.Minute)
			c.Stop(1)
			time.Sleep(time.Minute)
			c.Stop(2)
		}
		c.Start(1, 2)
		time.Sleep(time.Minute)
		c.Start(3)
		time.Sleep(time.Minute)
		c.WantHealth(1, false, "stopped until a recovery")
		c.Registry(1).WantError("POST /subjects/s3/versions", registrytest.Numbered(3), 50001, "older disk")
		c.Registry(1).WantError("POST /gregor/accept-loss", `{"execute":true,"nextId":100}`, 50001, "rolled back")
		began := time.Now()
		if _, err := c.Registry(3).Try("GET /subjects", ""); err == nil || time.Since(began) > time.Second {
			c.Errorf("the stopped node: got %v after %v, want an error at once", err, time.Since(began))
		}

		c.Want("source", c.WantRecovery(1, recoveryplan.Request{Execute: true}, "").Source, 3)
		time.Sleep(2 * time.Minute)
		c.WantSchema(2, 2, 1, 2, 3)
		c.Register(3, 3, 100002)
	})
}

// The topic's only replica is on the intact node, so it has no leader while that node reports the rollback.
func TestRollbackIsRememberedWithoutLeader(t *testing.T) {
	harness.RunSupervised(t, func(nodes *harness.TestCluster) {
		c := &harness.RegistryCluster{TestCluster: nodes}
		c.StartWith(harness.ThreeVoters+harness.RegistryListener+" gregor.registry.topic.replication.factor=1 gregor.registry.topic.min.isr=1", 1, 2, 3)
		time.Sleep(time.Minute)
		c.Register(1, 1, 1)
		intact, second, third := roles(c, 1)
		rollBack := c.BackUp(second, third)
		time.Sleep(time.Minute)
		c.Register(intact, 2, 2)
		time.Sleep(time.Minute)
		c.Kill(1, 2, 3)
		rollBack()
		c.Start(second, third)
		time.Sleep(time.Minute)
		c.Must(harness.TryCreate(c.Context(), c.ClientOf(int32(second)), harness.Assigned("other", int32(second)))) // prevents an automatic recovery
		c.Start(intact)
		time.Sleep(time.Minute)
		c.WantHealth(second, false, "stopped until a recovery")
		c.Stop(intact, second, third)
		const metadataDir = "/data/__cluster_metadata-0"
		stored, err := c.Node(second).Disk.ReadDir(metadataDir)
		c.Must(err)
		found := false
		for _, file := range stored {
			data, err := vfs.ReadFile(c.Node(second).Disk, metadataDir+"/"+file.Name(), 1<<26)
			c.Must(err)
			found = found || bytes.Contains(data, []byte(`"rolledBackAt"`))
		}
		if !found {
			c.Error("the metadata does not record the rollback")
		}
	})
}

// The leader applies the ACLs of the client, not those of the broker that forwards the write.
func TestForwardedWriteKeepsItsPrincipal(t *testing.T) {
	const settings = "listeners=PLAINTEXT://n{id}:9092,C://n{id}:9093,USERS://n{id}:9094 listener.security.protocol.map=PLAINTEXT:PLAINTEXT,C:PLAINTEXT,USERS:SASL_PLAINTEXT " +
		"gregor.accept.open.controller=true sasl.enabled.mechanisms=PLAIN authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer super.users=User:ANONYMOUS " +
		`listener.name.users.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule/**/required/**/user_alice="secret";`
	withRegistry(t, settings, func(c *harness.RegistryCluster) {
		bindings, err := admin.ParseBindings("alice", "write", "topic:orders")
		c.Must(err)
		bindings[0].Permission, bindings[0].Host = acl.Allow, acl.Wildcard
		c.Must(c.Operator(1).AddACL(c.Context(), bindings[0]))
		time.Sleep(time.Second)
		leader, second, _ := roles(c, 1)
		viaHTTPS := func(node int) registrytest.Client { return c.Registry(node).With("X-Forwarded-Proto", "https") }
		alice := viaHTTPS(second).With("Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte("alice:secret")))
		alice.WantID("orders-value", registrytest.Numbered(1), 1)
		viaHTTPS(leader).WantError("GET /schemas/ids/1", "", 40101)

		reference := `"references":[{"name":"X","subject":"payments-value","version":1}]`
		alice.WantError("POST /subjects/orders-key/versions", registrytest.Numbered(2, reference), 40301, "payments-value")
	})
}

// A producer may use an ID on any leader as soon as it has it, even on a broker without a registry listener.
func TestValidationOnAnotherBroker(t *testing.T) {
	withRegistry(t, "", func(c *harness.RegistryCluster) {
		c.Must(c.TryStartWith(harness.ThreeVoters+harness.BrokerOnly, 4))
		c.AwaitFenced(1, 4, false, time.Minute)
		c.CreateTopic("t", 4)
		c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "confluent.value.schema.validation", "true")
		leader, _, _ := roles(c, 1)
		client := c.FastClient(kgo.DefaultProduceTopic("t"))
		produce := func(id byte) error {
			return client.ProduceSync(c.Context(), kgo.SliceRecord([]byte{0, 0, 0, 0, id, 'x'})).FirstErr()
		}
		c.Want("an unknown ID", strings.HasPrefix(fmt.Sprint(produce(1)), kerr.InvalidRecord.Message), true)
		c.Link(leader, 4).SetDelay(func() time.Duration { return 200 * time.Millisecond })
		c.Registry(leader).WantID("t-value", registrytest.Numbered(1), 1)
		c.Must(produce(1))
	})
}

// A broker without the registry can neither validate records nor execute writes.
func TestBrokerWithoutRegistry(t *testing.T) {
	withRegistry(t, "", func(c *harness.RegistryCluster) {
		c.Register(1, 1, 1)
		c.Without = 4
		c.Must(c.TryStartWith(harness.ThreeVoters+harness.BrokerOnly, 4))
		c.AwaitFenced(1, 4, false, time.Minute)
		c.CreateTopic("t", 1)
		c.WantCode("validation", c.AlterConfig(1, 9092, kmsg.ConfigResourceTypeTopic, "t", "confluent.value.schema.validation", "true"), kerr.InvalidConfig)

		c.Must(c.Reassign(1, topic.Schemas, []int32{4, 1, 2}))
		c.AwaitReassigned(1, time.Minute)
		if c.FirstPartition(1, topic.Schemas).Leader != 4 {
			c.Must(c.ElectPreferred(1, topic.Schemas))
		}
		c.AwaitLeader(3, topic.Schemas, 4, time.Minute)
		c.Registry(3).Want("GET /subjects", "", `["s1"]`)
		c.Register(3, 1, 1)
		c.Registry(3).WantError("POST /subjects/s2/versions", registrytest.Numbered(2), 50004, "broker 4 leads")

		c.Stop(4)
		c.AwaitISR(3, topic.Schemas, 2, time.Minute)
		c.Register(3, 2, 2)
	})
}
