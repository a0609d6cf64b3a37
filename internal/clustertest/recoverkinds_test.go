package clustertest

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/admin"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/quorum/rebuild"
	"github.com/gregor-kafka/gregor/internal/security"
	"github.com/gregor-kafka/gregor/internal/security/scram"
	"github.com/gregor-kafka/gregor/vfs"
)

// A broker that waits for the quorum uses the users and ACLs in its own metadata log.
func TestRecoverIsAuthorized(t *testing.T) {
	runSupervised(t, func(c *testCluster) {
		const acls = " authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer super.users=User:ANONYMOUS"
		c.start(recoveryController+acls, 4, 5, 6)
		c.start(recoveryBroker+acls+" listeners=PLAINTEXT://n1:9092,SASL_PLAINTEXT://n1:9094,OUT://n1:9095 sasl.enabled.mechanisms=SCRAM-SHA-256"+
			" listener.security.protocol.map=PLAINTEXT:PLAINTEXT,C:PLAINTEXT,OUT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT", 1)
		operator := c.operator(1)
		for user, operation := range map[string]string{"alice": "alter", "bob": "describe"} {
			_, err := operator.SetPassword(c.Context(), user, security.Hide("secret"), []scram.Mechanism{scram.SHA256}, 4096)
			c.Must(err)
			bindings, err := admin.ParseBindings(user, operation, "cluster")
			c.Must(err)
			c.Must(operator.AddACL(c.Context(), bindings[0]))
		}
		time.Sleep(time.Second)
		f := func(user, password, want string) {
			c.Helper()
			credentials := &admin.Credentials{Mechanism: "SCRAM-SHA-256", User: user, Secret: security.Hide(password)}
			_, err := admin.Brokers{Addresses: []string{"n1:9094"}, Dial: c.Dial, Credentials: credentials}.Recover(c.Context(), rebuild.Request{})
			if !strings.Contains(fmt.Sprint(err), want) {
				c.Errorf("%s: got %v, want %s", user, err, want)
			}
		}
		for range 2 { // running, and then waiting
			f("alice", "secret", "<nil>")
			f("alice", "wrong", "rejected the authentication")
			f("bob", "secret", "CLUSTER_AUTHORIZATION_FAILED")
			c.Kill(5, 6, 1)
			c.Start(1)
			time.Sleep(15 * time.Second)
		}
		nc, err := c.Dial(c.Context(), "tcp", "n1:9095")
		c.Must(err)
		defer nc.Close()
		c.want("a node's request on a client listener", rebuild.Call(c.Context(), nc, extension.RecoverNodeKey, nil, nil), "listener OUT does not serve other nodes")
	})
}

// A single node's metadata log is restored from a backup, so its replica is ahead.
func TestRecoverStandaloneNode(t *testing.T) {
	runSupervised(t, func(c *testCluster) {
		const dir = "/data/__cluster_metadata-0/"
		restart := func() {
			c.Kill(1)
			c.Start(1)
			time.Sleep(5 * time.Second)
		}
		c.Configure([]string{standalone}, 1)
		restart()
		c.Must(tryCreate(c.Context(), c.clientOf(1), assigned("t", 1)))
		backup := c.Node(1).Disk.CrashClone(nil)
		for range 4 {
			restart()
			c.produce("t", "a")
		}
		c.Kill(1)
		disk := c.Node(1).Disk
		segment, err := vfs.ReadFile(backup, dir+"00000000000000000000.log", 1<<20)
		c.Must(err)
		c.Must(vfs.RemoveAll(disk, dir))
		c.Must(disk.Mkdir(dir, 0o755))
		c.Must(vfs.WriteFileAtomic(disk, dir+"00000000000000000000.log", segment))
		restart()
		c.want("stopped replicas", c.wantRecovery(1, executeRecovery, "").Nodes[0].StoppedReplicas, 1)
		time.Sleep(5 * time.Second)
		c.produce("t", "b") // a reused producer ID would make it a duplicate
		c.wantValues("t", append(slices.Repeat([]string{"a"}, 4), "b")...)
		c.wantRecovery(1, executeRecovery, "the quorum works")
	})
}

func TestRecoverStaticQuorum(t *testing.T) {
	runSupervised(t, func(c *testCluster) {
		old := metalog.Bootstrap{Records: []metadata.Record{&metadata.FeatureLevelRecord{Name: metadata.MetadataVersion, FeatureLevel: metadata.Level3_9IV0 - 1}}}
		for id := 4; id <= 6; id++ {
			c.Must(metalog.Format(c.Node(id).Disk, "/data", old, 0))
		}
		c.startSeparate("")
		c.Stop(4)
		c.writeLate()
		c.Kill(5, 6)
		c.loseDisks(5, 6)
		c.start(recoveryController, 4)
		c.want("static", c.wantRecovery(1, executeRecovery, "").Static, true)
		c.start(recoveryController, 5, 6)
		c.wantRecovered()
		c.wantHealth(1, true, "3 brokers, 3 voters")
	})
}
