package archtest

import (
	"os"
	"os/exec"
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
