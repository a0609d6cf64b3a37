package admin_test

import (
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// Package kafkatools is exempt, because it must send the requests that Kafka's tools send.
func TestOneListOffsetsBuilder(t *testing.T) {
	builds := regexp.MustCompile(`kmsg\.(New(Ptr)?)?ListOffsetsRequest`)
	clients := os.DirFS("..")
	var builders []string
	err := fs.WalkDir(clients, ".", func(name string, _ fs.DirEntry, err error) error {
		if name == "kafkatools" {
			return fs.SkipDir
		}
		if err != nil || !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") {
			return err
		}
		source, err := fs.ReadFile(clients, name)
		if builds.Match(source) {
			builders = append(builders, name)
		}
		return err
	})
	if err != nil || !slices.Equal(builders, []string{"admin/listoffsets.go"}) {
		t.Errorf("ListOffsets requests are built in %v (error: %v); call admin.ListOffsets instead", builders, err)
	}
}
