package controllers

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/quorum/recoveryplan"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/security/scram"
	"github.com/gregor-kafka/gregor/internal/support/security"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/vfs"
)

// A broker that waits for the quorum uses the users and ACLs in its own metadata log.
func TestRecoverIsAuthorized(t *testing.T) {
	harness.RunSupervised(t, func(c *harness.TestCluster) {
		const acls = " authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer super.users=User:ANONYMOUS"
		c.StartWith(harness.RecoveryController+acls, 4, 5, 6)
		c.StartWith(harness.RecoveryBroker+acls+" listeners=PLAINTEXT://n1:9092,SASL_PLAINTEXT://n1:9094,OUT://n1:9095 sasl.enabled.mechanisms=SCRAM-SHA-256"+
			" listener.security.protocol.map=PLAINTEXT:PLAINTEXT,C:PLAINTEXT,OUT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT gregor.accept.open.controller=true", 1)
		operator := c.Operator(1)
		for user, operation := range map[string]string{"alice": "alter", "bob": "describe"} {
			_, err := operator.SetPassword(c.Context(), user, security.Hide("secret"), []scram.Mechanism{scram.SHA256}, 4096)
			c.Must(err)
			bindings, err := admin.ParseBindings(user, operation, "cluster")
			c.Must(err)
			bindings[0].Permission, bindings[0].Host = acl.Allow, acl.Wildcard
			c.Must(operator.AddACL(c.Context(), bindings[0]))
		}
		time.Sleep(time.Second)
		f := func(user, password, want string) {
			c.Helper()
			credentials := &admin.Credentials{Mechanism: "SCRAM-SHA-256", User: user, Secret: security.Hide(password)}
			_, err := admin.Brokers{Addresses: []string{"n1:9094"}, Dial: c.Dial, Credentials: credentials}.Recover(c.Context(), recoveryplan.Request{})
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
		c.Want("a node's request on a client listener", recoveryplan.Call(c.Context(), nc, extension.RecoverNodeKey, nil, nil), "listener OUT does not serve other nodes")
	})
}

// A single node's metadata log loses its end. The flag stays set, and raises the epochs once.
func TestAcceptedLossReusesNoEpoch(t *testing.T) {
	harness.RunSupervised(t, func(c *harness.TestCluster) {
		const dir = "/data/__cluster_metadata-0/"
		restart := func() {
			c.Kill(1)
			c.Start(1)
			time.Sleep(5 * time.Second)
		}
		c.Configure([]string{harness.Standalone}, 1)
		restart()
		c.Must(harness.TryCreate(c.Context(), c.ClientOf(1), harness.Assigned("t", 1)))
		backup := c.Node(1).Disk.CrashClone(nil)
		for range 4 {
			restart()
			c.Produce("t", "a")
		}
		c.Stop(1)
		disk := c.Node(1).Disk
		segment, err := vfs.ReadFile(backup, dir+"00000000000000000000.log", 1<<20)
		c.Must(err)
		c.Configure([]string{harness.Standalone, "gregor.accept.metadata.loss=true"}, 1)
		c.Must(vfs.WriteFileAtomic(disk, dir+"00000000000000000000.log", segment))
		restart()
		restart()
		c.Want("recoveries", c.FirstPartition(1, "t").LeaderEpoch/1_000_000, 1)
		c.Produce("t", "b") // a reused producer ID would make it a duplicate
		c.WantValues("t", append(slices.Repeat([]string{"a"}, 4), "b")...)
		c.WantRecovery(1, harness.ExecuteRecovery, "the quorum works")
	})
}

// All copies of the metadata go back, so only the partitions' logs show the loss.
func TestRecoverResumesStoppedReplicas(t *testing.T) {
	harness.RunSupervised(t, func(c *harness.TestCluster) {
		c.StartSeparate("")
		writeLate(c)
		backups := map[int]*vfs.Mem{}
		for id := 4; id <= 6; id++ {
			backups[id] = c.Node(id).Disk.CrashClone(nil)
		}
		for range 8 {
			leader := int(c.FirstPartition(1, "t").Leader)
			c.Stop(leader)
			c.StartWith(harness.RecoveryBroker, leader)
		}
		c.Produce("t", "c")
		c.Kill(4, 5, 6, 1, 2, 3)
		for id := 1; id <= 3; id++ {
			c.Node(id + 3).Disk = backups[id+3]
			c.Must(vfs.RemoveAll(c.Node(id).Disk, "/data/__cluster_metadata-0"))
		}
		c.Start(1, 2, 3, 4, 5, 6)
		time.Sleep(time.Minute)
		c.Want("stopped replicas", c.WantRecovery(1, harness.ExecuteRecovery, "").Nodes[0].StoppedReplicas > 0, true)
		time.Sleep(time.Minute)
		c.WantValues("t", "a", "b", "c")
		c.WantHealth(1, true, "3 brokers, 3 voters")
	})
}

func TestRecoverStaticQuorum(t *testing.T) {
	harness.RunSupervised(t, func(c *harness.TestCluster) {
		old := metalog.Bootstrap{Records: []metadata.Record{&metadata.FeatureLevelRecord{Name: metadata.MetadataVersion, FeatureLevel: metadata.Level3_9IV0 - 1}}}
		for id := 4; id <= 6; id++ {
			c.Must(metalog.Format(c.Node(id).Disk, "/data", old, 0))
		}
		c.StartSeparate("")
		c.Stop(4)
		writeLate(c)
		c.Kill(5, 6)
		c.LoseDisks(5, 6)
		c.StartWith(harness.RecoveryController, 4)
		c.Want("static", c.WantRecovery(1, harness.ExecuteRecovery, "").Static, true)
		c.StartWith(harness.RecoveryController, 5, 6)
		wantRecovered(c)
		c.WantHealth(1, true, "3 brokers, 3 voters")
	})
}
