package archtest

import (
	"cmp"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// linkedByPublicAPI applies a template of "go list" to each package that the public packages link on Linux.
func linkedByPublicAPI(t *testing.T, template string) []string {
	t.Helper()
	list := exec.CommandContext(t.Context(), "go", "list", "-deps", "-f", template, ".", "./gregortest", "./record", "./segment", "./vfs")
	list.Dir, list.Env, list.Stderr = "../../..", append(os.Environ(), "GOOS=linux", "GOARCH=amd64"), t.Output()
	out, err := list.Output()
	if err != nil || len(out) == 0 {
		t.Fatalf("go list printed %d bytes: %v", len(out), err)
	}
	return slices.Compact(slices.Sorted(strings.FieldsSeq(string(out))))
}

// A program that embeds a broker does not link the console, the tools or their libraries.
func TestBrokerLinksNoClient(t *testing.T) {
	for _, path := range linkedByPublicAPI(t, "{{.ImportPath}}") {
		if within(path, module+"/internal/client") {
			t.Errorf("the public packages link %s; move what the broker needs out of internal/client", path)
		}
	}
}

// Every importer of gregortest downloads and compiles these modules, so adding one must be a deliberate choice.
func TestLinkedModules(t *testing.T) {
	const file = "testdata/modules.txt"
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	listed, linked := strings.Fields(string(text)), linkedByPublicAPI(t, "{{with .Module}}{{.Path}}{{end}}")
	for _, name := range linked {
		if !slices.Contains(listed, name) {
			t.Errorf("the public packages link the new module %s; avoid it, or add it to %s", name, file)
		}
	}
	for _, name := range listed {
		if !slices.Contains(linked, name) {
			t.Errorf("the public packages no longer link %s; remove it from %s", name, file)
		}
	}
}

// Only a program that imports schemaregistry links the registry's service, its rules and its parsers.
func TestBrokerLinksNoSchemaRegistry(t *testing.T) {
	shared := []string{"registry/host", "registry/store", "schema", "schema/jsontree"} // for restores and backups
	for _, path := range linkedByPublicAPI(t, "{{.ImportPath}}") {
		name := strings.TrimPrefix(path, module+"/internal/")
		if (within(name, "registry") || within(name, "schema")) && !slices.Contains(shared, name) {
			t.Errorf("the public packages link %s; only the package schemaregistry may", path)
		}
	}
}

// A module that imports gregortest inherits every requirement of go.mod, also those of gregor's tests. A Kafka client among
// them would upgrade the client that the application ships.
func TestOnlyKafkaClientIsFranzGo(t *testing.T) {
	text, err := os.ReadFile("../../../go.mod")
	if err != nil {
		t.Fatal(err)
	}
	for _, line := range regexp.MustCompile(`(?im)^\t.*(kafka|sarama).*`).FindAllString(string(text), -1) {
		t.Errorf("go.mod requires %s; use it in the module bench or conformance", strings.TrimSpace(line))
	}
}

// brokerTests lists the packages whose test binaries contain the broker.
var brokerTests = []string{
	// These packages contain it themselves.
	".", "cmd/gregor", "gregortest", "schemaregistry", "internal/broker", "internal/launch", "internal/launch/readonly",
	"internal/client/kafkatools", "internal/testkit/faultdir", "internal/testkit/released", "internal/testkit/sim",
	// These exist for tests of clusters.
	"internal/testkit/sim/longrun", "internal/testkit/sim/scale",
	"internal/testkit/clustertest/clients", "internal/testkit/clustertest/controllers", "internal/testkit/clustertest/disks",
	"internal/testkit/clustertest/features", "internal/testkit/clustertest/mirrors", "internal/testkit/clustertest/monitoring",
	"internal/testkit/clustertest/replication", "internal/testkit/clustertest/tiers",
	// The tests of these packages need a broker together with unexported names or with the helpers of the unit tests.
	"internal/api", "internal/backup/create", "internal/client/admin/bundle", "internal/client/admin/manifest",
	"internal/client/console", "internal/client/schemas", "internal/client/search",
}

// Every run of go test links each test binary again, and one with the broker takes several times as long as the others.
func TestFewTestBinariesContainTheBroker(t *testing.T) {
	const template = `{{.ImportPath}} {{join .Deps " "}}`
	list := exec.CommandContext(t.Context(), "go", "list", "-test", "-f", template, "./...")
	list.Dir, list.Stderr = "../../..", t.Output()
	out, err := list.Output()
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for line := range strings.Lines(string(out)) {
		words := strings.Fields(line)
		if tested, isBinary := strings.CutSuffix(words[0], ".test"); isBinary && slices.Contains(words, module+"/internal/broker") {
			got = append(got, cmp.Or(strings.TrimPrefix(strings.TrimPrefix(tested, module), "/"), "."))
		}
	}
	for _, name := range got {
		if !slices.Contains(brokerTests, name) {
			t.Errorf("the tests of %s import the broker; move those that need it to a package of internal/testkit/clustertest", name)
		}
	}
	for _, name := range brokerTests {
		if !slices.Contains(got, name) {
			t.Errorf("the tests of %s no longer import the broker; remove it from brokerTests", name)
		}
	}
}
