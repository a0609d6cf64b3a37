package archtest

import (
	"path/filepath"
	"slices"
	"testing"
)

// module is the path that go.mod declares.
const module = "github.com/gregor-kafka/gregor"

// order lists the packages from the lowest layer up. A package may import only packages of lower layers. An unlisted
// subdirectory of a listed package (vfs/vfstest, coordinator/group) belongs to that package's layer and may import it.
var order = [][]string{
	{"internal/support/security", "internal/support/problem", "internal/support/invariant", "internal/schema"},
	{"internal/schema/jsontree", "internal/hold"},
	{"internal/schema/avro", "internal/schema/jsonschema", "internal/schema/protobuf"},
	{"internal/schema/formats"},
	{"internal/storage/pagecache", "internal/storage/dirmap", "internal/support/backoff", "internal/extension", "internal/buildinfo", "internal/support/textfile", "internal/config/mode", "internal/support/neterr", "internal/support/alarm", "internal/support/winfs", "internal/support/parallel", "internal/support/scratch", "internal/support/metrics", "internal/support/probetopic"},
	{"internal/support/periodic", "internal/support/random", "internal/storage/crc32c", "internal/support/topic", "internal/support/human", "internal/support/properties", "vfs", "internal/support/purgatory", "internal/support/throttle", "internal/support/memlimit", "internal/support/loglevel", "internal/testkit/memnet", "internal/net/peer", "internal/testkit/race", "internal/testkit/archtest"},
	{"internal/support/uuid", "internal/quorum/rebuild", "internal/extension/history", "internal/extension/logview", "internal/storage/objectstore", "internal/storage/diskhealth", "internal/storage/diskqueue", "internal/storage/overlay", "internal/testkit/machine"},
	{"internal/security", "internal/controller/balance", "internal/extension/bestlog", "internal/extension/selfrepair", "internal/extension/mirroring", "internal/extension/undeletion", "internal/security/visibility"},
	{"internal/testkit/golden", "internal/testkit/windisk", "internal/testkit/smalldisk", "internal/testkit/cputime", "internal/testkit/planted", "internal/testkit/bubble", "internal/testkit/registrytest", "internal/testkit/protogen"}, // only tests import them
	{"internal/testkit/cluster"},
	{"internal/storage/record", "internal/storage/checkpoint", "internal/config"},
	{"internal/storage/logmatch", "internal/storage/objectstore/s3", "internal/storage/diskspace"},
	{"internal/storage/objectstore/connect"},
	{"internal/security/tlsconf"},
	{"internal/security/sasl"},
	{"internal/security/clientauth"},
	{"internal/storage/segment", "internal/testkit/logtest"}, // only tests import logtest
	{"internal/storage/discard", "internal/storage/epoch", "internal/storage/producer"},
	{"internal/storage/txnindex"},
	{"internal/storage/recovery", "internal/storage/remote"},
	{"internal/storage/commitlog"},
	{"internal/storage/compaction"},
	{"internal/storage/logdir", "internal/storage/cleaner"},
	{"internal/broker/envconfig", "internal/backup/archive"},
	{"internal/metadata"},
	{"internal/registry/store", "internal/metadata/registrystate", "internal/registry/work"},
	{"internal/metadata/mirrorstate", "internal/metadata/undeletestate"},
	{"internal/registry/host", "internal/registry/model"},
	{"internal/quorum/metalog", "internal/quorum/lineage", "internal/quorum/suspension", "internal/testkit/metatest"}, // only tests import metatest
	{"internal/quorum", "internal/quota", "internal/telemetry", "internal/api/silentnode", "internal/offline/files", "internal/offline/text"},
	{"internal/offline/schema", "internal/testkit/offlinetest"}, // only tests import offlinetest
	{"internal/ownership", "internal/quorum/rebuilder", "internal/controller/liveness"},
	{"internal/controller"},
	{"internal/tier"},
	{"internal/offline/check"},
	{"internal/offline/dump", "internal/offline/repair"},
	{"internal/replica"},
	{"internal/api/inspect"},
	{"internal/net/wire"},
	{"internal/coordinator"},
	{"internal/coordinator/share", "internal/offline/restore"},
	{"internal/rpc/errcode"},
	{"internal/rpc"},
	{"internal/source", "internal/undelete"},
	{"internal/mirror/groups", "internal/mirror/access", "internal/backup/create"},
	{"internal/mirror"},
	{"internal/api", "internal/web/lag"},
	{"internal/web", "internal/registry"},

	// The parts of a node are below package broker, so none of them can reach the others through a Broker.
	{"internal/broker/hostenv", "internal/broker/component", "internal/broker/applier", "internal/broker/lifecycle", "internal/broker/sampler"},
	{"internal/broker/budget", "internal/broker/channels", "internal/broker/clientgate", "internal/broker/dircheck", "internal/broker/rolelog"},
	{"internal/broker/settings", "internal/broker/links", "internal/broker/member"},
	{"internal/broker/connlimit", "internal/broker/coordinators", "internal/broker/disks", "internal/broker/firstusers", "internal/broker/rewind"},
	{"internal/broker/consolenode", "internal/broker/problems", "internal/broker/quorumrecovery", "internal/broker/registrynode", "internal/broker/reports", "internal/broker/tiering"},
	{"internal/broker"},
	{"record"},          // public, on top of internal/storage/record
	{"segment"},         // public, on top of internal/storage/segment
	{".", "gregortest"}, // "." is the package gregor itself
	{"schemaregistry"},

	// The clients are above the broker and the public API, which therefore cannot import them.
	{"internal/client/advertised", "internal/client/durability", "internal/client/schemas"},
	{"internal/client/admin"},
	{"internal/client/typed"},
	{"internal/client/decode"},
	{"internal/client/filter"},
	{"internal/client/search"},
	{"internal/client/console"},
	{"internal/testkit/faultdir", "internal/testkit/released", "internal/testkit/sim"}, // only tests run them
	{"internal/launch", "internal/launch/readonly"},
	{"internal/client/kafkatools"},
	{"internal/testkit/cluster/harness"}, // only tests import it
	{"cmd", "conformance", "bench", "examples", "internal/testkit/clustertest", "internal/testkit/tooltest"},
}

