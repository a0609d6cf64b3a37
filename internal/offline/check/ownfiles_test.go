package check

import (
	"path/filepath"
	"testing"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/testkit/offlinetest"
	"github.com/gregor-kafka/gregor/vfs"
)

func TestEveryStateFileHasACheck(t *testing.T) {
	for _, f := range checkpoint.OwnFiles {
		if _, listed := ownFileChecks[f.Name]; f.Role == checkpoint.State && !listed {
			t.Errorf("ownFileChecks lacks %s", f.Name)
		}
	}
}

func TestCheckNamesOwnFiles(t *testing.T) {
	f := func(name, contents string, want Severity) {
		t.Helper()
		disk, path := vfs.NewMem(), filepath.Join("/data", name)
		if err := vfs.MkdirAll(disk, filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if name != checkpoint.Restore { // a restore writes its note first
			offlinetest.MustWrite(t, disk, "/data/meta.properties", []byte("version=1\nnode.id=1\ncluster.id=c\n"))
		}
		offlinetest.MustWrite(t, disk, path, []byte(contents))
		report, err := Dirs(t.Context(), []string{"/data"}, Options{FS: disk})
		if err != nil {
			t.Fatal(err)
		}
		var got Severity
		for _, finding := range report.Findings {
			if finding.File == path {
				got = finding.Severity
			}
		}
		if got != want {
			t.Errorf("%s with %q: got %v, want the severity %q", name, contents, report.Findings, want)
		}
	}
	f(checkpoint.Restore, `{"complete":true}`, "")
	f(checkpoint.Restore, `{"complete":false}`, Damage)
	f(checkpoint.Restore, `z"complete":true}`, Damage)
	f(checkpoint.Restore, "", Damage)
	f(checkpoint.RecoveryOrder, `{"clusterId":"c","node":1}`, Note)
	f(checkpoint.RecoveryOrder, `{"clusterId":"c","node":2}`, Damage)
	f(checkpoint.RecoveryOrder, `{"clusterId":"c","node":1,"snapshot":"AAAA"}`, Damage)
	f(checkpoint.RecoveryOrder, "{", Damage)
	f(checkpoint.Diverged, "the voters have lost metadata", Damage)
	f(checkpoint.SeenCluster, `{"address":"n2:9093"}`, Note)
	f(checkpoint.SeenCluster, "{", Damage)
	f(checkpoint.AppliedMetadata, "x", Note)
	f(checkpoint.StoppedReplicas, "0\n1\nt 0 5\n", Note)
	f(checkpoint.StoppedReplicas, "0\n1\nt\n", Damage)
	f("__cluster_metadata-0/"+checkpoint.Committed, "x", Note)
	f("orders-0/"+checkpoint.TxnSummaries, "x", Note)
	f("t-0.0123-stray/"+checkpoint.SetAsideNote, "{", Damage)
}
