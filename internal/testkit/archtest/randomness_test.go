package archtest

import (
	"slices"
	"testing"
)

// globalRandomness has, for each package, a function that reports whether a name draws from process-wide randomness.
var globalRandomness = map[string]func(name string) bool{
	"crypto/rand":                       func(string) bool { return true },
	"math/rand":                         isGlobalRandom,
	"math/rand/v2":                      isGlobalRandom,
	"hash/maphash":                      func(name string) bool { return name == "MakeSeed" || name == "Hash" },
	module + "/internal/support/uuid":   func(name string) bool { return name == "New" },
	module + "/internal/support/random": func(name string) bool { return name == "Host" },
}

// isGlobalRandom reports whether a name of math/rand uses the global source rather than one that the caller has
// created.
func isGlobalRandom(name string) bool {
	return !slices.Contains([]string{"New", "NewPCG", "NewChaCha8", "NewSource", "Rand", "Source", "PCG", "ChaCha8"}, name)
}

const secret = "a secret must not be predictable, even with a seed"

// drawsFromProcess lists the functions and variables that may use process-wide randomness, with the reason.
var drawsFromProcess = map[string]string{
	"internal/client/admin.Client.RebuildTier":                 "the ID only tells concurrent runs of the command apart",
	"internal/client/admin.brokerProbe.create":                 "the name only tells the topics of concurrent probes apart",
	"internal/client/testcluster.Layout.prepareSecurity":       "the password must be secret, and no decision depends on its value",
	"internal/backup/archive.newID":                            "the ID only tells backups and prunes of different processes apart",
	"internal/launch/readonly.View.writeImage":                 "the history ID only tells read-only brokers apart, and is chosen before the broker starts",
	"internal/testkit/sim/operator.keyPairs":                   "no decision of a run depends on the values of its keys",
	"internal/testkit/cluster/harness.TestCluster.RestoreTier": "the IDs of a restored cluster in a test without a seed",
	"internal/support/random.Host":                             "the single entry point for the system's randomness",
	"internal/broker/hostenv.Env.Complete":                     "the default for a real broker",
	"internal/security/scram.NewSalt":                          "the salt of a password",
	"internal/client/kafkatools/storage.newID":                 "cluster and directory IDs of a command that runs outside any broker",
	"internal/client/kafkatools/console.newGroup":              "the group name of a client that runs outside any broker",
	"internal/client/admin/records.newMemberID":                "the member ID of a client that runs outside any broker",
	"cmd/gregor.addRestoreFlags":                               "the IDs of a new cluster, in a command that runs outside any broker",
	"bench/cluster.smallProperties":                            "the key pair of a benchmark's tier",
	"bench/cluster.cluster.inflateTier":                        "segment IDs in a benchmark's data",
	"internal/client/console.Console.NewLink":                  secret,
	"internal/client/setup.Cluster.Create":                     secret,
	"internal/client/admin.Client.AddApplication":              secret,
	"internal/client/console.sessions.add":                     secret,
	"internal/quorum/recoverer.NewAgent":                       secret,
	"internal/quorum.Quorum.connect":                           "a process ID that is only compared, and must differ between copies with one seed",
	"internal/client/console.storedPreviews.add":               secret,
	"internal/api.newServer":                                   defaultOnly,
	"internal/storage/compaction.New":                          defaultOnly,
	"internal/controller.New":                                  defaultOnly,
	"internal/coordinator/group.New":                           defaultOnly,
	"internal/storage/logdir.Config.complete":                  defaultOnly,
	"internal/replica.NewSessions":                             defaultOnly,
	"internal/quorum.jittered":                                 "election timers, which hashicorp/raft also randomizes globally",
	"internal/security/sasl.newScramServer":                    "nonces and keys must not be derivable from a seed",
	"internal/storage/remote.newEncryption":                    "keys must not be derivable from a seed",
	"internal/storage/diskqueue.New":                           hashSeed,
	"internal/api.duplicateSeed":                               hashSeed,
	"internal/metadata.cowEdit.shard":                          hashSeed,
	"internal/security/acl.sharded.rebuild":                    hashSeed,
	"internal/replica.topics.init":                             hashSeed,
	"conformance/differential.newTarget":                       "a unique topic name in a test client",
	"internal/security/certs.create":                           "private keys must not be derivable from a seed",
	"conformance/login.newKey":                                 "for tests",
	"internal/support/uuid.New":                                "for tests",
	"internal/testkit/offlinetest.NewFixture":                  "for tests",

	"internal/testkit/released/generate.generator.writeKeys": "a throwaway key of a fixture, made outside any broker",

	"internal/client/admin/loadgen.topicName":               "the name only tells the topics of concurrent benchmarks apart",
	"internal/client/kafkatools/console.newTransactionalID": "the ID of a client that runs outside any broker",
}

const (
	defaultOnly = "a default for tests and programs without a broker; package broker passes its own source"
	hashSeed    = "seeds a hash table, so that clients cannot choose colliding names; no behavior depends on it"
)

// A broker takes its randomness from its Env, so that two runs with the same seed make the same choices.
func TestRandomnessIsGiven(t *testing.T) {
	c := checkModule(t)
	found := map[string]bool{}
	for _, p := range c.packages {
		for _, d := range c.uses(p, isDraw) {
			if drawsFromProcess[d.by] == "" {
				t.Errorf("%s: %s uses process-wide randomness (%s); take it from broker.Env, or add an exception with a reason to %s", d.at, d.by, d.name, "drawsFromProcess")
			}
			found[d.by] = true
		}
	}
	for name := range drawsFromProcess {
		if !found[name] {
			t.Errorf("%s no longer uses process-wide randomness; remove its exception", name)
		}
	}
}

func isDraw(importPath, name string) bool {
	draws := globalRandomness[importPath]
	return draws != nil && draws(name)
}

// TestDraws tests the detection of process-wide randomness.
func TestDraws(t *testing.T) {
	f := func(text string, want ...string) {
		t.Helper()
		c := newChecker("../../..")
		p, err := c.checkSource("package example\n" + text)
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, d := range c.uses(p, isDraw) {
			got = append(got, d.by+" "+d.name)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
	f(`import "math/rand/v2"; func f() int { return rand.IntN(3) }`, "example.f rand.IntN")
	f(`import "math/rand/v2"; func f() *rand.Rand { return rand.New(rand.NewPCG(1, 2)) }`)
	f(`import "math/rand/v2"; func f(r *rand.Rand) int { return r.IntN(3) }`)
	f(`import other "math/rand"; var x, y = 1, other.Int()`, "example.x other.Int")
	f(`import "crypto/rand"; type T[K any] struct{}; func (t *T[K]) f() { func() { rand.Read(nil) }() }`, "example.T.f rand.Read")
	f(`import "hash/maphash"; func f() uint64 { return maphash.String(maphash.Seed{}, "") }`)
	f(`import "hash/maphash"; var s = maphash.MakeSeed()`, "example.s maphash.MakeSeed")
	f(`import "hash/maphash"; type T struct { h maphash.Hash }`, "example.? maphash.Hash")
	f(`import "github.com/gregor-kafka/gregor/internal/support/uuid"; func f() uuid.UUID { return uuid.New() }`, "example.f uuid.New")
	f(`import "github.com/gregor-kafka/gregor/internal/support/random"; func f() { _ = random.Host }`, "example.f random.Host")
}
