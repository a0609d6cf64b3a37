package broker

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	franzscram "github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/security/certs"
	"github.com/gregor-kafka/gregor/internal/security/scram"
	"github.com/gregor-kafka/gregor/internal/support/security"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/memnet"
	"github.com/gregor-kafka/gregor/vfs"
)

// copyKafkaDir returns a copy of a directory that Apache Kafka wrote (see testdata/security/make.sh).
func copyKafkaDir(t *testing.T, name string) string {
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS("testdata/security/"+name)); err != nil {
		t.Fatal(err)
	}
	return dir
}

// usersOfPencil returns the SCRAM users whose password is "pencil".
func usersOfPencil(b *Broker) (names []string) {
	for r := range b.quorum.Image().ScramCredentials() {
		m := scram.Mechanism(r.Mechanism)
		if salted, _ := m.Salt(security.Hide("pencil"), r.Salt, int(r.Iterations)); bytes.Equal(m.Credential(salted, nil, 0).StoredKey, r.StoredKey) {
			names = append(names, r.Name)
		}
	}
	slices.Sort(names)
	return names
}

// runWithFirstUser starts the nodes of a cluster in the folders 1, 2, ... of dir, checks their users, stops them and returns their log.
func runWithFirstUser(t *testing.T, dir string, nodes int, quorum, user string, want []string) string {
	network, log, brokers := new(memnet.Network), new(strings.Builder), make([]*Broker, nodes)
	logger := slog.New(slog.NewTextHandler(log, nil))
	var all sync.WaitGroup
	for i := range brokers {
		id := strconv.Itoa(i + 1)
		set := []string{"node.id=" + id, "log.dirs=" + filepath.Join(dir, id), "listeners=PLAINTEXT://n1:9092"}
		if quorum != "" {
			set = append(set, "controller.quorum."+quorum, "process.roles=broker,controller", "controller.listener.names=C", fmt.Sprintf("listeners=PLAINTEXT://n%s:9092,C://n%[1]s:9093", id))
		}
		o := Options{Logger: logger, Env: Env{FS: noSockets{vfs.OS}, Network: network.AddHost("n" + id)}, AddSCRAM: []string{"SCRAM-SHA-256=[password=pencil,name=" + user + "]"}}
		if user == "" {
			o.AddSCRAM = nil
		}
		all.Go(func() {
			var err error
			if o.Config, _, err = config.Parse(nil, "", set); err == nil {
				brokers[i], err = Start(t.Context(), o)
			}
			if err != nil {
				t.Error(err)
			}
		})
	}
	all.Wait()
	if nodes > 1 {
		time.Sleep(time.Second) // followers learn of users that are added after their startup
	}
	for i, b := range brokers {
		if b != nil && !slices.Equal(usersOfPencil(b), want) {
			t.Errorf("node %d: got %v, want %v", i+1, usersOfPencil(b), want)
		}
	}
	for _, b := range brokers {
		if b != nil {
			all.Go(func() { stop(t, b) })
		}
	}
	all.Wait()
	return log.String()
}

// noSockets hides that a file system is the host's, so the broker does not listen on gregor.sock.
type noSockets struct{ vfs.FS }

// A new cluster has the users from kafka-storage format and those given at its first startup, but not those given later.
func TestFirstUsers(t *testing.T) {
	f := func(dir string, nodes int, quorum string, want ...string) {
		bubble.Test(t, func(t *testing.T) {
			for _, user := range []string{"first", "late"} {
				if log := runWithFirstUser(t, dir, nodes, quorum, user, want); strings.Contains(log, "--add-scram has no effect") != (user == "late") {
					t.Errorf("%s: %s", user, log)
				}
			}
		})
	}
	const voters, servers = "voters=1@n1:9093,2@n2:9093,3@n3:9093", "bootstrap.servers=n1:9093,n2:9093,n3:9093"
	f(t.TempDir(), 1, "", "first")
	f(t.TempDir(), 3, voters, "first")
	f(copyKafkaDir(t, "one-4.4.0"), 1, "", "admin", "first")
	f(copyKafkaDir(t, "three-3.9.1"), 1, "voters=1@n1:9093", "admin", "first")
	f(copyKafkaDir(t, "three-3.9.1"), 3, voters, "admin", "first")
	f(copyKafkaDir(t, "three-4.4.0"), 3, servers, "admin", "first")
}

