package archtest

import (
	"path"
	"slices"
	"strings"
	"testing"
)

// module is the path that go.mod declares.
const module = "github.com/gregor-kafka/gregor"

// order lists the folders from the lowest layer up. A package may import only packages of its own folder and of lower
// layers. "." is the package gregor itself.
var order = [][]string{
	{"internal/support", "internal/buildinfo"},
	{"vfs", "internal/hold", "internal/schema", "internal/extension"},
	{"internal/config"},
	{"internal/security", "internal/storage"},
	{"internal/metadata"},
	{"internal/quorum", "internal/quota", "internal/registry", "internal/telemetry", "record"},
	{"internal/controller", "internal/net", "internal/ownership", "internal/tier", "segment"},
	{"internal/replica"},
	{"internal/coordinator"},
	{"internal/rpc"},
	{"internal/api", "internal/source", "internal/undelete"},
	{"internal/backup", "internal/mirror", "internal/web"},
	{"internal/broker", "internal/offline"},
	{"."},
	{"internal/launch", "gregortest", "schemaregistry"},
	{"internal/client"},
	{"internal/testkit", "gregortest/loopback"},
	{"cmd", "conformance", "bench", "examples"},
}

// upward lists the permitted imports against the order.
var upward = map[string][]string{
	"gregortest": {"internal/testkit/machine", "internal/testkit/memnet"}, // its clusters run on simulated hosts
}

// onlyImports restricts these packages further: they may import only the listed packages of the module.
var onlyImports = map[string][]string{
	"internal/metadata": {"internal/support/uuid", "internal/support/topic"},
}

// neverImports lists imports that the order allows but that are forbidden.
var neverImports = map[string][]string{
	"internal/api": {"internal/net/peer"}, // api serves inbound requests; outbound requests belong in rpc
}

// storage lists the folders of the storage engine, and those that it is built on. Their only libraries are storageLibraries,
// except in s3Client and azureClient.
var storage = []string{"internal/support", "internal/config", "internal/storage", "vfs", "record", "segment"}

const (
	s3Client    = "internal/storage/objectstore/s3"
	azureClient = "internal/storage/objectstore/azure"
)

var storageLibraries = []string{
	"github.com/golang/snappy",
	"github.com/klauspost/compress",
	"github.com/pierrec/lz4/v4",
	"golang.org/x/sys",
	"golang.org/x/text",
}

// importers lists the libraries that only certain folders may import.
var importers = map[string][]string{
	"github.com/twmb/franz-go/pkg/kmsg": speaksKafka,
	"github.com/twmb/franz-go/pkg/kerr": knowsCodes,
	"github.com/hashicorp/raft":         {"internal/quorum"},
	"github.com/hanwen/go-fuse/v2/fuse": {"bench"},
	"github.com/spf13/cobra":            {"cmd"},
	"golang.org/x/text":                 {"internal/support/textfile"},
	"github.com/minio/minio-go/v7":      {s3Client},
	"github.com/Azure/azure-sdk-for-go": {azureClient},
}

// knowsCodes lists the folders that may use the protocol's error codes.
var knowsCodes = []string{"internal/security/visibility", "internal/rpc", "internal/api", "internal/source", "internal/client", "internal/testkit", "conformance", "bench"}

// speaksKafka lists the folders that may use the protocol's request and response structs.
var speaksKafka = slices.Concat(knowsCodes, []string{
	"internal/net", "internal/coordinator/group", "internal/coordinator/txn", "internal/backup/create", "internal/broker/links",
})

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

	f("internal/config", module+"/internal/security/sasl", "internal/security is not below internal/config")
	f("internal/storage/commitlog", module+"/segment", "segment is not below internal/storage")
	f("internal/storage/logdir", module+"/internal/security/acl", "internal/security is not below internal/storage")
	f("internal/api", module+"/internal/net/peer", "internal/api must not import internal/net/peer")
	f("internal/rpc", module+"/internal/api", "internal/api is not below internal/rpc")
	f("internal/replica", module+"/internal/client/admin", "internal/client is not below internal/replica")
	f("internal/util", "fmt", "internal/util is missing from the order in arch_test.go")
	f("internal/storage/segment", module+"/internal/util", "internal/util is missing from the order in arch_test.go")
	f("internal/broker", module, ". is not below internal/broker")
	f("internal/metadata", module+"/internal/storage/record", "internal/metadata imports only [internal/support/uuid internal/support/topic]")
	f("internal/storage/segment", "github.com/klauspost/compressor", "a storage package imports only [github.com/golang/snappy github.com/klauspost/compress github.com/pierrec/lz4/v4 golang.org/x/sys golang.org/x/text]")
	f("internal/controller", "github.com/twmb/franz-go/pkg/kmsg/x", "only packages of "+join(speaksKafka)+" import github.com/twmb/franz-go/pkg/kmsg")
}

// Every folder that a rule names exists, because otherwise the rule would never match.
func TestRulesNameFolders(t *testing.T) {
	names := slices.Concat(slices.Concat(order...), storage)
	for _, rules := range []map[string][]string{upward, onlyImports, neverImports} {
		for pkg, list := range rules {
			names = append(append(names, pkg), list...)
		}
	}
	for _, list := range importers {
		names = append(names, list...)
	}
	for _, name := range names {
		if !existsInRepository(name) {
			t.Errorf("%s does not exist", name)
		}
	}
}

// ARCHITECTURE.md names each folder of internal, and the package comment of that folder names each package directly in it.
func TestFoldersAreDescribed(t *testing.T) {
	architecture, sources := repositoryFiles(t, ".md")["ARCHITECTURE.md"], repositoryFiles(t, ".go")
	missing := map[string]string{}
	for name := range sources {
		parts := strings.Split(path.Dir(name), "/")
		if parts[0] != "internal" || slices.Contains(parts, "testdata") {
			continue
		}
		if !strings.Contains(architecture, "`"+parts[1]+"`") {
			missing[parts[1]] = "ARCHITECTURE.md"
		}
		doc := path.Join("internal", parts[1], "doc.go")
		if len(parts) > 2 && !strings.Contains(sources[doc], parts[2]) {
			missing[path.Join(parts[1:3]...)] = doc
		}
	}
	for name, page := range missing {
		t.Errorf("%s does not mention %s", page, name)
	}
}
