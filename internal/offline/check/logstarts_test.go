package check

import (
	"fmt"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/golden"
	"github.com/gregor-kafka/gregor/vfs"
)

func TestCheckLogStarts(t *testing.T) {
	base := vfs.NewMem()
	golden.UnpackIf(t, base, "/", "kafka-4.4.0-kraft", func(name string) bool {
		return strings.Count(name, "/") < 2 && !strings.HasSuffix(name, "/") && !strings.Contains(name, "-0") || strings.HasPrefix(name, "data/deleted-")
	})
	own := map[topic.Partition]checkpoint.LogStart{{Topic: "deleted"}: {Offset: 157}, {Topic: "deleted", Partition: 1}: {Offset: 300}}
	if _, err := checkpoint.WriteLogStarts(base, "/data/"+checkpoint.LogStarts, own); err != nil {
		t.Fatal(err)
	}
	f := func(name, text, want string) {
		t.Helper()
		fsys, path := base.CrashClone(nil), "/data/"+name
		err := fsys.Remove(path)
		if text != "missing" {
			err = vfs.WriteFileAtomic(fsys, path, []byte(text))
		}
		if err != nil {
			t.Fatal(err)
		}
		report, err := Dirs(t.Context(), []string{"/data"}, Options{FS: fsys})
		if err != nil {
			t.Fatal(err)
		}
		var got string
		for _, finding := range report.Findings {
			if finding.Severity == Damage {
				got += fmt.Sprintln(finding)
			}
		}
		if (got == "") != (want == "") || !strings.Contains(got, want) || want != "" && !strings.Contains(got, path) {
			t.Errorf("%s is %q: got %q, want %q", name, text, got, want)
		}
	}
	f(checkpoint.LogStartOffsets, "0\n2\ndeleted 0 157\ndeleted 1 300\n", "")
	f(checkpoint.LogStartOffsets, "0\n2\ndeleted 0 117\ndeleted 1 300\n", "deleted-0 is 117, but 157")
	f(checkpoint.LogStartOffsets, "0\n2\ndeleted 0 197\ndeleted 1 300\n", "deleted-0 is 197, but 157")
	f(checkpoint.LogStartOffsets, "0\n0\n", "deleted-1 is 0, but 300")
	f(checkpoint.LogStartOffsets, "missing", "missing")
	f(checkpoint.LogStarts, "0 2 00000000\n", "wrong checksum")
	f(checkpoint.LogStarts, "missing", "")
}