// sameLayer lists the permitted imports within a layer.
var sameLayer = map[string][]string{
	"gregortest": {"."},
}

// onlyImports restricts these packages further: they may import only the listed packages of the module.
var onlyImports = map[string][]string{
	"internal/metadata": {"internal/support/uuid", "internal/support/topic"},
}

// neverImports lists imports that the order allows but that are forbidden.
var neverImports = map[string][]string{
	"internal/api": {"internal/net/peer"}, // api serves inbound requests; outbound requests belong in rpc
}

// storage lists the packages of the storage engine. They may import only each other, the standard library and
// storageLibraries.
var storage = []string{
	"internal/support/backoff", "internal/support/periodic", "internal/support/random", "internal/storage/dirmap", "internal/support/uuid", "internal/storage/objectstore", "internal/storage/crc32c", "internal/support/topic", "internal/support/textfile", "internal/support/properties", "internal/support/throttle", "internal/support/memlimit", "internal/support/metrics", "internal/support/winfs", "vfs", "internal/storage/record", "record", "segment",
	"internal/storage/checkpoint", "internal/config", "internal/storage/segment", "internal/storage/epoch", "internal/storage/producer",
	"internal/storage/logmatch", "internal/storage/diskqueue", "internal/storage/pagecache", "internal/storage/discard", "internal/storage/txnindex", "internal/storage/remote", "internal/storage/recovery", "internal/storage/commitlog", "internal/storage/logdir", "internal/storage/compaction", "internal/storage/cleaner",
}

var storageLibraries = []string{
	"github.com/golang/snappy",
	"github.com/klauspost/compress",
	"github.com/pierrec/lz4/v4",
	"golang.org/x/sys",
}

// importers lists the libraries that only certain packages may import.
var importers = map[string][]string{
	"github.com/twmb/franz-go/pkg/kmsg": speaksKafka,
	"github.com/twmb/franz-go/pkg/kerr": knowsCodes,
	"github.com/hashicorp/raft":         {"internal/quorum", "internal/quorum/metalog"},
	"github.com/hanwen/go-fuse/v2/fuse": {"bench"},
	"github.com/spf13/cobra":            {"cmd"},
	"github.com/minio/minio-go/v7":      {"internal/storage/objectstore/s3"},
}

// knowsCodes lists the packages that may use the protocol's error codes.
var knowsCodes = []string{"internal/rpc/errcode", "internal/security/visibility", "internal/api", "internal/rpc", "internal/source", "internal/client/admin", "internal/client/advertised", "internal/client/search", "internal/client/console", "internal/client/kafkatools", "internal/testkit/faultdir", "internal/testkit/released", "internal/testkit/sim", "internal/testkit/cluster/harness", "conformance", "bench"}

