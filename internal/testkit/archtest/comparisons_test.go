package archtest

import (
	"bytes"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// readsChecksums lists the code outside package logmatch that may call record.Batch.CRC, with the reason.
var readsChecksums = map[string]string{
	"internal/storage/record":             "verifies a batch",
	"internal/storage/segment":            "verifies a batch",
	"internal/offline/dump":               "prints it",
	"internal/quorum/metalog/ancestry.go": "compares the histories of the metadata log",
	"internal/testkit":                    "must not share the product's comparison",
}

func TestOnlyOnePackageComparesBatches(t *testing.T) {
	allowed := append(slices.Collect(maps.Keys(readsChecksums)), "internal/storage/logmatch")
	err := walkGoFiles("../../../internal", func(path string) error {
		name := strings.TrimPrefix(filepath.ToSlash(path), "../../../")
		if strings.HasSuffix(name, "_test.go") || withinAny(name, allowed) {
			return nil
		}
		source, err := os.ReadFile(path)
		if bytes.Contains(source, []byte(".CRC()")) {
			t.Errorf("%s reads the checksum of a batch; compare batches with package logmatch", name)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}