// If a cluster has no users, the first controller that becomes active with --add-scram adds them.
func TestFirstUsersOfExistingCluster(t *testing.T) {
	for nodes, quorum := range map[int]string{1: "voters=1@n1:9093", 3: "voters=1@n1:9093,2@n2:9093,3@n3:9093"} {
		bubble.Test(t, func(t *testing.T) {
			dir := t.TempDir()
			runWithFirstUser(t, dir, nodes, quorum, "", nil)
			if log := runWithFirstUser(t, dir, nodes, quorum, "first", []string{"first"}); strings.Count(log, "added a user of --add-scram") != 1 {
				t.Error(log)
			}
			runWithFirstUser(t, dir, nodes, quorum, "late", []string{"first"})
		})
	}
}

// A listener on which no client can authenticate is reported at startup, and when the last user is removed.
func TestListenerWithoutUsers(t *testing.T) {
	runSecured(t, func(f *securedCluster) {
		f.start("SASL_SSL", "listeners=L://n1:9092,S://n1:9094", "listener.security.protocol.map=L:SASL_SSL,S:SASL_SSL", "listener.name.s.sasl.enabled.mechanisms=SCRAM-SHA-512")
		admin := kadm.NewClient(f.client(f.clientTLS(""), as("admin")))
		alter := func(remove []kadm.DeleteSCRAM, add []kadm.UpsertSCRAM, warnings int) {
			f.Helper()
			_, err := admin.AlterUserSCRAMs(f.Context(), remove, add)
			f.Must(err)
			if log := f.logged(); strings.Count(log, "no client can authenticate") != warnings {
				f.Fatalf("want %d warnings, got %s", warnings, log)
			}
		}
		alter(nil, []kadm.UpsertSCRAM{{User: "ann", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "a"}}, 1)
		alter(nil, []kadm.UpsertSCRAM{{User: "ann", Mechanism: kadm.ScramSha512, Iterations: 4096, Password: "a"}}, 1)
		alter([]kadm.DeleteSCRAM{{User: "ann", Mechanism: kadm.ScramSha512}}, nil, 2)
	})
}

// Users, ACLs, quotas and tokens that Apache Kafka wrote take effect.
func TestSecurityOfKafkasDirectory(t *testing.T) {
	b := start(t, copyKafkaDir(t, "used"), withAuthorizer, "super.users=User:admin", "delegation.token.secret.key=key",
		"listeners=SASL_PLAINTEXT://127.0.0.1:0", "inter.broker.listener.name=SASL_PLAINTEXT", "sasl.enabled.mechanisms=SCRAM-SHA-256,SCRAM-SHA-512",
		"sasl.mechanism.inter.broker.protocol=SCRAM-SHA-512")
	printed, err := os.ReadFile("testdata/security/token.txt")
	if err != nil {
		t.Fatal(err)
	}
	id, hmac, _ := strings.Cut(strings.TrimSpace(string(printed)), " ")
	for i, auth := range []franzscram.Auth{{User: "alice", Pass: "wonder"}, {User: id, Pass: hmac, IsToken: true}} {
		alice := kadm.NewClient(connect(t, b, kgo.SASL(auth.AsSha256Mechanism())))
		createTopic(t, alice, fmt.Sprint("alice-", i))
		if _, err := alice.CreateTopic(t.Context(), 1, 1, nil, "other"); !errors.Is(err, kerr.TopicAuthorizationFailed) {
			t.Errorf("%s: got %v", auth.User, err)
		}
	}
	root := kadm.NewClient(connect(t, b, kgo.SASL(franzscram.Auth{User: "admin", Pass: "pencil"}.AsSha512Mechanism())))
	if quotas, err := root.DescribeClientQuotas(t.Context(), false, nil); err != nil || len(quotas) != 1 || quotas[0].Values[0].Value != 1024 {
		t.Errorf("got %v, %v", quotas, err)
	}
	raw, _ := base64.StdEncoding.DecodeString(hmac)
	if _, err := root.RenewDelegationToken(t.Context(), raw, 0); err != nil {
		t.Error(err)
	}
}

