package sim

import (
	"os"
	"regexp"
	"testing"
)

// The disk faults find their syncs by the name of the calling function. After a rename, they would have no effect.
func TestSyncCallersExist(t *testing.T) {
	for name, file := range map[string]string{
		metadataAppend: "../../quorum/metalog/append.go",
		snapshotClose:  "../../quorum/metalog/sink.go",
		segmentSync:    "../../storage/commitlog/flush.go",
	} {
		parts := regexp.MustCompile(`^(\w+)\.\(\*(\w+)\)\.(\w+)$`).FindStringSubmatch(name)
		declaration := regexp.MustCompile(`(?ms)^package ` + parts[1] + `$.*^func \(\w+ \*` + parts[2] + `\) ` + parts[3] + `\(`)
		if source, err := os.ReadFile(file); err != nil || !declaration.Match(source) {
			t.Errorf("%s does not declare %s (%v); update disk.go", file, name, err)
		}
	}
}
