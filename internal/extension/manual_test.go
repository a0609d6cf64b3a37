package extension_test

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/extension"
)

var update = flag.Bool("update", false, "rewrite the table of extensions in docs/internals/protocol-extensions.md")

func TestReferenceIsCurrent(t *testing.T) {
	const page, header = "../../docs/internals/protocol-extensions.md", "| extension | in | purpose | permission | encoding |\n|---|---|---|---|---|\n"
	kinds := map[extension.Kind]string{extension.TaggedField: "tag", extension.PrivateAPI: "API key", extension.StoredTag: "stored tag", extension.Feature: "feature", extension.StoredConfig: "stored config", extension.RecordHeader: "header", extension.RecordType: "record type"}
	var rows []string
	for _, e := range extension.All() {
		id := cmp.Or(e.Name, fmt.Sprint(e.Number))
		rows = append(rows, fmt.Sprintf("| %s `%s` | %s | %s | %s | %s |", kinds[e.Kind], id, e.In, e.Purpose, cmp.Or(e.Permission, "-"), e.Codec))
	}
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	before, rest, found := strings.Cut(string(text), header)
	got, after, _ := strings.Cut(rest, "\n\n")
	switch want := strings.Join(rows, "\n"); {
	case !found:
		t.Fatalf("%s has no table of extensions", page)
	case *update:
		if err := os.WriteFile(page, []byte(before+header+want+"\n\n"+after), 0o644); err != nil {
			t.Fatal(err)
		}
	case got != want:
		t.Errorf("the table of extensions in %s is stale; run make generate", page)
	}
}