// Each security change is logged once, with the principal that requested it.
func TestChangesAreLogged(t *testing.T) {
	runSecured(t, func(f *securedCluster) {
		f.start("SASL_SSL", withAuthorizer, "super.users=User:admin")
		client := f.client(f.clientTLS(""), as("admin"))
		admin, acls := kadm.NewClient(client), kadm.NewACLs().Allow("User:ann").AllowHosts("*").Topics("t").ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpRead)
		do := func(_ any, err error) { f.Must(err) }
		do(admin.CreateACLs(f.Context(), acls))
		do(admin.CreateACLs(f.Context(), acls))
		do(admin.AlterUserSCRAMs(f.Context(), nil, []kadm.UpsertSCRAM{{User: "ann", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "x"}}))
		for range 2 {
			do(admin.DeleteACLs(f.Context(), acls))
			do(admin.AlterUserSCRAMs(f.Context(), []kadm.DeleteSCRAM{{User: "ann", Mechanism: kadm.ScramSha256}}, nil))
		}
		f.files.Store("next", f.issue(certs.Leaf{Name: "node", Hosts: []string{"n1", "n2", "n3", "n4"}}))
		f.wantText("does not exist", f.alter(client, 1, "ssl.keystore.location", "none"))
		f.Must(f.alter(client, 1, "ssl.keystore.location", "next"))
		for _, line := range []string{
			`"ACL created" .*User:ann.*Read.* by=User:admin`, `"ACL deleted" .*User:ann.*Read.* by=User:admin`,
			`"password added" .*user=User:ann item=SCRAM-SHA-256 by=User:admin`, `"password removed" .*user=User:ann item=SCRAM-SHA-256 by=User:admin`,
			`"config changed" .*listener.name.l.ssl.keystore.location.* by=User:admin`, `"loaded new TLS certificates" .*listener=L`,
		} {
			if got := regexp.MustCompile("level=INFO msg="+line).FindAllString(f.logged(), -1); len(got) != 1 {
				t.Errorf("%s: got %q, want one line", line, got)
			}
		}
	})
}

// createReaders creates 1,000 ACLs of a user.
func createReaders(tb testing.TB, b *Broker, user string) {
	req, w := &kmsg.CreateACLsRequest{Version: 3}, new(wire.Response)
	for i := range 1000 {
		req.Creations = append(req.Creations, kmsg.CreateACLsRequestCreation{
			ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: "topic-" + strconv.Itoa(i), ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
			Principal: "User:" + user, Host: "*", Operation: kmsg.ACLOperationRead, PermissionType: kmsg.ACLPermissionTypeAllow,
		})
	}
	err := b.api.Handle(tb.Context(), &wire.Request{Key: req.Key(), Version: 3, Body: req.AppendTo(nil), Caller: security.Caller{Principal: "User:root"}}, w)
	if err != nil || !b.channels.Authorizer.Allows(&security.Caller{Principal: security.User(user)}, acl.Action{Operation: acl.Read, Type: acl.Topic, Name: "topic-999"}) {
		tb.Fatal("the ACLs are not in effect: ", err)
	}
}

// startWithACLsAndUsers starts a broker and creates the given number of thousands of ACLs and of users.
func startWithACLsAndUsers(tb testing.TB, dir string, thousands int) *Broker {
	b := start(tb, dir, withAuthorizer, "super.users=User:root")
	for i := range thousands {
		createReaders(tb, b, strconv.Itoa(i))
		users := make([]controller.UserChange, 1000)
		for j := range users {
			users[j] = controller.UserChange{Name: fmt.Sprint("user-", 1000*i+j), Mechanism: scram.SHA512, Iterations: 4096, Salt: make([]byte, 24), SaltedPassword: security.Hide(strings.Repeat("x", 64))}
		}
		if got, err := b.controller.AlterUsers(tb.Context(), users); err != nil || got[0].Err != nil {
			tb.Fatal(got, err)
		}
	}
	return b
}

