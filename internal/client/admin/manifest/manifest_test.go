package manifest

import (
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/gregortest"
	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/support/security"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

func parse(text string) (*File, error) {
	return Parse(Source{
		Name: "dir/kafka.yaml", Text: []byte(text),
		Getenv: func(name string) string { return map[string]string{"FIRST": "pencil", "SECOND": "crayon"}[name] },
		ReadPassword: func(path string) (string, error) {
			if path != filepath.Join("dir", "bob.txt") {
				return "", &fs.PathError{Op: "open", Path: filepath.ToSlash(path), Err: fs.ErrNotExist}
			}
			return "eraser", nil
		},
	})
}

func wantMistakes(t *testing.T, text string, err error, want ...string) {
	t.Helper()
	if err == nil {
		t.Errorf("%q was accepted, want %q", text, want)
		return
	}
	lines := strings.Split(err.Error(), "\n")
	ok := len(lines) == len(want)+1 && lines[len(want)] == "nothing was changed"
	for i := 0; ok && i < len(want); i++ {
		line, part, _ := strings.Cut(want[i], " ")
		ok = strings.HasPrefix(lines[i], "dir/kafka.yaml:"+line+" ") && strings.Contains(lines[i], part)
	}
	if !ok {
		t.Errorf("%q: got\n%v\nwant %q", text, err, want)
	}
}

func TestMistakesOfTheFileAlone(t *testing.T) {
	f := func(text string, want ...string) {
		t.Helper()
		_, err := parse(text)
		wantMistakes(t, text, err, want...)
		if err != nil && strings.Contains(err.Error(), "hunter2") {
			t.Errorf("the error reveals a password: %v", err)
		}
	}
	f("", "1: none of the sections")
	f("topics:\n", "1: none of the sections")
	f("topics:\n  a: {}\n\tb: {}", "3: invalid YAML")
	f("topics: {}\n---\nusers: {}", "2: second YAML document")
	f("topic: {}", "1: did you mean topics")
	f("topics:\n  - name: a", "1: want a mapping")
	f("topics:\n  a:\n    partition: 3\n  b:\n    replicas: 0\n  a: {}", "3: did you mean partitions", "5: want a number from 1", "6: already on line 2")
	f("topics:\n  a b:\n  __consumer_offsets:\n  c.d:\n  c_d:", "2: a b", "3: reserved", "5: collides with c.d on line 4")
	f("topics:\n  a:\n    configs:\n      retention.ms:\n      leader.replication.throttled.replicas: '*'", "4: want a single value", "5: --throttle")
	f("users:\n  a:\n    password: hunter2", "3: use passwordFile or passwordEnv")
	f("users:\n  a: hunter2", "2: want a mapping")
	f("users:\n  a:\n    passwordEnv: UNSET\n  b:\n    passwordFile: absent", "3: the variable UNSET has no password", "5: open dir/absent")
	f("users:\n  a: {passwordEnv: FIRST, passwordFile: bob.txt, mechanisms: [PLAIN], iterations: 1}", "2: both", "2: PLAIN", "2: from 4096")
	f("acls:\n  - {user: a, resource: cluster}\n  - {user: a, operations: [reed], resource: cluster}\n  - {user: a, operations: all, resource: cluster, deny: no}",
		"2: has no operations", "3: reed", "4: want true or false")
	f("acls:\n  - {user: a, operations: all, resource: cluster, host: ''}", "2: the host is empty")
	f("quotas:\n  - {user: a}\n  - {user: b, limits: {producer_byte_rate: fast}}\n  - {user: b, limits: {request_percentage: 1}}",
		"2: needs limits", "3: invalid quota", "4: already on line 3")
	f("x-a: &a {<<: *a}\ntopics: {a: *a}", "1: nested")

	bomb := "x-0: &a0 {partitions: 1}\n"
	for i := range 12 {
		bomb += fmt.Sprintf("x-%d: &a%[1]d {<<: [%s]}\n", i+1, strings.Repeat(fmt.Sprintf("*a%d, ", i), 9))
	}
	if _, err := parse(bomb + "topics: {a: *a12}"); err == nil || !strings.Contains(err.Error(), "aliases expand") {
		t.Errorf("got %v for a file whose aliases multiply", err)
	}
}

func FuzzParse(f *testing.F) {
	f.Add(everything)
	f.Fuzz(func(t *testing.T, text string) {
		if file, err := parse(text); (file == nil) == (err == nil) {
			t.Fatalf("got %v and %v", file, err)
		}
	})
}

type fixture struct {
	*testing.T
	cluster *gregortest.Cluster
	client  *admin.Client
}

func withCluster(t *testing.T, nodes int, authorizer bool, test func(*fixture)) {
	bubble.Test(t, func(t *testing.T) { test(newFixture(t, nodes, authorizer)) })
}

func newFixture(t *testing.T, nodes int, authorizer bool) *fixture {
	options := []gregortest.Option{gregortest.Set("offsets.topic.num.partitions=1")}
	if authorizer {
		options = append(options, gregortest.Set("authorizer.class.name="+config.StandardAuthorizer), gregortest.Set("super.users=User:ANONYMOUS"))
	}
	f := &fixture{T: t, cluster: gregortest.NewCluster(t, nodes, options...)}
	var err error
	f.client, err = admin.Connect(t.Context(), admin.Brokers{Addresses: f.cluster.Addrs(), Dial: f.cluster.Dial})
	f.must(err)
	t.Cleanup(f.client.Close)
	return f
}

func (f *fixture) must(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

func (f *fixture) plan(text string, o Options) (*Plan, error) {
	f.Helper()
	file, err := parse(text)
	f.must(err)
	return NewPlan(f.Context(), f.client, file, o)
}

// apply applies a file, and checks the diff.
func (f *fixture) apply(text string, o Options, want string) {
	f.Helper()
	plan, err := f.plan(text, o)
	f.must(err)
	f.must(plan.Apply(f.Context(), admin.ReassignOptions{}))
	if got := plan.DoneText(); got != strings.TrimPrefix(want, "\n") {
		f.Errorf("got\n%swant\n%s", got, want)
	}
}

func (f *fixture) export() string {
	f.Helper()
	exported, err := Export(f.Context(), f.client, Sections())
	f.must(err)
	return exported.Text()
}

const everything = `
x-compacted: &compacted
  cleanup.policy: [compact, delete]
  min.cleanable.dirty.ratio: 0.50
topics:
  orders:
    partitions: 2
    replicas: 2
    configs: {<<: *compacted, retention.ms: 9223372036854775807, preallocate: False}
  "007":
users:
  alice: {passwordEnv: FIRST, mechanisms: scram-sha-512}
  bob: {passwordFile: bob.txt, iterations: 8192}
acls:
  - {user: alice, operations: [read, describe-configs], resource: "topic:ord*"}
  - {user: "*", operations: all, resource: "transactional-id:t", host: 10.0.0.0/8, deny: true}
quotas:
  - {user: alice, clientId: "*", limits: {producer_byte_rate: 1KiB}}
  - {ip: 10.0.0.1, limits: {connection_creation_rate: 5}}
`

const created = `
+ topic orders: 2 partitions, 2 replicas, cleanup.policy=compact,delete, min.cleanable.dirty.ratio=0.50, preallocate=False, retention.ms=9223372036854775807
+ topic 007: 1 partition, 3 replicas
+ credential alice: SCRAM-SHA-512
+ credential bob: SCRAM-SHA-256
+ credential bob: SCRAM-SHA-512
+ quota user:alice client-id:*: producer_byte_rate=1024
+ quota ip:10.0.0.1: connection_creation_rate=5
+ ACL Allow "User:alice" from "*" to Read Prefixed Topic "ord"
+ ACL Allow "User:alice" from "*" to DescribeConfigs Prefixed Topic "ord"
+ ACL Deny "User:*" from "10.0.0.0/8" to All Literal TransactionalId "t"
`

const matches = "the cluster has everything that the file lists\n"

var pruneAll = Options{Prune: append(Sections(), Configs)}

func TestApplyChangesOnlyDifferences(t *testing.T) {
	withCluster(t, 3, true, func(f *fixture) {
		f.apply(everything, Options{}, created)
		f.apply(everything, pruneAll, matches)
		f.apply(everything, Options{KeepPasswords: true, Prune: pruneAll.Prune}, matches)
		f.apply(f.export(), pruneAll, matches)

		changed := strings.NewReplacer("partitions: 2", "partitions: 3", "replicas: 2", "replicas: 3", "775807", "775806", "1KiB", "2KiB",
			"  bob: {passwordFile: bob.txt, iterations: 8192}\n", "").Replace(everything)
		f.apply(changed, Options{}, `
~ topic orders: replicas 2 -> 3
~ topic orders: partitions 2 -> 3
~ topic config orders: retention.ms 9223372036854775807 -> 9223372036854775806
~ quota user:alice client-id:*: producer_byte_rate 1024 -> 2048
kept although not in the file: 2 credentials (see --prune)
`)
		f.apply(changed, Options{KeepPasswords: true}, matches+"kept although not in the file: 2 credentials (see --prune)\n")
	})
}

func TestUnusualEntries(t *testing.T) {
	withCluster(t, 1, true, func(f *fixture) {
		f.apply("topics: {__heartbeat: {partitions: 2}}", Options{}, "+ topic __heartbeat: 2 partitions, 1 replica\n")
		if text := f.export(); !strings.Contains(text, "__heartbeat") {
			f.Errorf("the export lacks the topic:\n%s", text)
		}
		f.apply("topics: {__heartbeat: {partitions: 1}}", Options{KeepPartitions: true},
			matches+"warning: topic __heartbeat keeps its 2 partitions, although the file has 1\n")
		plan, err := f.plan("acls: [{user: a, operations: read, resource: cluster, host: example.org, deny: true}]", Options{})
		if err != nil || !strings.Contains(plan.Text(), "applies to no client") {
			f.Errorf("got %+v, %v", plan, err)
		}
	})
}

func TestOnlyPruneDeletes(t *testing.T) {
	withCluster(t, 3, true, func(f *fixture) {
		f.apply(everything, Options{}, created)
		_, err := f.client.CreateTopics(f.Context(), admin.CreateOptions{Partitions: 1, ReplicationFactor: 1}, "__reserved")
		f.must(err)
		literalStar := acl.Binding{Type: acl.Group, Kind: acl.Literal, Name: "a*", Principal: "User:a", Host: "*", Operation: acl.Read, Permission: acl.Deny}
		f.must(f.client.AddACL(f.Context(), literalStar))
		throttle, err := f.client.PlanConfigs(f.Context(), admin.ConfigResource{Kind: admin.TopicConfigs, Name: "orders"},
			[]admin.ConfigEdit{{Key: "leader.replication.throttled.replicas", Op: kmsg.IncrementalAlterConfigOpSet, Value: "*"}}, false)
		f.must(err)
		f.must(f.client.AlterConfigs(f.Context(), throttle))
		before := f.export()

		const little = "topics: {orders: {configs: {retention.ms: 9223372036854775807, preallocate: false, min.cleanable.dirty.ratio: .5}}}\nusers: {bob: {mechanisms: SCRAM-SHA-256}}\nacls: []\nquotas: []"
		f.apply(little, Options{}, matches+"kept although not in the file: 1 topic, 2 credentials, 3 ACLs, 2 quotas, 1 topic config (see --prune)\n")
		f.apply("topics:\nquotas: []", Options{Prune: []Kind{Topics}}, matches+
			"kept although not in the file: 2 quotas (see --prune)\nwarning: topics are not pruned, because the file has no section topics\n")
		if after := f.export(); after != before {
			f.Errorf("without --prune, the cluster has changed from\n%sto\n%s", before, after)
		}
		f.apply(little, pruneAll, `
- topic config orders: cleanup.policy compact,delete -> delete (inherited)
- topic 007: 1 partition, up to 0 records
- credential alice: SCRAM-SHA-512
- credential bob: SCRAM-SHA-512
- quota ip:10.0.0.1: connection_creation_rate=5
- quota user:alice client-id:*: producer_byte_rate=1024
- ACL Allow "User:alice" from "*" to Read Prefixed Topic "ord"
- ACL Allow "User:alice" from "*" to DescribeConfigs Prefixed Topic "ord"
- ACL Deny "User:*" from "10.0.0.0/8" to All Literal TransactionalId "t"
`)
		exported, err := Export(f.Context(), f.client, []Kind{ACLs})
		f.must(err)
		_, err = f.client.OutlineTopic(f.Context(), "__reserved")
		if err != nil || len(exported.Omitted) != 1 || exported.Text() != "acls: []\n" {
			f.Errorf("got %v, and %q without %q; want the reserved topic, and the ACL that a file cannot list", err, exported.Text(), exported.Omitted)
		}
	})
}

func TestMistakesThatTheClusterFinds(t *testing.T) {
	withCluster(t, 1, false, func(f *fixture) {
		f.apply("topics: {a: {partitions: 2}, b: {}, c: {}}", Options{}, "+ topic a: 2 partitions, 1 replica\n+ topic b: 1 partition, 1 replica\n+ topic c: 1 partition, 1 replica\n")
		const text = `topics:
  fine: {}
  a:
    partitions: 1
  b: &wrong
    configs:
      retention.ms: 7GiB
  c: *wrong
  d:
    partitions: 1
    replicas: 2
  e:
    configs:
      retention.bytes: 1
      retension.ms: 1
users:
  nobody:
    mechanisms: SCRAM-SHA-256
acls:
  - {user: a, operations: read, resource: cluster}
quotas:
  - {user: a, limits: {speed: 1}}`
		before := f.export()
		_, err := f.plan(text, pruneAll)
		wantMistakes(f.T, text, err, "4: cannot be reduced", "7: topic b", "7: topic c", "11: topic d", "15: retension.ms", "17: needs passwordFile",
			"19: no authorizer", "22: speed")
		if after := f.export(); after != before {
			f.Errorf("the cluster has changed from\n%sto\n%s", before, after)
		}
	})
}

func TestPasswordsAreRotated(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const listeners = "PLAINTEXT://broker1:9092,SASL_PLAINTEXT://broker1:9094"
		cluster := gregortest.NewCluster(t, 1, gregortest.Set("listeners="+listeners), gregortest.Set("advertised.listeners="+listeners),
			gregortest.Set("sasl.enabled.mechanisms=SCRAM-SHA-256"))
		client, err := admin.Connect(t.Context(), admin.Brokers{Addresses: []string{"broker1:9092"}, Dial: cluster.Dial})
		f := &fixture{t, cluster, client}
		f.must(err)
		defer client.Close()
		wantPassword := func(want string) {
			t.Helper()
			for _, password := range []string{"pencil", "crayon"} {
				user, err := admin.Connect(t.Context(), admin.Brokers{Addresses: []string{"broker1:9094"}, Dial: cluster.Dial,
					Credentials: &admin.Credentials{Mechanism: "SCRAM-SHA-256", User: "a", Secret: security.Hide(password)}})
				if err == nil {
					user.Close()
				}
				if (err == nil) != (password == want) {
					t.Errorf("authentication with %s: got %v, but the password is %s", password, err, want)
				}
			}
		}
		const file = "users: {a: {mechanisms: SCRAM-SHA-256, passwordEnv: %s}}"
		f.apply(fmt.Sprintf(file, "FIRST"), Options{KeepPasswords: true}, "+ credential a: SCRAM-SHA-256\n")
		f.apply(fmt.Sprintf(file, "SECOND"), Options{KeepPasswords: true}, matches)
		wantPassword("pencil")
		f.apply(fmt.Sprintf(file, "SECOND"), Options{}, "~ credential a: SCRAM-SHA-256, new password; the old connections are closed in 1 hour\n")
		wantPassword("crayon")

		// At startup, neither other iterations nor another mechanism brings the file's password back.
		atStartup := Options{KeepChangedPasswords: true}
		const kept = `warning: user "a" keeps its password, which differs from the file's; to set the file's, run gregor apply or gregor users add`
		f.apply(fmt.Sprintf(file, "FIRST"), atStartup, matches+kept+"\n")
		f.apply("users: {a: {passwordEnv: FIRST, iterations: 8192}}", atStartup, matches+kept+"\n")
		wantPassword("crayon")
		f.apply("users: {a: {passwordEnv: SECOND}}", atStartup, "+ credential a: SCRAM-SHA-512\n")
	})
}