// speaksKafka lists the packages that may use the protocol's request and response structs.
var speaksKafka = []string{
	"internal/net/peer", "internal/security/visibility", "internal/rpc", "internal/source", "internal/backup/create", "internal/replica", "internal/net/wire", "internal/coordinator", "internal/api", "internal/web", "internal/broker/links", "internal/broker",
	"internal/client/admin", "internal/client/advertised", "internal/client/search", "internal/client/kafkatools", "internal/testkit/faultdir", "internal/testkit/released", "internal/testkit/sim", "internal/testkit/cluster", "internal/testkit/cluster/harness", ".", "gregortest", "cmd", "conformance", "bench",
}

func TestImports(t *testing.T) {
	imports, err := moduleImports("../../..")
	if err != nil {
		t.Fatal(err)
	}
	if len(imports) == 0 {
		t.Fatal("no package found")
	}
	for _, i := range imports {
		if problem := i.check(); problem != "" {
			t.Errorf("%s: %s", i.position, problem)
		}
	}
}

func TestCheck(t *testing.T) {
	f := func(pkg, path, want string) {
		t.Helper()
		if got := (imported{pkg: pkg, path: path}).check(); got != want {
			t.Errorf("%s imports %s: got %q, want %q", pkg, path, got, want)
		}
	}
	f("internal/storage/segment", module+"/internal/storage/record", "")
	f("segment", module+"/record", "")
	f("internal/storage/segment", "golang.org/x/sys/unix", "")
	f("internal/storage/segment", "io/fs", "")
	f("vfs/vfstest", module+"/vfs", "")
	f("internal/api", "github.com/twmb/franz-go/pkg/kmsg", "")
	f("gregortest", module, "")
	f("cmd/gregor", module, "")
	f("internal/coordinator/group", module+"/internal/coordinator", "")
	f("internal/quorum", "github.com/hashicorp/raft", "")
	f("internal/metadata", module+"/internal/support/topic", "")

	f("internal/storage/record", module+"/internal/storage/segment", "internal/storage/segment is not below internal/storage/record")
	f("internal/storage/commitlog", module+"/segment", "segment is not below internal/storage/commitlog")
	f("internal/storage/logdir", module+"/internal/storage/cleaner", "internal/storage/cleaner is not below internal/storage/logdir")
	f("internal/api", module+"/internal/net/peer", "internal/api must not import internal/net/peer")
	f("internal/rpc", module+"/internal/api", "internal/api is not below internal/rpc")
	f("internal/replica", module+"/internal/client/admin", "internal/client/admin is not below internal/replica")
	f("internal/util", "fmt", "internal/util is missing from the order in arch_test.go")
	f("internal/storage/segment", module+"/internal/util", "internal/util is missing from the order in arch_test.go")
	f("internal/broker", module, ". is not below internal/broker")
	f("internal/metadata", module+"/internal/storage/record", "internal/metadata imports only [internal/support/uuid internal/support/topic]")
	f("internal/storage/segment", "github.com/klauspost/compressor", "a storage package imports only [github.com/golang/snappy github.com/klauspost/compress github.com/pierrec/lz4/v4 golang.org/x/sys]")
	f("internal/controller", "github.com/twmb/franz-go/pkg/kmsg/x", "only packages of "+join(speaksKafka)+" import github.com/twmb/franz-go/pkg/kmsg")
}

// Every package in the order exists.
func TestOrderNamesPackages(t *testing.T) {
	for _, layer := range order {
		for _, entry := range layer {
			if files, err := filepath.Glob(filepath.Join("../../..", entry, "*")); err != nil || len(files) == 0 {
				t.Errorf("%s is in the order, but does not exist", entry)
			}
		}
	}
}

// Every package in a rule is in the order, because otherwise the rule would never match.
func TestRulesNamePackages(t *testing.T) {
	names := slices.Concat(storage, speaksKafka, knowsCodes)
	for pkg, list := range onlyImports {
		names = append(append(names, pkg), list...)
	}
	for pkg, list := range sameLayer {
		names = append(append(names, pkg), list...)
	}
	for _, list := range importers {
		names = append(names, list...)
	}
	for _, name := range names {
		if entry, _ := place(name); entry != name {
			t.Errorf("%s is not in the order", name)
		}
	}
}