func TestMetadataIsPrivate(t *testing.T) {
	f := func(thousands int) {
		dir := t.TempDir()
		stop(t, startWithACLsAndUsers(t, dir, thousands))
		for _, pattern := range []string{"*.log", "*.checkpoint"} {
			paths, _ := filepath.Glob(filepath.Join(dir, "__cluster_metadata-0", pattern))
			for _, path := range paths {
				if info, err := os.Stat(path); err != nil || info.Mode()&0o077 != 0 {
					t.Errorf("%s: %v, %v", path, info, err)
				}
			}
			if paths == nil {
				t.Errorf("no %s", pattern)
			}
		}
	}
	f(0)
	f(10) // with a snapshot
}

func BenchmarkCreate1000ACLsAt10000(b *testing.B) {
	broker := startWithACLsAndUsers(b, b.TempDir(), 10)
	for b.Loop() {
		createReaders(b, broker, "new")
		b.StopTimer()
		gone, err := broker.controller.DeleteACLs(b.Context(), []acl.Filter{{Type: acl.Any, Kind: acl.Any, Operation: acl.Any, Permission: acl.Any, Principal: new("User:new")}})
		if err != nil || len(gone[0]) != 1000 {
			b.Fatal(err)
		}
		b.StartTimer()
	}
}

// startWithQuotasAndTokens starts a broker on an in-memory disk, and creates count quotas and count tokens.
func startWithQuotasAndTokens(tb testing.TB, count int) *Broker {
	c, _, err := config.Parse(nil, "", []string{"log.dirs=/data", "listeners=PLAINTEXT://127.0.0.1:0", "delegation.token.secret.key=key"})
	if err != nil {
		tb.Fatal(err)
	}
	b, err := Start(tb.Context(), Options{Config: c, Logger: slog.New(slog.DiscardHandler), Env: Env{FS: vfs.NewMem()}})
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { stop(tb, b) })
	for i := range count {
		name := strconv.Itoa(i)
		wait, err := b.quorum.Propose(tb.Context(), b.quorum.Tail(), []metadata.Record{
			&metadata.ClientQuotaRecord{Entity: []metadata.EntityData{{EntityType: "user", EntityName: &name}}, Key: "producer_byte_rate", Value: 1},
			&controller.Token{TokenID: name, Owner: "User:u", Requester: "User:u", ExpirationTimestamp: math.MaxInt64, MaxTimestamp: math.MaxInt64},
		})
		if err != nil || wait(tb.Context()) != nil {
			tb.Fatal("not committed: ", err)
		}
	}
	return b
}

func BenchmarkOneChangeAmongQuotasAndTokens(b *testing.B) {
	for _, count := range []int{0, 10_000} {
		c := startWithQuotasAndTokens(b, count).controller
		b.Run(fmt.Sprint("quota/", count), func(b *testing.B) {
			change := controller.QuotaChange{Entity: []metadata.EntityData{{EntityType: "user", EntityName: new("u")}}, Ops: []controller.QuotaOp{{Key: "producer_byte_rate"}}}
			for b.Loop() {
				change.Ops[0].Value++
				if errs, err := c.AlterClientQuotas(b.Context(), []controller.QuotaChange{change}, false); err != nil || errs[0] != nil {
					b.Fatal(errs, err)
				}
			}
		})
		b.Run(fmt.Sprint("create and expire a token/", count), func(b *testing.B) {
			for b.Loop() {
				t, err := c.CreateToken(b.Context(), controller.Token{Owner: "User:u", Requester: "User:u"}, 0)
				if err == nil {
					_, err = c.ChangeToken(b.Context(), controller.TokenChange{HMAC: scram.TokenHMAC(security.Hide("key"), t.TokenID), By: "User:u", PeriodMs: -1})
				}
				if err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

func BenchmarkStartWithACLsAndUsers(b *testing.B) {
	for _, thousands := range []int{0, 10} {
		b.Run(strconv.Itoa(1000*thousands), func(b *testing.B) {
			dir := b.TempDir()
			stop(b, startWithACLsAndUsers(b, dir, thousands))
			for b.Loop() {
				broker := startWithACLsAndUsers(b, dir, 0)
				b.StopTimer()
				stop(b, broker)
				b.StartTimer()
			}
		})
	}
}