func TestFailureDeletesNothing(t *testing.T) {
	withCluster(t, 1, false, func(f *fixture) {
		f.apply("topics: {a: {}, old: {}}", Options{}, "+ topic a: 1 partition, 1 replica\n+ topic old: 1 partition, 1 replica\n")
		plan, err := f.plan("topics: {a: {partitions: 2}, new: {}}", Options{Prune: []Kind{Topics}})
		f.must(err)
		_, err = f.client.DeleteTopics(f.Context(), "a")
		f.must(err)
		err = plan.Apply(f.Context(), admin.ReassignOptions{})
		_, oldErr := f.client.OutlineTopic(f.Context(), "old")
		if err == nil || oldErr != nil || plan.DoneText() != "+ topic new: 1 partition, 1 replica\n" {
			f.Errorf("got %v after\n%sand for the unlisted topic %v", err, plan.DoneText(), oldErr)
		}
	})
}

// BenchmarkUnchanged parses a file with 1,000 topics, and compares it with a broker on loopback that has them.
func BenchmarkUnchanged(b *testing.B) {
	client, err := admin.Connect(b.Context(), admin.Brokers{Addresses: []string{gregortest.NewBroker(b).Addr()}})
	if err != nil {
		b.Fatal(err)
	}
	defer client.Close()
	text := "topics:\n"
	for i := range 1000 {
		text += fmt.Sprintf("  t%d: {partitions: 1, replicas: 1, configs: {retention.ms: 86400000}}\n", i)
	}
	plan := func() *Plan {
		file, _ := parse(text)
		plan, err := NewPlan(b.Context(), client, file, pruneAll)
		if err != nil {
			b.Fatal(err)
		}
		return plan
	}
	if err := plan().Apply(b.Context(), admin.ReassignOptions{}); err != nil {
		b.Fatal(err)
	}
	for b.Loop() {
		if changes := plan().Changes; len(changes) > 0 {
			b.Fatal(changes[0])
		}
	}
}
