package metalog

import (
	"regexp"
	"testing"

	"github.com/gregor-kafka/gregor/internal/testkit/planted"
)

// TestPlanted checks that the tests find faults in concurrent access to the store.
func TestPlanted(t *testing.T) {
	planted.Find(t, []planted.Fault{
		{Name: "an obsolete snapshot becomes the newest", Changes: [][3]string{{"sink.go", "s.snap.id.endOffset < newest.endOffset", "false"}}},
	}, regexp.MustCompile(`--- FAIL: TestObsoleteSnapshotIsDropped.*\n.*`), "-test.run=^TestObsoleteSnapshotIsDropped$")
	planted.Find(t, []planted.Fault{
		{Name: "epochs are written without the files token", Changes: [][3]string{{"companions.go", "defer s.Log.lockFiles()()", ""}}},
	}, regexp.MustCompile(`--- FAIL: TestEpochsAreWrittenDuringTruncation.*\n.*`), "-test.run=^TestEpochsAreWrittenDuringTruncation$")
}
